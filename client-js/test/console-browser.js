// A browser with the console of a server, for its tests.
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';

import { chromium } from 'playwright-core';

import { chromiumPath } from './chromium.js';
import { root, startServer } from './helper.js';

// On CI a missing browser is a failure; on a developer's machine it is said and passed over.
export const options = { skip: !chromiumPath && !process.env.CI && 'no Chromium found: set CHROMIUM to its path' };

export const artifacts = join(root, 'artifacts/console');

export async function openBrowser() {
  assert.ok(chromiumPath, 'no Chromium found: install one or set CHROMIUM to its path');
  mkdirSync(artifacts, { recursive: true });
  return chromium.launch({ executablePath: chromiumPath, args: ['--no-sandbox', '--disable-gpu', '--no-first-run', '--disable-background-networking'] });
}

/** A page whose errors, and requests to others, are collected in `problems`. */
export async function openPage(browser, http, settings = {}) {
  const context = await browser.newContext({ viewport: { width: 1360, height: 850 }, reducedMotion: 'reduce', ...settings });
  const page = await context.newPage();
  page.setDefaultTimeout(15_000);
  page.problems = [];
  page.on('console', (message) => message.type() === 'error' && !/ERR_CONNECTION_REFUSED|WebSocket connection/.test(message.text()) && page.problems.push(message.text()));
  page.on('pageerror', (error) => page.problems.push(error.message));
  page.on('request', (request) => !request.url().startsWith(http) && !request.url().startsWith('blob:') && page.problems.push(`a request left for ${request.url()}`));
  page.view = async (address) => {
    await page.goto(`${http}/console#/${address}`);
    // The browser's own event may come later, and the view before this one would pass for it.
    await page.evaluate(() => dispatchEvent(new HashChangeEvent('hashchange')));
    await page.waitForSelector('.state[data-state=connected]');
    await page.waitForSelector('main h1');
    // Effects run after the next paint.
    await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done))));
    await page.waitForFunction(() => !document.querySelector('main .loading'));
  };
  const press = (within) => async (text) => {
    // `said` must not take the notice of an earlier step for that of this one.
    await page.evaluate(() => document.querySelectorAll('.notices button.quiet').forEach((close) => close.click()));
    await page.locator(within).getByRole('button', { name: text, exact: true }).first().click();
  };
  /** Presses a button of the view, or of the dialog that opens. */
  page.press = press('main');
  page.answer = press('dialog[open]');
  /** A hidden page does not poll. */
  page.setHidden = (value) => page.evaluate((hidden) => void Object.defineProperty(document, 'hidden', { value: hidden, configurable: true }), value);
  page.said = (text) => page.locator('.notices', { hasText: text }).waitFor();
  return page;
}

/** All views that need a server. */
export const VIEWS = ['overview', 'logs', 'config', 'proxy', 'backups', 'plugins', 'sessions', 'topics', 'methods', 'frames', 'keys', 'universes', 'jobs', 'research', 'accounts', 'audit', 'limits'];

/** The administrator of a server that is started with these variables. */
export const ADMIN = { HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password' };

export async function login(page, username = 'root', password = 'root password') {
  await page.view('login');
  await page.fill('input[name=username]', username);
  await page.fill('input[name=password]', password);
  await page.press('Log in');
  await page.locator('.account summary', { hasText: username }).waitFor();
  await page.locator('main h1', { hasText: 'Overview' }).waitFor();
}

/** Starts a server that ends with its test, however that ends. */
export async function startFor(t, ...rest) {
  const server = await startServer(...rest);
  t.after(() => server.stop());
  return server;
}

const axe = () => readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/** What axe finds in a page. It is added past the content security policy, which forbids it to the page itself. */
export async function findings(page) {
  if (await page.evaluate(() => !globalThis.axe)) await page.evaluate(axe());
  // Describing and transferring all that has passed would take longer than the checks.
  const settings = { resultTypes: ['violations'], rules: { 'target-size': { enabled: true } } };
  const violations = await page.evaluate(async (given) => (await globalThis.axe.run(document, given)).violations, settings);
  return violations.map(({ id, nodes }) => `${id}: ${nodes.slice(0, 3).map(({ target, failureSummary }) => `${target} ${failureSummary}`).join('; ')}`);
}

/** Walks through a view with the Tab key, once around. Returns what never had the focus. */
export async function unreachable(page) {
  const count = await page.evaluate(() => {
    const all = [...document.querySelectorAll('a[href], button:not([disabled]), input:not([disabled]), select, textarea, summary, [tabindex="0"]')];
    globalThis.left = new Set(all.filter((one) => one.checkVisibility() && one.tabIndex >= 0));
    globalThis.walked ??= addEventListener('focusin', ({ target }) => globalThis.left.delete(target)) ?? true;
    globalThis.left.delete(document.activeElement);
    return globalThis.left.size;
  });
  for (let step = 0; step < count + 20; step += 1) await page.keyboard.press('Tab');
  return page.evaluate(() => [...globalThis.left].filter((one) => one.isConnected && one.checkVisibility()).map((one) => one.outerHTML.slice(0, 120)));
}

/** How much wider a view is than its screen, in pixels. */
export const overflow = (page) => page.evaluate(() => Math.max(0, document.documentElement.scrollWidth - innerWidth));
