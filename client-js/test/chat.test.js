// The chat that `helios new` writes and docs/tutorial.md explains, as two people use it.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';

import { chromium } from 'playwright-core';

import { chromiumPath } from './chromium.js';
import { binary, startServer } from './helper.js';

const options = { skip: !chromiumPath && !process.env.CI && 'no Chromium found: set CHROMIUM to its path' };

let directory;
let script;
let server;
let browser;
before(async () => {
  if (options.skip) return;
  directory = mkdtempSync(join(tmpdir(), 'helios-chat-'));
  const chat = join(directory, 'chat');
  execFileSync(binary, ['new', chat]);
  script = join(chat, 'public/chat.js');
  appendFileSync(script, "document.body.dataset.ready = '';\n");
  const root = { HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password' };
  server = await startServer(['serve', '--config', 'helios.toml'], root, chat);
  browser = await chromium.launch({ executablePath: chromiumPath, args: ['--no-sandbox', '--disable-gpu', '--no-first-run'] });
});
after(async () => {
  await browser?.close();
  await server?.stop();
  if (directory) rmSync(directory, { recursive: true, force: true });
});

/** Opens the chat in a new profile of the browser. Errors of the page fail the test. */
async function open(errors) {
  const page = await (await browser.newContext()).newPage();
  page.on('pageerror', (error) => errors.push(error.message));
  await page.goto(server.http);
  return page;
}

/** The page shows the chat before its script has attached all handlers. */
const ready = (page) => page.waitForSelector('body[data-ready]');

async function register(page, name) {
  await page.fill('[name=username]', name);
  await page.fill('[name=password]', 'correct horse');
  await page.click('text=Register');
  await page.waitForSelector('main:not([hidden])');
}

const shows = (page, selector, text) => page.waitForFunction(([selector, text]) => document.querySelector(selector)?.textContent.includes(text), [selector, text]);

test('every step of the tutorial runs by itself', options, async () => {
  const whole = readFileSync(script, 'utf8');
  const [imports, connect, ...steps] = whole.split('\n\n');
  const errors = [];
  for (let count = 0; count < steps.length; count += 1) {
    writeFileSync(script, [imports, connect, ...steps.slice(0, count)].join('\n\n'));
    const page = await open(errors);
    if (count > 0) await register(page, `step${count}`);
    await page.context().close();
  }
  writeFileSync(script, whole);
  assert.deepEqual(errors, []);
});

test('two people talk, see each other, find the history and keep their drafts', options, async () => {
  const errors = [];
  const [ann, bob] = [await open(errors), await open(errors)];
  await ann.fill('[name=username]', 'ann');
  await ann.fill('[name=password]', 'correct horse');
  await ann.click('text=Log in');
  await shows(ann, '[role=alert]', 'password');
  await register(ann, 'ann');
  await ready(ann);
  await ann.fill('[name=text]', 'is anybody here?');
  await ann.click('text=Send');
  await shows(ann, '#messages', 'ann: is anybody here?');
  await register(bob, 'bob');
  await ready(bob);
  await shows(bob, '#messages', 'ann: is anybody here?');
  await shows(ann, '#members', 'bob');
  await bob.fill('[name=text]', 'I am');
  await bob.reload();
  await bob.waitForFunction(() => document.querySelector('[name=text]').value === 'I am');
  await bob.click('text=Send');
  await shows(ann, '#messages', 'bob: I am');
  await bob.click('text=random');
  await bob.waitForFunction(() => document.querySelector('main:not([hidden])') && !document.querySelector('#messages').textContent);
  await bob.click('text=Log out');
  await bob.waitForSelector('#login:not([hidden])');
  assert.deepEqual(errors, []);
});

test('a message is sent later, by a worker', options, async () => {
  writeFileSync(script, readFileSync(script, 'utf8').replace('60_000', '100'));
  const errors = [];
  const page = await open(errors);
  await register(page, 'cleo');
  await ready(page);
  const env = { ...process.env, HELIOS_URL: server.url, XDG_CONFIG_HOME: directory };
  execFileSync(binary, ['auth', 'login', 'root'], { env, input: 'root password\n' });
  const worker = spawn(binary, ['worker', '--type', 'topic.publish'], { env, stdio: 'ignore' });
  try {
    await page.fill('[name=text]', 'from the past');
    await page.click('text=Send in a minute');
    await shows(page, '#messages', 'cleo: from the past');
  } finally {
    worker.kill();
  }
  assert.deepEqual(errors, []);
});
