// Accounts as a page or a script uses them, against the real binary.
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { after, before, test } from 'node:test';

import { KeyValue } from '../src/kv.js';
import { Starling, StarlingError } from '../src/node.js';
import { cable } from './cable.js';
import { root, startServer, until } from './helper.js';
import { locks, memory, withGlobals } from './tabs.js';

const PASSWORD = 'correct horse';
const cheap = { HELIOS__AUTH__BCRYPT_COST: '4', HELIOS__AUTH__ATTEMPTS: '0', HELIOS__LIMITS__ENABLED: 'false' };
const admin = { HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password' };
const dir = mkdtempSync(join(tmpdir(), 'helios-accounts-'));
const config = join(dir, 'accounts.toml');
writeFileSync(
  config,
  `[topics.namespaces.room]
subscribe = "users"
publish = "users"
[topics.namespaces.staff]
subscribe = "permission"
[kv.namespaces.staff]
read = "permission"
`,
);

let server;
before(async () => {
  server = await startServer(['serve', '--config', config], { ...cheap, ...admin });
});
after(async () => {
  await server.stop();
  rmSync(dir, { recursive: true });
});

let count = 0;
/** A client with an account of its own. */
async function somebody(options = {}, to = server) {
  const name = `user-${(count += 1)}`;
  const client = new Starling(to.url, { backoffMin: 10, ...options });
  await client.connect();
  await client.account.register(name, PASSWORD);
  await client.account.login(name, PASSWORD);
  return { client, name };
}

async function asAdmin(to, method, path, body) {
  const json = { 'content-type': 'application/json' };
  const login = JSON.stringify({ username: 'root', password: 'root password' });
  const { token } = await (await fetch(`${to.http}/api/v1/auth/login`, { method: 'POST', headers: json, body: login })).json();
  const headers = { ...json, authorization: `Bearer ${token}` };
  return fetch(`${to.http}${path}`, { method, headers, ...(body ? { body: JSON.stringify(body) } : {}) });
}

test('the example runs against a server with TLS', async () => {
  const [cert, key] = [join(dir, 'cert.pem'), join(dir, 'key.pem')];
  const made = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert, '-days', '2', '-subj', '/CN=127.0.0.1'];
  execFileSync('openssl', [...made, '-addext', 'subjectAltName=IP:127.0.0.1'], { stdio: 'ignore' });
  const tls = { HELIOS__GATEWAY__TLS__CERT: cert, HELIOS__GATEWAY__TLS__KEY: key };
  const safe = await startServer(['serve', '--config', config], { ...cheap, ...admin, ...tls });
  try {
    const env = { ...process.env, ...admin, NODE_EXTRA_CA_CERTS: cert };
    const script = join(root, 'client-js/examples/accounts.js');
    assert.match(safe.url, /^wss:/);
    const { stdout } = await promisify(execFile)(process.execPath, [script, safe.url], { env, timeout: 30_000 });
    assert.deepEqual(stdout.trim().split('\n').map((line) => JSON.parse(line)), [
      { what: 'logged in', more: 'ann' },
      { what: 'subscribed to room:one', more: 'hello' },
      { what: 'refused staff:one', more: 'topic:subscribe:staff' },
      { what: 'refreshed', more: true },
      { what: 'thrown out', more: { status: 200, reason: 'revoked', code: 4013 } },
    ]);
  } finally {
    await safe.stop();
  }
});

test('a new session is told whose it is before anything else is asked', async () => {
  const line = await cable(server.port);
  const { client } = await somebody({}, { ...server, url: line.url ?? `ws://127.0.0.1:${line.port}/ws` });
  await client.subscribe('room:one', () => {}).ready;
  // The session is lost with the connection, and calls wait meanwhile.
  client.session.forget();
  const lost = new Promise((resolve) => client.events.on('disconnected', resolve));
  line.cut();
  await lost;
  const asked = client.account.me();
  assert.match((await asked).username, /^user-/);
  const { delivered } = await client.publish('room:one', 1);
  assert.equal(delivered, 1, 'the subscription is there again');
  client.disconnect();
  line.close();
});

test('tokens are replaced in time, and a resumed session goes on', async () => {
  const short = await startServer(['serve'], { ...cheap, HELIOS__AUTH__ACCESS_LIFETIME: '2s' });
  try {
    const { client } = await somebody({}, short);
    const first = client.account.accessToken;
    const left = [];
    client.events.on('disconnected', (event) => left.push(event));
    await until('there is another token', () => client.account.accessToken !== first);
    const second = client.account.accessToken;
    await until('and another one', () => client.account.accessToken !== second);
    assert.ok((await client.account.me()).username);
    assert.deepEqual(left, [], 'without a reconnect');
    client.disconnect();
  } finally {
    await short.stop();
  }
});

test('a session waits for its owner, whose access token has ended meanwhile', async () => {
  // The refreshed access token must not expire before the session is resumed.
  const short = await startServer(['serve'], { ...cheap, HELIOS__AUTH__ACCESS_LIFETIME: '5s', HELIOS__AUTH__GRACE: '0s' });
  try {
    const { client, name } = await somebody({}, short);
    await client.request('starling:set', { name: 'cart', value: [1] });
    await client.session.refresh();
    const { id } = client.session;
    client.disconnect();
    await until('it has ended', () => Date.now() > client.account.login_.expiresAt);
    const recovered = client.events.once('recovered');
    await client.connect();
    assert.deepEqual([(await recovered).recovered, client.session.id], [true, id], (await recovered).reason);
    assert.deepEqual(await client.request('starling:get', { name: 'cart' }), { value: [1] });
    assert.equal((await client.account.me()).username, name);
    client.disconnect();
  } finally {
    await short.stop();
  }
});

test('an account survives a reload of the page, even if its token has ended meanwhile', async () => {
  const kept = new Map();
  const storage = { getItem: (key) => kept.get(key) ?? null, setItem: (key, value) => kept.set(key, value), removeItem: (key) => kept.delete(key) };
  const { client, name } = await somebody({ storage });
  client.disconnect();
  for (const change of [(login) => login, (login) => ({ ...login, expiresAt: 0 }), (login) => ({ ...login, accessToken: 'a.b.c' })]) {
    const key = [...kept.keys()].find((name) => name.startsWith('helios:account:'));
    kept.set(key, JSON.stringify(change(JSON.parse(kept.get(key)))));
    // A page without the session, as a new tab is.
    for (const other of [...kept.keys()]) if (other !== key) kept.delete(other);
    const page = new Starling(server.url, { storage });
    assert.equal(page.account.user.username, name);
    await page.connect();
    assert.equal((await page.account.me()).username, name);
    page.disconnect();
  }
});

test('who is thrown out hears why, and is nobody from then on', async () => {
  const { client, name } = await somebody();
  const told = [];
  client.events.on('account', (event) => told.push(event));
  assert.equal((await asAdmin(server, 'PATCH', `/admin/users/${name}`, { disabled: true })).status, 200);
  await until('it is told', () => told.length === 1 && client.state === 'disconnected');
  assert.deepEqual(told, [{ user: null, reason: 'revoked' }]);
  assert.equal(client.account.accessToken, null);
  await client.connect();
  await assert.rejects(client.account.me(), { code: 'UNAUTHENTICATED' });
  await assert.rejects(client.account.login(name, PASSWORD), { code: 'INVALID_CREDENTIALS' });
  client.disconnect();
});

test('logging out leaves the connection, and nothing of the account', async () => {
  const { client, name } = await somebody();
  await client.account.logout();
  assert.equal(client.account.user, null);
  await assert.rejects(client.account.me(), { code: 'UNAUTHENTICATED' });
  await client.account.login(name, PASSWORD);
  await client.account.changePassword(PASSWORD, 'better horse');
  assert.equal((await client.account.me()).username, name);
  client.disconnect();
  const other = new Starling(server.url);
  await other.connect();
  const given = await (await fetch(`${server.http}/api/v1/auth/login`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ username: name, password: 'better horse' }),
  })).json();
  const me = await other.account.use({ accessToken: given.token, refreshToken: given.refresh_token });
  assert.equal(me.username, name);
  assert.equal(await other.account.refresh(), true);
  other.disconnect();
});

test('a session that is cut right after a login goes on, with a token from before it', async () => {
  const { client: other, name } = await somebody();
  const line = await cable(server.port);
  const client = new Starling(line.url, { backoffMin: 10 });
  const given = client.events.once('token');
  await client.connect();
  await given;
  const { token } = client.session;
  await client.account.use({ accessToken: other.account.accessToken });
  // As if the cable had broken before the next one came.
  client.session.saved.token = token;
  const recovered = client.events.once('recovered');
  line.cut();
  assert.deepEqual([(await recovered).same, (await recovered).reason], [true, null]);
  assert.equal((await client.account.me()).username, name);
  client.disconnect();
  other.disconnect();
  await line.close();
});

test('a subscription that is not allowed any more ends, and says why', async () => {
  const { client } = await somebody();
  const subscription = client.subscribe('room:one', () => {});
  await subscription.ready;
  const told = subscription.events.once('error');
  await client.account.logout();
  assert.deepEqual([(await told).code, subscription.state], ['PERMISSION_DENIED', 'unsubscribed']);
  client.disconnect();
});

test('copied tabs that wake together keep their subscriptions', async () => {
  await withGlobals({ navigator: { locks: locks() } }, async () => {
    const first = memory();
    const { client } = await somebody({ storage: first });
    client.disconnect();
    const key = [...first.items.keys()].find((name) => name.startsWith('helios:account:'));
    // Both have slept for so long that the access token has ended, and the sessions with it.
    const login = JSON.stringify({ ...JSON.parse(first.getItem(key)), expiresAt: 0 });
    const tabs = [1, 2].map(() => new Starling(server.url, { backoffMin: 10, storage: memory(new Map([[key, login]])) }));
    const subscriptions = tabs.map((tab) => tab.subscribe('room:one', () => {}));
    await Promise.all(tabs.map((tab) => tab.connect()));
    await Promise.all(subscriptions.map(({ ready }) => ready));
    assert.equal(tabs[0].account.login_.refreshToken, tabs[1].account.login_.refreshToken);
    tabs.forEach((tab) => tab.disconnect());
  });
});

test('a tab connects and logs in although a frozen copy holds the lock of its refresh token', { timeout: 30_000 }, async (t) => {
  await withGlobals({ navigator: { locks: { request: async (_name, _options, work) => work(null) } } }, async () => {
    const { client, name } = await somebody({ storage: memory(), connectTimeout: 2_000 });
    t.after(() => client.disconnect());
    client.disconnect();
    client.account.login_.expiresAt = 0;
    await client.connect();
    assert.equal((await client.account.login(name, PASSWORD)).username, name);
  });
});

test('a page that is denied locks refreshes all the same', async () => {
  const request = async () => {
    throw new DOMException('The request was denied.', 'SecurityError');
  };
  await withGlobals({ navigator: { locks: { request } } }, async () => {
    const { client } = await somebody({ storage: memory() });
    const { accessToken } = client.account;
    assert.equal(await client.account.refresh(), true);
    assert.notEqual(client.account.accessToken, accessToken);
    client.disconnect();
  });
});

const statusOf = async (accessToken) => (await fetch(`${server.http}/api/v1/auth/me`, { headers: { authorization: `Bearer ${accessToken}` } })).status;

for (const method of ['logout', 'logoutAll']) {
  test(`a ${method} that reaches only a new session revokes its own login`, async (t) => {
    const line = await cable(server.port);
    const { client } = await somebody({}, { ...server, url: line.url });
    t.after(() => (client.disconnect(), line.close()));
    const { accessToken } = client.account;
    line.lead(1);
    line.cut();
    await until('it is noticed', () => client.state !== 'connected');
    client.session.forget();
    const done = client.account[method]();
    line.lead(server.port);
    await (method === 'logout' ? done : assert.rejects(done, { code: 'UNAUTHENTICATED' }));
    assert.equal(await statusOf(accessToken), 401);
  });
}

test('a logout revokes its login if the session is lost on its way, also if the next one has an API key', async (t) => {
  const { client: owner, name } = await somebody();
  const { key: apiKey } = await owner.request('auth:createKey', { name: 'service', scopes: ['*'] });
  const line = await cable(server.port);
  const client = new Starling(line.url, { apiKey, backoffMin: 5 });
  t.after(() => (owner.disconnect(), client.disconnect(), line.close()));
  await client.connect();
  await client.account.login(name, PASSWORD);
  const { accessToken } = client.account;
  line.freeze();
  const done = client.account.logout();
  client.session.saved.token = 'lost';
  line.cut();
  await done;
  assert.equal(await statusOf(accessToken), 401);
});

for (const method of ['logout', 'logoutAll']) {
  test(`a ${method} that a crash has interrupted revokes its login, and leaves the session that had it`, async (t) => {
    const { client } = await somebody();
    t.after(() => client.disconnect());
    const [{ id }, { accessToken }] = [client.session, client.account];
    t.mock.method(client, 'request', () => Promise.reject(new StarlingError('REQUEST_INTERRUPTED', 'a crash')), { times: 1 });
    const done = client.account[method]();
    await (method === 'logout' ? done : assert.rejects(done, { code: 'REQUEST_INTERRUPTED' }));
    assert.equal(await statusOf(accessToken), 401);
    assert.notEqual(client.session.id, id);
  });
}

test('a login that has timed out does not leave the session logged in', async (t) => {
  const { client, name } = await somebody();
  t.after(() => client.disconnect());
  await client.account.logout();
  client.options.timeout = 1_000;
  const handled = t.mock.method(client.requests.pending, 'get', () => undefined);
  await assert.rejects(client.account.login(name, PASSWORD), { code: 'REQUEST_TIMEOUT' });
  handled.mock.restore();
  await until('it is anonymous', () => client.account.me().then(() => false, ({ code }) => code === 'UNAUTHENTICATED'));
});

test('whoever logs out without a network is logged out, hears that the server does not know, and can try again', async (t) => {
  const line = await cable(server.port);
  const storage = memory();
  const { client } = await somebody({ storage }, { ...server, url: line.url });
  t.after(() => (client.disconnect(), line.close()));
  const [{ id }, { accessToken }] = [client.session, client.account];
  // Nobody listens there.
  line.lead(1);
  line.cut();
  await until('it is noticed', () => client.state !== 'connected');
  const { timeout } = client.options;
  client.options.timeout = 200;
  await assert.rejects(client.account.logout(), { code: 'REQUEST_TIMEOUT' });
  client.options.timeout = timeout;
  assert.deepEqual([client.account.user, [...storage.items.keys()]], [null, []]);
  line.lead(server.port);
  await until('there is a network again', () => client.state === 'connected');
  assert.notEqual(client.session.id, id);
  await assert.rejects(client.account.me(), { code: 'UNAUTHENTICATED' });
  assert.equal(await statusOf(accessToken), 200);
  const logOut = () => client.account.logout().then(() => statusOf(accessToken));
  assert.deepEqual(await Promise.all([logOut(), logOut()]), [401, 401]);
});

test('a second logout succeeds if the first one has only lost its answer', async (t) => {
  const { client } = await somebody();
  t.after(() => client.disconnect());
  t.mock.method(client, 'request').mock.mockImplementationOnce((...call) => Starling.prototype.request.apply(client, call).then(() => Promise.reject(new Error('lost'))));
  await assert.rejects(client.account.logout(), /lost/);
  await client.account.logout();
});

test('after the signing keys are revoked, a user has a new session with its login and its subscriptions', async () => {
  const { client, name } = await somebody();
  try {
    const got = [];
    await client.subscribe('room:keys', (data) => got.push(data)).ready;
    const { accessToken } = client.account;
    const { id } = client.session;
    assert.equal((await asAdmin(server, 'POST', '/api/v1/rpc/token:revokeKeys', {})).status, 200);
    await until('it is back', () => client.session.id !== id && client.account.accessToken !== accessToken);
    assert.equal((await client.account.me()).username, name);
    await client.publish('room:keys', 'again');
    await until('it is subscribed', () => got.includes('again'));
  } finally {
    await client.disconnect();
  }
});

test('a watch beyond the limit of its user begins once there is room', async (t) => {
  const limited = await startServer(['serve'], { ...cheap, HELIOS__KV__WATCHES_PER_USER: '1' });
  const { client } = await somebody({}, limited);
  t.after(() => (client.disconnect(), limited.stop()));
  const kv = new KeyValue(client);
  await kv.set('b', 1);
  const [first, second] = [kv.watchKey('a'), kv.watchKey('b')];
  await assert.rejects(client.request('kv:watch', { key: 'c' }), /kv\.watches_per_user/);
  assert.equal(second.entries.size, 0);
  first.end();
  await until('it has begun', () => second.get('b') === 1);
});

test('a watch forgets the keys of an account that logs out', async (t) => {
  const ann = await somebody();
  t.after(() => ann.client.disconnect());
  await new KeyValue(ann.client).set(`user:${ann.name}:secret`, ann.name);
  const watch = new KeyValue(ann.client).watch('user:');
  await watch.ready;
  assert.equal(watch.get(`user:${ann.name}:secret`), ann.name);
  const loggedOut = ann.client.account.logout();
  assert.equal(watch.entries.size, 0, 'at once');
  await loggedOut;
  await until('it has ended', () => watch.ended);
  assert.equal(watch.entries.size, 0);
});

test('a watch gains and loses keys with the permissions of its account', async (t) => {
  const [{ client, name }, boss] = [await somebody(), new Starling(server.url)];
  t.after(() => [client, boss].forEach((it) => it.disconnect()));
  await boss.connect();
  await boss.account.login('root', 'root password');
  await boss.request('roles:set', { name: 'key_staff', permissions: ['kv:read:staff'] });
  await new KeyValue(boss).set('staff:a', 1);
  const watches = [new KeyValue(client).watch('staff:'), new KeyValue(client).watchKey('staff:a')];
  for (const watch of watches) await watch.ready;
  assert.ok(watches.every((watch) => watch.entries.size === 0));
  await boss.request('users:assignRole', { user: name, role: 'key_staff' });
  await until('both have the key', () => watches.every((watch) => watch.get('staff:a') === 1));
  await boss.request('users:unassignRole', { user: name, role: 'key_staff' });
  await until('both have lost it', () => watches.every((watch) => watch.entries.size === 0));
});

test('a logout in a listener of a watch lets no more of that commit in', async (t) => {
  const { client, name } = await somebody();
  t.after(() => client.disconnect());
  const watch = new KeyValue(client).watch('user:');
  await watch.ready;
  const seen = [];
  let loggedOut;
  watch.on('change', ({ key, deleted }) => {
    if (deleted) return;
    seen.push(key);
    loggedOut ??= client.account.logout();
  });
  await new KeyValue(client).commit(['a', 'b'].map((key) => ({ op: 'set', key: `user:${name}:${key}`, value: 1 })));
  await until('it has ended', () => watch.ended);
  await loggedOut;
  assert.deepEqual(seen, [`user:${name}:a`]);
});
