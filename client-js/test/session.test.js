// Sessions: the client loses its connection, and nobody notices.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';

import { newId } from '../src/message.js';
import { Starling } from '../src/node.js';
import { NodeWebSocket } from '../src/node-websocket.js';
import { msUntilRefresh, refreshTimes } from '../src/renewal.js';
import { cable } from './cable.js';
import { SLOW_TAKEOVER, startServer, until } from './helper.js';
import { memory, withGlobals } from './tabs.js';

let server;
const open = [];
const cables = [];
before(async () => {
  server = await startServer([], SLOW_TAKEOVER);
});
afterEach(async () => {
  open.splice(0).forEach((client) => client.disconnect());
  for (const line of cables.splice(0)) await line.close();
});
after(() => server.stop());

const fast = { backoffMin: 5, backoffMax: 20 };

async function wired(options = {}, port = server.port) {
  const line = await cable(port);
  cables.push(line);
  const client = new Starling(line.url, { ...fast, ...options });
  open.push(client);
  const token = client.session && client.events.once('token');
  await client.connect();
  await token;
  return { client, line };
}

async function cutAndBack(client, line) {
  const recovered = client.events.once('recovered');
  line.cut();
  return recovered;
}

for (const options of [{}, { codec: 'msgpack' }]) {
  test(`twenty cuts with ${JSON.stringify(options)}: nothing is missing, nothing comes twice`, async () => {
    const { client, line } = await wired(options);
    const id = client.session.id;
    const seen = [];
    client.on('news', (n) => seen.push(n));
    for (let round = 0; round < 20; round += 1) {
      const answered = client.request('demo:topic', { topic: 'news', data: round });
      const recovered = await cutAndBack(client, line);
      assert.deepEqual([recovered.recovered, recovered.same, recovered.session], [true, true, id], `${round}: ${recovered.reason}`);
      assert.deepEqual(await answered, { sent: true });
      client.notify('demo:said', round);
    }
    assert.deepEqual(await client.request('demo:received', { topic: 'demo:said' }), Array.from({ length: 20 }, (_, n) => n));
    assert.deepEqual(seen, Array.from({ length: 20 }, (_, n) => n));
    assert.equal(client.requests.pending.size, 0);
  });
}

test('a cut at any byte of a call, in both directions', async () => {
  const { client, line } = await wired();
  const seen = [];
  client.on('news', (n) => seen.push(n));
  let number = 0;
  for (const way of ['up', 'down']) {
    for (let at = 1; at < 320; at += 9) {
      line.limits[way] = at;
      client.notify('demo:said', number);
      assert.deepEqual(await client.request('demo:topic', { topic: 'news', data: number }), { sent: true });
      number += 1;
    }
  }
  const all = Array.from({ length: number }, (_, n) => n);
  assert.deepEqual(await client.request('demo:received', { topic: 'demo:said' }), all);
  await until('all have come', () => seen.length >= number);
  assert.deepEqual(seen, all);
});

test('a request that is under way goes on, and so does one of the server', async () => {
  const { client, line } = await wired();
  client.method('page:slow', async () => {
    await new Promise((resolve) => setTimeout(resolve, 60));
    return 'from the page';
  });
  const slow = client.request('demo:slow', { ms: 100, value: 'done' });
  const called = client.request('demo:callme', { method: 'page:slow' });
  await client.request('demo:echo', 1);
  await cutAndBack(client, line);
  assert.equal(await slow, 'done');
  assert.equal(await called, 'from the page');
});

test('states and events tell of it', async () => {
  const { client, line } = await wired();
  const told = [];
  for (const name of ['state', 'recovering', 'recovered', 'disconnected']) client.events.on(name, (event) => told.push(name === 'state' ? event : name));
  const connected = client.events.once('connected');
  await cutAndBack(client, line);
  await connected;
  assert.deepEqual(told, ['connecting', 'disconnected', 'recovering', 'recovered', 'connected']);
});

test('a message counts as handled once its handler is done', async () => {
  const { client } = await wired();
  let finish;
  client.on('slow', () => new Promise((resolve) => {
    finish = resolve;
  }));
  await client.request('demo:topic', { topic: 'slow' });
  const { position } = client.session;
  await client.request('demo:echo', 1);
  assert.equal(client.session.position, position, 'the handler is not done');
  finish();
  await until('it is', () => client.session.position === client.session.seen);
});

test('with a storage the session survives a reload', async () => {
  const storage = memory();
  const first = new Starling(server.url, { ...fast, storage });
  const token = first.events.once('token');
  await first.connect();
  await token;
  const { id } = first.session;
  await first.request('demo:topic', { topic: 'news', data: 1 });
  await first.request('starling:set', { name: 'cart', value: [1] });
  const again = first.request('demo:later', { topic: 'late', data: 'missed', delayMs: 1 });
  await again;
  first.disconnect();
  const second = new Starling(server.url, { ...fast, storage });
  open.push(second);
  const seen = [];
  second.on('late', (data) => seen.push(data));
  const news = [];
  second.on('news', (data) => news.push(data));
  const recovered = second.events.once('recovered');
  await second.connect();
  assert.deepEqual([(await recovered).recovered, second.session.id], [true, id]);
  assert.deepEqual(await second.request('starling:get', { name: 'cart' }), { value: [1] });
  assert.deepEqual(news, [], 'the first page has handled it');
  await second.end();
  assert.equal(storage.items.size, 0);
  const third = new Starling(server.url, { ...fast, storage });
  open.push(third);
  await third.connect();
  await until('it is greeted', () => third.session.id);
  assert.notEqual(third.session.id, id);
});

for (const cuts of [0, 1]) {
  test(`a tab that was copied after ${cuts} cuts gets a session of its own`, async () => {
    const { client, line } = await wired();
    for (let cut = 0; cut < cuts; cut += 1) await cutAndBack(client, line);
    const lost = [];
    client.events.on('disconnected', ({ code }) => lost.push(code));
    const copy = new Starling(line.url, { ...fast, storage: memory() });
    open.push(copy);
    copy.session.saved = { ...client.session.saved };
    const recovered = copy.events.once('recovered');
    await copy.connect();
    assert.deepEqual([(await recovered).recovered, (await recovered).reason], [false, 'in_use']);
    assert.equal(await client.request('demo:echo', 1), 1);
    assert.deepEqual(lost, []);
  });
}

test('tokens are refreshed before they end, one at a time', async () => {
  const short = await startServer([], { HELIOS__TOKENS__LIFETIME: '1s' });
  const { client } = await wired({}, short.port);
  const first = client.session.token;
  await Promise.all([client.session.refresh(), client.session.refresh()]);
  await client.events.once('token');
  assert.notEqual(client.session.token, first);
  await short.stop();
});

test('a hidden page asks for no token until it is seen', async () => {
  const { client } = await wired();
  globalThis.document = { hidden: true };
  try {
    client.session.saved.refreshAt = 0;
    let asked = false;
    client.events.on('token', () => {
      asked = true;
    });
    client.session.scheduleRefresh();
    await client.request('demo:echo', 1);
    assert.equal(asked, false);
    globalThis.document.hidden = false;
    const token = client.events.once('token');
    client.handleWakeup();
    await token;
  } finally {
    delete globalThis.document;
  }
});

test('a machine that wakes up does not wait for the next attempt', async () => {
  const { client, line } = await wired({ backoffMin: 20_000, backoffMax: 20_000, random: () => 1 });
  const lost = client.events.once('disconnected');
  line.cut();
  await lost;
  const recovered = client.events.once('recovered');
  client.handleWakeup();
  assert.equal((await recovered).recovered, true);
});

test('a server that is killed is gone on with, and nothing runs twice', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'helios-kill-'));
  const start = () => startServer(['--data-dir', dir]);
  let target = await start();
  const { client, line } = await wired({}, target.port);
  const id = client.session.id;
  for (let round = 0; round < 5; round += 1) {
    const calls = Array.from({ length: 10 }, () => client.request('kv:increment', { key: 'n' }).catch((error) => error));
    target.signal('SIGKILL');
    await target.exited;
    target = await start();
    line.lead(target.port);
    line.cut();
    const answers = await Promise.all(calls);
    for (const error of answers.filter((it) => it instanceof Error)) assert.equal(error.code, 'REQUEST_INTERRUPTED');
    const { value } = await client.request('kv:get', { key: 'n' });
    const counted = answers.filter((it) => !(it instanceof Error)).map((it) => it.value);
    assert.equal(new Set(counted).size, counted.length, 'no call ran twice');
    assert.ok(value <= (round + 1) * 10);
    assert.equal(client.session.id, id);
  }
  client.disconnect();
  await target.stop();
  rmSync(dir, { recursive: true, force: true });
});

test('a server that has forgotten everything: what may be asked again is, the rest fails', async () => {
  const first = await startServer();
  const { client, line } = await wired({}, first.port);
  const again = client.request('demo:slow', { ms: 300, value: 'again' }, { idempotent: true });
  const failed = assert.rejects(client.request('demo:slow', { ms: 10_000 }), { code: 'CONNECTION_LOST', retryable: true });
  await client.request('demo:echo', 1);
  await first.stop();
  const second = await startServer();
  line.lead(second.port);
  const recovered = await cutAndBack(client, line);
  assert.deepEqual([recovered.recovered, recovered.same, recovered.reason], [false, false, 'unknown_key']);
  await failed;
  assert.equal(await again, 'again');
  client.disconnect();
  await second.stop();
});

test('without extensions the token goes into the URL', async () => {
  const { client, line } = await wired({ extensions: false });
  // An answer that is on its way when the line is cut would be lost.
  const slow = client.request('demo:slow', { ms: 2_000, value: 'late' });
  await client.request('demo:echo', 1);
  const recovered = await cutAndBack(client, line);
  assert.equal(recovered.recovered, true);
  assert.equal(await slow, 'late');
});

test('without a session nothing is kept', async () => {
  const { client, line } = await wired({ session: false });
  const lost = assert.rejects(client.request('demo:slow', { ms: 5_000 }), { code: 'CONNECTION_LOST' });
  await client.request('demo:echo', 1);
  line.cut();
  await lost;
  assert.equal(client.session, null);
});

test('a listener may disconnect at any moment', async () => {
  for (const name of ['recovering', 'hello', 'recovered', 'connected', 'state']) {
    const { client, line } = await wired();
    const off = client.events.on(name, (event) => {
      if (name === 'state' && event !== 'connected') return;
      off();
      client.disconnect();
    });
    line.cut();
    await until(`it is off by ${name}`, () => client.state === 'disconnected');
    assert.equal(client.connection.socket, null, name);
    await client.connect();
    assert.equal(await client.request('demo:echo', name), name);
    client.disconnect();
  }
});

test('what waited goes before what listeners send', async () => {
  const client = new Starling(server.url, fast);
  open.push(client);
  client.notify('demo:said', 'first');
  client.events.on('state', (state) => state === 'connected' && client.notify('demo:said', 'second'));
  client.events.on('connected', () => client.notify('demo:said', 'third'));
  await client.connect();
  await until('it is greeted', () => client.hello);
  assert.deepEqual(await client.request('demo:received', { topic: 'demo:said' }), ['first', 'second', 'third']);
});

test('what is sent again is what was sent, whatever became of the objects', async () => {
  const { client, line } = await wired();
  const state = { x: 1 };
  line.limits.up = 1;
  client.notify('demo:said', state);
  state.x = 2;
  client.notify('demo:said', state);
  state.self = state;
  await client.events.once('recovered');
  assert.deepEqual(await client.request('demo:received', { topic: 'demo:said' }), [{ x: 1 }, { x: 2 }]);
});

test('what cannot be written is told to whoever says it, also while there is no connection', async () => {
  const client = new Starling(server.url, fast);
  open.push(client);
  const circle = {};
  circle.self = circle;
  assert.throws(() => client.notify('a', circle), TypeError);
  await client.connect();
  assert.equal(await client.request('demo:echo', 1), 1);
});

test('a token that was asked for in vain is asked for again', async () => {
  const { client } = await wired();
  const { request } = client;
  let asked = 0;
  client.request = async (method, ...rest) => {
    if (method !== 'starling:state' || (asked += 1) > 1) return request.call(client, method, ...rest);
    throw Object.assign(new Error('not now'), { code: 'STORE_UNAVAILABLE' });
  };
  const token = client.events.once('token');
  client.session.scheduleRefresh(true);
  await token;
  assert.equal(asked, 2);
});

test('a server that stops while it works is asked again', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'helios-stop-'));
  const env = { HELIOS__GATEWAY__DRAIN_TIMEOUT: '100ms' };
  let target = await startServer(['--data-dir', dir], env);
  const { client, line } = await wired({}, target.port);
  const again = client.request('demo:slow', { ms: 1_500, value: 'again' });
  const interrupted = assert.rejects(client.request('demo:progress', { steps: 20, stepMs: 200 }), { code: 'REQUEST_INTERRUPTED' });
  await client.request('demo:echo', 1);
  target.signal('SIGTERM');
  await target.exited;
  target = await startServer(['--data-dir', dir], env);
  line.lead(target.port);
  assert.equal(await again, 'again');
  await interrupted;
  client.disconnect();
  await target.stop();
  rmSync(dir, { recursive: true, force: true });
});

test('without extensions and with a storage nothing is dropped after a reload', async () => {
  const storage = memory();
  for (let round = 0; round < 2; round += 1) {
    const client = new Starling(server.url, { ...fast, extensions: false, storage });
    const token = client.events.once('token');
    await client.connect();
    await token;
    for (let n = 0; n < 5; n += 1) assert.equal(await client.request('demo:echo', n), n);
    client.disconnect();
  }
});

test('what is sent past the protocol is counted as the server counts it', async () => {
  const raw = ({ client }, message) => client.send(JSON.stringify({ protocol: 'helios-starling', version: '1.0.0', timestamp: 1, ...message }));
  const [one, two] = [await wired(), await wired()];
  raw(one, { type: 'ack', messageId: newId() });
  await one.client.request('demo:echo', 1);
  // If it counted too little, what is lost now would count as there.
  one.line.limits.up = 1;
  one.client.notify('demo:said', 'once');
  await one.client.events.once('recovered');
  raw(two, { type: 'notification', requestId: null, notification: { topic: 'starling:ack', data: 0 } });
  await two.client.request('demo:echo', 1);
  // If it counted too much, what is there would be sent again.
  two.line.limits.down = 1;
  const slow = two.client.request('demo:slow', { ms: 50 });
  two.client.notify('demo:said', 'once');
  await slow;
  for (const { client } of [one, two]) assert.deepEqual(await client.request('demo:received', { topic: 'demo:said' }), ['once']);
});

test('a clock that is put right loses no session', async () => {
  const { client, line } = await wired();
  const { id } = client.session;
  const { now } = Date;
  for (const hours of [2, -2]) {
    await withGlobals({ Date: class extends Date { static now = () => now() + hours * 3_600_000; } }, async () => {
      const { same, recovered } = await cutAndBack(client, line);
      assert.deepEqual([same, recovered, client.session.id], [true, true, id], `${hours} hours`);
    });
  }
});

test('a token is replaced in time, whatever becomes of the clock', async () => {
  const hour = 3_600_000;
  const kept = refreshTimes(3_600, () => 0);
  // Put right by two hours, either way.
  for (const [ahead, most] of [[0, 0.75 * hour], [-2 * hour, 0.75 * hour], [2 * hour, 0]]) {
    const now = Date.now() + ahead;
    await withGlobals({ Date: class extends Date { static now = () => now; } }, async () => assert.ok(msUntilRefresh(kept) <= most, `${ahead}`));
  }
  assert.ok(msUntilRefresh(kept) > 0.7 * hour);
});

test('a page that is left keeps nothing open, and has its session again when it is back', async () => {
  const page = new EventTarget();
  const listening = Object.fromEntries(['addEventListener', 'removeEventListener'].map((name) => [name, page[name].bind(page)]));
  await withGlobals(listening, async () => {
    const { client } = await wired({ backoffMin: 1, backoffMax: 1 });
    const { id } = client.session;
    page.dispatchEvent(new Event('pagehide'));
    assert.deepEqual([client.connection.socket, client.state], [null, 'connecting']);
    const recovered = client.events.once('recovered');
    page.dispatchEvent(new Event('pageshow'));
    assert.deepEqual([(await recovered).recovered, client.session.id], [true, id]);
    client.disconnect();
  });
});

/** A client with a token, whose server is played by the test. */
async function scripted(t) {
  const sockets = [];
  class WebSocket {
    sent = [];
    constructor() {
      sockets.push(this);
      queueMicrotask(() => this.onopen());
    }
    send(frame) {
      this.sent.push(JSON.parse(frame));
    }
    close() {}
  }
  const say = (message) => sockets.at(-1).onmessage({ data: JSON.stringify({ protocol: 'helios-starling', version: '1.0.0', timestamp: 1, ...message }) });
  const hello = (recovery) => say({ type: 'notification', notification: { topic: 'hello', data: { session: 's', recovery } } });
  const answer = (rest) => say({ type: 'response', requestId: sockets.at(-1).sent.at(-1).requestId, ...rest });
  const client = new Starling('ws://127.0.0.1:1/ws', { WebSocket, backoffMin: 1, backoffMax: 1 });
  t.after(() => client.disconnect());
  const connected = client.connect();
  await Promise.resolve();
  hello();
  await connected;
  await until('a token is requested', () => sockets[0].sent.length);
  answer({ success: true, data: { token: 't', expiresIn: 3_600 } });
  await client.events.once('token');
  /** Returns what the client sends to the next server. */
  const restart = async (recovery) => {
    sockets[0].onclose({ code: 1012, reason: '' });
    await until('it resumes', () => sockets[1]?.sent.length);
    hello({ recovered: true, replayed: 0, restarted: true, ...recovery });
    return sockets[1].sent.slice(1).map(({ payload, notification }) => payload ?? notification.data);
  };
  return { client, answer, restart };
}

for (const [situation, isRefusalHeard, received, expected] of [
  ['those that the server has not received', true, 2, ['first', 'second', 'third']],
  ['those that the server has not received, also if the refusal was lost', false, 2, ['first', 'second', 'third']],
  ['unanswered ones, if the next server does not know what was received', true, null, ['first', 'third']],
]) {
  test(`a request that a stopping server has refused is sent again before ${situation}`, async (t) => {
    const { client, answer, restart } = await scripted(t);
    client.request('kv:set', 'first').catch(() => {});
    if (isRefusalHeard) answer({ success: false, error: { code: 'SERVER_DRAINING', message: 'later' } });
    client.notify('news', 'second');
    client.request('kv:set', 'third').catch(() => {});
    assert.deepEqual(await restart({ position: 1 + isRefusalHeard, received }), expected);
  });
}

test('a session is resumed by the next connection if its token does not arrive in time', async (t) => {
  const impatient = await startServer([], { HELIOS__CONNECTIONS__HANDSHAKE_TIMEOUT: '2s' });
  t.after(() => impatient.stop());
  let sockets = 0;
  class SecondIsMute extends NodeWebSocket {
    number = ++sockets;
    send(data) {
      if (this.number !== 2) super.send(data);
    }
  }
  const { client, line } = await wired({ WebSocket: SecondIsMute }, impatient.port);
  const { same, recovered, reason } = await cutAndBack(client, line);
  assert.deepEqual({ same, recovered, reason }, { same: true, recovered: true, reason: null });
  assert.ok(sockets > 2);
});

test('calls run once although more responses were lost than the request log has room for', async (t) => {
  const own = await startServer([], { HELIOS__SESSIONS__CALLS_MAX: '20', HELIOS__SESSIONS__BUFFER_MESSAGES_MAX: '10' });
  t.after(() => own.stop());
  const [{ client, line }, { client: reader }] = [await wired({}, own.port), await wired({}, own.port)];
  const count = async () => (await reader.request('kv:get', { key: 'count' }))?.value;
  line.freeze();
  const calls = [];
  // A round runs after a flush, which the responses to the one before it have waited for.
  while (calls.length < 200) {
    calls.push(...Array.from({ length: 50 }, () => client.request('kv:increment', { key: 'count' })));
    await until('all have run', async () => (await count()) === calls.length);
  }
  assert.equal((await cutAndBack(client, line)).reason, 'messages_lost');
  await Promise.all(calls);
  assert.equal(await count(), 200);
});

test('a client that has lost its session cannot take it from the next one', async () => {
  const [former, line] = [await wired(), await cable(server.port)];
  former.line.lead(1);
  await former.line.cutAndWait();
  const next = new Starling(line.url, fast);
  open.push(next);
  cables.push(line);
  next.session.saved = { ...former.client.session.saved };
  await next.connect();
  assert.equal(next.session.id, former.client.session.id);
  line.freeze();
  const refused = former.client.events.once('recovered');
  former.line.lead(server.port);
  assert.equal((await refused).reason, 'superseded');
  assert.equal((await cutAndBack(next, line)).same, true);
});
