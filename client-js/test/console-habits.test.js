// What people expect of a page: their texts stay, things are found by what is in them, secrets are shown once, and a refusal says why.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { Starling } from '../src/node.js';
import { ADMIN, VIEWS, login, openBrowser, openPage, options, startFor } from './console-browser.js';
import { SEEDED, seed } from './console-seed.js';

let browser;
before(async () => {
  browser = options.skip ? null : await openBrowser();
});
after(() => browser?.close());

test('what was typed is there again after a reload, or after a dialog was left by accident', options, async (t) => {
  const server = await startFor(t);
  const page = await openPage(browser, server.http);
  await page.view('keys');
  await page.press('New key');
  await page.fill('dialog input[name=key]', 'note');
  await page.selectOption('dialog select[name=encoding]', 'utf8');
  await page.keyboard.press('Escape');
  await page.press('New key');
  assert.equal(await page.inputValue('dialog input[name=key]'), 'note');
  await page.fill('dialog textarea', 'plain text');
  await page.answer('Save');
  await page.locator('.columns h2', { hasText: 'note' }).waitFor();
  await page.fill('textarea.code', 'half a sent');
  await page.reload();
  await page.waitForFunction(() => document.querySelector('textarea.code')?.value === 'half a sent');
  await page.press('Save');
  await page.said('Saved.');
  await page.locator('summary', { hasText: '1 earlier value' }).waitFor();
  await page.press('Expiry');
  await page.fill('dialog input[name=ttlMs]', '3600000');
  await page.answer('Save');
  await page.locator('dd', { hasText: /^(60 min|1 h|59)/ }).waitFor();
  assert.deepEqual(page.problems, []);
  await page.context().close();
});

test('jobs are found by what is in them, and a key of one\'s own is shown once', options, async (t) => {
  const server = await startFor(t, [], ADMIN);
  const page = await openPage(browser, server.http);
  await login(page);
  await page.evaluate(() => Promise.all(['apples', 'pears'].map((payload) => fetch('api/v1/rpc/jobs:enqueue', { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ type: payload, payload }) }))));
  await page.view('jobs?search=pears');
  await page.waitForFunction(() => document.querySelectorAll('[aria-label=Jobs] tbody tr').length === 1);
  await page.view('me');
  const create = async () => {
    await page.press('New key');
    await page.fill('dialog input[name=name]', 'reports');
    await page.answer('Create');
    await page.locator('main code', { hasText: /^hk_/ }).waitFor();
  };
  await create();
  await page.press('Revoke');
  await page.answer('Revoke');
  await page.locator('main code', { hasText: /^hk_/ }).waitFor({ state: 'detached' });
  await create();
  await page.view('overview');
  await page.view('me');
  await page.locator('td', { hasText: 'reports' }).waitFor();
  assert.equal(await page.locator('main code', { hasText: /^hk_/ }).count(), 0);
  assert.deepEqual(page.problems, []);
  await page.context().close();
});

test('whoever may not see a view learns which permission is missing', options, async (t) => {
  const server = await startFor(t, ['serve'], { ...ADMIN, HELIOS__PROXY__LISTEN: '127.0.0.1:0' });
  const page = await openPage(browser, server.http);
  for (const view of VIEWS) {
    await page.view(view);
    // What a page says itself is no secret, and methods are public.
    if (!['frames', 'methods'].includes(view)) await page.locator('main .failure code', { hasText: ':' }).first().waitFor().catch(async () => assert.fail(`${view}: ${await page.textContent('main')}`));
  }
  await page.view('login');
  await page.locator('code', { hasText: 'helios admin create' }).waitFor();
  await page.view('methods/users%3Alist');
  await page.press('Call Ctrl ⏎');
  await page.locator('.problem.answer', { hasText: /permission/i }).waitFor();

  const root = new Starling(server.url);
  t.after(() => root.disconnect());
  await root.connect();
  await root.account.login('root', 'root password');
  await root.request('users:create', { username: 'ann', password: 'correct horse' });
  await login(page, 'ann', 'correct horse');
  await page.view('audit');
  await page.locator('main .failure', { hasText: /admin:audit.*You are ann/s }).waitFor();
  assert.deepEqual(page.problems, []);
  await page.context().close();
});

/** Lists without anything, and what they say then. */
const EMPTY = {
  'logs?contains=xyzzy': 'Nothing yet', 'config?search=xyzzy': 'No option has', proxy: 'No backends yet', backups: 'No backup yet', 'sessions?user=xyzzy': 'No session fits', 'topics?namespace=demo': 'No topic in this',
  'keys?prefix=xyzzy': 'No key begins', universes: 'No universes yet', jobs: 'No job', 'jobs?tab=schedules': 'No schedules yet', 'accounts?search=xyzzy': 'No account', 'audit?user=xyzzy': 'No record matches',
  'methods?search=xyzzy': 'No method has', cluster: 'not part of a cluster', 'proxy?search=xyzzy': 'No name contains', research: 'yet', 'research?tab=runs': 'yet', 'research?tab=studies': 'yet', 'research?tab=failures': 'yet', 'research?tab=projects': 'yet',
};

test('an empty list says what to do', options, async (t) => {
  const server = await startFor(t, ['serve', '--demo'], { ...ADMIN, ...SEEDED });
  const page = await openPage(browser, server.http);
  await login(page);
  for (const [view, text] of Object.entries(EMPTY)) {
    await page.view(view);
    await page.locator('main .empty, main .lines .about', { hasText: text }).first().waitFor({ timeout: 5_000 }).catch(async () => assert.fail(`${view}: ${await page.textContent('main')}`));
  }
  assert.deepEqual(page.problems, []);
  await page.context().close();
});

test('the parts of research are a key away, a study leads to its universe, and members see each other', options, async (t) => {
  const server = await startFor(t, ['serve', '--demo'], { ...ADMIN, ...SEEDED });
  const { views, stop } = await seed(server);
  t.after(stop);
  const page = await openPage(browser, server.http);
  await login(page);
  await page.view('research');
  for (const [at, title] of ['Overview', 'Domains', 'Algorithms', 'Leaderboard', 'Hypotheses'].entries()) {
    await page.keyboard.press(`Alt+${at + 1}`);
    await page.locator('.tabs [aria-current]', { hasText: title }).waitFor();
  }
  await page.view(views.find((one) => one.endsWith('tab=studies')));
  await page.click('a:text-is("Its universe")');
  await page.locator('textarea.code').waitFor();
  assert.match(await page.inputValue('textarea.code'), /better tables/);
  await page.view(views.find((one) => one.endsWith('tab=projects')));
  await page.locator('.about', { hasText: /Here now.*root/ }).waitFor();
  // A text that is not sent yet stays, also in a dialog that Back has closed.
  await page.fill('textarea[name=content]', 'It was the network');
  await page.press('Change');
  await page.fill('dialog input[name=name]', 'Better caches');
  await page.goBack();
  await page.locator('dialog[open]').waitFor({ state: 'detached' });
  await page.goForward();
  await page.waitForFunction(() => document.querySelector('textarea[name=content]')?.value === 'It was the network');
  await page.press('Change');
  assert.equal(await page.inputValue('dialog input[name=name]'), 'Better caches');
  assert.deepEqual(page.problems, []);
  await page.context().close();
});
