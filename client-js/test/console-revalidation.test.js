// After a change, the console refreshes everything on the screen, without waiting for a poll.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { login, openBrowser, openPage, options } from './console-browser.js';
import { start, times } from './console-many.js';

let browser;
before(async () => {
  browser = options.skip ? null : await openBrowser();
});
after(() => browser?.close());

/** A page that does not poll, a client, and the methods that the page has called. */
async function open(t) {
  const { server, client } = await start(t);
  const page = await openPage(browser, server.http);
  t.after(async () => {
    await page.context().close();
    assert.deepEqual(page.problems, []);
  });
  const called = [];
  page.on('websocket', (socket) => socket.on('framesent', ({ payload }) => called.push(JSON.parse(payload).method)));
  await login(page);
  await page.setHidden(true);
  return { page, client, called };
}

test('a list keeps its pages when a key is deleted and restored', options, async (t) => {
  const { page, client } = await open(t);
  await times(450, (at) => client.request('kv:set', { key: `k${1000 + at}`, value: at }));
  const link = (name) => page.getByRole('link', { name, exact: true });
  await page.view('keys?key=k1300');
  await page.locator('main .more').click();
  await link('k1300').waitFor();
  await page.press('Delete');
  await link('k1400').waitFor();
  assert.equal(await link('k1300').count(), 0);
  await page.getByRole('button', { name: 'Undo' }).click();
  await link('k1300').waitFor();
  assert.equal(await link('k1400').count(), 0);
});

test('an open file follows an upload, after its last part, and the history a commit', options, async (t) => {
  const { page, client, called } = await open(t);
  const { universes: [{ id: universe }] } = await client.request('universe:create', {});
  await client.request('universe:write', { universe, files: [{ path: 'a.txt', text: 'before' }] });
  await page.view(`universes/${universe}?tab=files&file=a.txt`);
  await page.locator('pre', { hasText: 'before' }).waitFor();
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), page.press('Upload')]);
  await chooser.setFiles({ name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from(`uploaded${' '.repeat(800_000)}`) });
  await page.answer('Replace');
  await page.locator('pre', { hasText: 'uploaded' }).waitFor();
  const upload = called.slice(called.indexOf('universe:write'), called.lastIndexOf('universe:write') + 1);
  assert.deepEqual(upload.filter((method) => method?.startsWith('universe:')), Array(3).fill('universe:write'));

  await page.view(`universes/${universe}?tab=history`);
  await page.press('Commit');
  await page.fill('dialog [name=message]', 'with the upload');
  await page.answer('Commit');
  await page.locator('td', { hasText: 'with the upload' }).waitFor();
});

test('the explanation of a permission follows the roles', options, async (t) => {
  const { page, client } = await open(t);
  await client.request('users:create', { username: 'ann', password: 'the password of ann' });
  await page.view('accounts/ann');
  await page.fill('input[name=method]', 'users:list');
  await page.keyboard.press('Enter');
  await page.locator('output .bad').waitFor();
  await page.getByLabel('admin', { exact: true }).click();
  await page.locator('output .good').waitFor();
});

test('a typed state stays on the screen if its universe was deleted meanwhile', options, async (t) => {
  const { page, client } = await open(t);
  const { universes: [{ id: universe }] } = await client.request('universe:create', {});
  await page.view(`universes/${universe}`);
  await page.fill('main textarea', '{"typed":1}');
  await client.request('universe:delete', { universe });
  await page.press('Save');
  await page.locator('main .problem', { hasText: 'UNIVERSE_NOT_FOUND' }).waitFor();
  assert.equal(await page.inputValue('main textarea'), '{"typed":1}');
});
