// Every view of the console: for assistive technology, in the dark, on a phone, by keyboard, and while the server is away.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';

import { ADMIN, artifacts, findings, login, openBrowser, openPage, options, overflow, unreachable } from './console-browser.js';
import { SEEDED, seed } from './console-seed.js';
import { root, startServer, temporaryDirectory } from './helper.js';

const VIEWS = [
  'overview', 'logs', 'config', 'config?tab=history', 'cluster', 'proxy', 'backups', 'plugins', 'plugins/keyguard', 'sessions', 'topics/demo%3Alobby', 'methods/kv%3Aset', 'frames', 'keys?key=user%3Aann', 'universes',
  'jobs', 'jobs?tab=schedules', 'research', 'research?tab=summary', 'research?tab=domains', 'research?tab=algorithms', 'research?tab=leaderboard', 'research?tab=runs', 'research?tab=studies', 'research?tab=failures', 'research?tab=projects', 'research?tab=mine', 'setup/wrong', 'accounts', 'accounts/root', 'accounts?tab=roles', 'audit', 'limits', 'me', 'login', 'nowhere',
];

const PICTURES = { overview: 'console.png', 'methods/kv%3Aset': 'console-methods.png' };

const DATA = temporaryDirectory();
const SETTINGS = { ...ADMIN, ...SEEDED };

let server;
let browser;
let seeded;
before(async () => {
  if (options.skip) return;
  server = await startServer(['--data-dir', DATA], SETTINGS);
  seeded = await seed(server);
  VIEWS.push(...seeded.views);
  browser = await openBrowser();
});
after(async () => {
  await browser?.close();
  seeded?.stop();
  await server?.stop();
});

async function loggedIn(settings) {
  const page = await openPage(browser, server.http, settings);
  await login(page);
  return page;
}

/** Ids are different each time. */
const picture = (view, kind) => join(artifacts, `${view.replace(/\/[-\w]{20,}/, '/one').replace(/\W+/g, '-')}-${kind}.png`);

/** Takes the pictures of the documentation, once there is some activity to see. */
async function draw(page) {
  await page.mouse.move(0, 0);
  for (const [view, name] of Object.entries(PICTURES)) {
    await page.view(view);
    if (view === 'overview') await page.waitForFunction(() => document.querySelector('.chart path')?.getAttribute('d').length > 30, null, { timeout: 60_000 });
    await page.screenshot({ path: join(root, 'docs/images', name) });
  }
}

for (const colorScheme of ['light', 'dark']) {
  test(`every view is accessible: ${colorScheme}`, options, async () => {
    const page = await loggedIn({ colorScheme });
    const found = [];
    for (const view of VIEWS) {
      await page.view(view);
      found.push(...(await findings(page)).map((text) => `${view}: ${text}`));
      await page.screenshot({ path: picture(view, colorScheme) });
    }
    assert.deepEqual([...found, ...page.problems], []);
    if (process.env.UPDATE && colorScheme === 'light') await draw(page);
    await page.context().close();
  });
}

test('nothing is wider than a phone', options, async () => {
  const page = await loggedIn({ viewport: { width: 390, height: 800 } });
  for (const view of VIEWS) {
    await page.view(view);
    assert.equal(await overflow(page), 0, view);
    await page.screenshot({ path: picture(view, 'phone') });
  }
  await page.context().close();
});

test('all of it works by keyboard', options, async () => {
  const page = await loggedIn();
  const focused = () => page.evaluate(() => document.activeElement.textContent.trim());
  await page.keyboard.press('Control+k');
  await page.keyboard.type('audit');
  await page.keyboard.press('Enter');
  await page.locator('h1', { hasText: 'Audit log' }).waitFor();
  await page.keyboard.press('Control+k');
  await page.keyboard.type('kv:ge');
  await page.locator('.palette li', { hasText: 'kv:get' }).first().waitFor();
  await page.keyboard.press('Enter');
  await page.locator('.panel h2', { hasText: 'kv:get' }).waitFor();
  await page.view('accounts');
  await page.locator('tbody a').first().focus();
  await page.keyboard.press('Enter');
  await page.locator('.columns h2', { hasText: 'root' }).waitFor();
  // A question gets the focus, and gives it back.
  await page.getByRole('button', { name: 'Delete', exact: true }).focus();
  await page.keyboard.press('Enter');
  await page.locator('dialog[open]').waitFor();
  await page.keyboard.press('Escape');
  await page.waitForFunction(() => !document.querySelector('dialog[open]'));
  assert.equal(await focused(), 'Delete');
  await page.view('audit');
  await page.locator('a.skip').focus();
  await page.keyboard.press('Enter');
  assert.equal(await focused(), 'Audit log');
  await page.context().close();
});

test('everything in every view is reached by the Tab key, and left again', options, async () => {
  const page = await loggedIn();
  for (const view of VIEWS) {
    await page.view(view);
    assert.deepEqual(await unreachable(page), [], view);
  }
  await page.context().close();
});

test('whoever wants more contrast gets it', options, async () => {
  const page = await loggedIn();
  await page.view('overview');
  const line = () => page.evaluate(() => getComputedStyle(document.querySelector('.tile')).borderColor);
  const usual = await line();
  await page.emulateMedia({ contrast: 'more' });
  assert.notEqual(await line(), usual);
  for (const view of ['overview', 'keys', 'jobs', 'research', 'accounts']) {
    await page.view(view);
    assert.deepEqual(await findings(page), [], view);
  }
  // Windows draws pages in the colours of the user.
  await page.emulateMedia({ forcedColors: 'active' });
  await page.view('overview');
  await page.screenshot({ path: join(artifacts, 'overview-forced-colors.png') });
  await page.context().close();
});

test('a server that was killed is waited for, and the view goes on', options, async () => {
  const page = await loggedIn();
  await page.view('overview');
  const { port } = server;
  server.signal('SIGKILL');
  await server.exited;
  await page.waitForSelector('.state[data-state=connecting]');
  assert.match(await page.textContent('.verdict'), /does not answer/);
  assert.match(await page.textContent('.tiles'), /Connections/, 'what was known stays');
  server = await startServer(['--data-dir', DATA], { ...SETTINGS, LISTEN: `127.0.0.1:${port}` });
  await page.waitForSelector('.state[data-state=connected]', { timeout: 40_000 });
  await page.locator('.account summary', { hasText: 'root' }).waitFor();
  await page.view('sessions');
  await page.locator('tbody a', { hasText: 'root' }).first().waitFor();
  assert.deepEqual(page.problems, []);
  await page.context().close();
});
