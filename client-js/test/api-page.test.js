// The page /docs, in a browser.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { openBrowser, openPage, options, startFor } from './console-browser.js';

test('the page of the REST API shows one namespace at a time, and tries a route', options, async (t) => {
  const server = await startFor(t, ['serve', '--demo']);
  const browser = await openBrowser();
  t.after(() => browser.close());
  const page = await openPage(browser, server.http);
  await page.goto(`${server.http}/docs/`);
  await page.locator('.opblock-summary', { hasText: '/api/v1/auth/login' }).waitFor();
  await page.selectOption('.select-label select', { label: 'demo' });
  await page.locator('.opblock-summary', { hasText: 'demo:echo' }).click();
  await page.getByRole('button', { name: 'Try it out' }).click();
  await page.getByRole('button', { name: 'Execute' }).click();
  assert.equal(await page.locator('.live-responses-table tbody .response-col_status').textContent(), '200');
  assert.deepEqual(page.problems, []);
});

test('the parts of the description have all its operations, and the schemas that they refer to', async (t) => {
  const server = await startFor(t, ['serve', '--demo']);
  const get = (query) => fetch(`${server.http}/api/v1/openapi.json${query}`);
  const operations = ({ paths }) => Object.values(paths).flatMap(Object.values);
  const all = operations(await (await get('')).json());
  const found = [];
  for (const namespace of new Set(all.map(({ tags }) => tags[0].replace('rpc ', '')))) {
    const text = await (await get(`?namespace=${namespace}`)).text();
    const part = JSON.parse(text);
    for (const [, name] of text.matchAll(/#\/components\/schemas\/([^"]+)/g)) assert.ok(part.components.schemas[name], `${namespace}: ${name}`);
    found.push(...operations(part));
  }
  assert.deepEqual(new Set(found), new Set(all));
  assert.equal((await get('?namespace=nothing')).status, 404);
});
