// Jobs: handles that survive breaks and reloads, and workers that do.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';

import { RequestError } from '../src/index.js';
import { Worker } from '../src/worker.js';
import { clients } from './clients.js';
import { binary, root, startServer, until } from './helper.js';

let server;
const { open, connected, wired, crashing } = clients(() => server);
before(async () => {
  server = await startServer();
});
after(() => server.stop());

let types = 0;
/** A type of jobs that no other test has. */
const fresh = () => `test.t${(types += 1)}`;

for (const options of [{}, { codec: 'msgpack' }, { session: false }, { extensions: false }]) {
  test(`a job is enqueued, worked on and looked at, with ${JSON.stringify(options)}`, async () => {
    const type = fresh();
    const [boss, hand] = [await connected(options), await connected(options)];
    const worker = new Worker(hand, {
      [type]: async ({ n }, { progress, log, attempt }) => {
        await progress(50, 'half', { n });
        await log('é'.repeat(1_000));
        await log('doubled');
        return { double: n * 2, attempt };
      },
    });
    const job = await boss.jobs.enqueue(type, { n: 21 });
    const seen = [];
    job.onProgress(({ progress, message, data }) => seen.push([progress, message, data]));
    assert.deepEqual(await job.result(), { double: 42, attempt: 1 });
    assert.equal(job.status, 'DONE');
    assert.ok(seen.length <= 1, 'the job may be over before anybody listens');
    const { result, log } = await job.load();
    assert.deepEqual(result, { double: 42, attempt: 1 });
    // Of a long line, the first 1,024 bytes are kept.
    assert.deepEqual(log.map(({ text }) => text.length), [512, 7]);
    await worker.stop();
  });
}

test('what fails is tried again, what is hopeless is not, and both are told', async () => {
  const [boss, hand] = [await connected(), await connected()];
  const [flaky, hopeless, unknown] = [fresh(), fresh(), fresh()];
  const worker = new Worker(hand, {
    [flaky]: (_, { attempt }) => {
      if (attempt < 3) throw Object.assign(new Error('not yet'), { retryAfterMs: 1 });
      return attempt;
    },
    [hopeless]: () => {
      throw Object.assign(new Error('never'), { permanent: true });
    },
  });
  assert.equal(await (await boss.jobs.enqueue(flaky)).result(), 3);
  const failed = await (await boss.jobs.enqueue(hopeless)).result().catch((error) => error);
  assert.equal(failed.name, 'JobError');
  assert.match(failed.message, /FAILED: never/);
  assert.equal(failed.details.history.length, 1);
  const job = await boss.jobs.enqueue(unknown);
  const statuses = [];
  job.on('status', (status) => statuses.push(status));
  await until('it is known', () => job.status === 'PENDING');
  await job.cancel('not needed');
  await assert.rejects(job.result(), /is CANCELLED/);
  assert.deepEqual(statuses, ['PENDING', 'CANCELLED']);
  await assert.rejects(boss.jobs.get(`j${'0'.repeat(32)}`).result(), { code: 'NOT_FOUND' });
  await worker.stop();
});

test('a job that is called off stops its handler', async () => {
  const [boss, hand, type] = [await connected(), await connected(), fresh()];
  let aborted = null;
  const worker = new Worker(hand, {
    [type]: (_, { signal }) => new Promise((resolve) => signal.addEventListener('abort', () => resolve((aborted = signal.reason)))),
  });
  const job = await boss.jobs.enqueue(type);
  await until('it runs', () => worker.running.size === 1);
  await job.cancel();
  await until('it stops', () => aborted === 'cancelled');
  await worker.stop();
});

test('a handle and its worker go on over twenty cuts of both cables', async () => {
  const type = fresh();
  const [boss, hand] = [await wired(), await wired()];
  let runs = 0;
  const worker = new Worker(hand.client, {
    [type]: async (payload, { progress }) => {
      runs += 1;
      for (let percent = 10; percent <= 100; percent += 30) {
        await progress(percent);
        await new Promise((resolve) => setTimeout(resolve, 5));
      }
      return payload;
    },
  }, { concurrency: 4 });
  const jobs = [];
  const seen = new Map();
  for (let number = 0; number < 20; number += 1) {
    const job = await boss.client.jobs.enqueue(type, number, { dedupId: `${type}-${number}` });
    jobs.push(job);
    job.onProgress(({ progress }) => seen.set(number, [...(seen.get(number) ?? []), progress]));
    (number % 2 ? boss : hand).line.cut();
    await until('both are back', () => boss.client.state === 'connected' && hand.client.state === 'connected');
  }
  assert.deepEqual(await Promise.all(jobs.map((job) => job.result())), jobs.map((_, number) => number));
  assert.equal(runs, 20, 'no lease was lost, so nothing ran twice');
  for (const percents of seen.values()) assert.deepEqual(percents, [...percents].sort((a, b) => a - b), 'never back');
  await worker.stop();
});

test('a page that is reloaded finds its job by the id', async () => {
  const type = fresh();
  const before = await connected();
  const { id } = await before.jobs.enqueue(type, 'kept');
  before.disconnect();
  const after_ = await connected();
  const job = after_.jobs.get(id);
  const hand = await connected();
  let go;
  const worker = new Worker(hand, { [type]: async (_, { progress }) => {
    await progress(70, 'almost');
    await new Promise((resolve) => (go = resolve));
    return 'done';
  } });
  await until('it waits', () => go);
  const late = await connected();
  const seen = [];
  late.jobs.get(id).onProgress(({ progress, message }) => seen.push([progress, message]));
  await until('who comes late is told where it stands', () => seen.length === 1);
  assert.deepEqual(seen, [[70, 'almost']]);
  go();
  assert.equal(await job.result(), 'done');
  await worker.stop();
});

test('what an acknowledgement brings with it happens once', async () => {
  const [boss, hand, type] = [await connected(), await connected(), fresh()];
  const key = `effects-${type}`;
  const worker = new Worker(hand, {
    [type]: (_, { effects }) => {
      effects.push({ op: 'increment', key });
    },
  });
  const [one, two] = [await boss.jobs.enqueue(type), await boss.jobs.enqueue(type)];
  await Promise.all([one.result(), two.result()]);
  assert.equal((await boss.request('kv:get', { key })).value, 2);
  await worker.stop();
});

test('a worker that stops finishes what it has, or gives it back', async () => {
  const [boss, hand, type] = [await connected(), await connected(), fresh()];
  const started = [];
  const handler = (ms) => async (payload, { signal }) => {
    started.push(payload);
    await new Promise((resolve) => {
      const timer = setTimeout(resolve, ms);
      signal.addEventListener('abort', () => resolve(clearTimeout(timer)));
    });
    return payload;
  };
  const patient = new Worker(hand, { [type]: handler(100) });
  const first = await boss.jobs.enqueue(type, 1);
  await until('it runs', () => started.length === 1);
  await patient.stop();
  assert.equal(await first.result(), 1, 'it was finished');
  const hasty = new Worker(hand, { [type]: handler(60_000) });
  const second = await boss.jobs.enqueue(type, 2);
  await until('it runs', () => started.length === 2);
  await hasty.stop({ graceMs: 0 });
  const back = await second.load();
  assert.deepEqual([back.status, back.attempts], ['PENDING', 0]);
});

test('a worker stops in time without a server, and gives its job back when the session is resumed', async (t) => {
  const [{ line, client }, type] = [await wired({ backoffMin: 60_000, backoffMax: 60_000, random: () => 1 }), fresh()];
  let running = null;
  const worker = new Worker(client, { [type]: (_, { signal }) => new Promise(() => (running = signal)) });
  const job = await client.jobs.enqueue(type, 1);
  await until('it runs', () => running);
  await Promise.all([client.events.once('disconnected'), line.cut()]);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const stopped = worker.stop({ graceMs: 30_000 });
  t.mock.timers.tick(30_000);
  await new Promise(setImmediate);
  assert.ok(running.aborted);
  t.mock.timers.tick(5_000);
  await stopped;
  t.mock.timers.reset();
  client.connection.retryNow();
  await until('the job waits again', async () => (await job.load()).status === 'PENDING', 5_000);
});

test('what is enqueued and acknowledged in one go leaves in one message, and each has its own answer', async () => {
  const [boss, hand, type] = [await connected(), await connected(), fresh()];
  const said = { boss: [], hand: [] };
  const listen = (client, to) =>
    client.events.on('frame', ({ direction, data }) => {
      const { method } = JSON.parse(data);
      // Others are the session's.
      if (direction === 'out' && method?.startsWith('jobs:')) to.push(method);
    });
  listen(boss, said.boss);
  listen(hand, said.hand);
  const enqueue = (payload, options) => boss.jobs.enqueue(type, payload, options);
  const same = { dedupId: type, dedupReject: true };
  const jobs = await Promise.allSettled([enqueue(1), enqueue(2, same), enqueue(3, same), enqueue(4)]);
  assert.deepEqual(jobs.map(({ reason }) => reason?.code), [undefined, undefined, 'CONFLICT', undefined]);
  assert.equal(jobs[2].reason.details.id, jobs[1].value.id);
  assert.deepEqual(said.boss, ['jobs:enqueueEach']);
  jobs.push(...(await Promise.allSettled([enqueue('x'.repeat(700_000)), enqueue('y'.repeat(700_000))])));
  assert.deepEqual(said.boss, ['jobs:enqueueEach', 'jobs:enqueue', 'jobs:enqueue'], 'what is too long together leaves alone');
  // One that is wrong in its form spoils no other.
  const [wrong, right] = await Promise.allSettled([boss.jobs.enqueue('no type'), enqueue(5)]);
  assert.deepEqual([wrong.reason?.code, right.reason], ['VALIDATION_ERROR', undefined]);
  const circular = {};
  circular.self = circular;
  const [unwritten, written] = await Promise.allSettled([enqueue(circular), enqueue(6)]);
  assert.ok(unwritten.reason instanceof TypeError && written.value);

  let [waiting, go] = [0, () => {}];
  const gate = new Promise((resolve) => (go = resolve));
  const worker = new Worker(hand, {
    [type]: async (payload) => {
      waiting += 1;
      if (typeof payload === 'number') await gate;
      return payload;
    },
  }, { concurrency: 9 });
  await until('all of them run', () => waiting === 7);
  go();
  const all = [...jobs.filter(({ value }) => value), right, written].map(({ value }) => value.result());
  assert.deepEqual((await Promise.all(all)).map((it) => (it.length ? it[0] : it)), [1, 2, 4, 'x', 'y', 5, 6]);
  const acks = said.hand.filter((method) => method.startsWith('jobs:ack'));
  assert.equal(acks.filter((method) => method === 'jobs:ackEach').length, 1, `${acks}`);
  assert.ok(acks.length <= 3, `${acks}`);
  await worker.stop();
});

for (const way of ['return', 'throw new Error()']) {
  test(`a process ends whose worker disconnects at work, and then comes to: ${way}`, async () => {
    const script = `
      import { Starling } from '${root}/client-js/src/node.js';
      import { Worker } from '${root}/client-js/src/worker.js';
      const client = new Starling('${server.url}');
      await client.connect();
      new Worker(client, { left: () => { client.disconnect(); console.log('gone'); ${way}; } });
      await client.jobs.enqueue('left').catch(() => {});`;
    const run = promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], { timeout: 15_000 });
    assert.equal((await run).stdout, 'gone\n');
  });
}

test('jobs, handles and workers survive a kill of the server', async () => {
  const data = mkdtempSync(join(tmpdir(), 'helios-jobs-'));
  const type = fresh();
  let own = await startServer(['--data-dir', data]);
  const port = own.port;
  const [boss, hand] = [await connected({}, own.url), await connected({}, own.url)];
  let runs = 0;
  let go = () => {};
  const held = new Promise((resolve) => (go = resolve));
  const worker = new Worker(hand, { [type]: async (payload) => {
    runs += 1;
    if (payload === 'held') await held;
    return payload;
  } }, { concurrency: 2 });
  const job = await boss.jobs.enqueue(type, 'held');
  const result = job.result();
  await until('it runs', () => runs === 1);
  own.signal('SIGKILL');
  await own.exited;
  own = await startServer(['--data-dir', data], { LISTEN: `:${port}` });
  await until('both are back', () => boss.state === 'connected' && hand.state === 'connected');
  const other = await boss.jobs.enqueue(type, 'after');
  assert.equal(await other.result(), 'after', 'the worker works on');
  go();
  assert.equal(await result, 'held');
  const { history } = await job.load();
  assert.deepEqual(history.map(({ outcome }) => outcome), ['done'], 'with the lease from before');
  assert.equal(runs, 2);
  await worker.stop();
  open.splice(0).forEach((client) => client.disconnect());
  await own.stop();
  rmSync(data, { recursive: true, force: true });
});

test('a lease that a crash has kept from its worker is no attempt', async (t) => {
  const { url, line, client, crash } = await crashing(t, { session: false });
  await new Worker(client, { once: (_, { attempt }) => attempt }).ready;
  line.freeze();
  const job = await (await connected({}, url)).jobs.enqueue('once', null, { maxAttempts: 1 });
  await until('it is leased', async () => (await job.load()).status === 'IN_PROGRESS');
  await crash();
  line.cut();
  assert.equal(await client.jobs.get(job.id).result(), 1);
});

test('a lease from before a crash starts no handler if its job has ended under the next server', async (t) => {
  const { url, line, client, crash } = await crashing(t);
  const [started, boss] = [[], await connected({}, url)];
  await new Worker(client, { once: (name, { attempt }) => started.push([name, attempt]) }, { concurrency: 2 }).ready;
  line.freeze();
  const [cancelled, kept] = [await boss.jobs.enqueue('once', 'cancelled'), await boss.jobs.enqueue('once', 'kept', { maxAttempts: 1 })];
  await until('both are leased', async () => (await kept.load()).status === 'IN_PROGRESS');
  // An answered call takes the messages of all sessions to the disk.
  await boss.request('starling:set', { name: 'flushed', value: true });
  await (await connected({}, await crash())).jobs.get(cancelled.id).cancel();
  line.cut();
  await client.jobs.get(kept.id).result();
  assert.deepEqual(started, [['kept', 1]]);
});

test('leases are no attempts if a crash has lost them together with the answer to the first registration', async (t) => {
  const { url, line, client, crash } = await crashing(t, { session: false });
  const job = await (await connected({}, url)).jobs.enqueue('once', null, { maxAttempts: 1 });
  line.freeze();
  void new Worker(client, { once: (_, { attempt }) => attempt });
  await until('it is leased', async () => (await job.load()).status === 'IN_PROGRESS');
  await crash();
  line.cut();
  assert.equal(await client.jobs.get(job.id).result(), 1);
});

test('leases that were lost in a gap of the session are no attempts, and those that have arrived run once', async (t) => {
  const [type, started, boss, { line, client }] = [fresh(), [], await connected(), await wired()];
  let finish;
  const finished = new Promise((resolve) => (finish = resolve));
  await new Worker(client, { [type]: ({ name }, { attempt }) => started.push([name, attempt]) && finished }, { concurrency: 4 }).ready;
  const jobs = [await boss.jobs.enqueue(type, { name: 0 })];
  await until('it runs', () => started.length);
  const lost = t.mock.method(client, 'handleFrame', () => {});
  // More than the replay buffer holds.
  for (const name of [1, 2]) jobs.push(await boss.jobs.enqueue(type, { name, text: 'x'.repeat(530_000) }, { maxAttempts: 1 }));
  await until('the last lease is sent', () => lost.mock.calls.some(({ arguments: [frame] }) => frame.includes(jobs[2].id)));
  lost.mock.restore();
  const [{ reason }] = await Promise.all([client.events.once('recovered'), line.cut()]);
  assert.equal(reason, 'messages_lost');
  await until('all run', () => started.length === 3);
  finish();
  await Promise.all(jobs.map((job) => job.result()));
  assert.deepEqual(started.sort(), [[0, 1], [1, 1], [2, 1]]);
});

test('a worker that stops during a restart of the server gives its job back', async (t) => {
  const { line, client, crash } = await crashing(t);
  const worker = new Worker(client, { endless: () => new Promise(() => {}) });
  const job = await client.jobs.enqueue('endless');
  await until('it runs', () => worker.running.size === 1);
  line.lead(1);
  await Promise.all([client.events.once('disconnected'), line.cut()]);
  await Promise.all([worker.stop({ graceMs: 0 }), crash()]);
  await until('the job waits again', async () => (await job.load()).status === 'PENDING');
  assert.equal((await job.load()).attempts, 0);
});

test('a worker that waits for its last job learns of a cancellation after a restart of the server', async (t) => {
  const { client, crash } = await crashing(t);
  const worker = new Worker(client, { endless: (_, { signal }) => new Promise((resolve) => (signal.onabort = resolve)) });
  const job = await client.jobs.enqueue('endless', null, { visibilityTimeout: 6 });
  await until('it runs', () => worker.running.size === 1);
  const stopped = worker.stop({ graceMs: 60_000 });
  await Promise.all([client.events.once('connected'), crash()]);
  await job.cancel();
  await until('its handler has ended', () => worker.running.size === 0);
  await stopped;
});

test('a worker that is killed and starts anew under its name works at once', async () => {
  const [boss, left, type] = [await connected(), await connected(), fresh()];
  const name = `named-${type}`;
  const before = new Worker(left, { [type]: () => new Promise(() => {}) }, { name });
  await boss.jobs.enqueue(type, 'stuck');
  await until('it runs', () => before.running.size === 1);
  // As a process that is killed: without a word.
  left.connection.options.reconnect = false;
  left.connection.drop();
  const away = ({ workers }) => workers.some((one) => one.worker === name && one.away);
  await until('the server has noticed', async () => away(await boss.request('jobs:stats', {})));
  const after = new Worker(await connected(), { [type]: (payload) => payload }, { name });
  assert.equal(await (await boss.jobs.enqueue(type, 'next')).result(), 'next');
  await after.stop();
});

test('a job does not fail because a crash interrupts its log or its acknowledgement', async () => {
  const [type, client, interrupted] = [fresh(), await connected(), new Set(['jobs:log', 'jobs:ack'])];
  const request = client.request.bind(client);
  client.request = (method, ...rest) => (interrupted.delete(method.replace('Each', '')) ? Promise.reject(new RequestError('REQUEST_INTERRUPTED', 'a crash')) : request(method, ...rest));
  await new Worker(client, { [type]: (_, { log }) => log('a line').then(() => 7) }).ready;
  const job = await client.jobs.enqueue(type, null, { maxAttempts: 1 });
  assert.deepEqual([await job.result(), interrupted.size], [7, 0]);
  assert.deepEqual((await job.load()).log.map(({ text }) => text), ['a line']);
  // Nor does a hopeless one run again after its lease.
  const hopeless = fresh();
  interrupted.add('jobs:nack');
  await new Worker(client, { [hopeless]: () => Promise.reject(Object.assign(new Error('never'), { permanent: true })) }).ready;
  const { id } = await client.jobs.enqueue(hopeless);
  await until('it has failed', async () => (await request('jobs:get', { id })).status === 'FAILED');
});

test('a job does not fail because the server cannot take its log or its progress at the moment', async () => {
  const [type, client, refusals] = [fresh(), await connected(), { 'jobs:log': 'STORE_UNAVAILABLE', 'jobs:progress': 'RATE_LIMIT_EXCEEDED' }];
  const request = client.request.bind(client);
  client.request = (method, ...rest) => (refusals[method] ? Promise.reject(new RequestError(refusals[method], 'later')) : request(method, ...rest));
  await new Worker(client, { [type]: (_, { log, progress }) => Promise.all([log('a line'), progress(50)]).then(() => 7) }).ready;
  assert.equal(await (await client.jobs.enqueue(type, null, { maxAttempts: 1 })).result(), 7);
});

test('a handle gets the result of a job whose events a restored server counts again', async (t) => {
  const home = mkdtempSync(join(tmpdir(), 'helios-jobs-'));
  const [data, backup, restored] = ['data', 'backup', 'restored'].map((name) => join(home, name));
  let own = await startServer(['--data-dir', data]);
  t.after(() => own.stop().then(() => rmSync(home, { recursive: true })));
  const { line, client } = await wired({}, own);
  const job = await client.jobs.enqueue('again', null, { maxAttempts: 5 });
  await promisify(execFile)(binary, ['backup', 'create', '--data-dir', data, backup]);
  let [result, progress] = [];
  job.result().then((value) => (result = value));
  job.onProgress((event) => (progress = event));
  await until('it is followed', () => job.status === 'PENDING');
  const again = async (_, { attempt, progress: report }) => {
    if (attempt < 3) throw Object.assign(new Error('not yet'), { retryAfterMs: 1 });
    await Promise.all([report(1), new Promise(() => {})]);
  };
  new Worker(await connected({}, own.url), { again });
  await until('the third attempt runs', () => progress);

  await own.stop();
  await promisify(execFile)(binary, ['backup', 'restore', backup, '--data-dir', restored]);
  own = await startServer(['--data-dir', restored]);
  line.lead(own.port);
  await until('it waits again', () => job.status === 'PENDING');
  new Worker(await connected({}, own.url), { again: () => 'done' });
  await until('it has its result', () => result === 'done');
});

test('a lease that is replayed together with its loss does not start its handler', async () => {
  const [type, started, boss, { line, client }] = [fresh(), [], await connected(), await wired()];
  await new Worker(client, { [type]: (name) => started.push(name) }, { concurrency: 2 }).ready;
  line.freeze();
  const [cancelled, kept] = [await boss.jobs.enqueue(type, 'cancelled'), await boss.jobs.enqueue(type, 'kept')];
  const isLeased = (job) => until('it is leased', async () => (await job.load()).status === 'IN_PROGRESS');
  await isLeased(kept);
  await cancelled.cancel();
  // It gets the free slot, so the loss was sent before.
  const next = await boss.jobs.enqueue(type, 'next');
  await isLeased(next);
  line.cut();
  await Promise.all([kept.result(), next.result()]);
  assert.deepEqual(started, ['kept', 'next']);
});

test('an error that the server could not read still fails its job at once', async () => {
  const [boss, hand, type] = [await connected(), await connected(), fresh()];
  const errors = [{ message: 'half \ud83d' }, { message: 'x'.repeat(2e6) }, { retryAfterMs: 10.5 }, { retryAfterMs: -1 }];
  const worker = new Worker(hand, { [type]: (number, { attempt }) => attempt > 1 || Promise.reject({ retryAfterMs: 0, ...errors[number] }) });
  const jobs = await Promise.all(errors.map((_, number) => boss.jobs.enqueue(type, number)));
  await until('all are done', async () => (await Promise.all(jobs.map((job) => job.load()))).every(({ status }) => status === 'DONE'));
  await worker.stop();
});

test('a lease that arrives after a worker was stopped starts no handler', async () => {
  const [boss, { client, line }, type] = [await connected(), await wired(), fresh()];
  let started = false;
  const worker = new Worker(client, { [type]: () => (started = true) });
  await worker.ready;
  line.freeze();
  const job = await boss.jobs.enqueue(type);
  await until('it is leased', async () => (await job.load()).status === 'IN_PROGRESS');
  const stopped = worker.stop({ graceMs: 0 });
  line.cut();
  await stopped;
  assert.deepEqual([started, (await job.load()).status], [false, 'PENDING']);
});
