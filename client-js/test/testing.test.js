// The fake server that applications test with, used as they would.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Starling } from '../src/node.js';
import { FakeServer } from '../src/testing.js';
import { until } from './helper.js';

const fast = { backoffMin: 1, backoffMax: 2 };

for (const codec of ['json', 'msgpack']) {
  test(`an application is tested without a server, in ${codec}`, async () => {
    const server = new FakeServer();
    let runs = 0;
    server.method('chat:send', ({ text }, { notify }) => {
      runs += 1;
      notify('chat:progress', 50);
      return { length: text.length };
    });
    server.method('chat:refuse', () => {
      throw { code: 'APP_NO', message: 'no', details: 1 };
    });
    const client = new Starling('ws://fake', { ...fast, codec, WebSocket: server.WebSocket });
    const token = client.events.once('token');
    await client.connect();
    await token;
    const progress = [];
    const sent = client.request('chat:send', { text: 'hello' }, { onNotification: (topic, data) => progress.push([topic, data]) });
    assert.deepEqual(await sent, { length: 5 });
    assert.deepEqual(progress, [['chat:progress', 50]]);
    await assert.rejects(client.request('chat:refuse'), { code: 'APP_NO', details: 1 });
    await assert.rejects(client.request('chat:unknown'), { code: 'METHOD_NOT_FOUND' });
    client.notify('chat:typing', true);
    client.method('page:title', () => 'a page');
    assert.equal(await server.request('page:title'), 'a page');
    assert.deepEqual(server.received, [{ topic: 'chat:typing', data: true }]);

    const seen = [];
    client.on('news', (data) => seen.push(data));
    server.notify('news', 1);
    const recovered = client.events.once('recovered');
    server.cut();
    server.notify('news', 2);
    const { recovered: whole, same } = await recovered;
    assert.deepEqual([whole, same], [true, true]);
    await until('both have come', () => seen.length === 2);
    assert.deepEqual(seen, [1, 2]);
    const call = client.request('chat:send', { text: 'x' });
    server.cut();
    assert.deepEqual(await call, { length: 1 });
    assert.equal(runs, 2);

    const lost = client.events.once('recovered');
    server.forget();
    server.cut();
    assert.deepEqual([(await lost).recovered, (await lost).reason], [false, 'session_ended']);
    client.disconnect();
  });
}

for (const codec of ['json', 'msgpack']) {
  test(`subscriptions are tested without a server, in ${codec}`, async () => {
    const server = new FakeServer();
    const client = new Starling('ws://fake', { WebSocket: server.WebSocket, codec, backoffMin: 1, backoffMax: 2 });
    const token = client.events.once('token');
    await client.connect();
    await token;
    const [seen, some] = [[], []];
    const lobby = client.subscribe('chat:lobby', (data, { tags }) => seen.push([data, tags]));
    const all = client.subscribe('chat:*', (data) => some.push(data), { filter: { level: ['warn'] } });
    await Promise.all([lobby.ready, all.ready]);
    assert.deepEqual(server.publish('chat:lobby', 1, { tags: { level: 'warn' } }), { position: '1', delivered: 2 });
    await until('it is there', () => seen.length === 1 && some.length === 1);
    const back = client.events.once('recovered');
    server.cut();
    server.publish('chat:lobby', 2);
    assert.equal((await back).recovered, true);
    await until('it is there', () => seen.length === 2);
    server.forget();
    server.publish('chat:lobby', 3);
    await until('it is there', () => seen.length === 3);
    assert.deepEqual(seen, [[1, { level: 'warn' }], [2, {}], [3, {}]]);
    assert.equal((await client.publish('chat:lobby', 4)).delivered, 1);
    assert.deepEqual((await lobby.history({ limit: 1 })).publications.map(({ data }) => data), [4]);
    await lobby.unsubscribe();
    assert.equal(server.publish('chat:lobby', 5).delivered, 0);
    client.disconnect();
  });
}

test('a server that is down is waited for', async () => {
  const server = new FakeServer();
  server.down = true;
  const client = new Starling('ws://fake', { ...fast, WebSocket: server.WebSocket });
  const connected = client.connect();
  const failed = await client.events.once('disconnected');
  assert.equal(failed.code, 1006);
  server.down = false;
  await connected;
  client.disconnect();
});

/** A client of a fake server that has its first token. */
async function faked(server, options = {}) {
  const client = new Starling('ws://fake', { ...fast, WebSocket: server.WebSocket, ...options });
  const token = client.events.once('token');
  await client.connect();
  await token;
  return client;
}

test('an unsubscribe that is refused is told, and is no rejection that nobody handles', async () => {
  const server = new FakeServer();
  server.method('topic:unsubscribe', () => {
    throw { code: 'RATE_LIMIT_EXCEEDED', message: 'not now' };
  });
  const client = await faked(server);
  const subscription = client.subscribe('chat:lobby');
  await subscription.ready;
  const told = client.events.once('error');
  await subscription.unsubscribe();
  assert.equal((await told).code, 'RATE_LIMIT_EXCEEDED');
  client.disconnect();
});

test('a token of the session that was asked for before a login is not the one that is kept', async () => {
  const server = new FakeServer();
  let who = 'nobody';
  const waiting = [];
  server.method('starling:state', async () => {
    const token = `of ${who}`;
    if (who === 'nobody') await new Promise((resolve) => waiting.push(resolve));
    return { token, expiresIn: 3_600 };
  });
  server.method('auth:authenticate', () => {
    who = 'ann';
    // The answer to what was asked before comes behind this one.
    setImmediate(() => waiting.forEach((go) => go()));
    return { userId: '1', username: 'ann', roles: [] };
  });
  const client = new Starling('ws://fake', { ...fast, WebSocket: server.WebSocket });
  await client.connect();
  await client.account.use({ accessToken: 'a', expiresIn: 900 });
  assert.equal(client.session.token, 'of ann');
  client.disconnect();
});

test('however much is sent before a cut, all of it comes, once and in order', async () => {
  const server = new FakeServer();
  const client = await faked(server);
  const all = Array.from({ length: 10_001 }, (_, n) => n);
  for (const n of all) client.notify('chat:said', n);
  const asked = client.request('system:ping');
  server.cut();
  await asked;
  assert.deepEqual(server.received.map(({ data }) => data), all);
  client.disconnect();
});

test('whoever asks for two publications at once gets both', async () => {
  const server = new FakeServer();
  const client = await faked(server);
  const subscription = client.subscribe('chat:lobby');
  await subscription.ready;
  const all = subscription[Symbol.asyncIterator]();
  const both = Promise.all([all.next(), all.next()]);
  server.publish('chat:lobby', 1);
  await until('the first is there', () => subscription.seen === '1');
  server.publish('chat:lobby', 2);
  assert.deepEqual((await both).map(({ value }) => value.data), [1, 2]);
  client.disconnect();
});

// The client reconnects after the first error, and goes on without its user after the second.
for (const code of ['STORE_UNAVAILABLE', 'METHOD_ERROR']) {
  test(`a subscription that is refused before the server knows who asks is asked for again, after ${code}`, async () => {
    const server = new FakeServer();
    let known = false;
    server.method('auth:authenticate', () => {
      throw { code, message: 'not now' };
    });
    server.method('auth:refresh', () => {
      known = true;
      return { accessToken: 'b', refreshToken: 's', expiresIn: 900, userId: '1', username: 'ann' };
    });
    const subscribe = server.methods.get('topic:subscribe');
    server.method('topic:subscribe', (payload, context) => {
      if (!known) throw { code: 'PERMISSION_DENIED', message: 'for users only' };
      return subscribe(payload, context);
    });
    const login = { accessToken: 'a', refreshToken: 'r', expiresAt: Infinity, refreshAt: Infinity, userId: '1', username: 'ann' };
    const client = new Starling('ws://fake', { ...fast, random: () => 0, WebSocket: server.WebSocket });
    client.account.login_ = login;
    const subscription = client.subscribe('chat:users');
    await client.connect();
    await subscription.ready;
    client.disconnect();
  });
}

test('after a lost session, each topic gets what it has missed, and a pattern a gap', async (t) => {
  const [server, seen] = [new FakeServer(), []];
  const client = new Starling('ws://fake', { ...fast, WebSocket: server.WebSocket });
  t.after(() => client.disconnect());
  await Promise.all([client.events.once('token'), client.connect()]);
  const subscribe = (topic) => client.subscribe(topic, (data) => seen.push(data), { onGap: ({ reason }) => seen.push(reason) }).ready;
  await Promise.all(['a:x', 'b:x', 'c:*'].map(subscribe));
  server.forget();
  for (const topic of ['a:x', 'b:x', 'c:x']) server.publish(topic, topic);
  await until('all have an outcome', () => seen.length === 3);
  assert.deepEqual(seen, ['a:x', 'b:x', 'pattern']);
});
