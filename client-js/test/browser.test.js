// The bundles of the client in a real browser.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { chromium } from 'playwright-core';

import { chromiumPath } from './chromium.js';
import { startServer } from './helper.js';

// On CI a missing browser is a failure; on a developer's machine it is said and passed over.
const options = { skip: !chromiumPath && !process.env.CI && 'no Chromium found: set CHROMIUM to its path' };

let server;
let browser;
let page;
const problems = [];
before(async () => {
  if (options.skip) return;
  assert.ok(chromiumPath, 'no Chromium found: install one or set CHROMIUM to its path');
  server = await startServer();
  browser = await chromium.launch({
    executablePath: chromiumPath,
    args: ['--no-sandbox', '--disable-gpu', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync'],
  });
  page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  page.on('console', (message) => message.type() === 'error' && problems.push(message.text()));
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('request', (request) => {
    if (!request.url().startsWith(server.http)) problems.push(`a request left for ${request.url()}`);
  });
  await page.route('**/favicon.ico', (route) => route.fulfill({ status: 204 }));
  // Any page of the server may import them. This one has no client of its own.
  await page.goto(`${server.http}/health`);
});
after(async () => {
  await browser?.close();
  await server?.stop();
});

/** Connects a client in the page, where it is `client`. */
const connected = (settings = {}) => page.evaluate(async (settings) => {
  const { Starling } = await import('/helios.js');
  window.client = new Starling('/ws', { storage: sessionStorage, ...settings });
  window.recovered = new Promise((resolve) => window.client.events.on('recovered', () => resolve(true)));
  await window.client.connect();
}, settings);

test('both codecs work in a browser', options, async () => {
  for (const codec of ['json', 'msgpack']) {
    await connected({ codec, storage: null });
    assert.deepEqual(await page.evaluate(() => window.client.request('demo:echo', [1, { two: 'ü' }])), [1, { two: 'ü' }]);
    await page.evaluate(() => window.client.disconnect());
  }
});

test('the cable is cut and the session goes on, and so it does after a reload', options, async () => {
  await connected();
  const id = await page.evaluate(async () => {
    await new Promise((resolve) => (window.client.session.token ? resolve() : window.client.events.on('token', resolve)));
    return window.client.session.id;
  });
  const answer = await page.evaluate(async () => {
    const slow = window.client.request('demo:slow', { ms: 300, value: 'it went on' });
    setTimeout(() => window.client.connection.drop(), 50);
    return [await slow, await window.recovered, window.client.session.id];
  });
  assert.deepEqual(answer, ['it went on', true, id]);
  await page.reload();
  await connected();
  assert.deepEqual(await page.evaluate(async () => [await window.recovered, window.client.session.id]), [true, id]);
  await page.evaluate(() => window.client.disconnect());
});

test('nothing went wrong and nothing came from elsewhere', options, () => {
  assert.deepEqual(problems, []);
});

test('a copied tab refreshes with the other, and neither is logged out', options, async () => {
  const log = (which) => async (target, name) => target.evaluate(async ([which, name]) => {
    const { Starling } = await import('/helios.js');
    const client = new Starling(`ws://${location.host}/ws`, { storage: sessionStorage });
    window.account = client.account;
    await client.connect();
    if (which === 'first') {
      await client.account.register(name, 'correct horse');
      await client.account.login(name, 'correct horse');
    }
    return client.account.user?.username ?? null;
  }, [which, name]);
  const context = await browser.newContext();
  const [first, copy] = [await context.newPage(), await context.newPage()];
  await Promise.all([first, copy].map((target) => target.goto(`${server.http}/health`)));
  assert.equal(await log('first')(first, 'tab-user'), 'tab-user');
  // What the browser does when a tab is copied.
  const kept = await first.evaluate(() => JSON.stringify({ ...sessionStorage }));
  await copy.evaluate((kept) => Object.entries(JSON.parse(kept)).filter(([key]) => key.includes(':account:')).forEach(([key, value]) => sessionStorage.setItem(key, value)), kept);
  assert.equal(await log('copy')(copy), 'tab-user');
  const token = (target) => target.evaluate(() => window.account.accessToken);
  for (let round = 0; round < 3; round += 1) {
    const before = await token(first);
    const refresh = (target) => target.evaluate(() => window.account.refresh().catch((error) => error.message));
    await Promise.all([refresh(first), refresh(copy)]);
    await copy.waitForFunction((before) => ![null, before].includes(window.account.accessToken), before);
    await first.waitForFunction((before) => ![null, before].includes(window.account.accessToken), before);
    assert.equal(await token(first), await token(copy));
  }
  for (const target of [first, copy]) assert.equal(await target.evaluate(async () => (await window.account.me()).username), 'tab-user');
  await context.close();
});
