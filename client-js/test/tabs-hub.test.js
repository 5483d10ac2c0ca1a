// Tabs and their shared worker in one process, where a test can order their messages.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { KeyValue } from '../src/kv.js';
import { NodeWebSocket } from '../src/node-websocket.js';
import { jobStore } from '../src/stores.js';
import { sharedStarling } from '../src/tabs.js';
import { TabHub } from '../src/tabs-hub.js';
import { cable } from './cable.js';
import { clients } from './clients.js';
import { startServer, until } from './helper.js';
import { memory } from './tabs.js';

let server;
const { connected, crashing, open, cables } = clients(() => server);
before(async () => (server = await startServer()));
after(() => server.stop());

const FAST = { backoffMin: 5, backoffMax: 20 };

/** A tab of the hub that was started last. */
async function openTab(url, options) {
  const tab = sharedStarling(url, { ...FAST, ...options });
  open.push(tab);
  await tab.connect();
  return tab;
}

/** A worker for the tabs that follow. `hub` is there once one of them has begun to connect. */
function startWorker(options) {
  const worker = { hub: null, names: new Set() };
  const postMessage = (data, [port]) => {
    worker.hub ??= new TabHub(data.urls, { ...FAST, WebSocket: NodeWebSocket, ...options }, data.items);
    open.push(worker.hub.client);
    worker.hub.handle(data, port);
  };
  globalThis.SharedWorker = class {
    port = { postMessage };
    constructor(_, { name }) {
      worker.names.add(name);
    }
  };
  return worker;
}

/** A hub, and its first tab. `shared` is the client of the hub. */
async function startHub(url, options, storage = null) {
  const [worker, tab] = [startWorker(options), await openTab(url, { storage })];
  await until('the hub has a token', () => worker.hub.client.session.token);
  return { tab, shared: worker.hub.client };
}

/** A tab that is subscribed. `seen` gets its publications, and the reasons of its gaps. */
async function subscribedTab(topic, options) {
  const [line, seen] = [await cable(server.port), []];
  cables.push(line);
  const { tab, shared } = await startHub(line.url);
  const subscription = tab.subscribe(topic, (data) => seen.push(data), { ...options, onGap: ({ reason }) => seen.push(reason) });
  await subscription.ready;
  return { line, tab, shared, subscription, seen };
}

/** The methods that a client calls from now on. */
function methodsOf(client) {
  const methods = [];
  client.events.on('frame', ({ direction, data }) => direction === 'out' && methods.push(JSON.parse(data).method));
  return methods;
}

test('a tab that describes itself twice at once loses no publication', async () => {
  const [topic, publisher, answers] = ['demo:cursors', await connected(), []];
  const { shared, subscription, seen } = await subscribedTab(topic, { presence: true });
  const request = shared.request.bind(shared);
  shared.request = (method, ...rest) =>
    request(method, ...rest).finally(() => /presence|history/.test(method) && new Promise((release) => answers.push(release)));
  const publish = async (data) => {
    const { position } = await publisher.publish(topic, data);
    await until('the hub has it', () => shared.subscription(topic).seen === position);
  };
  subscription.describe(1);
  subscription.describe(2);
  await until('both wait', () => answers.length === 2);
  answers[0]();
  await publish(1);
  answers[1]();
  await until('the history is read', () => answers[2]);
  await publish(2);
  answers[2]();
  await until('it is subscribed', () => subscription.state === 'subscribed');
  await publish(3);
  await until('the last one arrives', () => seen.includes(3));
  assert.deepEqual(seen, [1, 2, 3]);
});

test('a pattern that has received nothing yet has a gap after a lost session', async () => {
  const { line, tab, shared, seen } = await subscribedTab('demo:quiet:*');
  tab.disconnect();
  shared.session.forget();
  line.cut();
  await shared.subscription('demo:quiet:*').events.once('gap');
  await tab.connect();
  await until('the gap is reported', () => seen.includes('pattern'));
});

test('a subscription that the server refuses fails in the tab, after one request', { timeout: 20_000 }, async () => {
  const { tab, shared } = await startHub(server.url);
  const methods = methodsOf(shared);
  await assert.rejects(tab.subscribe('secret:a', () => {}).ready, { code: 'PERMISSION_DENIED' });
  assert.deepEqual(methods.filter(Boolean), ['topic:subscribe']);
});

/** Holds back the publications of a topic before the hub. `pass` lets them and later ones through. */
function holdBack(shared, topic) {
  const [hubs, late] = [shared.subscription(topic), []];
  hubs.receive = (publication) => void late.push(publication);
  const pass = () => {
    delete hubs.receive;
    late.splice(0).forEach((publication) => hubs.receive(publication));
  };
  return { late, pass };
}

test('a tab gets no publication twice if the history is ahead of the subscription of the hub', async () => {
  const [topic, publisher, seen] = ['demo:ahead', await connected(), []];
  const { line, shared, subscription, seen: first } = await subscribedTab(topic);
  const since = subscription.position;
  await publisher.publish(topic, 1);
  await until('the hub has it', () => first.length);
  const { late, pass } = holdBack(shared, topic);
  await publisher.publish(topic, 2);
  await until('the next one is on its way', () => late.length);
  await (await openTab(line.url)).subscribe(topic, (data) => seen.push(data), { since }).ready;
  pass();
  await publisher.publish(topic, 3);
  await until('the last one arrives', () => seen.includes(3));
  assert.deepEqual(seen, [1, 2, 3]);
});

for (const [when, presence] of [['during its request', true], ['after its request', false]]) {
  test(`a tab does not get the publications before its position if they reach the hub ${when}`, async () => {
    const [topic, publisher, seen] = [`demo:behind_${presence}`, await connected(), []];
    const { line, shared } = await subscribedTab(topic, { presence });
    const { late, pass } = holdBack(shared, topic);
    await publisher.publish(topic, 1);
    const { position: since } = await publisher.publish(topic, 2);
    await until('they are on their way', () => late.length === 2);
    const tab = await openTab(line.url);
    if (presence) shared.events.on('frame', ({ data }) => data.includes('"topic:presence"') && pass());
    await tab.subscribe(topic, (data) => seen.push(data), { since, presence }).ready;
    if (!presence) pass();
    await publisher.publish(topic, 'typing', { history: false });
    await publisher.publish(topic, 3);
    await until('the last one arrives', () => seen.includes(3));
    assert.deepEqual(seen, ['typing', 3]);
  });
}

/** A server with accounts behind a cable, and the storage of an earlier visit with a login. */
async function earlierVisit(t) {
  const own = await startServer(['serve'], { HELIOS__AUTH__BCRYPT_COST: '4' });
  t.after(() => own.stop());
  const [line, storage] = [await cable(own.port), memory()];
  cables.push(line);
  const earlier = await connected({ storage }, line.url);
  await earlier.account.register('ann', 'correct horse');
  await earlier.account.login('ann', 'correct horse');
  earlier.disconnect();
  return { own, line, storage, key: `helios:account:${line.url}`, accessToken: earlier.account.accessToken };
}

test('what the hub stores before it has a connection for a tab reaches the storage of that tab', async (t) => {
  const { line, storage, key, accessToken } = await earlierVisit(t);
  storage.setItem(key, JSON.stringify({ ...JSON.parse(storage.getItem(key)), expiresAt: 0 }));
  const { shared } = await startHub(line.url, {}, storage);
  assert.notEqual(shared.account.accessToken, accessToken);
  assert.equal(JSON.parse(storage.getItem(key)).accessToken, shared.account.accessToken);
});

test('a tab with a storage of its own gets the login together with the session', async (t) => {
  const [{ line, storage, key }, own] = [await earlierVisit(t), memory()];
  await startHub(line.url, {}, storage);
  await openTab(line.url, { storage: own });
  assert.equal(JSON.parse(own.getItem(key)).username, 'ann');
});

test('a tab that was opened in an outage logs out at once, and the server hears of it later', async (t) => {
  const { own, line, storage, accessToken } = await earlierVisit(t);
  // Nobody listens there.
  line.lead(1);
  const [worker, tab] = [startWorker(), sharedStarling(line.url, { ...FAST, storage })];
  open.push(tab);
  tab.connect().catch(() => {});
  await until('the hub has the login', () => worker.hub?.client.account.user);
  const done = tab.account.logout();
  assert.deepEqual([worker.hub.client.account.user, [...storage.items.keys()]], [null, []]);
  line.lead(own.port);
  await done;
  assert.equal((await fetch(`${own.http}/api/v1/auth/me`, { headers: { authorization: `Bearer ${accessToken}` } })).status, 401);
});

test('lists of nodes that share their keys in the storage share a worker', () => {
  const { names } = startWorker();
  for (const urls of [['ws://a/ws', 'ws://b/ws'], ['ws://c/ws', 'ws://b/ws', 'ws://a/ws']]) open.push(sharedStarling(urls));
  assert.equal(names.size, 1);
});

/** The topics of the notifications that are reported to a tab as unconfirmed. */
function unconfirmedOf(tab) {
  const topics = [];
  tab.events.on('unconfirmed', (messages) => topics.push(...messages.map(({ topic }) => topic)));
  return topics;
}

for (const [outage, isSessionLost] of [['a crash', false], ['the loss of the session', true]]) {
  test(`after ${outage}, each tab is told which of its notifications are unconfirmed`, async (t) => {
    const { line, crash } = await crashing(t);
    const { tab, shared } = await startHub(line.url);
    const other = await openTab(line.url);
    const reported = [tab, other].map(unconfirmedOf);
    line.freeze();
    tab.notify('demo:one');
    other.notify('demo:other');
    await until('both are sent', () => shared.session.unacked.filter(({ message }) => message.type === 'notification').length === 2);
    if (isSessionLost) shared.session.saved.token = 'forged';
    await crash();
    line.cut();
    await until('both are reported', () => reported.every(({ length }) => length));
    assert.deepEqual(reported, [['demo:one'], ['demo:other']]);
  });
}

test('a notification for which the queue of the hub has no room is reported as unconfirmed', async () => {
  const line = await cable(server.port);
  const { tab, shared } = await startHub(line.url, { queueMax: 1 });
  const reported = unconfirmedOf(tab);
  await Promise.all([shared.events.once('disconnected'), line.close()]);
  tab.notify('demo:queued');
  tab.notify('demo:refused');
  await until('it is reported', () => reported.length);
  assert.deepEqual(reported, ['demo:refused']);
});

test('a watch of a tab whose response was lost in a restart is registered once', async (t) => {
  const { line, crash } = await crashing(t);
  const { tab, shared } = await startHub(line.url);
  const methods = methodsOf(shared);
  line.freeze();
  const watch = new KeyValue(tab).watch('x:');
  await until('it is sent', () => methods.includes('kv:watch'));
  await crash('SIGTERM');
  methods.length = 0;
  line.cut();
  await watch.ready;
  assert.deepEqual(methods.filter((method) => method === 'kv:watch'), ['kv:watch']);
});

test('what may wait for the server does so in a tab, although the default is to fail', async (t) => {
  const line = await cable(server.port);
  cables.push(line);
  const { tab: first, shared } = await startHub(line.url, { queue: 'fail' });
  const [tab, job] = [await openTab(line.url, { queue: 'fail' }), await first.jobs.enqueue('waiting')];
  await first.subscribe('demo:waiting', () => {}, { presence: true }).ready;
  line.lead(1);
  line.cut();
  await until('the tab knows', () => tab.offline);
  const subscription = tab.subscribe('demo:waiting', () => {}, { presence: true });
  const [echo, store] = [tab.request('demo:echo', 7, { queue: 'wait' }), jobStore(tab, job.id)];
  t.after(store.subscribe(() => {}));
  await until('the hub has them', () => shared.queue.length >= 3);
  line.lead(server.port);
  assert.equal(await echo, 7);
  await until('all is there', () => subscription.state === 'subscribed' && store.value.status);
  assert.equal(store.value.error, null);
});

test('after a gap, a tab has the position in the new history', async (t) => {
  const { line, crash } = await crashing(t);
  const [{ tab, shared }, gaps] = [await startHub(line.url), []];
  const subscription = tab.subscribe('demo:lost', () => {}, { onGap: () => gaps.push(subscription.position) });
  await subscription.ready;
  await crash();
  await until('there is a gap', () => gaps.length);
  assert.deepEqual(gaps, [shared.subscription('demo:lost').position]);
});

test('a tab logs out in an outage although the default is to fail', async (t) => {
  const { line, storage } = await earlierVisit(t);
  startWorker({ queue: 'fail' });
  const tab = await openTab(line.url, { storage, queue: 'fail' });
  line.lead(1);
  line.cut();
  await until('the tab knows', () => tab.offline);
  await assert.rejects(tab.account.logout(), { code: 'CONNECTION_LOST' });
  assert.deepEqual([tab.account.user, [...storage.items.keys()]], [null, []]);
});

test('a tab whose description is invalid does not end the subscription of the others', async () => {
  const { line, tab, seen } = await subscribedTab('demo:about');
  const other = await openTab(line.url);
  for (const about of ['é'.repeat(512), { name: '😀'.slice(0, 1) }]) {
    await assert.rejects(other.subscribe('demo:about', () => {}, { about }).ready, { code: 'VALIDATION_ERROR' });
  }
  await tab.publish('demo:about', 1);
  await until('it arrives', () => seen.includes(1));
});

test('the watch of a tab outlives a connection without a session', async () => {
  const line = await cable(server.port);
  cables.push(line);
  startWorker({ session: false });
  const [tab, states] = [await openTab(line.url, { session: false }), []];
  tab.on('tabs:connection', ({ state }) => states.push(state));
  const watch = new KeyValue(tab).watchKey('sessionless');
  await watch.ready;
  const { attempt } = watch;
  await line.cutAndWait();
  await until('it watches again', () => watch.attempt > attempt && watch.number !== null);
  await new KeyValue(await connected()).set('sessionless', 1);
  await until('it has the key', () => watch.entries.has('sessionless'));
  assert.equal(states.at(-1), 'connected');
});

test('a call whose tab is closed does not run again in another tab', async () => {
  const { tab, shared } = await startHub(server.url);
  const [other, ran] = [await openTab(server.url), []];
  for (const one of [tab, other]) one.method('page:print', () => new Promise(() => ran.push(one)));
  const called = shared.request('demo:callme', { method: 'page:print' });
  await until('it runs', () => ran.length);
  ran[0].disconnect();
  await assert.rejects(called, ({ code, details }) => JSON.stringify([code, details]).includes('REQUEST_INTERRUPTED'));
  assert.equal(ran.length, 1);
});
