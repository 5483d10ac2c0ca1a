// Stores, universes and optimistic updates, against the real server.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { Starling } from '../src/node.js';
import { Optimistic } from '../src/optimistic.js';
import { connectionStore, jobStore, keyStore, topicStore } from '../src/stores.js';
import { FakeServer } from '../src/testing.js';
import { Universes } from '../src/universes.js';
import { clients } from './clients.js';
import { until as eventually, startServer } from './helper.js';

let server;
let client;
const { connected, wired, crashing } = clients(() => server);
before(async () => {
  server = await startServer();
  client = new Starling(server.url);
  await client.connect();
});
after(async () => {
  client.disconnect();
  await server.stop();
});

/** Waits until a store has a value that fits. */
const until = (store, fits) => new Promise((resolve) => {
  const off = store.subscribe((value) => fits(value) && queueMicrotask(() => resolve((off(), value))));
});

test('a store has its value at once, follows it, and shares one subscription', async () => {
  const topic = topicStore(client, 'demo:stores');
  assert.equal(topicStore(client, 'demo:stores'), topic);
  const sizes = [];
  const off = topic.subscribe(({ publications }) => sizes.push(publications.length));
  assert.deepEqual(sizes, [0]);
  await until(topic, ({ members }) => members.length === 1);
  await client.publish('demo:stores', 'hello');
  const { publications } = await until(topic, (value) => value.publications.length === 1);
  assert.equal(publications[0].data, 'hello');
  assert.ok(Math.abs(publications[0].at - Date.now()) < 60_000, 'live messages say when they were published');
  off();
  assert.equal(connectionStore(client).value, 'connected');
});

test('a topic without a history is followed although it changes during each round trip', async (t) => {
  const rules = { SUBSCRIBE: 'everyone', PUBLISH: 'everyone', HISTORY_SIZE: '0' };
  const own = await startServer(['serve'], Object.fromEntries(Object.entries(rules).map(([name, value]) => [`HELIOS__TOPICS__NAMESPACES__TICKS__${name}`, value])));
  t.after(() => own.stop());
  const reader = await connected({}, own.url);
  const request = reader.request.bind(reader);
  reader.request = async (method, ...rest) => {
    const answer = await request(method, ...rest);
    if (method === 'topic:history') await reader.publish('ticks:a', 'missed');
    return answer;
  };
  const store = topicStore(reader, 'ticks:a');
  t.after(store.subscribe(() => {}));
  await eventually('it is subscribed', () => reader.subscription('ticks:a')?.state === 'subscribed');
  await reader.publish('ticks:a', 'live');
  await eventually('it is shown', () => store.value.publications[0]?.data === 'live');
});

test('a store that is followed anew forgets its error, and a value whose key is gone', async (t) => {
  const { client: reader, line } = await wired();
  const job = await client.jobs.enqueue('stores.waits', 7);
  const request = reader.request.bind(reader);
  reader.request = (method, ...rest) => (method === 'jobs:get' ? Promise.reject(new Error('no answer')) : request(method, ...rest));
  const store = jobStore(reader, job.id);
  t.after(store.subscribe(() => {}));
  await eventually('it has failed', () => store.value.error && !reader.jobs.byId.size);
  reader.request = request;
  line.cut();
  await eventually('it is loaded', () => store.value.status === 'PENDING');
  assert.equal(store.value.error, null);

  const key = keyStore(reader, 'deleted');
  const off = key.subscribe(() => {});
  await key.set(1);
  await eventually('the watch has it', () => key.watch.entries.has('deleted'));
  key.watch.end();
  await client.request('kv:delete', { key: 'deleted' });
  key.restart();
  await eventually('it is gone', () => key.value === undefined);
  off();
});

test('a key is set as a writable store, and comes back if it is refused', async () => {
  const title = keyStore(client, 'title');
  const seen = [];
  const off = title.subscribe((value) => seen.push(value));
  await title.set('one');
  assert.equal(title.value, 'one');
  await assert.rejects(title.set('x'.repeat(2_000_000)));
  await until(title, (value) => value === 'one');
  off();
  assert.equal(seen[1], 'one');
});

test('a job is followed to its result', async () => {
  const job = await client.jobs.enqueue('stores.echo', 7);
  const store = jobStore(client, job.id);
  const finished = until(store, ({ result }) => result === 7);
  const { jobs: [leased] } = await client.request('jobs:lease', { worker: 'one', types: ['stores.echo'] });
  await client.request('jobs:ack', { id: leased.id, leaseToken: leased.leaseToken, result: 7 });
  assert.equal((await finished).error, null);
});

test('an optimistic change is shown at once and taken back if it fails', async () => {
  const likes = new Optimistic(1);
  const seen = [];
  likes.subscribe((value) => seen.push(value));
  const more = (value) => value + 1;
  const first = likes.apply(more, () => client.request('demo:echo', 'ok'));
  const second = likes.apply(more, () => client.request('demo:nothing'));
  assert.equal(likes.value, 3);
  assert.equal(await first, 'ok');
  await assert.rejects(second, { code: 'METHOD_NOT_FOUND' });
  assert.equal(likes.value, 2);
  likes.confirm(10);
  assert.deepEqual([seen[0], seen[2], seen.at(-1)], [1, 3, 10]);
  // The server publishes the new value before it answers.
  await likes.apply(more, async () => likes.confirm(11));
  assert.equal(likes.value, 11);
});

test('an optimistic change that throws is not kept', async () => {
  const list = new Optimistic(null);
  await assert.rejects(list.apply((items) => [...items, 1], assert.fail), TypeError);
  list.confirm([7]);
  assert.deepEqual(list.value, [7]);
});

test('a universe branches, merges and tells what happens to it', async () => {
  const universes = new Universes(client);
  const plan = await universes.create({ board: { a1: 'rook' } }, { name: 'plan' });
  const told = [];
  const following = plan.onOperation(({ operation }) => told.push(operation));
  await following.ready;
  const idea = await plan.fork({ board: { a1: null, a8: 'rook' } });
  assert.deepEqual(await plan.state(), { board: { a1: 'rook' } });
  assert.equal((await plan.diff(idea)).added[0].path, '/board/a8');
  await plan.merge(idea, { message: 'moved' });
  assert.equal(await plan.state({ pointer: '/board/a8' }), 'rook');
  assert.equal((await plan.log())[0].message, 'moved');
  await plan.update({ score: 1 });
  await plan.commit('scored', { tags: ['v1'] });
  const ids = [];
  for await (const { id } of universes) ids.push(id);
  assert.ok(ids.includes(plan.id) && ids.includes(idea.id));
  while (!told.includes('commit')) await new Promise((resolve) => setImmediate(resolve));
  following.stop();
  assert.ok(told.includes('merge') && told.includes('update'), `${told}`);
  await plan.delete();
});

test('typing is not kept, and not sent back', async () => {
  const other = new Starling(server.url);
  await other.connect();
  const [mine, theirs] = [[], []];
  await client.subscribe('demo:typing', (data) => mine.push(data)).ready;
  await other.subscribe('demo:typing', (data) => theirs.push(data)).ready;
  await client.publish('demo:typing', 'typing', { history: false, echo: false });
  await client.publish('demo:typing', 'sent');
  while (theirs.length < 2 || mine.length < 1) await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual([mine, theirs], [['sent'], ['typing', 'sent']]);
  const { publications } = await client.subscription('demo:typing').history();
  assert.deepEqual(publications.map(({ data }) => data), ['sent']);
  other.disconnect();
});

test('the operations of a universe go on after a resume, with those in between', async () => {
  const { line, client: follower } = await wired();
  const plan = await new Universes(follower).create({});
  const [first, second] = [[], []];
  const following = [first, second].map((told) => plan.onOperation(({ operation }) => told.push(operation)));
  await following[1].ready;
  following[0].stop();
  const recovered = follower.events.once('recovered');
  line.lead(1);
  await line.cutAndWait();
  await client.request('universe:update', { universe: plan.id, updates: { score: 1 } });
  line.lead(server.port);
  await recovered;
  await plan.commit('scored');
  await eventually('both are told', () => second.includes('commit'));
  assert.deepEqual([first, second], [[], ['update', 'commit']]);
});

for (const code of ['METHOD_BUSY', 'RATE_LIMIT_EXCEEDED', 'REQUEST_INTERRUPTED', 'METHOD_NOT_FOUND']) {
  test(`a topic store asks again for a history after ${code}`, async (t) => {
    const fake = new FakeServer();
    const { position } = fake.publish('news:a', 1);
    const reader = new Starling('ws://fake', { WebSocket: fake.WebSocket });
    t.after(() => reader.disconnect());
    await reader.connect();
    fake.method('topic:history', () => Promise.reject({ code, message: 'later' }));
    const store = topicStore(reader, 'news:a');
    t.after(store.subscribe(() => {}));
    await eventually('it has failed', () => store.value.error);
    fake.method('topic:history', () => ({ position, publications: [{ position, data: 1 }] }));
    await eventually('it has the history', () => store.value.publications.length === 1);
  });
}

test('a store asks once more if its refusal may be older than a change of permissions', async (t) => {
  const fake = new FakeServer();
  const reader = new Starling('ws://fake', { WebSocket: fake.WebSocket });
  t.after(() => reader.disconnect());
  await reader.connect();
  let refusals = 0;
  fake.method('topic:history', () => {
    if (refusals === 0) fake.notify('auth:changed', {});
    return Promise.reject({ code: 'PERMISSION_DENIED', message: `refusal ${(refusals += 1)}` });
  });
  const store = topicStore(reader, 'news:a');
  t.after(store.subscribe(() => {}));
  await eventually('it is refused again', () => store.value.error?.message.includes('refusal 2'));
  await reader.request('topic:subscribe', { topic: 'news:b' });
  assert.equal(refusals, 2);
});

test('a job store asks once more if the subscription of its previous attempt is refused', async (t) => {
  const fake = new FakeServer();
  const reader = new Starling('ws://fake', { WebSocket: fake.WebSocket });
  t.after(() => reader.disconnect());
  await reader.connect();
  const denied = { code: 'PERMISSION_DENIED', message: 'not yet' };
  const subscribe = fake.methods.get('topic:subscribe');
  let refuseSubscription;
  fake.method('topic:subscribe', () => new Promise((_, reject) => (refuseSubscription = () => reject(denied))));
  fake.method('jobs:get', () => Promise.reject(denied));
  const store = jobStore(reader, 'j1');
  t.after(store.subscribe(() => {}));
  await eventually('the load is refused', () => store.value.error && refuseSubscription);
  fake.method('topic:subscribe', subscribe);
  fake.method('jobs:get', () => ({ status: 'DONE', result: 7 }));
  fake.notify('auth:changed', {});
  await eventually('it is loaded', () => store.value.status === 'DONE');
  refuseSubscription();
  await eventually('it has the result', () => store.value.result === 7 && !store.value.error);
});

test('a key store begins once the session has room for another watch', async (t) => {
  const reader = await connected();
  await reader.request('kv:set', { key: 'crowded', value: 1 });
  const watches = await Promise.all(Array.from({ length: 100 }, () => reader.request('kv:watch', { key: 'other' })));
  const store = keyStore(reader, 'crowded');
  t.after(store.subscribe(() => {}));
  await eventually('it is refused', () => store.failed);
  await reader.request('kv:unwatch', { watch: watches[0].watch });
  await eventually('it has the value', () => store.value === 1);
});

test('a key store keeps a new value that is confirmed before its watch is back, until that knows better', async (t) => {
  const { client: writer, crash } = await crashing(t);
  const [stores, shown] = [[keyStore(writer, 'stays'), keyStore(writer, 'goes')], []];
  t.after(stores[0].subscribe((value) => shown.push(value)));
  t.after(stores[1].subscribe(() => {}));
  await Promise.all(stores.map(({ watch }) => watch.ready));
  const held = stores.map(({ watch }) => t.mock.method(watch.registration, 'run', () => {}));
  await crash();
  await eventually('it is back', () => writer.hello?.recovery?.restarted);
  await Promise.all(stores.map((store) => store.set(1)));
  await writer.request('kv:delete', { key: 'goes' });
  // As if the server had lost the position: it is loaded again, and has no change.
  stores[1].watch.position = null;
  held.forEach(({ mock }) => mock.restore());
  stores.forEach(({ watch }) => watch.registration.renew());
  await eventually('both know', () => stores[0].watch.get('stays') === 1 && stores[1].value === undefined);
  assert.ok(shown.slice(shown.indexOf(1)).every((value) => value === 1), `${shown}`);
});

test('a key store of a client without a session shows the values of a server that has lost its data', async (t) => {
  const empty = await startServer();
  t.after(() => empty.stop());
  const { line, client: reader } = await wired({ session: false });
  const store = keyStore(reader, 'replaced');
  t.after(store.subscribe(() => {}));
  for (let value = 0; value < 50; value += 1) await store.set(value);
  await (await connected({}, empty.url)).request('kv:set', { key: 'replaced', value: 'new' });
  line.lead(empty.port);
  line.cut();
  await eventually('it has the new value', () => store.value === 'new');
});

test('a key store that nobody follows keeps no value for the next user', async () => {
  const store = keyStore(client, 'draft');
  const off = store.subscribe(() => {});
  await store.set('first');
  await eventually('the watch has it', () => store.watch.entries.has('draft'));
  off();
  await eventually('it has stopped', () => store.watch.ended);
  await store.set('secret');
  assert.equal(store.value, undefined);
});

test('stores show nothing while a permission is missing, and go on when it is back', async (t) => {
  const own = await startServer(['serve'], {
    HELIOS_ADMIN_USER: 'root',
    HELIOS_ADMIN_PASSWORD: 'root password',
    HELIOS__AUTH__BCRYPT_COST: '4',
    HELIOS__TOPICS__NAMESPACES__STAFF__SUBSCRIBE: 'permission',
    HELIOS__TOPICS__NAMESPACES__STAFF__PUBLISH: 'users',
  });
  t.after(() => own.stop());
  const [root, ann] = [await connected({}, own.url), await connected({}, own.url)];
  await root.account.login('root', 'root password');
  await ann.account.register('ann', 'correct horse');
  await ann.account.login('ann', 'correct horse');
  await root.request('users:assignRole', { user: 'ann', role: 'admin' });
  await root.request('kv:set', { key: 'plan', value: 1 });
  await root.publish('staff:news', 1);
  const [key, topic] = [keyStore(ann, 'plan'), topicStore(ann, 'staff:news')];
  for (const store of [key, topic]) t.after(store.subscribe(() => {}));
  const isShown = () => key.value === 1 && topic.value.publications.length === 1 && ann.subscription('staff:news')?.state === 'subscribed';
  await eventually('both are shown', isShown);
  for (const role of ['admin', 'user']) await root.request('users:unassignRole', { user: 'ann', role });
  await root.request('kv:set', { key: 'plan', value: 1 });
  await eventually('both are gone', () => key.value === undefined && topic.value.error && !topic.value.publications.length);
  await root.request('users:assignRole', { user: 'ann', role: 'admin' });
  await eventually('both are back', isShown);
});

test('a job store forgets the job of a former user whose logout was refused', async (t) => {
  const own = await startServer(['serve'], { HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password', HELIOS__AUTH__BCRYPT_COST: '4' });
  t.after(() => own.stop());
  const root = await connected({}, own.url);
  await root.account.login('root', 'root password');
  const job = await root.jobs.enqueue('report');
  await job.cancel();
  const store = jobStore(root, job.id);
  t.after(store.subscribe(() => {}));
  const isShown = () => store.value.status === 'CANCELLED' && store.value.error?.code === 'JOB_FAILED';
  await eventually('it is shown', isShown);
  // The refusal arrives after the job, which the store loads again.
  const refuse = () => Promise.resolve().then(() => eventually('it is loaded again', isShown)).then(() => Promise.reject(new Error('refused')));
  t.mock.method(root, 'request', refuse, { times: 1 });
  await assert.rejects(root.account.logout(), /refused/);
  await eventually('it is forgotten', () => store.value.status === null && store.value.error?.code === 'PERMISSION_DENIED');
});

test('a job store that begins in a long outage has the job after it', async (t) => {
  const { line, client: reader } = await wired();
  const job = await reader.jobs.enqueue('stores.waits');
  await new Promise((resolve) => job.on('status', resolve));
  reader.options.timeout = 500;
  line.lead(1);
  line.cut();
  await reader.events.once('disconnected');
  const store = jobStore(reader, job.id);
  t.after(store.subscribe(() => {}));
  await assert.rejects(reader.request('system:ping'), { code: 'REQUEST_TIMEOUT' });
  line.lead(server.port);
  await eventually('it has the status', () => store.value.status === 'PENDING');
});
