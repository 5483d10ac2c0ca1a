// The rest of what the views can do, each thing once: limits, topics, queues, universes, the proxy, frames, logs, accounts.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { Starling } from '../src/node.js';
import { ADMIN, login, openBrowser, openPage, options } from './console-browser.js';
import { startServer } from './helper.js';

let server;
let browser;
let page;
let client;
before(async () => {
  if (options.skip) return;
  server = await startServer(['serve', '--demo'], { ...ADMIN, HELIOS__JOBS__EVERYONE: 'true', HELIOS__KV__EVERYONE: 'true', HELIOS__PROXY__LISTEN: '127.0.0.1:0' });
  browser = await openBrowser();
  page = await openPage(browser, server.http);
  await login(page);
  client = new Starling(server.url);
  await client.connect();
});
after(async () => {
  client?.disconnect();
  await browser?.close();
  await server?.stop();
  assert.deepEqual(page?.problems ?? [], []);
});

test('a client gets a full bucket again', options, async () => {
  await page.view('limits');
  await page.fill('input[name=client]', 'address:127.0.0.1');
  await page.press('Look');
  await page.locator('.facts', { hasText: /Left\s*[\d,]+ \/ [\d,]+/ }).waitFor();
  await page.press('Fill it');
  await page.said('Filled');
});

test('a topic is followed, and has a rate', options, async () => {
  await page.view('topics');
  await page.fill('input[name=topic]', 'demo:news');
  await page.press('Follow');
  await page.press('Publish');
  await page.fill('dialog textarea', '{"text":"from the console"}');
  await page.answer('Publish');
  await page.said('Sent to 1 subscriber');
  await page.locator('.lines li', { hasText: 'from the console' }).waitFor();
  const ticking = setInterval(() => client.publish('demo:news', 1).catch(() => {}), 100);
  const rate = page.locator('[aria-label=Topics] tbody tr', { hasText: 'demo:news' }).locator('td').nth(2);
  await rate.filter({ hasText: /^[1-9]/ }).waitFor().finally(() => clearInterval(ticking));
});

test('jobs are enqueued, cancelled, run again and deleted, and their log is read', options, async () => {
  await page.view('jobs');
  await page.press('New job');
  await page.fill('dialog input[name=type]', 'report');
  await page.answer('New job');
  await page.locator('.columns h2', { hasText: 'report' }).waitFor();
  await page.press('Cancel');
  await page.locator('.facts', { hasText: 'cancelled' }).waitFor();
  await page.view('jobs?status=CANCELLED');
  await page.press('Run all again');
  await page.answer('Run all again');
  await page.said('1 job run again');
  const { jobs: [job] } = await client.request('jobs:lease', { worker: 'test', types: ['report'] });
  await client.request('jobs:log', { id: job.id, leaseToken: job.leaseToken, text: 'opened the printer' });
  await page.view(`jobs/${job.id}`);
  await page.locator('[aria-label=Log] li', { hasText: 'opened the printer' }).waitFor();
  await client.request('jobs:ack', { id: job.id, leaseToken: job.leaseToken });
  await page.view('jobs?status=DONE');
  await page.press('Delete all');
  await page.answer('Delete all');
  await page.said('deleted');
  await page.locator('.empty', { hasText: 'No job fits' }).waitFor();
});

test('a schedule does not replace another one silently', options, async () => {
  await page.view('jobs?tab=schedules');
  for (const type of ['first', 'second']) {
    await page.press('New schedule');
    await page.fill('dialog input[name=name]', 'nightly');
    await page.fill('dialog input[name=type]', type);
    await page.answer('Save');
    if (type === 'first') await page.locator('td', { hasText: 'nightly' }).first().waitFor();
  }
  await page.locator('dialog .problem', { hasText: 'nightly exists already' }).waitFor();
  await page.answer('Cancel');
});

test('a universe is committed and returns to an earlier state', options, async () => {
  await page.view('universes');
  await page.press('New universe');
  await page.fill('dialog input[name=name]', 'garden');
  await page.answer('New universe');
  await page.locator('.columns h2', { hasText: 'garden' }).waitFor();
  const createdAt = await page.getAttribute('.facts time', 'datetime');
  await page.press('Commit');
  await page.fill('dialog input[name=message]', 'as planted');
  await page.answer('Commit');
  await page.said('Committed');
  await page.locator(`.facts time:not([datetime="${createdAt}"])`).waitFor();
  await page.fill('textarea.code', '{"hello":"weeds"}');
  await page.press('Save');
  await page.said('Saved.');
  await page.click('.tabs a:text-is("History")');
  await page.locator('tr', { hasText: 'as planted' }).getByRole('button', { name: 'Restore' }).click();
  await page.answer('Restore');
  await page.said('Restored');
  await page.click('.tabs a:text-is("State")');
  await page.waitForFunction(() => document.querySelector('textarea.code')?.value.includes('world'));
});

test('a backend is drained, used again and deleted', options, async () => {
  await page.view('proxy');
  await page.press('New backend');
  await page.fill('dialog input[name=id]', 'own');
  await page.fill('dialog input[name=address]', `127.0.0.1:${server.port}`);
  await page.answer('Save');
  await page.locator('td', { hasText: 'own' }).first().waitFor();
  await page.press('Drain');
  await page.press('Use again');
  await page.locator('td', { hasText: 'ready' }).waitFor();
  await page.press('Delete');
  await page.answer('Delete');
  await page.locator('.empty', { hasText: 'No backends yet' }).waitFor();
});

test('frames are paused and cleared, and a cut connection goes on', options, async () => {
  await page.view('frames');
  await page.locator('.lines li').first().waitFor();
  await page.press('Pause');
  await page.press('Clear');
  assert.match(await page.textContent('.lines'), /^\s*Nothing yet/);
  await page.press('Go on');
  await page.press('Drop connection');
  await page.said('The session goes on where it was');
});

test('the log is read by level and part, and can be held', options, async () => {
  await page.view('logs?level=INFO');
  await page.locator('.log li.info').first().waitFor();
  const rooms = await page.locator('select').last().locator('option').allTextContents();
  assert.ok(rooms.length > 2, rooms.join());
  await page.locator('select').first().selectOption('ERROR');
  await page.waitForFunction(() => !document.querySelector('.log li.info'));
  await page.press('Pause');
  await page.press('Go on');
});

test('charts have another period, times are those of UTC, and colours stay after a reload', options, async () => {
  await page.view('overview');
  await page.locator('.charts').first().waitFor();
  await page.locator('select').first().selectOption('1h');
  assert.match(page.url(), /period=1h/);
  await page.click('.bar button:text-is("Local")');
  await page.locator('.tile time', { hasText: /\d\d:\d\d:\d\d/ }).first().waitFor();
  await page.click('.bar button:text-is("Auto")');
  await page.click('.bar button:text-is("Light")');
  await page.reload();
  assert.equal(await page.evaluate(() => document.documentElement.dataset.theme), 'dark');
  await page.locator('.bar button', { hasText: 'UTC' }).waitFor();
  await page.click('.bar button:text-is("UTC")');
});

test('an account is found, disabled, and loses its key; a role is changed', options, async () => {
  await client.account.register('gardener', 'correct horse');
  await client.account.login('gardener', 'correct horse');
  await client.request('auth:createKey', { name: 'hose', scopes: ['kv:*'] });
  await page.view('accounts?search=garden');
  await page.waitForFunction(() => document.querySelectorAll('[aria-label=Users] tbody tr').length === 1);
  await page.click('tbody a:text-is("gardener")');
  await page.press('Revoke');
  await page.answer('Revoke');
  await page.locator('.empty', { hasText: 'No API keys' }).waitFor();
  await page.press('Disable');
  await page.answer('Disable');
  await page.locator('dd', { hasText: 'disabled' }).waitFor();
  await page.press('Enable');
  await page.view('accounts?tab=roles');
  await page.press('New role');
  await page.fill('dialog input[name=name]', 'readers');
  await page.fill('dialog textarea', 'kv:get');
  await page.answer('Save');
  await page.locator('td, h2, th', { hasText: 'readers' }).first().waitFor();
});

test('what others have written is text, never a part of the page', options, async () => {
  const evil = '<img src=x onerror=document.title="taken">';
  // The account of the other client was disabled.
  const other = new Starling(server.url);
  await other.connect();
  await other.request('kv:set', { key: evil, value: evil });
  const { id } = await other.jobs.enqueue('evil', evil);
  await other.publish('demo:news', evil);
  other.disconnect();
  for (const view of ['keys', `jobs/${id}`, 'topics/demo%3Anews']) {
    await page.view(view);
    await page.locator('#content, main').getByText('onerror').first().waitFor();
    assert.equal(await page.locator('img[src=x]').count(), 0, view);
  }
  assert.doesNotMatch(await page.title(), /taken/);
});
