// A page with an account, copied by its browser, over a cable that chance cuts, with a clock that jumps. Whatever happens: both stay
// who they are and keep their subscriptions, until they log out.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { Starling } from '../src/node.js';
import { cable } from './cable.js';
import { startServer, until } from './helper.js';
import { seeds } from './seeds.js';
import { locks, memory } from './tabs.js';

const PASSWORD = 'correct horse';
const TWO_HOURS = 7_200_000;
const dir = mkdtempSync(join(tmpdir(), 'helios-identity-'));
const config = join(dir, 'room.toml');
writeFileSync(config, '[topics.namespaces.room]\nsubscribe = "users"\npublish = "users"\n');

let server;
let ahead = 0;
const { now } = Date;
before(async () => {
  const env = { HELIOS__AUTH__BCRYPT_COST: '4', HELIOS__AUTH__ATTEMPTS: '0', HELIOS__LIMITS__ENABLED: 'false', HELIOS__AUTH__ACCESS_LIFETIME: '2s' };
  server = await startServer(['serve', '--config', config], env);
  Object.defineProperty(globalThis, 'navigator', { value: { locks: locks() }, configurable: true });
  Date.now = () => now() + ahead;
});
after(async () => {
  Date.now = now;
  await server.stop();
  rmSync(dir, { recursive: true });
});

test('a logout during a refresh leaves the client connected, and logged out', async (t) => {
  const client = new Starling(server.url);
  t.after(() => client.disconnect());
  await client.connect();
  await client.account.register('hasty', PASSWORD);
  for (let round = 0; round < 20; round += 1) {
    const { refreshToken } = await client.request('auth:login', { username: 'hasty', password: PASSWORD });
    // It is refused if the logout is faster.
    const refreshed = client.request('auth:refresh', { refreshToken }).catch(() => {});
    await client.request(round % 2 ? 'auth:logout' : 'auth:logoutAll', {});
    await refreshed;
    await assert.rejects(client.account.me(), { code: 'UNAUTHENTICATED' });
  }
});

/** Runs `work` with a client that has logged in, with or without a session token. */
async function withLogin(username, session, work) {
  const client = new Starling(server.url, { session, backoffMin: 1, backoffMax: 5 });
  const closeCodes = [];
  client.events.on('disconnected', ({ code }) => closeCodes.push(code));
  try {
    await Promise.all([session && client.events.once('token'), client.connect()]);
    await client.account.register(username, PASSWORD);
    await client.account.login(username, PASSWORD);
    await work(client);
    assert.ok(!closeCodes.includes(4013), 'the session was revoked');
  } finally {
    client.disconnect();
  }
}

/** Makes a few of these calls without waiting for their answers. Returns their names once all have ended. */
async function overlap(calls, upTo) {
  const names = Array.from({ length: 2 + upTo(3) }, () => Object.keys(calls)[upTo(Object.keys(calls).length)]);
  const running = [];
  for (const name of names) {
    running.push(calls[name]().catch(() => {}));
    if (upTo(2)) await sleep(upTo(12));
  }
  await Promise.all(running);
  return names;
}

test('a logout holds at once, fails the login before it, and spares the one after it', () => withLogin('pipelined', false, async (client) => {
  const call = (method, params = {}) => client.request(`auth:${method}`, params).then(() => 'done', (error) => error.code);
  const login = () => call('login', { username: 'pipelined', password: PASSWORD });
  const outcomes = [];
  for (let round = 0; round < 20; round += 1) {
    const [earlier, ...others] = await Promise.all([login(), call(round % 2 ? 'logout' : 'logoutAll'), call('me'), login()]);
    assert.deepEqual([...others, await call('me')], ['done', 'UNAUTHENTICATED', 'done', 'done']);
    outcomes.push(earlier);
  }
  // It succeeds if it has ended before the logout arrives.
  assert.deepEqual(new Set([...outcomes, 'done']), new Set(['CONFLICT', 'done']));
}));

test('a logout everywhere that has ended no login fails', () => withLogin('late', true, async ({ account }) => {
  await account.logout();
  await assert.rejects(account.logoutAll(), { code: 'UNAUTHENTICATED' });
}));

test('a subscription ends after a logout that has overtaken the authentication of a new session', () => withLogin('overtaken', true, async (client) => {
  const room = client.subscribe('room:one', () => {});
  room.on('error', () => {});
  await room.ready;
  const stop = client.events.on('frame', ({ data }) => data.includes('auth:refresh') && queueMicrotask(() => {
    stop();
    client.account.logout().catch(() => {});
    client.connection.drop();
  }));
  client.session.forget();
  client.connection.drop();
  await until('it is over', () => room.state === 'unsubscribed');
}));

seeds('changes of credentials that overlap', (seed, _, upTo) => withLogin(`hasty-${seed}`, seed % 2 === 0, async (client) => {
  const { account } = client;
  const { username } = account.user;
  const losses = [];
  client.events.on('account', ({ reason }) => reason && reason !== 'logout' && losses.push(reason));
  const names = await overlap({
    login: () => account.login(username, PASSWORD),
    refresh: () => account.refresh(),
    changePassword: () => account.changePassword(PASSWORD, PASSWORD),
    logout: () => account.logout(),
    logoutAll: () => account.logoutAll(),
  }, upTo);
  const onServer = await account.me().then((me) => me.username, (error) => error.code);
  assert.equal(onServer, account.user?.username ?? 'UNAUTHENTICATED', `after ${names}, client and server disagree: ${onServer}`);
  assert.deepEqual(losses, [], `after ${names}, the client has lost its login`);
  const last = names.findLast((name) => name.startsWith('log')) ?? 'login';
  assert.equal(onServer === username, last === 'login', `after ${names}: ${onServer}`);
}));

seeds('who somebody is', async (seed, random, upTo) => {
  const line = await cable(server.port);
  const name = `sim-${seed}`;
  const trouble = [];
  const page = (storage) => {
    const client = new Starling(line.url, { storage, backoffMin: 1, backoffMax: 5, connectTimeout: 2_000, random });
    client.events.on('account', ({ user, reason }) => user ?? trouble.push(`logged out: ${reason}`));
    return client;
  };
  const first = page(memory());
  const tabs = [first];
  try {
    await first.connect();
    await first.account.register(name, PASSWORD);
    await first.account.login(name, PASSWORD);
    // What a browser does when a tab is copied.
    tabs.push(page(memory(new Map(first.options.storage.items))));
    void tabs[1].connect();
    const rooms = tabs.map((tab) => tab.subscribe('room:one', () => {}));
    const one = () => tabs[upTo(2)];
    const steps = [
      () => line.cut(),
      () => line.half(upTo(60)),
      () => sleep(upTo(300)),
      () => void one().account.refresh().catch(() => {}),
      () => void one().session.refresh().catch(() => {}),
      () => {
        ahead = (upTo(3) - 1) * TWO_HOURS;
      },
      // Both go to sleep, maybe for longer than their sessions last, and wake together.
      async () => {
        tabs.forEach((tab) => tab.handlePageHide());
        await new Promise(setImmediate);
        if (upTo(2)) tabs.forEach((tab) => tab.session.forget());
        tabs.forEach((tab) => tab.handleWakeup());
      },
    ];
    for (let step = 0; step < 25; step += 1) await steps[upTo(steps.length)]();
    for (const [at, tab] of tabs.entries()) {
      await until('it is subscribed', () => tab.state === 'connected' && rooms[at].state === 'subscribed');
      assert.equal((await tab.account.me()).username, name);
    }
    assert.deepEqual(trouble, []);
    // Out, with a network or without one.
    if (upTo(2)) {
      line.lead(1);
      line.cut();
      first.options.timeout = 100;
    }
    await first.account.logout().catch(() => {});
    assert.deepEqual([first.account.user, first.options.storage.getItem(first.account.key)], [null, null]);
    line.lead(server.port);
    await assert.rejects(first.request('auth:me', {}, { timeout: 10_000 }), { code: 'UNAUTHENTICATED' });
    await until('its subscription is over', () => rooms[0].state === 'unsubscribed');
  } finally {
    tabs.forEach((tab) => tab.disconnect());
    await line.close();
  }
});
