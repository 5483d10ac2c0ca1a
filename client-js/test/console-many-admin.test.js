// Ten thousand of each thing that an administrator makes.
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';

import { options } from './console-browser.js';
import { MANY, arePaged, list, start, times } from './console-many.js';

test('accounts come in pages', options, async (t) => {
  const { server, client } = await start(t);
  await times(MANY, (at) => client.request('users:create', { username: `many${at}`, password: 'correct horse' }), 16);
  await arePaged(t, server, { Users: 'accounts' });
});

test('backends, routes and backups come in pages, and one of them is found by its name', options, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'helios-many-'));
  t.after(() => rmSync(directory, { recursive: true }));
  for (let hour = 0; hour < MANY; hour += 1) {
    const backup = join(directory, `backup-${new Date(hour * 3_600_000).toISOString().replace(/[-:]|\.000/g, '')}`);
    mkdirSync(backup);
    writeFileSync(join(backup, 'backup.json'), '{}');
  }
  const { server, client } = await start(t, { HELIOS__PROXY__LISTEN: '127.0.0.1:0', HELIOS__PROXY__HEALTH_INTERVAL: '1h', HELIOS__BACKUP__TO: directory });
  const named = (make) => Object.fromEntries(list(MANY, (at) => [`many${at}`, make(at)]));
  const config = { backends: named(() => ({ address: '127.0.0.1:9' })), routes: named((at) => ({ path_match: `/${at}`, backend_pool: [`many${at}`] })) };
  // Over HTTP: the answer, which has all of them, fits into no message.
  const { accessToken } = await client.request('auth:login', { username: 'root', password: 'root password' });
  const headers = { authorization: `Bearer ${accessToken}`, 'content-type': 'application/json' };
  assert.equal((await fetch(`${server.http}/admin/proxy/config`, { method: 'PUT', headers, body: JSON.stringify(config) })).status, 200);
  const page = await arePaged(t, server, { Backends: 'proxy', Routes: 'proxy', Backups: 'backups' });
  await page.view('backups');
  await page.locator('.badge', { hasText: 'unmanaged' }).first().waitFor();
  await page.view('proxy?search=many9999');
  await page.waitForFunction(() => [...document.querySelectorAll('tbody tr td:first-child')].map((cell) => cell.textContent).join() === 'many9999,many9999');
});
