// Nodes on a network with latency, where something is always on its way.
// HELIOS_ROUND_TRIP_MS gives the other tests of the cluster such a network too.
import assert from 'node:assert/strict';
import { request } from 'node:http';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { Starling } from '../src/node.js';
import { cleanups, poll, spread, startMachines } from './cluster-setup.js';
import { until } from './helper.js';
import { skipLatency as skip } from './machines.js';

/** Three round trips open a connection. The fourth would end after the 300 ms that a heartbeat may take. */
const DISTANT = { roundTripMs: 82, envOf: () => ({ HELIOS__CLUSTER__HEARTBEAT: '400ms', HELIOS__CLUSTER__ELECTION_TIMEOUT: '2s' }) };

const CONSOLE_PORT = 8070;

/** Calls a method over a new connection. Returns the status, or the code of the error. */
const post = (address, method) => new Promise((resolve) => {
  const options = { method: 'POST', agent: false, headers: { 'content-type': 'application/json' } };
  const sent = request(`http://${address}/api/v1/rpc/${method}`, options, (response) => resolve(response.resume().statusCode));
  sent.on('error', ({ code }) => resolve(code)).end('{}');
});

/** Calls it several times in each round trip until the port is closed, and returns the different outcomes. */
async function postUntilRefused(address, method) {
  const [outcomes, calls] = [new Set(), []];
  while (!outcomes.has('ECONNREFUSED')) {
    calls.push(post(address, method).then((outcome) => outcomes.add(outcome)));
    await sleep(8);
  }
  await Promise.all(calls);
  return [...outcomes];
}

/** Restarts a node under calls on its ports for HTTP, and returns their outcomes. */
async function restartUnderCalls(machines, node) {
  const consolePort = machines.address(node).replace(/\d+$/, CONSOLE_PORT);
  const ports = [[machines.address(node), 'demo:echo'], [consolePort, 'demo:echo'], [machines.readAddress(node), 'universe:list']];
  for (const port of ports) await poll('it answers', async () => (await post(...port)) === 200);
  const outcomes = Promise.all(ports.map((port) => postUntilRefused(...port)));
  // Some handshakes have begun by then.
  await sleep(100);
  assert.equal(await machines.end(node, 'SIGTERM'), 0);
  const different = [...new Set((await outcomes).flat())].sort();
  machines.powerOn(node);
  return different.join();
}

test('a node that stops answers or refuses each new connection, and resets none', { skip }, async () => {
  const machines = await startMachines(3, { roundTripMs: 32, envOf: () => ({ HELIOS__CONSOLE__LISTEN: `0.0.0.0:${CONSOLE_PORT}` }) });
  for (const [role, after] of [['a follower', 1], ['the leader', 0]]) {
    const attempt = async () => restartUnderCalls(machines, 1 + (((await machines.whole()) - 1 + after) % 3));
    // A busy machine can delay a handshake for longer than the node waits.
    const outcomes = [];
    while (outcomes.length < 3 && !outcomes.includes('200,ECONNREFUSED')) outcomes.push(await attempt());
    assert.equal(outcomes.at(-1), '200,ECONNREFUSED', `${role}: ${outcomes.join('; ')}`);
  }
});

test('heartbeats arrive although a connection takes most of their time to open', { skip }, async () => {
  const machines = await startMachines(3, DISTANT);
  const leader = await machines.whole();
  const appends = async (result) => {
    const lines = (await machines.get(leader, '/metrics')).matchAll(`raft_peer_rpc_total.*"${result}".*"append_entries"} (\\d+)`);
    return [...lines].reduce((sum, [, count]) => sum + Number(count), 0);
  };
  await poll('the server has started', async () => (await post(machines.address(leader), 'demo:echo')) === 200);
  const [answered, failed] = [await appends('ok'), await appends('error')];
  const since = async () => [(await appends('ok')) - answered, (await appends('error')) - failed];
  await poll('30 requests have ended', async () => (await since()).reduce((ok, errors) => ok + errors) >= 30);
  const [ok, errors] = await since();
  assert.ok(errors < 6, `${errors} have failed, ${ok} were answered`);
});

test('the clients of distant followers keep their sockets while the leader hands over', { skip }, async () => {
  const machines = await startMachines(3, DISTANT);
  const losses = [];
  const clients = machines.numbers.map((number) => new Starling(spread(machines)(number)));
  for (const client of clients) {
    cleanups.push(() => client.disconnect());
    await Promise.all([client.events.once('token'), client.connect()]);
    client.events.on('disconnected', ({ reason }) => losses.push(reason));
  }
  assert.equal(await machines.end(await machines.whole(), 'SIGTERM'), 0);
  await until('all clients have left the former leader', () => losses.length >= clients.length, 60_000);
  assert.deepEqual(losses, ['moved', 'moved', 'moved']);
});
