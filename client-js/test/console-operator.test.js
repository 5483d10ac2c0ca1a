// What an operator does in the console besides looking: backups, plugins, paused queues, files, frames of a client, and a
// server with ten thousand sessions.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { after, before, test } from 'node:test';

import { Starling } from '../src/node.js';
import { login, openBrowser, openPage, options } from './console-browser.js';
import { startServer, temporaryDirectory, until } from './helper.js';

const PASSWORD = 'root password';

let server;
let browser;
let page;
let client;
before(async () => {
  if (options.skip) return;
  server = await startServer(['serve', '--demo'], {
    HELIOS__JOBS__EVERYONE: 'true', HELIOS__KV__EVERYONE: 'true', HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: PASSWORD,
    HELIOS__BACKUP__TO: temporaryDirectory(),
  });
  browser = await openBrowser();
  page = await openPage(browser, server.http, { acceptDownloads: true });
  await login(page, 'root', PASSWORD);
  client = new Starling(server.url);
  await client.connect();
});
after(async () => {
  assert.deepEqual(page?.problems ?? [], []);
  client?.disconnect();
  await browser?.close();
  await server?.stop();
});

/** The text of a file that the page saves when `press` is called. */
async function saved(press) {
  const [download] = await Promise.all([page.waitForEvent('download'), press()]);
  return readFileSync(await download.path(), 'utf8');
}

/** Gives the page a file when it asks for one. */
async function choose(press, file) {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), press()]);
  await chooser.setFiles(file);
}

test('a backup is made and verified', options, async () => {
  await page.view('backups');
  await page.locator('.empty', { hasText: 'No backup yet' }).waitFor();
  await page.press('Make a backup now');
  await page.said('was made');
  await page.locator('tbody code', { hasText: 'backup-' }).waitFor();
  assert.equal(await page.getByText('unmanaged').count(), 0);
  await page.press('Verify');
  await page.said('Intact');
});

test('a plugin is enabled with a question that names what it may do, configured, and seen at work', options, async () => {
  await page.view('plugins/keyguard');
  await page.press('Enable');
  await page.locator('dialog', { hasText: 'It sees values' }).waitFor();
  await page.answer('Enable');
  await page.said('Enabled');
  await page.press('Settings');
  await page.fill('dialog textarea', '{"max_key_length":8}');
  await page.answer('Save');
  await page.locator('.json', { hasText: '"max_key_length": 8' }).waitFor();
  await assert.rejects(client.request('kv:set', { key: 'much-too-long', value: 1 }), { code: 'PERMISSION_DENIED' });
  await page.locator('.facts', { hasText: /Refused commands\s*1/ }).waitFor();
  await page.press('Disable');
  await page.said('Disabled');
  await client.request('kv:set', { key: 'much-too-long', value: 1 });
});

test('a queue is paused and goes on', options, async () => {
  await client.jobs.enqueue('report', null);
  await page.view('jobs');
  await page.press('Pause');
  await page.said('report is paused');
  const lease = () => client.request('jobs:lease', { worker: 'test', types: ['report'] });
  assert.deepEqual((await lease()).jobs, []);
  await page.press('Resume');
  await page.said('report runs again');
  assert.equal((await lease()).jobs.length, 1);
});

test('keys leave as a file and come back', options, async () => {
  await client.request('kv:set', { key: 'moved:a', value: { deep: [1, 'ü'] } });
  await client.request('kv:set', { key: 'moved:b', value: 'text', ttlMs: 3_600_000 });
  await page.view('keys?prefix=moved%3A');
  const text = await saved(() => page.press('Export'));
  assert.deepEqual(text.trim().split('\n').map((line) => JSON.parse(line).key), ['moved:a', 'moved:b']);
  await client.request('kv:delete', { key: 'moved:a' });
  const file = (buffer) => ({ name: 'keys.ndjson', mimeType: 'application/x-ndjson', buffer: Buffer.from(buffer) });
  await choose(() => page.press('Import'), file(`${text}nonsense\n`));
  await page.said('Line 3 is not an object');
  await choose(() => page.press('Import'), file(text));
  await page.locator('dialog', { hasText: 'Write 2 keys from keys.ndjson?' }).waitFor();
  await page.answer('Import');
  await page.said('2 keys imported');
  assert.deepEqual((await client.request('kv:get', { key: 'moved:a' })).value, { deep: [1, 'ü'] });
  assert.ok((await client.request('kv:get', { key: 'moved:b' })).ttlMs > 3_000_000);
});

test('numbers that JavaScript would round keep their digits when a key is edited, exported and imported', options, async () => {
  const rpc = async (method, body) => (await fetch(`${server.http}/api/v1/rpc/${method}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body })).text();
  const value = (name) => `{"id":18446744073709551615,"name":"${name}","price":0.12345678901234567890123,"wei":1000000000000000000000}`;
  const isStored = async (name) => (await rpc('kv:get', '{"key":"exact:a"}')).includes(value(name));
  await rpc('kv:set', `{"key":"exact:a","value":${value('old')}}`);
  await page.view('keys?prefix=exact%3A&key=exact%3Aa');
  const editor = page.locator('main textarea');
  await editor.fill((await editor.inputValue()).replace('old', 'new'));
  await page.press('Save');
  await until('the value is saved', () => isStored('new'));
  const text = await saved(() => page.press('Export'));
  await choose(() => page.press('Import'), { name: 'keys.ndjson', mimeType: 'application/x-ndjson', buffer: Buffer.from(text.replace('new', 'imported')) });
  await page.answer('Import');
  await until('the value is imported', () => isStored('imported'));
});

test('an import of more than a message is divided, and tells how far it has come', options, async () => {
  const line = (key, length) => `${JSON.stringify({ key, value: 'x'.repeat(length) })}\n`;
  const lines = [...Array.from({ length: 30 }, (_, at) => line(`long:${at}`, 50_000)), line('long:last', 2_000_000)];
  await page.view('keys?prefix=long%3A');
  await choose(() => page.press('Import'), { name: 'keys.ndjson', mimeType: 'application/x-ndjson', buffer: Buffer.from(lines.join('')) });
  await page.answer('Import');
  await page.said('30 keys imported, then');
  assert.equal((await client.request('kv:get', { key: 'long:29' })).value.length, 50_000);
});

test('an edited text keeps its line ends', options, async () => {
  await client.request('kv:set', { key: 'crlf:a', value: 'a\r\nb\r\n', encoding: 'utf8' });
  await page.view('keys?prefix=crlf%3A&key=crlf%3Aa');
  const editor = page.locator('main textarea');
  await editor.fill(`${await editor.inputValue()}c`);
  await page.press('Save');
  await until('it is saved', async () => (await client.request('kv:get', { key: 'crlf:a' })).value === 'a\r\nb\r\nc');
});

test('a number of a million digits does not block the page, and a long value is truncated', options, async () => {
  const body = `{"type":"digits","payload":1.${'0'.repeat(1_000_000)}1}`;
  const answer = await fetch(`${server.http}/api/v1/rpc/jobs:enqueue`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  await page.view(`jobs/${(await answer.json()).data.id}`);
  await page.locator('pre', { hasText: 'The rest is not shown' }).waitFor();
});

test('an API key that expires beyond all dates is listed', options, async () => {
  const user = new Starling(server.url);
  await user.connect();
  const account = { username: 'mallory', password: 'a long password' };
  await user.request('auth:register', account);
  await user.request('auth:login', account);
  await user.request('auth:createKey', { name: 'lasting', scopes: ['*'], ttlMs: 9e15 });
  user.disconnect();
  await page.view('accounts/mallory');
  await page.locator('tr', { hasText: 'lasting' }).waitFor();
});

test('a universe has files', options, async () => {
  await page.view('universes');
  await page.press('New universe');
  await page.fill('dialog input[name=name]', 'papers');
  await page.answer('New universe');
  await page.locator('.columns h2', { hasText: 'papers' }).waitFor();
  await page.click('.tabs a:has-text("Files")');
  await page.press('New file');
  await page.fill('dialog input[name=path]', 'notes/today.md');
  await page.fill('dialog textarea', '# Today');
  await page.answer('Save');
  await choose(() => page.press('Upload'), { name: 'data.bin', mimeType: 'application/octet-stream', buffer: Buffer.alloc(900_000, 255) });
  await page.locator('a:has-text("data.bin")').waitFor();
  await page.click('a:has-text("notes/today.md")');
  await page.locator('.json', { hasText: '# Today' }).waitFor();
  await page.press('Change');
  await page.fill('dialog textarea', '# Tomorrow');
  await page.answer('Save');
  assert.equal(await saved(() => page.press('Download')), '# Tomorrow');
  await page.click('a:has-text("data.bin")');
  await page.locator('.empty', { hasText: 'not text' }).waitFor();
  assert.equal((await saved(() => page.press('Download'))).length, 900_000);
});

test('what a client and the server say is watched, without its secrets', options, async () => {
  await page.view(`sessions/${client.session.id}`);
  await page.press('Watch the frames');
  await page.locator('.about', { hasText: 'Nothing was said' }).waitFor();
  await client.request('demo:echo', { word: 'visible' });
  await page.locator('.lines li', { hasText: 'visible' }).first().waitFor();
  await client.account.register('quiet', 'correct horse').catch(() => {});
  await page.locator('.lines li', { hasText: 'it has a secret' }).first().waitFor();
  assert.doesNotMatch(await page.textContent('.lines'), /correct horse/);
});

test('the frames of a client that speaks MessagePack are decoded, too', options, async (t) => {
  const compact = new Starling(server.url, { codec: 'msgpack' });
  t.after(() => compact.disconnect());
  await compact.connect();
  await page.view(`sessions/${compact.session.id}`);
  await page.press('Watch the frames');
  await page.locator('.about', { hasText: 'Nothing was said' }).waitFor();
  await compact.request('demo:echo', { word: 'compact' });
  await page.locator('.lines li', { hasText: '{"word":"compact"}' }).nth(1).waitFor();
});

test('a session shows its data and the requests that run', options, async () => {
  await client.request('starling:set', { name: 'colour', value: 'teal' });
  // It runs until the client disconnects.
  client.request('demo:slow', { ms: 25_000 }).catch(() => {});
  await page.view(`sessions/${client.session.id}`);
  await page.locator('pre[aria-label="Its data"]', { hasText: 'teal' }).waitFor();
  await page.locator('.names a', { hasText: 'demo:slow' }).waitFor();
});

test('a job shows its progress, and then its result', options, async () => {
  const { id } = await client.jobs.enqueue('watched', null);
  const { jobs: [{ leaseToken }] } = await client.request('jobs:lease', { worker: 'test', types: ['watched'] });
  await page.view(`jobs/${id}`);
  await client.request('jobs:progress', { id, leaseToken, progress: 40, message: 'nearly half' });
  await page.locator('p:has(progress)', { hasText: '40 % nearly half' }).waitFor();
  await client.request('jobs:ack', { id, leaseToken, result: { pages: 7 } });
  await page.locator('pre[aria-label=Result]', { hasText: '"pages": 7' }).waitFor();
});

test('a value that is no text is shown and changed as bytes', options, async () => {
  await client.request('kv:set', { key: 'raw', value: '/wD+', encoding: 'base64' });
  await page.view('keys?key=raw');
  await page.waitForFunction(() => document.querySelector('textarea.code')?.value === '/wD+');
  await page.fill('textarea.code', '/v8=');
  await page.press('Save');
  await until('it is stored', async () => (await client.request('kv:get', { key: 'raw' })).value === '/v8=');
});

/** Opens a WebSocket with as little as possible. */
const open = (number) => new Promise((resolve, reject) => {
  // Addresses of loopback have ports enough for all of them together.
  const socket = connect({ port: server.port, host: '127.0.0.1', localAddress: `127.0.0.${2 + (number % 4)}` });
  socket.once('error', reject);
  // Each ping gets a pong, or the server would close the first sockets before a slow machine has opened the last.
  socket.once('data', () => resolve(socket.on('data', () => socket.write(Buffer.of(0x8a, 0x80, 0, 0, 0, 0)))));
  socket.write(`GET /ws HTTP/1.1\r\nHost: 127.0.0.1:${server.port}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n`);
});

test('ten thousand sessions are paged', options, async () => {
  const sockets = [];
  while (sockets.length < 10_000) {
    const next = Array.from({ length: 250 }, (_, at) => open(sockets.length + at));
    sockets.push(...(await Promise.all(next)));
  }
  await page.view('overview');
  await page.locator('.tile', { hasText: /1\d,\d\d\d/ }).first().waitFor();
  // By the clock of the page, until the rows are painted: steering a browser takes longer than that.
  const took = await page.evaluate(async () => {
    const began = performance.now();
    location.hash = '#/sessions';
    while (document.querySelectorAll('tbody tr').length !== 100) await new Promise(requestAnimationFrame);
    await new Promise((resolve) => setTimeout(resolve));
    return performance.now() - began;
  });
  await page.press('More');
  await page.waitForFunction(() => document.querySelectorAll('tbody tr').length === 200);
  console.log(`sessions are listed after ${Math.round(took)} ms, with ${sockets.length} open`);
  assert.ok(took < 3_000, `${took} ms`);
  sockets.forEach((socket) => socket.destroy());
});
