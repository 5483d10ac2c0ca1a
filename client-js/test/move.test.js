// Make before break: which addresses a client tries when its node stops or an address is silent, and when.
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Connection } from '../src/connection.js';
import { withPolling } from '../src/polling.js';

const advice = (urls) => ({ urls, attempt_delay_ms: 400 });

/** A connection to the first of the hosts, with sockets that the test opens and fails. */
function connected(t, hosts, wrap = (WebSocket) => WebSocket) {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  const sockets = [];
  class WebSocket {
    closed = false;

    constructor(url) {
      this.host = new URL(url).host;
      sockets.push(this);
    }

    close() {
      this.closed = true;
      this.onclose?.({ code: 1006, reason: '' });
    }
  }
  const options = { WebSocket: wrap(WebSocket), extensions: true, reconnect: true, connectTimeout: 10_000, backoffMin: 5_000, backoffMax: 5_000, random: () => 0.5 };
  const handlers = { handshake: () => ({ url: connection.address }), opened: () => connection.ready(), ready() {}, closed() {}, state() {} };
  const connection = new Connection(hosts.map((host) => `ws://${host}/ws?token=1`), options, handlers);
  connection.connect();
  const old = sockets.pop();
  old.onopen();
  const pass = (steps) => Array.from({ length: steps }, () => t.mock.timers.tick(400));
  return { connection, old, sockets, pass, tried: () => sockets.map(({ host }) => host).join('') };
}

test('named nodes come first, no foreign one is tried, and each address has one attempt at a time', (t) => {
  const { connection, pass, tried } = connected(t, ['a', 'b', 'c', 'd']);
  connection.move([], advice(['ws://x/ws', 'ws://d/ws', 'ws://c/ws']));
  assert.equal(tried(), 'c');
  pass(10);
  assert.equal(tried(), 'cdba');
});

test('the first socket that opens wins, and all others are closed', (t) => {
  const { connection, old, sockets, pass, tried } = connected(t, ['a', 'b', 'c']);
  connection.move([], advice());
  pass(1);
  const [silent, winner] = sockets;
  assert.equal(old.closed, false);
  winner.onopen();
  pass(10);
  assert.deepEqual([tried(), old.closed, silent.closed, winner.closed], ['bc', true, true, false]);
  assert.deepEqual([connection.state, connection.address], ['connected', 'ws://c/ws?token=1']);
});

test('a disconnect in the middle of a move closes both sockets', (t) => {
  const { connection, old, sockets } = connected(t, ['a', 'b']);
  connection.handlers.opened = () => {};
  connection.move([], advice());
  sockets[0].onopen();
  assert.equal(old.closed, false);
  connection.disconnect(1000, '');
  assert.deepEqual([old.closed, sockets[0].closed], [true, true]);
});

test('a balancer that refuses is tried ten times at once, and then at intervals', (t) => {
  const { connection, sockets, pass } = connected(t, ['a']);
  connection.move([], advice());
  for (const socket of sockets) socket.close();
  assert.equal(sockets.length, 10);
  pass(1);
  assert.equal(sockets.length, 11);
});

test('addresses that refuse cost no time, also beside a silent one', (t) => {
  const { connection, sockets, pass, tried } = connected(t, ['a', 'b', 'c', 'd', 'e']);
  connection.move([], advice());
  pass(1);
  sockets[1].close();
  sockets[2].close();
  assert.equal(tried(), 'bcde');
});

for (const named of [[], ['ws://c/ws']]) {
  test(`after a move that took too long, the silent address is not next (${named.length} named)`, (t) => {
    const { connection, old, pass } = connected(t, ['a', 'b', 'c']);
    connection.move([], advice(named));
    pass(1);
    old.close();
    assert.equal(connection.address, 'ws://c/ws?token=1');
  });
}

test('a second request to move replaces the first', (t) => {
  const { connection, sockets, pass, tried } = connected(t, ['a', 'b', 'c']);
  connection.move([], advice());
  connection.move([], advice(['ws://c/ws']));
  assert.equal(sockets[0].closed, true);
  sockets[1].onopen();
  pass(10);
  assert.equal(tried(), 'bc');
});

test('a disconnect ends the move, which is no reason for long polling', (t) => {
  const { connection, sockets, pass } = connected(t, ['a', 'b', 'c'], withPolling);
  connection.move([], advice());
  connection.disconnect(1000, '');
  pass(10);
  assert.deepEqual(sockets.map(({ closed }) => closed), [true]);
  connection.connect();
  assert.equal(sockets.length, 2);
});

test('after a lost connection, the next address races a silent one', (t) => {
  const { connection, old, sockets, pass, tried } = connected(t, ['a', 'b', 'c']);
  old.close();
  pass(13);
  assert.equal(tried(), 'b');
  pass(2);
  const [silent, winner] = sockets;
  assert.deepEqual([tried(), silent.closed], ['bc', false]);
  winner.onopen();
  pass(50);
  assert.deepEqual([tried(), silent.closed, winner.closed], ['bc', true, false]);
  assert.deepEqual([connection.state, connection.address], ['connected', 'ws://c/ws?token=1']);
});

test('a slow address can still win the race', (t) => {
  const { connection, old, sockets, pass, tried } = connected(t, ['a', 'b', 'c']);
  old.close();
  pass(15);
  sockets[0].onopen();
  pass(50);
  assert.deepEqual([tried(), sockets.map(({ closed }) => closed)], ['bc', [false, true]]);
  assert.deepEqual([connection.state, connection.address], ['connected', 'ws://b/ws?token=1']);
});

for (const [hosts, options] of [[['a'], {}], [['a', 'b'], { extensions: false }]]) {
  test(`there is no race with ${JSON.stringify({ hosts, ...options })}`, (t) => {
    const { connection, old, sockets, pass } = connected(t, hosts);
    Object.assign(connection.options, options);
    old.close();
    pass(30);
    assert.equal(sockets.length, 1);
  });
}
