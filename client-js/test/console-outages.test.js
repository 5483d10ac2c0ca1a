// The console without its connection, after the end of its login, and beside a second administrator.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { cable } from './cable.js';
import { clients } from './clients.js';
import { ADMIN, login, openBrowser, openPage, options, startFor } from './console-browser.js';

const PASSWORD = 'correct horse';
const { connected, cables } = clients();

let browser;
before(async () => {
  browser = options.skip ? null : await openBrowser();
});
after(() => browser?.close());

/** The page of Alice behind a cable, and a client of another administrator. */
async function alice(t) {
  const server = await startFor(t, ['serve'], { ...ADMIN, HELIOS__AUTH__BCRYPT_COST: '4' });
  const [root, line] = [await connected({}, server.url), await cable(server.port)];
  cables.push(line);
  await root.account.login('root', 'root password');
  await root.request('users:create', { username: 'alice', password: PASSWORD, roles: ['admin'] });
  await root.request('kv:set', { key: 'k', value: 'private' });
  const page = await openPage(browser, `http://${new URL(line.url).host}`);
  t.after(() => page.context().close());
  await login(page, 'alice', PASSWORD);
  const offline = async () => {
    line.lead(1);
    line.cut();
    await page.waitForSelector('.state:not([data-state=connected])');
  };
  return { page, root, line, offline };
}

test('after a revocation another user logs in, and finds no draft', options, async (t) => {
  const { page, root } = await alice(t);
  await page.view('keys?key=k');
  await page.fill('main textarea', '"her draft"');
  await page.reload();
  await page.waitForSelector('main textarea');
  await root.request('users:logout', { user: 'alice' });
  await page.waitForSelector('main .failure');
  await login(page);
  await page.view('keys?key=k');
  assert.equal(await page.inputValue('main textarea'), '"private"');
});

test('a logout leaves nothing on the screen, also without a connection', options, async (t) => {
  const { page, offline } = await alice(t);
  await page.view('keys?key=k');
  await page.press('Delete');
  await page.said('was deleted');
  await page.view('accounts');
  await offline();
  await page.click('.account summary');
  await page.getByRole('button', { name: 'Log out', exact: true }).click();
  await page.waitForSelector('.account', { state: 'detached' });
  assert.doesNotMatch(await page.textContent('body'), /alice|was deleted/);
});

test('a change is not queued without a connection, and one that was sent is reported', options, async (t) => {
  const { page, line, offline } = await alice(t);
  await page.view('keys');
  const create = async (key) => {
    await page.press('New key');
    await page.fill('dialog [name=key]', key);
    await page.answer('Save');
  };
  line.freeze();
  await create('sent');
  await page.answer('Cancel');
  line.cut();
  await page.said('had been sent already');
  await offline();
  await create('unsent');
  await page.locator('dialog .problem', { hasText: 'nothing was sent' }).waitFor();
});

test('the shortcut does not call a method again while it runs', options, async (t) => {
  const { page, root, line } = await alice(t);
  await page.view('methods/kv%3Aincrement');
  await page.fill('main textarea', '{"key":"n"}');
  line.freeze();
  for (let count = 0; count < 3; count += 1) await page.keyboard.press('Control+Enter');
  line.cut();
  await page.locator('main h3', { hasText: 'Answer' }).waitFor();
  assert.equal((await root.request('kv:get', { key: 'n' })).value, 1);
});

test('a save does not undo what somebody else has changed meanwhile', options, async (t) => {
  const { page, root } = await alice(t);
  const [{ id: universe }] = (await root.request('universe:create', { name: 'u' })).universes;
  const changes = {
    'accounts?tab=roles': (text) => root.request('roles:set', { name: 'aaa', permissions: [text] }),
    [`universes/${universe}?tab=files&file=f`]: (text) => root.request('universe:write', { universe, files: [{ path: 'f', text }] }),
  };
  for (const [view, change] of Object.entries(changes)) {
    await change('kv:*');
    await page.view(view);
    await page.locator('tr:has-text("aaa"), main .actions').getByRole('button', { name: 'Change' }).click();
    await change('kv:get');
    await page.answer('Save');
    await page.locator('dialog .problem', { hasText: 'Somebody else' }).waitFor();
    await page.answer('Cancel');
  }
  await page.view('keys?key=k');
  await page.fill('main textarea', '"mine"');
  await root.request('kv:set', { key: 'k', value: 'theirs' });
  await page.waitForSelector('main .problem');
  await page.press('Expiry');
  await page.fill('dialog [name=ttlMs]', '900000');
  await page.answer('Save');
  await page.said('Saved');
  await page.locator('main .facts', { hasText: 'min' }).waitFor();
  assert.ok(await page.getByRole('button', { name: 'Save' }).isDisabled());
});

test('nothing is typed into a text that is being saved', options, async (t) => {
  const { page, line } = await alice(t);
  await page.view('keys?key=k');
  await page.fill('main textarea', '"mine"');
  line.freeze();
  await page.press('Save');
  assert.ok(!(await page.isEditable('main textarea')));
  line.cut();
  await page.said('Saved');
  assert.ok(await page.isEditable('main textarea'));
});
