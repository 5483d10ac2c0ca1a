// A DNS lookup that hangs keeps no process from ending.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';

import { Hardware, skip } from './hardware.js';
import { binary, until } from './helper.js';

/** The options of a process whose lookups never end. It is killed if it waits for them. */
function withoutDns(context) {
  const cwd = mkdtempSync(join(tmpdir(), 'helios-dns-'));
  context.after(() => rmSync(cwd, { recursive: true }));
  const hardware = new Hardware(join(cwd, 'hardware'));
  hardware.set({ dns: 'hangs' });
  return { cwd, env: { ...process.env, ...hardware.env }, encoding: 'utf8', timeout: 30_000, killSignal: 'SIGKILL' };
}

test('a command ends with its timeout', { skip }, (context) => {
  const { signal, stderr } = spawnSync(binary, ['call', 'demo:echo', '--url', 'ws://127.0.0.1.test/ws', '--timeout', '200ms'], withoutDns(context));
  assert.equal(signal, null);
  assert.match(stderr, /did not answer within 200ms/);
});

test('a server that looks for NATS stops', { skip }, async (context) => {
  const options = withoutDns(context);
  writeFileSync(join(options.cwd, 'nats.toml'), 'topics.namespaces.news = {}\ntopics.nats = { servers = ["nats://127.0.0.1.test"], export = ["news"] }');
  const server = spawn(binary, ['serve', '--listen', '127.0.0.1:0', '--config', 'nats.toml'], options);
  let said = '';
  server.stderr.on('data', (text) => (said += text));
  await until('it is ready', () => said.includes('is ready'), 30_000);
  server.kill('SIGTERM');
  assert.deepEqual(await once(server, 'exit'), [0, null]);
});
