// `{event, data}` over a WebSocket: for clients without a library.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import test from 'node:test';
import WebSocket from 'ws';
import { startServer, until } from './helper.js';

async function connect(t, server) {
  const socket = new WebSocket(server.url, 'helios-events.v1');
  t.after(() => socket.terminate());
  const heard = [];
  socket.on('message', (text) => heard.push(JSON.parse(text)));
  await once(socket, 'open');
  assert.equal(socket.protocol, 'helios-events.v1');
  const send = (message) => socket.send(JSON.stringify(message));
  /** Emits an event, and returns what it is answered with. */
  const ask = async (event, data, ack = heard.length + 1) => {
    send({ event, data, ack });
    await until(`${event} is answered`, () => heard.some((message) => message.ack === ack && !message.event));
    return heard.find((message) => message.ack === ack && !message.event);
  };
  return { socket, heard, send, ask };
}

test('clients without a library send and get events', async (t) => {
  const server = await startServer();
  t.after(() => server.stop());
  const [ann, bob] = [await connect(t, server), await connect(t, server)];
  assert.deepEqual(await ann.ask('demo:echo', { words: ['ぼ'] }, 7), { ack: 7, data: { words: ['ぼ'] } });
  assert.equal((await ann.ask('demo:fail', { code: 'APP_NO', message: 'No' }, 8)).error.code, 'APP_NO');
  await bob.ask('topic:subscribe', { topic: 'demo:events' });
  ann.send({ event: 'topic:publish', data: { topic: 'demo:events', data: 1 } });
  await until('it has come', () => bob.heard.some(({ event, data }) => event === 'demo:events' && data === 1));

  // The server calls the client.
  ann.send({ event: 'demo:callme', data: { method: 'client:add', payload: [1, 2] }, ack: 9 });
  await until('it is asked', () => ann.heard.some(({ event }) => event === 'client:add'));
  const { ack, data } = ann.heard.find(({ event }) => event === 'client:add');
  ann.send({ ack, data: data[0] + data[1] });
  await until('it has the sum', () => ann.heard.some((message) => message.ack === 9 && message.data === 3));

  bob.socket.send('no event');
  const [code, reason] = await once(bob.socket, 'close');
  assert.deepEqual([code, /not an event/.test(reason)], [1002, true]);
});

test('long answers reach who reads them, and who reads nothing delays no shutdown', async (t) => {
  const server = await startServer();
  t.after(() => server.stop());
  const value = 'x'.repeat(900_000);
  const ann = await connect(t, server);
  await ann.ask('kv:set', { key: 'long', value }, 1);
  const answers = await Promise.all([2, 3, 4, 5, 6].map((ack) => ann.ask('kv:get', { key: 'long' }, ack)));
  assert.ok(answers.every(({ data }) => data.value === value));

  const bob = await connect(t, server);
  bob.socket.pause();
  for (let ack = 1; ack <= 30; ack++) bob.send({ event: 'kv:get', data: { key: 'long' }, ack });
  await ann.ask('demo:slow', { ms: 300 }, 7);
  const begun = Date.now();
  server.signal('SIGTERM');
  await server.exited;
  assert.ok(Date.now() - begun < 9_000, `${Date.now() - begun} ms`);
});

test('a client is told if the subscription of a rule fails', async (t) => {
  const server = await startServer([], {
    HELIOS__SOCKET_IO__EVENTS: '["chat -> publish room:chat"]',
    HELIOS__TOPICS__NAMESPACES__ROOM__SUBSCRIBE: 'method app:may',
  });
  t.after(() => server.stop());
  const { heard } = await connect(t, server);
  await until('it is told', () => heard.length);
  assert.deepEqual([heard[0].event, heard[0].data.event, heard[0].data.code], ['exception', 'chat', 'METHOD_NOT_FOUND']);
});
