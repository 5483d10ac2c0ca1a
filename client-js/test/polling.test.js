// The client in networks that do not let WebSockets through.
import assert from 'node:assert/strict';
import { createServer, request } from 'node:http';
import { connect } from 'node:net';
import test from 'node:test';
import { chromium } from 'playwright-core';
import { Starling } from '../src/index.js';
import { NodeWebSocket } from '../src/node-websocket.js';
import { withPolling } from '../src/polling.js';
import { chromiumPath } from './chromium.js';
import { startServer, until } from './helper.js';

/**
 * A proxy as in offices and hotels. It holds each answer back until it is complete.
 * @param {number} port
 * @param {'refuses' | 'swallows' | 'mutes' | 'passes'} upgrades what it does with WebSockets
 */
async function network(port, upgrades) {
  const state = { upgrades, polls: 0, urls: [], loseAnswers: 0, badGateways: 0, held: Promise.resolve(), address: '', close: () => {} };
  const proxy = createServer((incoming, answer) => {
    const { method, url, headers } = incoming;
    // The body of a poll is the id of its connection alone.
    const isPoll = method === 'GET' || headers['content-length'] === '32';
    state.polls += Number(isPoll);
    state.urls.push(url);
    const outgoing = request({ port, host: '127.0.0.1', method, path: url, headers }, async (response) => {
      const parts = [];
      for await (const part of response) parts.push(part);
      await state.held;
      if (state.loseAnswers > 0) {
        state.loseAnswers -= 1;
        return incoming.socket.destroy();
      }
      if (state.badGateways > 0 && isPoll) {
        state.badGateways -= 1;
        return answer.writeHead(502).end();
      }
      answer.writeHead(response.statusCode ?? 500, response.headers).end(Buffer.concat(parts));
    });
    outgoing.on('error', () => incoming.socket.destroy());
    answer.on('close', () => outgoing.destroy());
    incoming.pipe(outgoing);
  });
  proxy.on('upgrade', ({ url, headers }, socket) => {
    socket.on('error', () => {});
    if (state.upgrades === 'refuses') return socket.end('HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n');
    if (state.upgrades === 'swallows') return;
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    const upstream = connect(port, '127.0.0.1', () => upstream.write(`GET ${url} HTTP/1.1\r\n${lines.join('')}\r\n`));
    upstream.on('error', () => socket.destroy()).on('close', () => socket.destroy());
    socket.on('close', () => upstream.destroy());
    if (state.upgrades === 'passes') socket.pipe(upstream).pipe(socket);
    else upstream.once('data', (head) => socket.write(head.subarray(0, head.indexOf('\r\n\r\n') + 4)));
  });
  await new Promise((resolve) => proxy.listen(0, '127.0.0.1', () => resolve(undefined)));
  state.address = `ws://127.0.0.1:${/** @type {any} */ (proxy.address()).port}/ws`;
  state.close = () => {
    proxy.close();
    proxy.closeAllConnections();
  };
  return state;
}

test('a client polls where WebSockets are blocked', async (t) => {
  const server = await startServer();
  t.after(() => server.stop());
  const other = new Starling(server.url, { WebSocket: NodeWebSocket });
  await other.connect();
  t.after(() => other.disconnect());

  /** Connects through a proxy. */
  const through = async (t, upgrades, options = {}, times = {}) => {
    const proxy = await network(server.port, upgrades);
    t.after(proxy.close);
    const client = new Starling(proxy.address, { WebSocket: withPolling(NodeWebSocket, { openMs: 300, ...times }), backoffMin: 20, backoffMax: 50, ...options });
    t.after(() => client.disconnect());
    await client.connect();
    return { proxy, client };
  };

  for (const upgrades of ['refuses', 'swallows', 'mutes']) {
    await t.test(`behind a proxy that ${upgrades} them`, async (t) => {
      const { client, proxy } = await through(t, upgrades, { connectTimeout: 1_000 });
      assert.ok(proxy.polls > 0);
      assert.deepEqual(await client.request('demo:echo', { text: 'ぼ\n\x1e' }), { text: 'ぼ\n\x1e' });
      const heard = [];
      const topic = `demo:${upgrades}`;
      await client.subscribe(topic, (data) => heard.push(data)).ready;
      const numbers = [...Array(300).keys()];
      await Promise.all(numbers.map((number) => other.publish(topic, number)));
      await until('all have come', () => heard.length >= numbers.length);
      assert.deepEqual(heard, numbers);
      assert.deepEqual(await Promise.all(numbers.map((number) => client.request('demo:echo', number))), numbers);
    });
  }

  await t.test('and gives up its requests soon after a disconnect, if the server is silent', async (t) => {
    const { client, proxy } = await through(t, 'refuses');
    const { socket } = client.connection;
    proxy.held = new Promise(() => {});
    client.disconnect();
    await new Promise((resolve, reject) => {
      socket.onclose = resolve;
      setTimeout(reject, 15_000, new Error('it is still open')).unref();
    });
  });

  await t.test('and loses and doubles nothing when answers are lost', async (t) => {
    const { client, proxy } = await through(t, 'refuses');
    const topic = 'demo:lost';
    const heard = [];
    await other.subscribe(topic, (data) => heard.push(data)).ready;
    const back = [];
    await client.subscribe('demo:back', (data) => back.push(data)).ready;
    for (let number = 0; number < 60; number += 1) {
      if (number % 10 === 5) proxy.loseAnswers = 2;
      await Promise.all([client.publish(topic, number), other.publish('demo:back', number)]);
    }
    const numbers = [...Array(60).keys()];
    await until('all have come', () => heard.length >= 60 && back.length >= 60);
    assert.deepEqual([heard, back], [numbers, numbers]);
  });

  await t.test('and stays connected if the proxy loses the node behind it', async (t) => {
    const { client, proxy } = await through(t, 'refuses');
    const losses = [];
    client.events.on('disconnected', (event) => losses.push(event));
    for (let value = 1; value <= 10; value += 1) {
      proxy.badGateways = 1;
      assert.equal((await client.request('kv:increment', { key: 'through' })).value, value);
      await client.request('demo:echo');
    }
    assert.deepEqual(losses, []);
  });

  await t.test('and a connection of Socket.IO does not get its larger limit', async () => {
    const { sid } = JSON.parse((await (await fetch(new URL('/socket.io/?EIO=4&transport=polling', server.http))).text()).slice(1));
    const response = await fetch(new URL('/ws?EIO=4&transport=polling', server.http), { method: 'POST', body: `${sid}\x1e40` });
    assert.equal(response.status, 400);
  });

  await t.test('and lets an iterator keep up with a burst in one response', async (t) => {
    const { client, proxy } = await through(t, 'refuses');
    const subscription = client.subscribe('demo:burst');
    await subscription.ready;
    const numbers = [...Array(1_500).keys()];
    const heard = [];
    const reading = (async () => {
      for await (const { data } of subscription) if (heard.push(data) && data === 1_499) break;
    })();
    await (proxy.held = Promise.all(numbers.map((number) => other.publish('demo:burst', number))));
    await reading;
    assert.equal(heard.length, numbers.length);
  });

  await t.test('and gets long answers that it asks for at once', async (t) => {
    const { client } = await through(t, 'refuses');
    const value = 'x'.repeat(900_000);
    await client.request('kv:set', { key: 'long', value });
    const answers = await Promise.all([1, 2, 3, 4, 5].map(() => client.request('kv:get', { key: 'long' })));
    assert.ok(answers.every((answer) => answer.value === value));
  });

  await t.test('and uses a WebSocket again once it can', async (t) => {
    const { client, proxy } = await through(t, 'refuses', {}, { retryMs: 100, openMs: 10_000 });
    await until('it has a token', () => client.session.token);
    const { id } = client.session;
    proxy.upgrades = 'passes';
    const { polls } = proxy;
    await until('it reconnects', () => client.state === 'connected' && !client.connection.socket.socket.address);
    assert.equal(await client.request('demo:echo', 1), 1);
    assert.equal(client.session.id, id);
    assert.ok(proxy.polls <= polls + 2);
  });

  await t.test('and whoever reads the log of the proxy can neither read its answers nor disturb it', async (t) => {
    const { client, proxy } = await through(t, 'refuses');
    const losses = [];
    client.events.on('disconnected', (event) => losses.push(event));
    await client.request('demo:echo', 'secret');
    for (const url of proxy.urls.slice(1).reverse()) {
      for (const body of [undefined, '', '1', '\x1e1']) {
        const response = await fetch(new URL(url, server.http), { method: body === undefined ? 'GET' : 'POST', body, signal: AbortSignal.timeout(5_000) });
        assert.doesNotMatch(await response.text(), /secret/);
      }
    }
    assert.equal(await client.request('demo:echo', 1), 1);
    assert.deepEqual(losses, []);
  });

  await t.test('and says why it cannot use the other codec', async () => {
    const client = new Starling(server.url, { WebSocket: withPolling(), codec: 'msgpack' });
    await assert.rejects(client.connect(), /needs options.codec "json"/);
  });
});

const options = { skip: !chromiumPath && !process.env.CI && 'no Chromium found: set CHROMIUM to its path' };

test('a page polls, and what it says last arrives', options, async () => {
  const server = await startServer();
  const browser = await chromium.launch({ executablePath: chromiumPath, args: ['--no-sandbox', '--disable-gpu', '--no-first-run'] });
  const other = new Starling(server.url, { WebSocket: NodeWebSocket });
  try {
    await other.connect();
    const heard = [];
    await other.subscribe('demo:page', (data) => heard.push(data.length)).ready;
    const page = await browser.newPage();
    await page.goto(server.http);
    const echo = await page.evaluate(async () => {
      const [{ Starling }, { withPolling }] = [await import('/helios.js'), await import('/helios-polling.js')];
      const client = new Starling('/ws', { WebSocket: withPolling(null) });
      await client.connect();
      const answer = await client.request('demo:echo', 'ぼ');
      // Longer than a browser sends for a page that is closed.
      void client.publish('demo:page', 'x'.repeat(60_000)).catch(() => {});
      void client.publish('demo:page', 'last').catch(() => {});
      client.disconnect();
      return answer;
    });
    assert.equal(echo, 'ぼ');
    await until('both have come', () => heard.length === 2);
    assert.deepEqual(heard, [60_000, 4]);
  } finally {
    other.disconnect();
    await browser.close();
    await server.stop();
  }
});
