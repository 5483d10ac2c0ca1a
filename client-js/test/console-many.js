// Ten thousand rows in a list of the console: a view shows the first ones at once, and the next ones when they are asked for.
import assert from 'node:assert/strict';

import { Starling } from '../src/node.js';
import { ADMIN, login, openBrowser, openPage, startFor } from './console-browser.js';

export const MANY = 10_000;

export const list = (count, make) => Array.from({ length: count }, (_, at) => make(at));

/** Calls something so many times, some at once. */
export async function times(count, call, atOnce = 500) {
  for (let at = 0; at < count; at += atOnce) await Promise.all(list(Math.min(atOnce, count - at), (number) => call(at + number)));
}

/** Disables fsync: each audited change of one caller would wait for one. */
const UNFLUSHED = { HELIOS__STORE__SYNC_MODE: 'none' };

/** Starts a server without rate limits. Returns it, and a client of its administrator. */
export async function start(t, variables) {
  const server = await startFor(t, ['serve', '--demo'], { ...ADMIN, ...UNFLUSHED, HELIOS__LIMITS__ENABLED: 'false', HELIOS__AUTH__BCRYPT_COST: '4', ...variables });
  const client = new Starling(server.url, { session: false });
  await client.connect();
  t.after(() => client.disconnect());
  await client.account.login('root', 'root password');
  return { server, client };
}

/** Opens each view, and asks its list for more. Returns the page. */
export async function arePaged(t, server, lists) {
  const browser = await openBrowser();
  t.after(() => browser.close());
  const page = await openPage(browser, server.http);
  await login(page);
  const took = {};
  for (const [label, view] of Object.entries(lists)) {
    const rows = (least) => page.waitForFunction(([name, count]) => document.querySelectorAll(`[aria-label="${name}"] tbody tr`).length > count, [label, least]);
    const began = performance.now();
    await page.view(view);
    await rows(0);
    took[label] = Math.round(performance.now() - began);
    const first = await page.locator(`[aria-label="${label}"] tbody tr`).count();
    assert.ok(first <= 1_000, `${label}: ${first} rows`);
    await page.locator(`[aria-label="${label}"] .more`).click();
    await rows(first);
  }
  console.log(`# ms until a list of ten thousand is there: ${JSON.stringify(took)}`);
  assert.ok(Math.max(...Object.values(took)) < 15_000, JSON.stringify(took));
  assert.deepEqual(page.problems, []);
  return page;
}
