// What is outdated after a lost connection or a restart does not run late, and what was lost is not waited for.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { KeyValue } from '../src/kv.js';
import { serve } from '../src/service.js';
import { Worker } from '../src/worker.js';
import { clients } from './clients.js';
import { startServer, until } from './helper.js';

let server;
const { connected, wired, crashing } = clients(() => server);
before(async () => (server = await startServer()));
after(() => server.stop());

for (const restarts of [false, true]) {
  test(`a call that has failed for its caller does not reach the provider when that returns${restarts ? ' after a restart' : ''}`, async (t) => {
    const { url, line, client, crash } = await crashing(t);
    const calls = [];
    await serve(client, 'door:set', (state) => calls.push(state), { timeoutMs: 200 }).ready;
    line.freeze();
    await assert.rejects((await connected({}, url)).request('door:set', 'open'), { code: 'REQUEST_TIMEOUT' });
    if (restarts) await crash('SIGTERM');
    client.on('starling:*', (_, { topic }) => calls.push(topic));
    const [{ recovered }] = await Promise.all([client.events.once('recovered'), line.cut()]);
    await client.request('system:ping');
    assert.deepEqual([recovered, calls], [true, []]);
  });
}

test('calls that were lost in a gap of the session fail at once, and one that has arrived goes on', async () => {
  const [{ line, client }, caller, calls] = [await wired(), await connected(), []];
  let finish;
  const finished = new Promise((resolve) => (finish = resolve));
  await serve(client, 'gap:call', ({ name }) => calls.push(name) && finished, { timeoutMs: 60_000 }).ready;
  const arrived = caller.request('gap:call', { name: 0 });
  await until('it runs', () => calls.length);
  line.freeze();
  // More than the replay buffer holds.
  const lost = [1, 2].map((name) => caller.request('gap:call', { name, text: 'x'.repeat(530_000) }).catch(({ code }) => code));
  await until('all are sent', async () => /callbacks_total\{outcome="sent"\} 3/.test(await (await fetch(`${server.http}/metrics`)).text()));
  const [{ reason }] = await Promise.all([client.events.once('recovered'), line.cut()]);
  assert.equal(reason, 'messages_lost');
  assert.deepEqual(await Promise.all(lost), ['REQUEST_INTERRUPTED', 'REQUEST_INTERRUPTED']);
  finish('done');
  assert.deepEqual([await arrived, calls], ['done', [0]]);
});

test('a request that is repeated after a crash does not undo a later one', async (t) => {
  const { url, line, client, crash } = await crashing(t);
  const observer = await connected({}, url);
  const count = async (by) => (await by.request('jobs:schedules', {})).schedules.length;
  line.freeze();
  const answers = [client.request('jobs:schedule', { name: 'nightly', cron: '0 0 * * *', type: 'report' })];
  await until('it is scheduled', () => count(observer));
  answers.push(client.request('jobs:unschedule', { name: 'nightly' }));
  await until('it is removed', async () => !(await count(observer)));
  await crash();
  line.cut();
  await Promise.allSettled(answers);
  assert.equal(await count(client), 0);
});

test('a named worker loses no attempt if the answer to its first registration is replayed after a restart', async (t) => {
  const { url, line, client, crash } = await crashing(t);
  const job = await (await connected({}, url)).jobs.enqueue('once', null, { maxAttempts: 1 });
  line.freeze();
  void new Worker(client, { once: (_, { attempt }) => attempt }, { name: 'named' });
  await until('it is leased', async () => (await job.load()).status === 'IN_PROGRESS');
  await crash('SIGTERM');
  line.cut();
  assert.equal(await client.jobs.get(job.id).result(), 1);
});

test('a watch whose response was lost in a restart is registered once', async (t) => {
  const { line, client, crash } = await crashing(t);
  line.freeze();
  const watch = new KeyValue(client).watch('x:');
  await crash('SIGTERM');
  const requests = [];
  client.events.on('frame', ({ direction, data }) => direction === 'out' && requests.push(JSON.parse(data).method));
  line.cut();
  await watch.ready;
  assert.deepEqual(requests.filter((method) => method === 'kv:watch'), ['kv:watch']);
});

test('a worker gets jobs again when its permission is back', async (t) => {
  const own = await startServer(['serve'], { HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password', HELIOS__AUTH__BCRYPT_COST: '4' });
  t.after(() => own.stop());
  const [root, ann] = [await connected({}, own.url), await connected({}, own.url)];
  await root.account.login('root', 'root password');
  await root.request('roles:set', { name: 'hand', permissions: ['job:work'] });
  await root.request('users:create', { username: 'ann', password: 'her password', roles: ['hand'] });
  await ann.account.login('ann', 'her password');
  await new Worker(ann, { once: (_, { attempt }) => attempt }).ready;
  await root.request('users:unassignRole', { user: 'ann', role: 'hand' });
  const job = await root.jobs.enqueue('once', null, { maxAttempts: 1 });
  await until('it is unregistered', async () => !(await root.request('jobs:stats', {})).workers.some(({ worker }) => worker.startsWith('js-')));
  await root.request('users:assignRole', { user: 'ann', role: 'hand' });
  await until('the job is done', async () => (await job.load()).result === 1);
});
