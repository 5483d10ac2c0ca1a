// A console that stays open does not grow. Its clock runs faster: ten minutes here, an hour with HELIOS_CONSOLE_MINUTES=60.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { openBrowser, openPage, options, startFor } from './console-browser.js';

const SECONDS = 60 * Number(process.env.HELIOS_CONSOLE_MINUTES ?? 10);

test('live updates leave the memory of a page as it is', options, async (t) => {
  const server = await startFor(t);
  const browser = await openBrowser();
  t.after(() => browser.close());
  const page = await openPage(browser, server.http);
  await page.clock.install();
  await page.view('overview');
  // The first lines take memory once. They come with the server's second sample, whose clock is the real one.
  await page.waitForSelector('.chart .line', { state: 'attached', timeout: 60_000 });
  const devtools = await page.context().newCDPSession(page);
  const used = async () => {
    await devtools.send('HeapProfiler.collectGarbage');
    return (await devtools.send('Runtime.getHeapUsage')).usedSize / 1024;
  };
  const sizes = [];
  for (let second = 0; second <= SECONDS; second += 1) {
    await page.clock.runFor(1_000);
    if (second % (SECONDS / 10) === 0) sizes.push(Math.round(await used()));
  }
  console.log(`KiB of the heap, ten times in ${SECONDS / 60} minutes: ${sizes.join(' ')}`);
  const [early, late] = [Math.max(...sizes.slice(3, 6)), Math.min(...sizes.slice(-3))];
  assert.ok(late < early * 1.1, `${early} KiB before, ${late} KiB at the end`);
});
