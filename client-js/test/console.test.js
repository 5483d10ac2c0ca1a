// The console as an operator uses it: the first administrator, then each view.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { Starling } from '../src/node.js';
import { openBrowser, openPage, options } from './console-browser.js';
import { startServer, until } from './helper.js';

const PASSWORD = 'correct horse';

let server;
let browser;
let page;
let client;
before(async () => {
  if (options.skip) return;
  server = await startServer(['serve', '--demo'], { HELIOS__JOBS__EVERYONE: 'true', HELIOS__KV__EVERYONE: 'true' });
  browser = await openBrowser();
  page = await openPage(browser, server.http);
});
after(async () => {
  client?.disconnect();
  await browser?.close();
  await server?.stop();
});

test('the link that the server prints makes the first administrator, once', options, async () => {
  await page.view('sessions');
  await page.locator('.failure', { hasText: 'admin:sessions' }).waitFor();
  assert.match(server.setup, /\/console#\/setup\/[\w-]{22}$/);
  await page.goto(server.setup);
  await page.fill('input[name=username]', 'root');
  await page.fill('input[name=password]', 'short');
  await page.press('Create the administrator');
  await page.locator('.problem').waitFor();
  await page.fill('input[name=password]', PASSWORD);
  await page.press('Create the administrator');
  await page.locator('.verdict.good').waitFor();
  assert.match(await page.textContent('.account summary'), /root/);
  const other = await openPage(browser, server.http);
  await other.goto(server.setup);
  await other.fill('input[name=username]', 'eve');
  await other.fill('input[name=password]', PASSWORD);
  await other.press('Create the administrator');
  await other.locator('.problem', { hasText: 'INVALID_CREDENTIALS' }).waitFor();
  await other.context().close();
});

test('a login survives a reload, and the overview leads to what it shows', options, async () => {
  await page.reload();
  await page.locator('.account summary', { hasText: 'root' }).waitFor();
  await page.click('.tile:has-text("Connections")');
  await page.locator('h1', { hasText: 'Sessions' }).waitFor();
  assert.match(page.url(), /#\/sessions$/);
  await page.goBack();
  await page.locator('h1', { hasText: 'Overview' }).waitFor();
});

test('the session of a user that floods a topic is found and disconnected', options, async () => {
  client = new Starling(server.url);
  await client.connect();
  await client.account.register('flood', PASSWORD);
  await client.account.login('flood', PASSWORD);
  const heard = client.subscribe('demo:lobby', () => {});
  await heard.ready;
  await page.view('topics/demo%3Alobby');
  await page.locator('.names', { hasText: 'flood' }).waitFor();
  await client.publish('demo:lobby', { spam: 1 });
  await page.locator('.lines li', { hasText: '"spam":1' }).waitFor();
  await page.view('sessions?topic=demo%3Alobby&user=flood');
  await page.click('tbody a');
  await page.locator('.names a', { hasText: 'demo:lobby' }).waitFor();
  let notice;
  client.on('server:notice', (data) => (notice = data));
  await page.press('Message');
  await page.fill('dialog textarea', '{"text":"stop"}');
  await page.answer('Send');
  await until('the client is told', () => notice?.text === 'stop');
  const lost = new Promise((resolve) => client.events.on('disconnected', resolve));
  await page.press('Disconnect');
  await page.answer('Disconnect');
  await lost;
  await page.press('End');
  await page.answer('Cancel');
  assert.equal(await page.locator('dialog[open]').count(), 0);
});

test('a value is changed by its version, deleted, and brought back', options, async () => {
  await page.view('keys');
  await page.press('New key');
  await page.fill('dialog input[name=key]', 'shop:cart:1');
  await page.fill('dialog textarea', '{"items":1}');
  await page.answer('Save');
  await page.locator('.columns h2', { hasText: 'shop:cart:1' }).waitFor();
  await page.fill('label:has-text("Value") textarea', '{"items":2}');
  // Somebody else is faster.
  await client.request('kv:set', { key: 'shop:cart:1', value: { items: 9 } });
  await page.locator('.problem', { hasText: 'Somebody else' }).waitFor();
  assert.equal(await page.getByRole('button', { name: 'Save', exact: true }).isDisabled(), true);
  await page.press('Show the new value');
  await page.waitForFunction(() => document.querySelector('textarea.code').value.includes('9'));
  await page.press('Delete');
  await page.locator('.empty', { hasText: 'does not exist' }).waitFor();
  await page.locator('.notices p', { hasText: 'was deleted' }).getByRole('button', { name: 'Undo' }).click();
  await page.waitForFunction(() => document.querySelector('textarea.code')?.value.includes('9'));
  await page.view('keys?prefix=shop%3A');
  await page.click('tbody a:has-text("cart:")');
  await page.locator('tbody a', { hasText: /^1$/ }).waitFor();
  await page.press('Delete all here');
  await page.locator('dialog', { hasText: 'Delete 1 key that begin' }).waitFor();
  await page.answer('Delete');
  await page.said('1 key deleted');
});

test('ten thousand keys are paged', options, async () => {
  for (let at = 0; at < 10_000; at += 500) {
    await client.request('kv:commit', { operations: Array.from({ length: 500 }, (_, number) => ({ op: 'set', key: `many:${at + number}`, value: 1 })) });
  }
  const began = performance.now();
  await page.view('keys?prefix=many%3A');
  await page.waitForFunction(() => document.querySelectorAll('tbody tr').length === 200);
  assert.ok(performance.now() - began < 5_000);
  await page.press('More');
  await page.waitForFunction(() => document.querySelectorAll('tbody tr').length === 400);
});

test('why a job has failed is seen, and it runs again', options, async () => {
  const job = await client.jobs.enqueue('mail.send', { to: 'ann' }, { maxAttempts: 1 });
  const lease = async () => (await client.request('jobs:lease', { worker: 'test', types: ['mail.send'] })).jobs[0];
  const { leaseToken } = await lease();
  await client.request('jobs:nack', { id: job.id, leaseToken, reason: 'no such mailbox' });
  await page.view('overview');
  await page.click('.tile.bad:has-text("Waiting jobs")');
  await page.click('[aria-label=Jobs] tbody a');
  await page.locator('.problem', { hasText: 'no such mailbox' }).waitFor();
  await page.press('Run again');
  await page.said('It runs again');
  assert.equal((await lease()).id, job.id);
  await page.view('jobs?tab=schedules');
  await page.press('New schedule');
  await page.fill('dialog input[name=name]', 'nightly');
  await page.fill('dialog input[name=type]', 'mail.send');
  await page.fill('dialog input[name=cron]', 'never');
  await page.answer('Save');
  await page.locator('dialog .problem').waitFor();
  await page.fill('dialog input[name=cron]', '0 3 * * *');
  await page.answer('Save');
  await page.locator('td', { hasText: 'nightly' }).waitFor();
});

test('universes are forked, changed and merged by hand where both have changed', options, async () => {
  await page.view('universes');
  await page.press('New universe');
  await page.fill('dialog input[name=name]', 'main');
  await page.answer('New universe');
  await page.locator('.columns h2', { hasText: 'main' }).waitFor();
  const edit = async (text) => {
    await page.fill('textarea.code', text);
    await page.press('Save');
    await page.said('Saved.');
    await page.waitForFunction((wanted) => document.querySelector('textarea.code').value.includes(wanted), JSON.parse(text).hello);
  };
  await page.press('Fork');
  await page.fill('dialog input[name=name]', 'draft');
  await page.answer('Fork');
  await page.locator('.columns h2', { hasText: 'draft' }).waitFor();
  await edit('{"hello":"draft"}');
  await page.click('tbody a:text-is("main")');
  await page.locator('.columns h2', { hasText: 'main' }).waitFor();
  await edit('{"hello":"changed"}');
  await page.click('.tabs a:text-is("Compare")');
  await page.locator('[aria-label=Compare] tbody tr', { hasText: /hello.*"changed".*"draft"/s }).waitFor();
  await page.press('Merge into this one');
  await page.locator('dialog', { hasText: '1 conflict' }).waitFor();
  await page.selectOption('dialog select', 'theirs');
  await page.answer('Merge');
  await page.said('Merged.');
  await page.click('.tabs a:text-is("State")');
  await page.waitForFunction(() => document.querySelector('textarea.code')?.value.includes('draft'));
});

test('an account is created, gets a role, and it is explained what it may do', options, async () => {
  await page.view('accounts');
  await page.press('New user');
  await page.fill('dialog input[name=username]', 'ann');
  await page.fill('dialog input[name=password]', PASSWORD);
  await page.selectOption('dialog select', 'readonly');
  await page.answer('New user');
  await page.locator('.columns h2', { hasText: 'ann' }).waitFor();
  const explained = async (text) => {
    await page.fill('input[name=method]', 'users:create');
    await page.press('Explain');
    await page.locator('output', { hasText: text }).waitFor();
  };
  await explained('none of its roles grants');
  await page.click('label:has-text("admin") input');
  await page.said('Saved.');
  await explained('admin:*');
  await page.view('audit?user=root&action=role.assign');
  await page.locator('td', { hasText: 'ann' }).first().waitFor();
  await page.press('Verify');
  await page.said('Intact');
});

test('a claim falls, is mended, and an experiment moves the leaderboard', options, async () => {
  await page.view('research');
  await page.press('Examine');
  await page.locator('.claim mark', { hasText: 'always' }).waitFor();
  await page.locator('.findings li', { hasText: 'counter-example' }).waitFor();
  await page.fill('textarea[name=text]', 'For pages below 1 MB, our cache answers 20% more requests than without it because they stay in memory');
  await page.press('Examine');
  await page.waitForFunction(() => !document.querySelector('.claim')?.textContent.includes('always'));
  await page.waitForFunction(() => document.querySelectorAll('[aria-label=Hypotheses] tbody tr').length === 2);
  await page.view('logs?contains=validation%20completed');
  await page.locator('.log li', { hasText: /research.*validation completed.*hypothesis_id=hyp_/ }).first().waitFor();
  // The instances come late, as from a busy server.
  await page.evaluate(() => {
    const { send } = WebSocket.prototype;
    WebSocket.prototype.send = function (frame) {
      if (!String(frame).includes('research:instances')) return send.call(this, frame);
      WebSocket.prototype.send = send;
      setTimeout(() => send.call(this, frame), 1_500);
    };
  });
  await page.view('research?tab=leaderboard&domain=graph');
  await page.click('tr:has-text("PageRank") button');
  await page.fill('dialog[open] input[name=runs]', '1');
  await page.answer('Run');
  await page.locator('tr', { hasText: /PageRank.*1 \(\d+ missing\)/ }).waitFor();
  const download = page.waitForEvent('download');
  await page.press('PDF');
  assert.match((await download).suggestedFilename(), /^helios-report-.*\.pdf$/);
  await page.view('research?tab=projects');
  await page.press('New project');
  await page.fill('dialog[open] input[name=name]', 'Caches');
  await page.answer('New project');
  await page.click('tbody a:text-is("Caches")');
  await page.fill('textarea[name=content]', 'Is this so?');
  await page.press('Send');
  await page.locator('.comments li', { hasText: 'Is this so?' }).waitFor();
});

test('a live option changes at once, is logged, and is taken back', options, async () => {
  await page.view('config?search=log_level');
  await page.press('Change');
  await page.fill('dialog[open] input', 'chatty');
  await page.answer('Apply');
  await page.locator('dialog .problem', { hasText: 'log_level' }).waitFor();
  await page.fill('dialog[open] input', 'info');
  await page.answer('Apply');
  await page.said('Applied.');
  await page.view('logs?contains=log_level');
  await page.locator('.log li', { hasText: 'an option was changed' }).waitFor();
  await page.view('config?tab=history');
  await page.press('Return to it');
  await page.answer('Return to it');
  await page.said('Applied.');
});

test('a method is called, and its answer is copied', options, async () => {
  await page.view('methods/demo%3Aecho');
  await page.fill('textarea.code', '{"hello":"console"}');
  await page.press('Call Ctrl ⏎');
  await page.locator('pre[aria-label=Answer]', { hasText: 'console' }).waitFor();
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.press('Copy');
  await page.said('Copied.');
  assert.deepEqual(JSON.parse(await page.evaluate(() => navigator.clipboard.readText())), { hello: 'console' });
  assert.deepEqual(page.problems, []);
});

test('a password is changed by its owner, and nothing is left on the screen after a logout', options, async () => {
  await page.view('me');
  await page.press('Change password');
  await page.fill('dialog[open] input[name=before]', PASSWORD);
  await page.fill('dialog[open] input[name=after]', `${PASSWORD} 2`);
  await page.answer('Save');
  await page.said('Changed.');
  await page.view('accounts');
  await page.locator('td', { hasText: 'flood' }).waitFor();
  await page.click('.account summary');
  await page.click('.account button:text-is("Log out")');
  await page.locator('.failure', { hasText: 'admin:users' }).waitFor();
  assert.equal(await page.locator('td', { hasText: 'flood' }).count(), 0);
});
