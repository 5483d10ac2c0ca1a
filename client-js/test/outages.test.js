// What a client does between two connections, and what it had begun before.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { KeyValue } from '../src/kv.js';
import { RequestError } from '../src/node.js';
import { keyStore } from '../src/stores.js';
import { Worker } from '../src/worker.js';
import { clients } from './clients.js';
import { startServer, until } from './helper.js';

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

async function loggedIn(t) {
  const own = await startServer(['serve'], { HELIOS__AUTH__BCRYPT_COST: '4', HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password' });
  t.after(() => own.stop());
  const { client, line } = await wired({}, own);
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
