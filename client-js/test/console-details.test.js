// Details of the console that a walk through the views does not show.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { Starling } from '../src/node.js';
import { Universes } from '../src/universes.js';
import { ADMIN, findings, login, openBrowser, openPage, options } from './console-browser.js';
import { startServer } from './helper.js';

let server;
let browser;
let page;
before(async () => {
  if (options.skip) return;
  server = await startServer(['serve', '--demo'], {
    ...ADMIN, HELIOS__JOBS__EVERYONE: 'true', HELIOS__PROXY__LISTEN: '127.0.0.1:0', HELIOS__TOPICS__NAMESPACES__INBOX__SUBSCRIBE: 'owner',
  });
  browser = await openBrowser();
  page = await openPage(browser, server.http, { viewport: { width: 2560, height: 1200 }, reducedMotion: 'reduce' });
  await login(page);
});
after(async () => {
  await browser?.close();
  await server?.stop();
  assert.deepEqual(page?.problems ?? [], []);
});

test('a method is called with the form that its schema makes', options, async () => {
  await page.view('methods/topic%3Astats');
  await page.fill('.members input', 'demo:lobby');
  await page.locator('main form button[type=submit]').last().click();
  await page.locator('.json', { hasText: '"subscribers"' }).first().waitFor();
});

test('an administrator sees topics that are closed to it', options, async () => {
  const client = new Starling(server.url);
  await client.connect();
  await client.account.register('ann', 'correct horse');
  await client.account.login('ann', 'correct horse');
  await client.subscribe('inbox:ann', () => {}).ready;
  await page.view('topics?namespace=inbox');
  await page.locator('[aria-label=Topics] tbody tr', { hasText: 'inbox:ann' }).waitFor();
  const refused = await client.request('topic:list', { namespace: 'inbox' }).catch((error) => error);
  assert.equal(refused.code, 'PERMISSION_DENIED');
  client.disconnect();
});

test('a schedule shows its next ten times', options, async () => {
  await page.view('jobs?tab=schedules');
  await page.press('New schedule');
  await page.fill('dialog input[name=name]', 'hourly');
  await page.fill('dialog input[name=type]', 'report');
  await page.fill('dialog input[name=cron]', '0 * * * *');
  await page.answer('Save');
  await page.locator('tr', { hasText: 'hourly' }).locator('summary').click();
  assert.equal(await page.locator('tr', { hasText: 'hourly' }).locator('details li').count(), 10);
});

test('a backend gets another weight', options, async () => {
  await page.view('proxy');
  await page.press('New backend');
  await page.fill('dialog input[name=id]', 'own');
  await page.fill('dialog input[name=address]', `127.0.0.1:${server.port}`);
  await page.answer('Save');
  await page.locator('td', { hasText: 'own' }).first().waitFor();
  await page.press('Change');
  const text = await page.inputValue('dialog textarea');
  await page.fill('dialog textarea', JSON.stringify({ ...JSON.parse(text), weight: 7 }));
  await page.answer('Save');
  await page.said('Saved.');
  await page.press('Change');
  assert.equal(JSON.parse(await page.inputValue('dialog textarea')).weight, 7);
  await page.answer('Cancel');
});

test('an open form does not undo the drain of its backend', options, async (t) => {
  const other = new Starling(server.url);
  t.after(() => other.disconnect());
  await other.connect();
  await other.account.login('root', 'root password');
  await other.request('proxy:setBackend', { id: 'shared', backend: { address: '127.0.0.1:9' } });
  await page.view('proxy');
  await page.locator('tr', { hasText: 'shared' }).getByRole('button', { name: 'Change' }).click();
  await page.locator('dialog textarea').waitFor();
  await other.request('proxy:drainBackend', { id: 'shared', draining: true });
  await page.answer('Save');
  await page.locator('dialog .problem', { hasText: 'has changed since it was read' }).waitFor();
  await page.answer('Cancel');
  assert.equal((await other.request('proxy:getBackend', { id: 'shared' })).draining, true);
});

test('a failure is recorded and deleted', options, async () => {
  await page.view('research?tab=failures');
  await page.press('Record a failure');
  await page.fill('dialog textarea[name=hypothesis]', 'Larger steps always reach the goal sooner');
  await page.fill('dialog textarea[name=description]', 'It oscillates');
  await page.answer('Record a failure');
  await page.locator('td', { hasText: 'It oscillates' }).waitFor();
  await page.press('Delete');
  await page.answer('Delete');
  await page.locator('.empty').waitFor();
});

test('a commit gets a tag, a tree is walked with the arrow keys, and both are accessible', options, async () => {
  await page.view('universes');
  await page.press('New universe');
  await page.fill('dialog input[name=name]', 'garden');
  await page.answer('New universe');
  await page.locator('.columns h2', { hasText: 'garden' }).waitFor();
  await page.press('Commit');
  await page.fill('dialog input[name=message]', 'as planted');
  await page.answer('Commit');
  await page.said('Committed');
  await page.click('.tabs a:text-is("History")');
  await page.press('Tag');
  await page.fill('dialog input[name=name]', 'spring');
  assert.deepEqual(await findings(page), []);
  await page.answer('Tag');
  await page.locator('.badge', { hasText: 'spring' }).waitFor();
  await page.press('Fork');
  await page.fill('dialog input[name=name]', 'orchard');
  await page.answer('Fork');
  await page.locator('.columns h2', { hasText: 'orchard' }).waitFor();
  const focused = () => page.evaluate(() => document.activeElement.textContent);
  await page.locator('tbody a:text-is("garden")').focus();
  await page.keyboard.press('ArrowRight');
  assert.equal(await focused(), 'orchard');
  await page.keyboard.press('ArrowLeft');
  assert.equal(await focused(), 'garden');
  for (const tab of ['State', 'History', 'Compare', 'Files']) {
    await page.click(`.tabs a:text-is("${tab}")`);
    await page.waitForFunction(() => !document.querySelector('main .loading'));
    assert.deepEqual(await findings(page), [], tab);
  }
});

test('a version of the configuration is compared with now, and old ones are deleted', options, async () => {
  await page.view('config?search=log_level');
  for (const level of ['debug', 'info']) {
    await page.press('Change');
    await page.fill('dialog input[name=value]', level);
    await page.answer('Apply');
    await page.locator('td code', { hasText: level }).first().waitFor();
  }
  await page.view('config?tab=history');
  await page.locator('a.button', { hasText: 'Compare' }).first().click();
  await page.locator('.panel td', { hasText: 'telemetry.log_level' }).waitFor();
  await page.press('Delete old versions');
  await page.fill('dialog input[name=keep]', '1');
  await page.answer('Delete old versions');
  await page.said('deleted');
});

test('an error names its request, and all other logins end at once', options, async () => {
  await page.view('methods/kv%3Aget');
  await page.fill('main textarea.code', '{"key":1}');
  await page.locator('main form button[type=submit]').last().click();
  await page.locator('.problem', { hasText: /request [\w-]{8,}/i }).waitFor();
  const other = await openPage(browser, server.http);
  await login(other);
  await page.click('.account summary');
  await page.click('.account button:text-is("Log out everywhere")');
  await page.answer('Log out everywhere');
  await page.locator('a.button', { hasText: 'Log in' }).waitFor();
  await other.locator('a.button', { hasText: 'Log in' }).waitFor();
  await other.context().close();
  await login(page);
});

test('nothing moves for whoever wants less motion, and there are no cookies', options, async () => {
  await page.view('overview');
  const moving = await page.evaluate(() => [...document.querySelectorAll('*')].filter((one) => parseFloat(getComputedStyle(one).transitionDuration) > 0.01 || parseFloat(getComputedStyle(one).animationDuration) > 0.01).length);
  assert.equal(moving, 0);
  assert.deepEqual(await page.context().cookies(), []);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
});

test('the matrix says which role has which permission', options, async () => {
  await page.view('accounts?tab=roles');
  await page.press('New role');
  await page.fill('dialog input[name=name]', 'reader');
  await page.fill('dialog textarea[name=permissions]', 'books:read');
  await page.answer('Save');
  const matrix = page.locator('[aria-label="Which role has which permission"]');
  const row = matrix.locator('tbody tr', { hasText: 'books:read' });
  await row.waitFor();
  const [roles, cells] = await Promise.all([matrix.locator('th').allInnerTexts(), row.locator('td').allInnerTexts()]);
  assert.deepEqual(roles.filter((_, at) => cells[at] === '✓').map((name) => name.trim().toLowerCase()), ['reader']);
});

test('a sample is called one and has no numbers; an algorithm that has not run is none', options, async () => {
  await page.view('research?tab=algorithms&domain=quantum');
  await page.locator('tbody tr:has(.badge) a').first().click();
  await page.locator('.facts', { hasText: 'sample, not measured' }).waitFor();
  assert.doesNotMatch(await page.textContent('.facts'), /\d/);
  await page.view('research/louvain?tab=algorithms&of=graph');
  await page.locator('.facts', { hasText: 'Runs' }).waitFor();
  assert.doesNotMatch(await page.textContent('.facts'), /sample/);
});

test('a merge asks for more conflicts than one error lists', options, async (t) => {
  const client = new Starling(server.url, { session: false });
  await client.connect();
  t.after(() => client.disconnect());
  await client.account.login('root', 'root password');
  const state = (value) => Object.fromEntries(Array.from({ length: 130 }, (_, number) => [`k${number}`, value]));
  const ours = await new Universes(client).create(state(0));
  const theirs = await ours.fork(state(1));
  await ours.update(state(2));
  await page.view(`universes/${ours.id}?tab=compare&with=${theirs.id}`);
  await page.press('Merge into this one');
  for (const title of ['100 of 130 conflicts', '30 conflicts']) {
    await page.locator(`#dialog-title:text-is("${title}")`).waitFor();
    await page.locator('dialog select').first().selectOption('theirs');
    await page.answer('Merge');
  }
  await page.said('Merged.');
  assert.equal(Object.values(await ours.state()).filter((value) => value === 1).length, 2);
});
