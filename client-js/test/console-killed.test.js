// Every view when the server goes away.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { Starling } from '../src/node.js';
import { ADMIN, VIEWS, login, openBrowser, openPage, options, startFor } from './console-browser.js';
import { temporaryDirectory, until } from './helper.js';

/** Views that need a login also on the playground. */
const PRIVATE = ['accounts', 'proxy'];

/** Views that follow one thing, and where they show what happens to it. */
const FOLLOWED = { 'topics/demo%3Aafter': 'main .lines', 'keys?key=after': 'main .facts' };

let browser;
before(async () => {
  browser = options.skip ? null : await openBrowser();
});
after(() => browser?.close());

test('every view waits for a server that was killed, and goes on', options, async (t) => {
  const data = ['--data-dir', temporaryDirectory()];
  let server = await startFor(t, data, { ...ADMIN, HELIOS__PROXY__LISTEN: '127.0.0.1:0' });
  const pages = [];
  for (const view of [...VIEWS, ...Object.keys(FOLLOWED)]) {
    const page = await openPage(browser, server.http);
    if (PRIVATE.includes(view)) await login(page);
    await page.view(view);
    pages.push([view, page]);
  }
  const { port } = server;
  server.signal('SIGKILL');
  await server.exited;
  for (const [, page] of pages) await page.waitForSelector('.state:not([data-state=connected])');
  server = await startFor(t, data, { ...ADMIN, HELIOS__PROXY__LISTEN: '127.0.0.1:0', LISTEN: `127.0.0.1:${port}` });
  const call = (method, params) => fetch(`${server.http}/api/v1/rpc/${method}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(params) });
  await call('kv:set', { key: 'after', value: 1 });
  await call('jobs:enqueue', { type: 'after' });
  await call('universe:create', { name: 'after' });
  for (const [view, page] of pages) {
    await page.waitForSelector('.state[data-state=connected]', { timeout: 40_000 });
    if (['keys', 'jobs', 'universes'].includes(view)) await page.locator('td a', { hasText: 'after' }).first().waitFor();
    if (view in FOLLOWED) {
      // The page is connected before its subscription is confirmed.
      await until(`${view} follows again`, async () => {
        await call('topic:publish', { topic: 'demo:after', data: 'heard' });
        return (await page.locator(FOLLOWED[view], { hasText: /heard|Version/ }).count()) > 0;
      });
    }
    if (PRIVATE.includes(view)) await page.locator('.account summary', { hasText: 'root' }).waitFor();
    await page.waitForFunction(() => !document.querySelector('main .failure, main .problem, main .loading'), null, { timeout: 15_000 }).catch(async () => assert.fail(`${view}: ${await page.textContent('main')}`));
    assert.deepEqual(page.problems, [], view);
    await page.context().close();
  }
});

test('a watch of frames ends with its server, also if the watched client is back first', options, async (t) => {
  const data = ['--data-dir', temporaryDirectory()];
  const server = await startFor(t, data, ADMIN);
  const watched = new Starling(server.url, { backoffMax: 500 });
  t.after(() => watched.disconnect());
  await watched.connect();
  const page = await openPage(browser, server.http);
  await login(page);
  await page.view(`sessions/${watched.session.id}`);
  await page.press('Watch the frames');
  await page.locator('.about', { hasText: 'Nothing was said' }).waitFor();
  server.signal('SIGKILL');
  await server.exited;
  await page.context().setOffline(true);
  await startFor(t, data, { ...ADMIN, LISTEN: `127.0.0.1:${server.port}` });
  await until('the client is back', () => watched.state === 'connected');
  await page.context().setOffline(false);
  await page.press('Watch the frames');
  await page.locator('.about', { hasText: 'Nothing was said' }).waitFor();
  await watched.request('demo:echo', 'again');
  await page.locator('.lines li', { hasText: 'again' }).first().waitFor();
  await page.context().close();
});
