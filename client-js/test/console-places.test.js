// The console where it is found: on a port of its own, behind a path prefix of the proxy, on a cluster; and what its first
// page costs.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createConnection, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { brotliCompressSync } from 'node:zlib';

import { ADMIN, artifacts, findings, login, openBrowser, openPage, options, overflow, startFor, unreachable } from './console-browser.js';
import { binary, root, until } from './helper.js';

let browser;
before(async () => {
  browser = options.skip ? null : await openBrowser();
});
after(() => browser?.close());

/** Below the ephemeral ports, which other tests may take at any time. */
let nextPort = 10_000 + (process.pid % 500) * 20;

async function freePort() {
  const port = (nextPort += 1);
  const probe = createServer().listen(port, '127.0.0.1');
  if (!(await once(probe, 'listening').then(() => true, () => false))) return freePort();
  await once(probe.close(), 'close');
  return port;
}

/** P20: what the first page may cost. */
const [FIRST_BYTES, FIRST_MS, IDLE_BYTES] = [60 * 1024, 1_000, 5 * 1024];

test('the first page is small and quick, and reads little while nobody does anything', options, async (t) => {
  const server = await startFor(t);
  const page = await openPage(browser, server.http);
  await page.addInitScript(() => {
    globalThis.busy = 0;
    new PerformanceObserver((list) => list.getEntries().forEach(({ duration }) => (globalThis.busy += duration))).observe({ type: 'longtask', buffered: true });
  });
  let read = 0;
  page.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => (read += payload.length)));
  const loaded = [];
  page.on('response', (response) => loaded.push(new URL(response.url()).pathname.split('/').at(-1)));
  await page.goto(`${server.http}/console#/overview`);
  await page.waitForSelector('.tile strong');
  const [took, busy] = await page.evaluate(() => [performance.now(), globalThis.busy]);
  const files = loaded.map((name) => (name === 'console' ? 'index.html' : name));
  const size = files.reduce((sum, name) => sum + brotliCompressSync(readFileSync(join(root, 'console/dist', name))).length, 0);
  // With all other views, which are loaded by now.
  await until('the other views are loaded', () => loaded.some((name) => /later/.test(name)));
  const from = read;
  await new Promise((resolve) => setTimeout(resolve, 15_000));
  const idle = (read - from) / 15;
  console.log(`# first page: ${size} bytes (${files.join(', ')}), numbers after ${Math.round(took)} ms, ${Math.round(busy)} ms in long tasks, ${Math.round(idle)} bytes a second when idle`);
  assert.ok(size < FIRST_BYTES && idle < IDLE_BYTES, `${size} bytes, ${idle} a second`);
  // Of a debug build, beside other tests.
  assert.ok(took < 5 * FIRST_MS && busy < 5 * FIRST_MS, `${took} ms, ${busy} in long tasks`);
  await page.context().close();
});

test('it works behind a path prefix, which it can set up itself, and on a port of its own', options, async (t) => {
  const port = await freePort();
  const server = await startFor(t, ['serve', '--demo'], { ...ADMIN, HELIOS__PROXY__LISTEN: `127.0.0.1:${port}` });
  const page = await openPage(browser, server.http);
  await login(page);
  await page.view('proxy');
  await page.press('New backend');
  await page.fill('dialog input[name=id]', 'own');
  await page.fill('dialog input[name=address]', `127.0.0.1:${server.port}`);
  await page.answer('Save');
  await page.locator('td', { hasText: 'own' }).first().waitFor();
  await page.press('New route');
  await page.fill('dialog input[name=id]', 'tools');
  await page.fill('dialog textarea', '{"path_match":"/tools/*","replace_prefix":"/","backend_pool":["own"]}');
  await page.answer('Save');
  await page.locator('td', { hasText: '/tools/*' }).waitFor();
  await page.fill('input[name=path]', '/tools/health');
  await page.press('Send');
  await page.locator('main p', { hasText: 'by the route tools' }).waitFor();
  await page.locator('pre', { hasText: 'healthy' }).waitFor();

  const prefixed = await openPage(browser, `http://127.0.0.1:${port}/tools`);
  await login(prefixed);
  await prefixed.view('methods/demo%3Aecho');
  await prefixed.press('curl');
  await prefixed.locator('pre', { hasText: '/tools/api/v1/rpc/demo:echo' }).waitFor();
  assert.deepEqual([...page.problems, ...prefixed.problems], []);

  const own = await freePort();
  const apart = await startFor(t, [], { HELIOS__CONSOLE__LISTEN: `127.0.0.1:${own}` });
  assert.equal((await fetch(`${apart.http}/console`)).status, 404);
  const there = await openPage(browser, `http://127.0.0.1:${own}`);
  await there.view('keys');
  assert.deepEqual(there.problems, []);
});

function accepts(address) {
  const [host, port] = address.split(':');
  const socket = createConnection({ host, port });
  return once(socket, 'connect').then(() => true, () => false).finally(() => socket.destroy());
}

/** A node of a cluster, which answers once it belongs to one. */
async function node(t, name, more = []) {
  const [address, http] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const data = mkdtempSync(join(tmpdir(), 'helios-node-'));
  const args = ['serve', '--raft', '--raft-node-id', name, '--raft-addr', address, ...more.map((one) => one.replace('OWN', `${name}:${address}`)), '--listen', http, '--data-dir', data];
  // The browser may keep a node from running for longer than the default timeout.
  const env = { ...process.env, ...ADMIN, HELIOS__CLUSTER__ELECTION_TIMEOUT: '2s' };
  const start = () => spawn(binary, args, { env, stdio: 'ignore' });
  let child = start();
  const kill = () => new Promise((resolve) => {
    child.once('exit', resolve);
    child.kill('SIGKILL');
  });
  t.after(async () => {
    if (child.exitCode === null && child.signalCode === null) await kill();
    rmSync(data, { recursive: true, force: true });
  });
  await until(`${name} listens for other nodes`, () => accepts(address), 30_000);
  return { address, http: `http://${http}`, kill, restart: () => (child = start()) };
}

test('a cluster is seen, grows, gets another leader, and shrinks', options, async (t) => {
  const first = await node(t, 'node-1', ['--raft-peers', 'OWN']);
  await until('the first node serves', () => fetch(`${first.http}/ready`).then(({ ok }) => ok, () => false), 30_000);
  const stranger = await openPage(browser, first.http);
  await stranger.view('cluster');
  await stranger.locator('.failure code', { hasText: 'admin:cluster' }).waitFor();
  await stranger.context().close();

  const page = await openPage(browser, first.http);
  page.setDefaultTimeout(30_000);
  await login(page);
  await page.view('cluster');
  await page.locator('.verdict', { hasText: 'node-1 leads, and a majority follows' }).waitFor();
  const second = await node(t, 'node-2');
  await page.press('Add a node');
  await page.fill('dialog input[name=address]', second.address);
  await page.answer('Add a node');
  const row = (of, name) => of.locator('main tbody tr', { hasText: name });
  await row(page, 'node-2').filter({ hasText: 'follows' }).waitFor();
  for (const colorScheme of ['light', 'dark']) {
    await page.emulateMedia({ colorScheme });
    assert.deepEqual(await findings(page), [], colorScheme);
    await page.screenshot({ path: join(artifacts, `cluster-nodes-${colorScheme}.png`) });
  }
  assert.deepEqual(await unreachable(page), []);
  await page.setViewportSize({ width: 390, height: 800 });
  assert.equal(await overflow(page), 0);
  await page.screenshot({ path: join(artifacts, 'cluster-nodes-phone.png') });
  await page.setViewportSize({ width: 1360, height: 850 });

  await page.press('Change the leader');
  await page.selectOption('dialog select[name=node]', 'node-2');
  await page.answer('Change the leader');
  await page.locator('.verdict', { hasText: 'node-2 leads' }).waitFor();
  await page.locator('.account summary', { hasText: 'root' }).waitFor();

  // Through the node that stays: a removed one exits.
  const other = await openPage(browser, second.http);
  other.setDefaultTimeout(40_000);
  await login(other);
  await other.view('cluster');
  await other.setHidden(true);
  await row(other, 'node-1').getByRole('button', { name: 'Delete' }).click();
  await other.answer('Delete');
  await row(other, 'node-1').waitFor({ state: 'detached' });
  await other.setHidden(false);

  await second.kill();
  await other.waitForSelector('.state:not([data-state=connected])');
  await other.locator('.verdict.bad', { hasText: 'does not answer' }).waitFor();
  second.restart();
  await other.waitForSelector('.state[data-state=connected]');
  await other.locator('.verdict', { hasText: 'node-2 leads, and a majority follows' }).waitFor();
  await other.view('overview');
  await other.locator('.tile', { hasText: 'node-2' }).waitFor();
  assert.deepEqual([...page.problems, ...other.problems], []);
});
