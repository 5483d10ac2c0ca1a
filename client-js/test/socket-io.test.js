// The client of Socket.IO, unchanged, with this server.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { fileURLToPath } from 'node:url';
import { chromium } from 'playwright-core';
import { io } from 'socket.io-client';
import { NodeWebSocket } from '../src/node-websocket.js';
import { Starling } from '../src/node.js';
import { serve } from '../src/service.js';
import { chromiumPath } from './chromium.js';
import { startServer, until } from './helper.js';

const once = (socket, event) => new Promise((resolve) => socket.once(event, resolve));
const connected = (socket) => new Promise((resolve, reject) => socket.once('connect', () => resolve(socket)).once('connect_error', reject));
const post = (server, path, body) => fetch(`${server.http}/api/v1/${path}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }).then((it) => it.json());

const ROOT = { username: 'root', password: 'root password' };
const ADMIN = { HELIOS_ADMIN_USER: ROOT.username, HELIOS_ADMIN_PASSWORD: ROOT.password, HELIOS__AUTH__BCRYPT_COST: '4' };

/** Connects, and closes at the end of the test. */
async function connect(t, server, options = {}) {
  const socket = io(server.http, { forceNew: true, reconnectionDelay: 20, ...options });
  t.after(() => socket.close());
  return connected(socket);
}

test('clients of Socket.IO', async (t) => {
  const server = await startServer([], { HELIOS__SOCKET_IO__RECOVERY: '30s' });
  t.after(() => server.stop());

  for (const transports of [['polling'], ['websocket'], ['polling', 'websocket']]) {
    await t.test(`call methods and hear each other over ${transports.join(' and then ')}`, async (t) => {
      const ann = io(server.http, { forceNew: true, transports });
      t.after(() => ann.close());
      const welcome = await once(ann, 'welcome');
      assert.match(welcome.message, /Helios/);
      const bob = await connect(t, server, { transports });
      if (transports.length === 2) await until('it uses a WebSocket', () => bob.io.engine.transport.name === 'websocket');
      assert.deepEqual(await ann.emitWithAck('demo:echo', { text: 'ぼ', list: [1, null] }), { text: 'ぼ', list: [1, null] });
      const topic = `demo:${transports.join("")}`;
      assert.equal((await bob.emitWithAck('topic:subscribe', { topic })).topic, topic);
      const heard = [];
      bob.on(topic, (data) => heard.push(data));
      for (let number = 0; number < 100; number += 1) ann.emit('topic:publish', { topic, data: { number } });
      await until('all are there', () => heard.length === 100);
      assert.deepEqual(heard.map(({ number }) => number), [...heard.keys()]);
    });
  }

  await t.test('recover after a failed poll, although they send a close packet', async (t) => {
    const [socket, heard] = [await connect(t, server, { transports: ['polling'], reconnection: false }), []];
    socket.on('demo:failed', (data) => heard.push(data));
    await socket.emitWithAck('topic:subscribe', { topic: 'demo:failed' });
    await post(server, 'publish', { topic: 'demo:failed', data: 'first' });
    await until('it has an offset', () => heard.length);
    const { engine } = socket.io;
    const poll = `${server.http}/socket.io/?EIO=4&transport=polling&sid=${engine.id}`;
    // What a client posts after the failure. It then learns that the server has closed.
    await Promise.all([once(socket, 'disconnect'), fetch(poll, { method: 'POST', body: '1' }).then(() => engine.close())]);
    await post(server, 'publish', { topic: 'demo:failed', data: 'missed' });
    await connected(socket.connect());
    assert.equal(socket.recovered, true);
    await until('it has what it has missed', () => heard.includes('missed'));
  });

  await t.test('miss nothing if a proxy repeats a poll whose response it has lost', async (t) => {
    let repeats = 0;
    const proxy = createServer(async (request, response) => {
      const { method } = request;
      const body = method === 'POST' ? Buffer.concat(await request.toArray()) : undefined;
      const forward = () => fetch(server.http + request.url, { method, body }).then(async (it) => [it.status, await it.text()], () => [502, '']);
      let [status, text] = await forward();
      if (text.includes('"lost"') && (repeats += 1) === 1) {
        await post(server, 'publish', { topic: 'demo:repeated', data: 'next' });
        [status, text] = await forward();
      }
      response.writeHead(status).end(text);
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    t.after(() => proxy.close().closeAllConnections());
    const [socket, heard] = [await connect(t, { http: `http://127.0.0.1:${proxy.address().port}` }, { transports: ['polling'] }), []];
    socket.on('demo:repeated', (data) => heard.push(data));
    await socket.emitWithAck('topic:subscribe', { topic: 'demo:repeated' });
    await post(server, 'publish', { topic: 'demo:repeated', data: 'first' });
    await until('it has an offset', () => heard.length);
    await post(server, 'publish', { topic: 'demo:repeated', data: 'lost' });
    await until('the last is there', () => heard.includes('next'));
    assert.deepEqual([heard, socket.recovered], [['first', 'lost', 'next'], true]);
  });

  for (const transports of [['polling'], ['websocket']]) {
    await t.test(`get long answers that they ask for at once over ${transports}`, async (t) => {
      const socket = await connect(t, server, { transports });
      const { id } = socket;
      const value = 'x'.repeat(900_000);
      await socket.emitWithAck('kv:set', { key: 'long', value });
      const answers = await Promise.all([1, 2, 3, 4, 5].map(() => socket.emitWithAck('kv:get', { key: 'long' })));
      assert.ok(answers.every((answer) => answer.value === value));
      assert.equal(socket.id, id);
    });
  }

  await t.test('are refused with an auth that is too long', async (t) => {
    await assert.rejects(connect(t, server, { auth: { list: Array(10_000).fill(0) } }), /auth has more than 16384 bytes/);
  });

  await t.test('get an error for an event that grows beyond the longest message', async (t) => {
    const socket = await connect(t, server, { transports: ['websocket'] });
    // Bytes become text, which is longer.
    const answer = await socket.timeout(20_000).emitWithAck('demo:echo', { bytes: Buffer.alloc(950_000) });
    assert.equal(answer.error.code, 'PROTOCOL_VIOLATION');
  });

  await t.test('leave and come back at once', async (t) => {
    const socket = await connect(t, server);
    for (let round = 0; round < 5; round += 1) {
      socket.disconnect().connect();
      await until('it is back', () => socket.connected);
    }
    assert.equal(await socket.emitWithAck('demo:echo', 1), 1);
  });

  await t.test('are not disturbed by packets that are none', async (t) => {
    const socket = await connect(t, server);
    const place = JSON.stringify({ _placeholder: true, num: 0 });
    const hostile = [
      // One attachment for many places.
      [`451-["demo:echo",${Array(20_000).fill(place).join()}]`, new Uint8Array(500_000)],
      ['40', '44[]', '44'],
      ['1', '40', '42["demo:echo",1]'],
    ];
    for (const messages of hostile) {
      const raw = new NodeWebSocket(`${server.url.replace('/ws', '')}/socket.io/?EIO=4&transport=websocket`, []);
      const closed = new Promise((resolve) => (raw.onclose = resolve));
      await new Promise((resolve) => (raw.onmessage = resolve));
      for (const message of messages) raw.send(message);
      await closed;
    }
    assert.equal(await socket.emitWithAck('demo:echo', 1), 1);
    const health = await fetch(`${server.http}/health`).then((it) => it.json());
    assert.ok(health.memory.rss < 500e6, `${health.memory.rss}`);
    // Data that looks like a packet with attachments stays data.
    const odd = [{ $binary: 'AA==' }, { _placeholder: true, num: 99 }];
    assert.deepEqual(await socket.emitWithAck('demo:echo', odd), odd);
  });

  await t.test('send bytes and several arguments, and answer calls of the server', async (t) => {
    const socket = await connect(t, server);
    const photo = Buffer.from([1, 2, 3]);
    const back = await new Promise((resolve) => socket.emit('demo:echo', photo, 'a', { photo }, (...all) => resolve(all)));
    assert.deepEqual(back.map((it) => (it.photo ? 'object' : it)), [photo, 'a', 'object']);
    socket.on('client:add', ([a, b], answer) => answer(a + b));
    assert.equal(await socket.emitWithAck('demo:callme', { method: 'client:add', payload: [1, 2] }), 3);
  });

  await t.test('learn why something has failed', async (t) => {
    const socket = await connect(t, server);
    const { error } = await socket.emitWithAck('demo:fail', { code: 'APP_NO', message: 'No' });
    assert.deepEqual([error.code, error.message], ['APP_NO', 'No']);
    socket.emit('demo:fail', { code: 'APP_NO' });
    const told = await once(socket, 'exception');
    assert.deepEqual([told.event, told.code], ['demo:fail', 'APP_NO']);
    const refused = io(`${server.http}/elsewhere`, { forceNew: true });
    t.after(() => refused.close());
    assert.equal((await once(refused, 'connect_error')).message, 'Invalid namespace');
  });

  await t.test('get the metrics each second', async (t) => {
    const socket = await connect(t, server);
    socket.emit('metrics:subscribe');
    assert.ok((await once(socket, 'metrics:update')).activeConnections > 0);
  });

  await t.test('get what they have missed, once and in order', async (t) => {
    const [ann, bob] = [await connect(t, server), await connect(t, server)];
    await bob.emitWithAck('topic:subscribe', { topic: 'demo:missed' });
    const heard = [];
    bob.on('demo:missed', (number) => heard.push(number));
    const id = bob.id;
    for (let number = 0; number < 300; number += 1) {
      await ann.emitWithAck('topic:publish', { topic: 'demo:missed', data: number });
      // Without a word, as a lost network does.
      if (number % 100 === 50) bob.io.engine.transport.ws?.terminate?.() ?? bob.io.engine.close();
    }
    await until('all are there', () => heard.length >= 300);
    assert.deepEqual(heard, [...Array(300).keys()]);
    assert.deepEqual([bob.recovered, bob.id], [true, id]);
  });
});

test('logins, rules and restarts', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'helios-io-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  writeFileSync(join(dir, 'helios.toml'), `
[socket_io]
events = ["chat message -> publish room:lobby", "who am i -> method auth:me"]
[topics.namespaces.room]
subscribe = "everyone"
publish = "users"
`);
  const start = (port = 0) => startServer(['serve', '--config', join(dir, 'helios.toml'), '--data-dir', join(dir, 'data')], { LISTEN: `127.0.0.1:${port}` });
  let server = await start();
  t.after(() => server.stop());
  const credentials = { username: 'ann', password: 'correct horse' };
  const post = (path, body) => fetch(`${server.http}/api/v1/auth/${path}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }).then((it) => it.json());
  await post('register', credentials);
  const { token } = await post('login', credentials);

  const ann = await connect(t, server, { auth: { token } });
  assert.equal((await ann.emitWithAck('who am i')).username, 'ann');
  const guest = await connect(t, server);
  ann.emit('chat message', 'hello');
  assert.equal(await once(guest, 'chat message'), 'hello');
  guest.emit('chat message', 'me too');
  assert.equal((await once(guest, 'exception')).code, 'PERMISSION_DENIED');
  const forged = io(server.http, { forceNew: true, auth: { token: `${token.slice(0, -4)}AAAA` } });
  t.after(() => forged.close());
  assert.equal((await once(forged, 'connect_error')).data.code, 'UNAUTHENTICATED');

  const { port } = server;
  for (const signal of ['SIGKILL', 'SIGTERM']) {
    server.signal(signal);
    const code = await server.exited;
    assert.ok(signal === 'SIGKILL' || code === 0, 'a client that may come back does not hold up the end');
    server = await start(port);
    await until(`it is back after ${signal}`, () => ann.connected);
    assert.equal((await ann.emitWithAck('who am i')).username, 'ann');
  }
});

test('numbers of a former session mean nothing in the next one', async (t) => {
  const server = await startServer(['serve'], { HELIOS__SOCKET_IO__RECOVERY: '30s', HELIOS__DEMO__ENABLED: 'true' });
  t.after(() => server.stop());
  const [socket, other] = [await connect(t, server, { transports: ['websocket'] }), await connect(t, server)];
  const [heard, answers] = [[], []];
  socket.on('demo:numbers', (data) => heard.push(data)).on('client:ask', (...all) => answers.push(all.at(-1)));
  const publish = (data) => other.emitWithAck('topic:publish', { topic: 'demo:numbers', data });
  const newSession = async () => {
    await once(socket.disconnect().connect(), 'connect');
    assert.ok(!socket.recovered);
    await socket.emitWithAck('topic:subscribe', { topic: 'demo:numbers' });
    // It can be recovered once the server has begun to send events. A call has no offset.
    await socket.once('client:there', (...all) => all.at(-1)(true)).emitWithAck('demo:callme', { method: 'client:there' });
  };

  socket.emit('demo:callme', { method: 'client:ask' });
  await until('it is asked', () => answers.length === 1);
  await newSession();
  const answer = socket.emitWithAck('demo:callme', { method: 'client:ask' });
  await until('it is asked again', () => answers.length === 2);
  answers[0]('old');
  answers[1]('new');
  assert.equal(await answer, 'new');

  await publish(1);
  await until('it has an offset', () => heard.length === 1);
  await newSession();
  socket.io.reconnection(false).engine.transport.ws.terminate();
  await once(socket, 'disconnect');
  for (const number of [2, 3]) await publish(number);
  await once(socket.connect(), 'connect');
  await until('it has the last one', () => heard.includes(3));
  assert.deepEqual([socket.recovered, heard], [true, [1, 2, 3]]);
});

test('the recovery of a session', { timeout: 120_000 }, async (t) => {
  const server = await startServer(['serve'], { HELIOS__SOCKET_IO__RECOVERY: '30s', HELIOS__LIMITS__ENABLED: 'false', HELIOS__DEMO__ENABLED: 'true', ...ADMIN });
  t.after(() => server.stop());
  const ann = { username: 'ann', password: 'correct horse' };
  await post(server, 'auth/register', ann);
  const login = (credentials = ROOT) => post(server, 'auth/login', credentials);
  async function recoverable(t, token, to = server) {
    const socket = await connect(t, to, { auth: { token }, transports: ['websocket'] });
    // A client can be recovered once it has had an event.
    await once(socket.emit('auth:login'), 'exception');
    return socket;
  }
  function comeBack(socket, token) {
    socket.auth = { token };
    socket.io.engine.transport.ws.terminate();
    return connected(socket);
  }
  function stayAway(socket) {
    socket.io.reconnection(false).engine.transport.ws.terminate();
    return once(socket, 'disconnect');
  }

  await t.test('is not for another user, another login, an API key or a guest', async (t) => {
    const { token } = await login();
    const { key } = await (await recoverable(t, token)).emitWithAck('auth:createKey', { name: 'narrow', scopes: ['kv:get'] });
    for (const [other, name] of [[(await login(ann)).token, 'ann'], [(await login()).token, 'root'], [key, 'root'], []]) {
      const socket = await comeBack(await recoverable(t, token), other);
      assert.deepEqual([socket.recovered, (await socket.emitWithAck('auth:me')).username], [false, name]);
    }
  });

  await t.test('needs credentials once they were shown', async (t) => {
    const socket = await recoverable(t);
    const { accessToken } = await socket.emitWithAck('auth:login', ROOT);
    assert.ok((await comeBack(socket, accessToken)).recovered);
    assert.ok(!(await comeBack(socket)).recovered);
  });

  await t.test('is not for a client that a hook gives other permissions', async (t) => {
    const data = { name: 'ann', permissions: ['kv:*'] };
    const hook = createServer((_, response) => response.end(JSON.stringify({ data })));
    await once(hook.listen(0, '127.0.0.1'), 'listening');
    t.after(() => hook.close());
    const hooked = await startServer(['serve'], {
      HELIOS__SOCKET_IO__RECOVERY: '30s',
      HELIOS__HOOKS__URL: `http://127.0.0.1:${hook.address().port}/`,
      HELIOS__HOOKS__CONNECT: 'true',
      HELIOS__HOOKS__SECRET: `whsec_${'A'.repeat(32)}`,
    });
    t.after(() => hooked.stop());
    const socket = await recoverable(t, undefined, hooked);
    assert.ok((await comeBack(socket)).recovered);
    data.permissions = [];
    assert.ok(!(await comeBack(socket)).recovered);
  });

  await t.test('waits for valid credentials', async (t) => {
    const { token } = await login();
    const socket = await recoverable(t, token);
    await assert.rejects(comeBack(socket, 'invalid'), { data: { code: 'UNAUTHENTICATED' } });
    socket.auth = { token };
    assert.ok((await connected(socket.connect())).recovered);
  });

  await t.test('keeps the newer access token', async (t) => {
    const { token, refresh_token } = await login();
    const socket = await recoverable(t, token);
    const [{ expiresAt }, loggedInAt] = [await socket.emitWithAck('auth:me'), Date.now()];
    await until('a token would expire later', () => Date.now() > loggedInAt + 1_100);
    for (const shown of [(await post(server, 'auth/refresh', { refresh_token })).token, token]) {
      assert.ok((await comeBack(socket, shown)).recovered);
      assert.ok((await socket.emitWithAck('auth:me')).expiresAt > expiresAt);
    }
  });

  await t.test('outlasts a login over the socket, but not a logout', async (t) => {
    const socket = await recoverable(t);
    await socket.emitWithAck('auth:login', ROOT);
    assert.ok((await comeBack(socket)).recovered);
    await socket.emitWithAck('auth:logout');
    const { accessToken } = await socket.emitWithAck('auth:login', ann);
    assert.ok(!(await comeBack(socket, accessToken)).recovered);
  });

  await t.test('does not wait for the previous connection to read', async (t) => {
    const auth = { token: (await login()).token };
    const [gone, publisher] = [await connect(t, server, { auth, transports: ['polling'] }), await recoverable(t, auth.token)];
    await gone.emitWithAck('topic:subscribe', { topic: 'demo:long' });
    gone.io.engine.transport.doPoll = () => {};
    for (let count = 0; count < 21; count += 1) {
      assert.equal((await publisher.emitWithAck('topic:publish', { topic: 'demo:long', data: 'x'.repeat(60_000) })).delivered, 1);
    }
    const started = Date.now();
    await connect(t, server, { auth: { ...auth, pid: gone._pid } });
    assert.ok(Date.now() - started < 5_000);
  });

  await t.test('lets the calls of a provider wait for it', async (t) => {
    const { token } = await login();
    const caller = await recoverable(t, token);
    const provider = (await recoverable(t, token)).on('shop:buy', (answer) => answer('bought'));
    await provider.emitWithAck('services:provide', { methods: [{ name: 'shop:buy' }] });
    await stayAway(provider);
    const answers = [];
    // A call is lost until the server has noticed the end of the connection.
    await until('a call waits', async () => {
      caller.emit('shop:buy', (answer) => answers.push(answer));
      return (await caller.emitWithAck('services:list')).services[0].waiting > 0;
    });
    assert.ok((await connected(provider.connect())).recovered);
    await until('it is answered', () => answers.includes('bought'));
    assert.equal((await provider.emitWithAck('auth:me')).username, 'root');
  });

  await t.test('does not hold up a call that another provider can answer', async (t) => {
    const { token } = await login();
    const [caller, gone, other] = [await recoverable(t, token), await recoverable(t, token), await recoverable(t, token)];
    const provide = (socket) => socket.emitWithAck('services:provide', { methods: [{ name: 'stock:count', idempotent: true }] });
    await provide(gone);
    const [called, answer] = [once(gone, 'stock:count'), caller.emitWithAck('stock:count')];
    await called;
    await provide(other.on('stock:count', (answer) => answer(7)));
    await stayAway(gone);
    assert.equal(await answer, 7);
  });

  await t.test('leases jobs to a worker only while it is connected', async (t) => {
    const { token } = await login();
    const [owner, worker, leases] = [await recoverable(t, token), await recoverable(t, token), []];
    await worker.on('jobs:lease', ({ id }) => leases.push(id)).emitWithAck('jobs:work', { worker: 'absent', types: ['mail'], concurrency: 2 });
    await stayAway(worker);
    await until('it is noticed', async () => (await owner.emitWithAck('jobs:stats', {})).workers[0].away);
    const enqueue = async () => (await owner.emitWithAck('jobs:enqueue', { type: 'mail' })).id;
    const [first, second] = [await enqueue(), await enqueue()];
    assert.equal((await owner.emitWithAck('jobs:lease', { worker: 'other', types: ['mail'] })).jobs[0].id, first);
    assert.ok((await connected(worker.connect())).recovered);
    await until('it has the other job', () => leases.includes(second));
  });

  await t.test('does not keep an absent client present beyond the grace', async (t) => {
    const options = { SUBSCRIBE: 'everyone', PRESENCE: 'true', PRESENCE_GRACE: '50ms' };
    const room = Object.fromEntries(Object.entries(options).map(([name, value]) => [`HELIOS__TOPICS__NAMESPACES__ROOM__${name}`, value]));
    const own = await startServer([], { HELIOS__SOCKET_IO__RECOVERY: '1h', ...room });
    t.after(() => own.stop());
    const [member, watcher] = [await recoverable(t, undefined, own), await connect(t, own)];
    const hasMembers = (count) => until(`${count} are present`, async () => (await watcher.emitWithAck('topic:presence', { topic: 'room:a' })).sessions === count);
    await member.emitWithAck('topic:subscribe', { topic: 'room:a' });
    await hasMembers(1);
    await stayAway(member);
    await hasMembers(0);
    assert.ok((await connected(member.connect())).recovered);
    await hasMembers(1);
  });

  await t.test('disconnects the previous socket', async (t) => {
    const socket = await recoverable(t);
    await connect(t, server, { auth: { pid: socket._pid } });
    await until('it is told', () => socket.disconnected);
  });
});

const options = { skip: !chromiumPath && !process.env.CI && 'no Chromium found: set CHROMIUM to its path' };

test('a page uses the client of Socket.IO and EventSource, also after a restart', options, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'helios-page-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  let server = await startServer(['--data-dir', dir]);
  t.after(() => server.stop());
  const browser = await chromium.launch({ executablePath: chromiumPath, args: ['--no-sandbox', '--disable-gpu', '--no-first-run'] });
  t.after(() => browser.close());
  const page = await (await browser.newContext({ bypassCSP: true })).newPage();
  await page.goto(server.http);
  await page.addScriptTag({ path: fileURLToPath(new URL('../node_modules/socket.io-client/dist/socket.io.min.js', import.meta.url)) });
  await page.evaluate(() => {
    const heard = (globalThis.heard = []);
    for (const transports of [['polling'], ['websocket'], ['polling', 'websocket']]) {
      const socket = globalThis.io({ transports, forceNew: true, reconnectionDelay: 20 });
      socket.on('connect', async () => heard.push(await socket.emitWithAck('demo:echo', transports.join())));
    }
    const events = new EventSource('/api/v1/topics/demo:page/stream');
    events.onopen = () => heard.push('open');
    events.onmessage = ({ data }) => heard.push(JSON.parse(data).data);
  });
  const publish = () => fetch(`${server.http}/api/v1/rpc/topic:publish`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"topic":"demo:page","data":"published"}' });
  for (const round of [1, 2]) {
    await until(`all are there in round ${round}`, async () => {
      const heard = new Set(await page.evaluate(() => globalThis.heard));
      if (heard.has('open') && !heard.has('published')) await publish();
      return heard.size === 5;
    });
    if (round === 2) break;
    server.signal('SIGKILL');
    await server.exited;
    await page.evaluate(() => (globalThis.heard.length = 0));
    server = await startServer(['--data-dir', dir], { LISTEN: `127.0.0.1:${server.port}` });
  }
});

test('a client that is refused can call nothing before', async (t) => {
  const server = await startServer([], { HELIOS__SOCKET_IO__CONNECT: 'demo:fail' });
  t.after(() => server.stop());
  const socket = io(server.http, { forceNew: true });
  t.after(() => socket.close());
  assert.ok((await once(socket, 'connect_error')).data.code);
  const raw = new NodeWebSocket(`${server.url.replace('/ws', '')}/socket.io/?EIO=4&transport=websocket`, []);
  t.after(() => raw.close());
  const heard = [];
  raw.onmessage = ({ data }) => heard.push(data);
  await until('it is open', () => heard.length === 1);
  ['40{}', '420["demo:echo","secret"]', '41', '40{}'].forEach((packet) => raw.send(packet));
  await until('it is refused', () => heard.some((packet) => packet.startsWith('44')));
  assert.ok(!heard.some((packet) => packet.includes('secret')), `${heard}`);
});

test('clients are not refused for good while the method that admits them has no provider', { timeout: 60_000 }, async (t) => {
  const server = await startServer(['serve'], {
    ...ADMIN,
    HELIOS__SOCKET_IO__CONNECT: 'app:join',
    HELIOS__SOCKET_IO__EVENTS: '["chat -> publish room:chat"]',
    HELIOS__TOPICS__NAMESPACES__ROOM__SUBSCRIBE: 'method app:may',
    HELIOS__TOPICS__NAMESPACES__ROOM__PUBLISH: 'everyone',
  });
  const provider = new Starling(server.url);
  t.after(() => (provider.disconnect(), server.stop()));
  await provider.connect();
  await provider.account.login(ROOT.username, ROOT.password);
  for (const path of ['poll', 'stream', 'stream?presence=true']) {
    assert.equal((await fetch(`${server.http}/api/v1/topics/room:chat/${path}`)).status, 503, path);
  }
  const socket = io(server.http, { forceNew: true, reconnection: false });
  t.after(() => socket.close());
  await until('it waits', async () => (await provider.request('logs:list', { contains: 'Socket.IO client waits' })).lines.length > 0);
  assert.ok(!socket.connected);
  serve(provider, 'app:join', () => true);
  const { code, event } = await once(socket, 'exception');
  assert.deepEqual([code, event], ['METHOD_NOT_FOUND', 'chat']);
  let allowed = true;
  serve(provider, 'app:may', () => allowed);
  await until('it is subscribed', async () => (await provider.publish('room:chat', 1)).delivered === 1);
  allowed = false;
  assert.equal((await once(socket.disconnect().connect(), 'exception')).code, 'PERMISSION_DENIED');
});

test('a namespace waits for its turn under connections.per_second', async (t) => {
  const server = await startServer(['serve'], { HELIOS__CONNECTIONS__PER_SECOND: '1', HELIOS__SOCKET_IO__NAMESPACES: '["/", "/a", "/b"]' });
  t.after(() => server.stop());
  const { io: manager } = await connect(t, server, { transports: ['websocket'] });
  const sockets = ['/a', '/b'].map((name) => manager.socket(name));
  t.after(() => sockets.forEach((socket) => socket.close()));
  await Promise.all(sockets.map(connected));
});

test('a namespace is refused if its login ends while it waits for its turn', async (t) => {
  const server = await startServer(['serve'], { ...ADMIN, HELIOS__CONNECTIONS__PER_SECOND: '1', HELIOS__SOCKET_IO__NAMESPACES: '["/", "/a"]' });
  t.after(() => server.stop());
  const { token } = await post(server, 'auth/login', ROOT);
  const first = await connect(t, server, { auth: { token }, transports: ['websocket'] });
  const second = first.io.socket('/a', { auth: { token } });
  t.after(() => second.close());
  const order = [];
  second.once('connect', () => order.push('connect'));
  first.emit('auth:logout', () => order.push('logout'));
  // On a slow machine, its turn may come before the logout.
  await connected(second).then(() => assert.equal(order[0], 'connect'), ({ data }) => assert.equal(data.code, 'UNAUTHENTICATED'));
});

test('a subscription is not retried after the client has unsubscribed', { timeout: 60_000 }, async (t) => {
  const server = await startServer(['serve'], {
    ...ADMIN,
    HELIOS__SOCKET_IO__EVENTS: '["ads -> publish room:ads", "chat -> publish room:chat"]',
    HELIOS__TOPICS__NAMESPACES__ROOM__SUBSCRIBE: 'method app:may',
    HELIOS__TOPICS__NAMESPACES__ROOM__PUBLISH: 'everyone',
  });
  const provider = new Starling(server.url);
  const socket = io(server.http, { forceNew: true, reconnection: false });
  t.after(() => (socket.close(), provider.disconnect(), server.stop()));
  await socket.emitWithAck('topic:unsubscribe', { topic: 'room:ads' });
  await provider.connect();
  await provider.account.login(ROOT.username, ROOT.password);
  serve(provider, 'app:may', () => true);
  await until('it is subscribed', async () => (await provider.publish('room:chat', 1)).delivered === 1);
  assert.equal((await provider.publish('room:ads', 1)).delivered, 0);
});
