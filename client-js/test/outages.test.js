// What a client does between two connections, and what it had begun before.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { KeyValue } from '../src/kv.js';
import { RequestError } from '../src/node.js';
import { serve } from '../src/service.js';
import { jobStore, keyStore, topicStore } from '../src/stores.js';
import { Worker } from '../src/worker.js';
import { clients } from './clients.js';
import { startServer, until } from './helper.js';
import { memory } from './tabs.js';

let server;
const { connected, wired } = clients(() => server);
before(async () => (server = await startServer()));
after(() => server.stop());

test('a request that is repeated in a new session precedes those that were made after it', async () => {
  const { client, line } = await wired();
  const first = client.subscribe('demo:order', () => {});
  await first.ready;
  const lost = client.events.once('disconnected');
  line.cut();
  const unsubscribed = first.unsubscribe();
  await lost;
  const second = client.subscribe('demo:order', () => {});
  client.session.forget();
  await Promise.all([unsubscribed, second.ready]);
  assert.equal((await client.publish('demo:order', 1)).delivered, 1);
});

const later = () => Promise.reject(new RequestError('RATE_LIMIT_EXCEEDED', 'later'));

async function loggedIn(t, env, options = {}) {
  const own = await startServer(['serve'], { HELIOS__AUTH__BCRYPT_COST: '4', HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password', ...env });
  t.after(() => own.stop());
  const { client, line } = await wired(options, own);
  await client.account.login('root', 'root password');
  return { client, line, own };
}

test('queued calls wait while a new session cannot be authenticated', async (t) => {
  const user = await loggedIn(t);
  const { key: apiKey } = await user.client.request('auth:createKey', { name: 'service', scopes: ['*'] });
  for (const { client, line } of [user, await wired({ apiKey }, user.own)]) {
    client.events.on('error', () => {});
    t.mock.method(client.account, 'send', later, { times: 2 });
    client.session.forget();
    line.cut();
    assert.equal((await client.account.me()).username, 'root');
  }
});

test('a resume waits while an expired access token cannot be replaced', async (t) => {
  const { client, line } = await loggedIn(t);
  const refresh = t.mock.method(client.account, 'requestSeparately', later, { times: 2 });
  client.account.login_.expiresAt = 0;
  const recovered = client.events.once('recovered');
  line.cut();
  assert.deepEqual([(await recovered).same, refresh.mock.callCount()], [true, 2]);
  assert.ok(client.account.login_.expiresAt > Date.now());
});

test('the session outlasts an access token whose refresh has got no response', { timeout: 30_000 }, async (t) => {
  const { client, line } = await loggedIn(t, { HELIOS__AUTH__ACCESS_LIFETIME: '3s', HELIOS__AUTH__GRACE: '0s' });
  line.freeze();
  const refreshed = client.account.refresh();
  const expiry = Date.now() + 4_000;
  await until('the new token has expired too', () => Date.now() > expiry);
  const recovered = client.events.once('recovered');
  line.cut();
  assert.deepEqual([(await recovered).same, await refreshed, (await client.account.me()).username], [true, true, 'root']);
});

test('a refresh is repeated with its idempotency key after a reload, and the next one has another', async (t) => {
  const storage = memory();
  const { client, line } = await loggedIn(t, {}, { storage });
  assert.doesNotMatch(storage.getItem(client.account.key), /idempotencyKey/);
  const send = t.mock.method(Object.getPrototypeOf(client.account), 'send');
  line.freeze();
  const cancelled = assert.rejects(client.account.refresh());
  await until('it is sent', () => send.mock.callCount());
  client.disconnect();
  await cancelled;
  client.session.forget();
  const { account } = await connected({ storage }, line.url);
  assert.deepEqual([await account.refresh(), await account.refresh()], [true, true]);
  const [lost, repeated, next] = send.mock.calls.flatMap((call) => call.arguments[1].idempotencyKey ?? []);
  assert.ok(next && lost === repeated && next !== lost);
});

test('a refresh is repeated without the idempotency key that an older server refuses', async (t) => {
  const { client: { account } } = await loggedIn(t);
  const { accessToken } = account;
  account.login_.idempotencyKey = 'refused';
  await account.refresh();
  assert.notEqual(account.accessToken, accessToken);
});

test('a worker that was stopped while disconnected gets no jobs in the resumed session', async () => {
  const client = await connected();
  const worker = new Worker(client, { ghost: () => 'stopped' });
  await worker.ready;
  client.disconnect();
  await worker.stop();
  await client.connect();
  const job = await client.jobs.enqueue('ghost', null, { maxAttempts: 1, visibilityTimeout: 5 });
  new Worker(client, { ghost: () => 'running' });
  assert.equal(await job.result(), 'running');
});

test('nobody waits for a worker or a service that is stopped before it was registered', async () => {
  const client = await connected();
  client.disconnect();
  for (const early of [new Worker(client, { early: () => {} }), serve(client, 'early:work', () => {})]) {
    await early.stop();
    await assert.rejects(early.ready, { code: 'REQUEST_CANCELLED' });
  }
});

test('a job whose acknowledgement is cancelled by a short disconnect has not failed', async () => {
  const [{ client, line }, owner] = [await wired(), await connected()];
  new Worker(client, {
    async finish() {
      line.lead(1);
      line.cut();
      await client.events.once('disconnected');
      return 'done';
    },
  });
  const job = await owner.jobs.enqueue('finish', null, { maxAttempts: 1 });
  await until('the acknowledgement waits', () => client.queue.length > 0);
  line.lead(server.port);
  client.disconnect();
  await client.connect();
  assert.equal(await job.result(), 'done');
});

test('the wait for a result outlives a disconnect while the job is being loaded', async () => {
  const client = await connected();
  const job = await client.jobs.enqueue('awaited');
  const result = job.result();
  await client.subscription(`jobs:${job.id}`).ready;
  client.disconnect();
  await client.connect();
  new Worker(client, { awaited: () => 'done' });
  assert.equal(await result, 'done');
});

test('a watch reports another value of the same version in a store that was replaced', async (t) => {
  const servers = [await startServer(), await startServer()];
  t.after(() => Promise.all(servers.map((one) => one.stop())));
  for (const [value, { url }] of servers.entries()) await new KeyValue(await connected({ session: false }, url)).set('key', value);
  const { client, line } = await wired({}, servers[0]);
  const store = keyStore(client, 'key');
  store.subscribe(() => {});
  await store.watch.ready;
  line.lead(servers[1].port);
  line.cut();
  await until('the change is reported', () => store.value === 1);
});

test('the store of a topic reports that its subscription was revoked', async (t) => {
  const { own, client: root } = await loggedIn(t, { HELIOS__TOPICS__NAMESPACES__STAFF__HISTORY_SIZE: '10', HELIOS__TOPICS__NAMESPACES__STAFF__SUBSCRIBE: 'permission' });
  const client = await connected({}, own.url);
  await root.request('users:create', { username: 'ann', password: 'correct horse', roles: ['admin'] });
  await client.account.login('ann', 'correct horse');
  const store = topicStore(client, 'staff:news');
  store.subscribe(() => {});
  await until('it is subscribed', () => client.subscription('staff:news')?.state === 'subscribed');
  await root.request('users:unassignRole', { user: 'ann', role: 'admin' });
  await until('it is revoked', () => store.value.error);
  assert.equal(store.value.error.code, 'PERMISSION_DENIED');
});

test('a key is shown after the data was replaced while nobody followed it', async (t) => {
  const other = await startServer();
  t.after(() => other.stop());
  await (await connected({}, other.url)).request('kv:set', { key: 'title', value: 'restored' });
  const { client, line } = await wired();
  const store = keyStore(client, 'title');
  const off = store.subscribe(() => {});
  for (const value of [1, 2, 3, 4, 5]) await store.set(value);
  off();
  await until('it has stopped', () => !store.stop);
  line.lead(other.port);
  line.cut();
  await client.events.once('connected');
  store.subscribe(() => {});
  await store.watch.ready;
  assert.deepEqual([store.watch.get('title'), store.value], ['restored', 'restored']);
});

test('the store of a job keeps a status that arrives together with the loaded job', async (t) => {
  const [client, worker] = [await connected(), await connected()];
  const job = await client.jobs.enqueue('burst');
  await new Promise((resolve) => job.on('status', resolve));
  // Frames of one TCP segment, or of one poll, are handled in one tick.
  const frames = [];
  const held = t.mock.method(client, 'handleFrame', (frame) => frames.push(frame));
  const store = jobStore(client, job.id);
  store.subscribe(() => {});
  await until('it is answered', () => frames.join().includes('PENDING'));
  await worker.request('jobs:lease', { worker: 'one', types: ['burst'] });
  await until('it is published', () => frames.join().includes('IN_PROGRESS'));
  held.mock.restore();
  for (const frame of frames) client.handleFrame(frame);
  await client.request('system:ping');
  assert.deepEqual([job.status, store.value.status], ['IN_PROGRESS', 'IN_PROGRESS']);
});

test('a service that was stopped during a reconnect can be served again', async () => {
  const { client, line } = await wired();
  const service = serve(client, 'again:work', () => 'old');
  await service.ready;
  line.cut();
  await client.events.once('disconnected');
  await service.stop();
  await serve(client, 'again:work', () => 'new').ready;
  assert.equal(await client.request('again:work'), 'new');
});
