// The examples, each as its first lines say.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';

import { chromium } from 'playwright-core';

import { chromiumPath } from './chromium.js';
import { root, startServer } from './helper.js';

const options = { skip: !chromiumPath && !process.env.CI && 'no Chromium found: set CHROMIUM to its path' };
const run = promisify(execFile);

let server;
let browser;
const errors = [];
before(async () => {
  server = await startServer(['--public', join(root, 'examples')]);
  if (!options.skip) browser = await chromium.launch({ executablePath: chromiumPath, args: ['--no-sandbox', '--disable-gpu', '--no-first-run'] });
});
after(async () => {
  await browser?.close();
  await server.stop();
});

async function open(path) {
  const page = await browser.newPage();
  page.on('pageerror', (error) => errors.push(error.message));
  await page.goto(server.http + path);
  return page;
}

test('a board is shared, branched and merged', options, async () => {
  const [ann, bob] = [await open('/board.html'), await open('/board.html')];
  const card = (page, column, text) => page.waitForSelector(`section:nth-child(${column}) button:text-is("${text}")`);
  await ann.waitForSelector('section');
  await bob.waitForSelector('section');
  await ann.fill('[name=text]', 'write');
  await ann.click('text=Add');
  await card(bob, 1, 'write');
  await bob.click('#fork');
  await bob.waitForFunction(() => document.querySelector('#branches').selectedOptions[0]?.text === 'branch 1');
  await bob.click('section:nth-child(1) button:text-is("write")');
  await card(bob, 2, 'write');
  await card(ann, 1, 'write');
  await bob.click('#merge');
  await card(ann, 2, 'write');
  assert.deepEqual(errors, []);
});

test('jobs show their progress, their results and why they have failed', options, async () => {
  const page = await open('/jobs.html');
  // The page has loaded before its module has ended.
  await page.waitForFunction(() => document.forms[0].onsubmit);
  await page.evaluate(() => {
    const note = () => (globalThis.sawProgress ||= /holiday.mov: [1-9]0 %/.test(document.body.textContent));
    new MutationObserver(note).observe(document.body, { subtree: true, childList: true, characterData: true });
  });
  await page.click('text=Convert');
  await page.waitForSelector('li:text("holiday.mov: holiday.mp4")');
  assert.ok(await page.evaluate(() => globalThis.sawProgress));
  await page.fill('[name=file]', 'letter.txt');
  await page.click('text=Convert');
  await page.waitForSelector('li:text("letter.txt: not a video") button');
  await page.reload();
  await page.waitForSelector('li:text("holiday.mov: holiday.mp4")');
  assert.deepEqual(errors, []);
});

test('the devtools show what a client does', options, async () => {
  const page = await open('/jobs.html');
  await page.evaluate(async () => {
    const [{ Starling }, { HeliosDevtools }] = [await import('/helios.js'), await import('/helios-devtools.js')];
    const client = new Starling();
    window.devtools = new HeliosDevtools(client);
    await client.connect();
    await client.request('demo:echo', '<b>hello</b>');
    await client.subscribe('demo:seen', () => {}).ready;
    void client.request('demo:slow', { ms: 5_000 }).catch(() => {});
  });
  await page.click('helios-devtools button:text("connected")');
  for (const text of ['request demo:echo "<b>hello</b>"', 'demo:seen: subscribed', 'demo:slow', 'lost connections: 0']) {
    await page.waitForFunction((text) => window.devtools.panel.innerText.includes(text), text);
  }
  assert.doesNotMatch(await page.evaluate(() => window.devtools.panel.innerText), /eyJ/, 'tokens are hidden');
  await page.evaluate(() => window.devtools.remove());
  assert.equal(await page.$('helios-devtools'), null);
  assert.deepEqual(errors, []);
});

test('notes belong to their accounts, over HTTP from Python', async () => {
  const notes = (...args) => run('python3', [join(root, 'examples/notes.py'), ...args], { env: { ...process.env, HELIOS_HTTP: server.http } });
  assert.equal((await notes('ann', 'correct horse', 'buy', 'milk')).stdout, 'buy milk\n');
  assert.equal((await notes('ann', 'correct horse', 'sleep')).stdout, 'buy milk\nsleep\n');
  assert.equal((await notes('bob', 'correct horse')).stdout, '');
  await assert.rejects(notes('ann', 'wrong password'));
});
