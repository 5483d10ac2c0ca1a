// Topics: subscriptions that outlive connections.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';

import { RequestError, Starling } from '../src/node.js';
import { Members } from '../src/presence.js';
import { serve } from '../src/service.js';
import { cable } from './cable.js';
import { clients } from './clients.js';
import { serverWithDisk } from './hardware.js';
import { startServer, until } from './helper.js';

let server;
const { open, cables, connected, wired, crashing } = clients(() => server);
before(async () => {
  server = await startServer();
});
after(() => server.stop());

const fast = { backoffMin: 5, backoffMax: 20 };
let topics = 0;
/** A topic that no other test has. */
const fresh = () => `demo:t${(topics += 1)}`;

for (const options of [{}, { codec: 'msgpack' }, { session: false }, { extensions: false }]) {
  test(`publications get to subscribers, with ${JSON.stringify(options)}`, async () => {
    const topic = fresh();
    const [ann, bob] = [await connected(), await connected(options)];
    const seen = [];
    const subscription = bob.subscribe(topic, (data, publication) => seen.push([data, publication]));
    assert.equal(subscription.state, 'subscribing');
    await subscription.ready;
    assert.equal(subscription.state, 'subscribed');
    const { position, delivered } = await ann.publish(topic, { text: 'häh' }, { tags: { a: 'b' } });
    assert.equal(delivered, 1);
    await until('it holds', () => seen.length === 1);
    const extensions = options.extensions !== false;
    const { at = Date.now() } = seen[0][1];
    assert.ok(Math.abs(at - Date.now()) < 60_000);
    delete seen[0][1].at;
    assert.deepEqual(seen[0], [{ text: 'häh' }, { data: { text: 'häh' }, topic, position: extensions ? position : null, tags: extensions ? { a: 'b' } : {} }]);
    await subscription.unsubscribe();
    assert.equal((await ann.publish(topic, 2)).delivered, 0);
  });

  test(`twenty cuts with ${JSON.stringify(options)}: every publication once, in order`, async () => {
    const topic = fresh();
    const ann = await connected();
    const { client, line } = await wired(options);
    const [seen, gaps] = [[], []];
    const subscription = client.subscribe(topic, (data) => seen.push(data), { onGap: (gap) => gaps.push(gap) });
    await subscription.ready;
    for (let round = 0; round < 20; round += 1) {
      const back = client.events.once('connected');
      await ann.publish(topic, round * 3);
      if (options.extensions === false) {
        // Such a client may lose what is in transit (docs/sessions.md), so nothing is.
        await until('it has arrived', () => seen.at(-1) === round * 3);
        await line.cutAndWait();
      } else line.cut();
      await ann.publish(topic, round * 3 + 1);
      await back;
      await ann.publish(topic, round * 3 + 2);
    }
    await until('it holds', () => seen.at(-1) === 59);
    assert.deepEqual([seen, gaps], [Array.from({ length: 60 }, (_, n) => n), []]);
  });
}

test('a client without positions loses nothing when it subscribes again, and its new filter applies', async () => {
  const [topic, seen, numbers] = [fresh(), [], Array.from({ length: 50 }, (_, n) => n)];
  const [ann, bob] = [await connected({ session: false }), await connected({ extensions: false })];
  await bob.subscribe(topic, (data) => seen.push(data)).ready;
  for (const number of numbers) await Promise.allSettled([bob.request('topic:subscribe', { topic }), ann.publish(topic, number).then(() => bob.request('topic:subscribe', { topic }))]);
  await bob.request('topic:subscribe', { topic, filter: { kind: 'last' } });
  await ann.publish(topic, 'unwanted');
  await ann.publish(topic, 'last', { tags: { kind: 'last' } });
  await until('the last one has arrived', () => seen.at(-1) === 'last');
  assert.deepEqual(seen, [...numbers, 'last']);
});

test('a subscription made before the connection, in another session, and after a disconnect', async () => {
  const topic = fresh();
  const ann = await connected();
  const { position } = await ann.publish(topic, 1);
  await ann.publish(topic, 2);
  const bob = new Starling(server.url, fast);
  open.push(bob);
  const seen = [];
  const subscription = bob.subscribe(topic, (data) => seen.push(data), { since: position });
  await bob.connect();
  await until('it holds', () => seen.length === 1);
  bob.disconnect();
  await ann.publish(topic, 3);
  await bob.connect();
  await until('it holds', () => seen.length === 2);
  await bob.end();
  await ann.publish(topic, 4);
  await bob.connect();
  await until('it holds', () => seen.length === 3);
  assert.deepEqual([seen, subscription.state], [[2, 3, 4], 'subscribed']);
});

test('a page that is reloaded begins its subscriptions anew, and those of the page before are over', async () => {
  const [topic, other] = [fresh(), fresh()];
  const ann = await connected();
  const values = new Map();
  const storage = { getItem: (key) => values.get(key) ?? null, setItem: (key, value) => values.set(key, value), removeItem: (key) => values.delete(key) };
  const before = await connected({ storage });
  await Promise.all([before.subscribe(topic).ready, before.subscribe(other).ready]);
  // As a page goes away: without a word.
  before.connection.options.reconnect = false;
  before.connection.drop();
  const after = new Starling(server.url, { ...fast, storage });
  open.push(after);
  const unhandled = [];
  after.events.on('unhandled', (event) => unhandled.push(event.topic));
  const seen = [];
  const subscription = after.subscribe(topic, (data) => seen.push(data));
  const recovered = after.events.once('recovered');
  await after.connect();
  assert.equal((await recovered).same, true);
  await subscription.ready;
  assert.deepEqual([(await ann.publish(topic, 1)).delivered, (await ann.publish(other, 2)).delivered], [1, 0]);
  await until('it is there', () => seen.length === 1);
  assert.deepEqual(unhandled.filter((name) => name.startsWith('demo:')), []);
});

test('an unsubscribe without a connection is made up for', async () => {
  const topic = fresh();
  const ann = await connected();
  const { client, line } = await wired();
  const subscription = client.subscribe(topic);
  await subscription.ready;
  line.cut();
  await client.events.once('disconnected');
  const gone = subscription.unsubscribe();
  await client.events.once('connected');
  await gone;
  assert.equal((await ann.publish(topic, 1)).delivered, 0);
  const again = client.subscribe(topic);
  await again.ready;
  assert.equal((await ann.publish(topic, 2)).delivered, 1);
});

test('what cannot be subscribed to ends with the reason', async () => {
  const client = await connected();
  const subscription = client.subscribe('nobody:a');
  const failed = subscription.events.once('error');
  await assert.rejects(subscription.ready, { code: 'PERMISSION_DENIED' });
  assert.equal((await failed).code, 'PERMISSION_DENIED');
  assert.equal(subscription.state, 'unsubscribed');
  assert.throws(() => client.subscribe('a b'), TypeError);
  await assert.rejects(client.publish('demo:*', 1), TypeError);
  const topic = fresh();
  client.subscribe(topic);
  assert.throws(() => client.subscribe(topic), /already/);
  assert.equal(client.subscription(topic).topic, topic);
  const iterated = (async () => {
    for await (const _ of client.subscribe('nobody:b')) assert.fail('nothing comes');
  })();
  await assert.rejects(iterated, { code: 'PERMISSION_DENIED' });
});

test('publications are iterated over, and the position follows what was handled', async () => {
  const topic = fresh();
  const [ann, bob] = [await connected(), await connected()];
  const subscription = bob.subscribe(topic);
  await subscription.ready;
  const positions = [];
  for (let n = 0; n < 3; n += 1) positions.push((await ann.publish(topic, n)).position);
  const seen = [];
  for await (const { data } of subscription) {
    seen.push(data);
    if (data < 2) continue;
    assert.equal(subscription.position, positions[1], 'the third is being handled');
    void subscription.unsubscribe();
  }
  assert.deepEqual(seen, [0, 1, 2]);
  await until('it was handled', () => subscription.position === positions[2]);
});

test('slow handlers hold the position back, and a break in between brings nothing twice', async () => {
  const topic = fresh();
  const ann = await connected();
  const { client, line } = await wired();
  const seen = [];
  let finish;
  const slow = new Promise((resolve) => (finish = resolve));
  const subscription = client.subscribe(topic, (data) => {
    seen.push(data);
    return slow;
  });
  await subscription.ready;
  const before = subscription.position;
  const { position } = await ann.publish(topic, 1);
  await until('it holds', () => seen.length === 1);
  const back = client.events.once('connected');
  line.cut();
  await back;
  await ann.publish(topic, 2);
  await until('it holds', () => seen.length === 2);
  assert.equal(subscription.position, before);
  finish();
  await until('it holds', () => subscription.position > position);
  assert.deepEqual(seen, [1, 2]);
});

test('patterns, filters, history', async () => {
  const [ann, bob] = [await connected(), await connected()];
  const room = fresh();
  const [all, some] = [[], []];
  const pattern = bob.subscribe(`${room}:*`, (data, { topic }) => all.push([topic, data]));
  const filtered = bob.subscribe(`${room}:a`, (data) => some.push(data), { filter: { level: ['warn', 'error'] } });
  await Promise.all([pattern.ready, filtered.ready]);
  await ann.publish(`${room}:a`, 1, { tags: { level: 'info' } });
  await ann.publish(`${room}:a`, 2, { tags: { level: 'warn' } });
  await ann.publish(`${room}:b`, 3);
  await until('it holds', () => all.length === 3);
  assert.deepEqual(all, [[`${room}:a`, 1], [`${room}:a`, 2], [`${room}:b`, 3]]);
  assert.deepEqual(some, [2]);
  const { publications } = await filtered.history({ limit: 1 });
  assert.deepEqual([publications[0].data, publications[0].tags], [2, { level: 'warn' }]);
});

test('a gap is told, also after a restart of the server', async () => {
  const own = await startServer();
  const topic = fresh();
  const line = await cable(own.port);
  cables.push(line);
  const client = await connected({}, line.url);
  const gaps = [];
  const subscription = client.subscribe(topic, () => {}, { onGap: (gap) => gaps.push(gap) });
  await subscription.ready;
  await client.publish(topic, 1);
  await own.stop();
  const next = await startServer();
  line.lead(next.port);
  await client.events.once('connected');
  await until('it holds', () => subscription.state === 'subscribed' && gaps.length > 0);
  assert.equal(gaps[0].reason, 'other_history');
  await next.stop();
});

test('the listener of a gap can read the state again, also with a client that queues nothing', async (t) => {
  const { client, crash } = await crashing(t, { queue: 'fail' });
  let reading;
  await client.subscribe(fresh(), () => {}, { onGap: () => (reading = client.request('kv:get', { key: 'state' }).catch((error) => error)) }).ready;
  const offline = [];
  client.events.on('state', (state) => state === 'connecting' && offline.push(client.request('demo:echo', 1).catch(({ message }) => message)));
  await crash();
  await until('there is a gap', () => Boolean(reading));
  assert.deepEqual([await reading, await offline[0]], [null, 'not connected']);
});

test('a subscription whose response was lost before a restart gets each publication once', async (t) => {
  const [topic, dir, seen] = ['ledger:a', mkdtempSync(join(tmpdir(), 'helios-js-')), []];
  const rules = { SUBSCRIBE: 'everyone', PUBLISH: 'everyone', DURABLE: 'true' };
  const env = Object.fromEntries(Object.entries(rules).map(([name, value]) => [`HELIOS__TOPICS__NAMESPACES__LEDGER__${name}`, value]));
  let own = await startServer(['serve', '--data-dir', dir], env);
  t.after(() => own.stop().then(() => rmSync(dir, { recursive: true })));
  const { client, line } = await wired({}, own);
  const { position: since } = await client.publish(topic, 0);
  await client.publish(topic, 1);
  line.lead(1);
  // The response is cut after its first byte.
  line.limits.down = 1;
  const subscription = client.subscribe(topic, (data) => seen.push(data), { since });
  await client.events.once('disconnected');
  own.signal('SIGTERM');
  await own.exited.then(own.stop);
  own = await startServer(['serve', '--data-dir', dir], env);
  // A slow line, so that the replay is over before the repeated request arrives.
  const slow = await cable(own.port, { delay: () => 20 });
  cables.push(slow);
  line.lead(Number(new URL(slow.url).port));
  await subscription.ready;
  await client.publish(topic, 2);
  await until('the last has come', () => seen.at(-1) === 2);
  assert.deepEqual(seen, [1, 2]);
});

/** Fills the history of a topic, so that it has nothing of before. */
async function overflow(topic) {
  const publisher = await connected({ session: false });
  await Promise.all(Array.from({ length: 150 }, (_, number) => publisher.publish(topic, number)));
  return publisher;
}

for (const request of ['subscribe', 'describe']) {
  test(`a gap is told although the response to ${request} and the first hello after it were lost`, async () => {
    const [topic, { client, line }, gaps] = [fresh(), await wired(), []];
    const subscription = client.subscribe(topic, () => {}, { onGap: ({ reason }) => gaps.push(reason) });
    if (request === 'describe') await subscription.ready.then(() => subscription.describe({ typing: true }));
    line.lead(1);
    line.limits.down = 1;
    await client.events.once('disconnected');
    await overflow(topic);
    client.handleFrame = () => delete client.handleFrame && client.connection.drop();
    line.lead(server.port);
    await until('it is subscribed', () => subscription.state === 'subscribed');
    assert.deepEqual(gaps, ['history_expired']);
  });
}

test('a change of a subscription that is lost on its way causes no gap', async () => {
  const [topic, { client, line }, seen, gaps] = [fresh(), await wired(), [], []];
  const subscription = client.subscribe(topic, (data) => seen.push(data), { onGap: (gap) => gaps.push(gap) });
  await subscription.ready;
  await overflow(topic);
  await until('all have come', () => seen.length === 150);
  line.cut();
  subscription.describe({ typing: true });
  await until('it is subscribed', () => subscription.state === 'subscribed');
  assert.deepEqual([seen.length, gaps], [150, []]);
});

test('a description that is refused ends the subscription on the server too', async () => {
  const [topic, client] = [fresh(), await connected()];
  const subscription = client.subscribe(topic, () => {});
  await subscription.ready;
  subscription.describe('x'.repeat(2_000));
  assert.equal((await subscription.events.once('error')).code, 'VALIDATION_ERROR');
  assert.equal((await client.request('topic:presence', { topic })).sessions, 0);
});

/** A server whose durable topics `gated:*` are open to those whom the provided method `gate:may` admits. */
const GATED = {
  HELIOS__SERVICES__EVERYONE: 'true', HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password', HELIOS__AUTH__BCRYPT_COST: '4',
  HELIOS__TOPICS__NAMESPACES__GATED__SUBSCRIBE: 'method gate:may', HELIOS__TOPICS__NAMESPACES__GATED__PUBLISH: 'everyone', HELIOS__TOPICS__NAMESPACES__GATED__DURABLE: 'true',
};

async function gatekeeper(url, may) {
  const client = await connected({}, url);
  await client.account.login('root', 'root password');
  await serve(client, 'gate:may', may).ready;
  return client;
}

test('a request to subscribe that a later one has replaced does not run again after a crash', async (t) => {
  const [topic, seen] = ['gated:a', []];
  const { client, line, crash } = await crashing(t, {}, { args: ['serve'], env: GATED });
  let calls = 0;
  await gatekeeper(line.url, () => (calls += 1) > 1 || new Promise(() => {}));
  const { position: since } = await client.publish(topic, 0);
  await client.publish(topic, 1);
  const subscription = client.subscribe(topic, (data) => seen.push(data), { since });
  await until('the first request waits', () => calls);
  subscription.describe({ typing: true });
  await until('the history has come', () => seen.length);
  await Promise.all([client.events.once('connected'), crash()]);
  await until('all requests are answered', () => !client.requests.pending.size);
  await client.publish(topic, 2);
  await until('the last has come', () => seen.at(-1) === 2);
  assert.deepEqual(seen, [1, 2]);
});

test('a subscription waits for the provider of the method that grants access, unless it has never begun', async (t) => {
  const own = await startServer(['serve'], GATED);
  t.after(() => own.stop());
  const [client, seen] = [await connected({}, own.url), []];
  const first = client.subscribe('gated:a', () => {});
  first.describe({ typing: false });
  await assert.rejects(first.ready, { code: 'METHOD_NOT_FOUND' });
  const answers = [true, 'METHOD_NOT_FOUND', 'REQUEST_INTERRUPTED', true];
  await gatekeeper(own.url, () => answers[0] === true ? answers.shift() : Promise.reject(new RequestError(answers.shift(), 'away')));
  const subscription = client.subscribe('gated:a', (data) => seen.push(data));
  await subscription.ready;
  subscription.describe({ typing: true });
  await until('it has begun again', () => !answers.length && subscription.state === 'subscribed');
  await client.publish('gated:a', 1);
  await until('the publication has come', () => seen.length);
});

test('a subscription that is revoked before its response is sent ends with an error', async (t) => {
  const own = await serverWithDisk(['serve'], GATED);
  t.after(() => own.stop());
  let may = true;
  const [keeper, client] = [await gatekeeper(own.url, () => may), await connected({}, own.url)];
  const observer = await connected({ session: false }, own.url);
  await observer.account.login('root', 'root password');
  own.halt();
  const subscription = client.subscribe('gated:a', () => {});
  subscription.on('error', () => {});
  const subscribers = async () => (await observer.request('topic:stats', { topic: 'gated:a' })).subscribers;
  await until('the server has begun it', subscribers);
  may = false;
  // A new principal makes the server ask the rule again.
  const authenticated = client.request('auth:authenticate', { accessToken: keeper.account.accessToken });
  await until('the server has ended it', async () => !(await subscribers()));
  own.go();
  await authenticated;
  await until('it has ended', () => subscription.state === 'unsubscribed');
  assert.equal(subscription.error.code, 'PERMISSION_DENIED');
});

test('what a member says about itself while it is disconnected reaches the others', async () => {
  const [topic, { client, line }] = [fresh(), await wired()];
  const [seen, gaps] = [[], []];
  const subscription = client.subscribe(topic, (data) => seen.push(data), { about: { typing: true }, onGap: (gap) => gaps.push(gap) });
  await subscription.ready;
  // More than the history has.
  for (let number = 0; number < 150; number += 1) await client.publish(topic, number);
  await until('all have come', () => seen.length === 150);
  line.cut();
  await client.events.once('disconnected');
  for (const typing of [true, false]) subscription.describe({ typing });
  assert.equal(client.queue.length, 0);
  await until('it is shown', async () => (await subscription.members()).members[0].about.typing === false);
  assert.deepEqual([seen.length, gaps], [150, []]);
  await subscription.unsubscribe();
  subscription.describe({ typing: true });
  assert.equal(subscription.state, 'unsubscribed');
});

test('who is there is told and can be asked for', async () => {
  const topic = fresh();
  const [ann, bob] = [await connected(), await connected()];
  const differences = [];
  const subscription = ann.subscribe(topic, undefined, { presence: true });
  subscription.on('presence', (difference) => differences.push(difference));
  await subscription.ready;
  const other = bob.subscribe(topic);
  await other.ready;
  await until('it holds', () => differences.at(-1)?.sessions === 2);
  assert.equal((await subscription.members()).members.length, 2);
  assert.deepEqual((await other.members({ by: 'user' })).members.map(({ session }) => session).sort(), [ann.session.id, bob.session.id].sort());
  await other.unsubscribe();
  await until('it holds', () => differences.at(-1)?.left[0]?.session === bob.session.id);
});

test('subscribe, unsubscribe, subscribe in a row: all that lies behind its beginning comes', async () => {
  const [ann, bob] = [await connected({ session: false }), await connected()];
  for (let round = 0; round < 40; round += 1) {
    const [topic, seen, gaps] = [fresh(), [], []];
    // As React mounts twice.
    void bob.subscribe(topic).unsubscribe();
    const subscription = bob.subscribe(topic, (data) => seen.push(data), { onGap: (gap) => gaps.push(gap) });
    let since;
    subscription.on('state', () => (since ??= subscription.position));
    for (let n = 0; subscription.state !== 'subscribed'; n += 1) await ann.publish(topic, n);
    await ann.publish(topic, 'last');
    await until('the last has come', () => seen.at(-1) === 'last');
    const { publications } = await subscription.history({ since });
    assert.deepEqual([seen, gaps], [publications.map(({ data }) => data), []], `round ${round}`);
  }
});

test('a break while a subscription waits for the disk loses nothing', async () => {
  const own = await serverWithDisk();
  const line = await cable(own.port);
  cables.push(line);
  const [ann, bob] = [await connected({ session: false }, own.url), await connected({}, line.url)];
  const [topic, seen, gaps] = [fresh(), [], []];
  own.halt();
  const subscription = bob.subscribe(topic, (data) => seen.push(data), { onGap: (gap) => gaps.push(gap) });
  await until('the server has begun it', async () => (await ann.request('topic:presence', { topic })).sessions === 1);
  const back = bob.events.once('connected');
  line.cut();
  await back;
  await ann.publish(topic, 1);
  own.go();
  await subscription.ready;
  await ann.publish(topic, 2);
  await until('the last has come', () => seen.at(-1) === 2);
  assert.deepEqual([seen, gaps], [[1, 2], []]);
  bob.disconnect();
  await own.stop();
});

test('the members of a topic are kept up to date, over cuts and lost sessions', async () => {
  const topic = fresh();
  const { client, line } = await wired();
  const subscription = client.subscribe(topic, () => {}, { presence: true });
  const members = new Members(subscription);
  const ids = () => members.list.map(({ session }) => session);
  const others = [];
  for (let round = 0; round < 12; round += 1) {
    const other = await connected();
    await other.subscribe(topic, () => {}).ready;
    others.push(other);
    if (round % 3 === 0) line.cut();
    if (round % 4 === 0) void others.shift().subscription(topic).unsubscribe();
    if (round === 7) {
      client.session.forget();
      line.cut();
    }
  }
  const here = () => [client, ...others].map(({ session }) => session.id).sort();
  await until('the list is true', () => JSON.stringify(ids()) === JSON.stringify(here()), 20_000);
  assert.throws(() => new Members(others[0].subscription(topic)), /needs the option presence/);
});

test('members are right after a resume although requests for them are refused at first', async () => {
  const [topic, bob, { client, line }] = [fresh(), await connected(), await wired()];
  await bob.subscribe(topic, () => {}).ready;
  const members = await settledMembers(client, topic);
  const [request, methods] = [client.request.bind(client), []];
  client.request = (method, ...rest) => (method.startsWith('topic:') && methods.push(method) < 3 ? Promise.reject(new RequestError('METHOD_BUSY', 'for the moment')) : request(method, ...rest));
  await leaveUnheard(bob, members);
  line.cut();
  await until('bob has left', () => members.list.length === 1);
  assert.deepEqual(methods, Array(3).fill('topic:presence'));
});

test('members are loaded again when a slow consumer has lost differences', async () => {
  const [topic, ann, bob] = [fresh(), await connected(), await connected()];
  await bob.subscribe(topic, () => {}).ready;
  const members = await settledMembers(ann, topic);
  await leaveUnheard(bob, members);
  members.subscription.handleEvent('topic:gap', { topic, reason: 'slow', missed: 1 });
  await until('bob has left', () => members.list.length === 1);
});

/** The members of a topic, once they are loaded and the client has heard of its own join. */
async function settledMembers(client, topic) {
  const members = new Members(client.subscribe(topic, () => {}, { presence: true }));
  await new Promise((resolve) => members.subscription.on('presence', ({ joined }) => joined.some(({ session }) => session === client.session.id) && resolve()));
  await until('they are loaded', () => members.list.length && !members.waiting);
  return members;
}

/** A client leaves the topic, and the difference is lost. */
async function leaveUnheard(client, { subscription }) {
  await Promise.all([new Promise((resolve) => (subscription.handleEvent = resolve)), client.subscription(subscription.topic).unsubscribe()]);
  delete subscription.handleEvent;
}

test('members that change during each load are shown, and loaded again only after a difference without names', async () => {
  for (const truncated of [false, true]) {
    const [topic, ann] = [fresh(), await connected()];
    const subscription = ann.subscribe(topic, () => {}, { presence: true });
    await subscription.ready;
    const [load, shown] = [subscription.members.bind(subscription), []];
    let loads = 0;
    subscription.members = async (options) => {
      const loaded = await load(options);
      if ((loads += 1) > 3) return loaded;
      const other = await connected();
      const joined = new Promise((resolve) => subscription.on('presence', (it) => it.joined.some(({ session }) => session === other.session.id) && resolve()));
      await Promise.all([other.subscribe(topic, () => {}).ready, joined]);
      if (truncated) subscription.events.emit('presence', { joined: [], left: [], truncated, version: 0 });
      return loaded;
    };
    new Members(subscription).on('change', (list) => shown.push(list.length));
    const expected = truncated ? [2, 3, 4, 4] : [2];
    await until('they are shown', () => shown.length >= expected.length);
    assert.deepEqual([shown, loads], [expected, expected.length]);
  }
});

test('a change of a subscription that has to be tried again loses no publication', async () => {
  const [topic, ann, bob, seen] = [fresh(), await connected(), await connected(), []];
  const subscription = bob.subscribe(topic, (data) => seen.push(data));
  await subscription.ready;
  const { parent } = subscription;
  const request = parent.request.bind(parent);
  const arrives = async (number) => {
    await ann.publish(topic, number);
    await bob.request('system:ping');
  };
  // The first publication comes while the request waits, the second one after it has failed.
  const first = arrives(1);
  parent.request = () => first.then(() => Promise.reject(new RequestError('METHOD_BUSY', 'for the moment')));
  subscription.describe({ typing: true });
  const subscribe = subscription.subscribe.bind(subscription);
  const retried = new Promise((resolve) => (subscription.subscribe = resolve));
  await first;
  await arrives(2);
  await retried;
  parent.request = request;
  subscribe();
  await until('both are there', () => seen.length === 2);
  assert.deepEqual(seen, [1, 2]);
});
