// Clients go on while the nodes of a cluster are killed, paused, cut off, partitioned, replaced and restarted, and
// while their disks and clocks fail.
// HELIOS_CLUSTER_SECONDS, HELIOS_CLUSTER_SESSIONS and HELIOS_RESTART_SESSIONS ask for more, HELIOS_SEED for other faults,
// HELIOS_FAULTS=paused,killed for these only, and HELIOS_FAULT_SECONDS for longer ones, and HELIOS_ROUND_TRIP_MS for latency.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { chromium } from 'playwright-core';

import { Starling } from '../src/node.js';
import { chromiumPath } from './chromium.js';
import { Load } from './cluster-load.js';
import { cleanups, poll, spread, startCounter, startLoad, startMachines } from './cluster-setup.js';
import { startServer, until } from './helper.js';
import { skip } from './machines.js';
import { chance } from './seeds.js';

const SECONDS = Number(process.env.HELIOS_CLUSTER_SECONDS ?? 15);
const SESSIONS = Number(process.env.HELIOS_CLUSTER_SESSIONS ?? 100);
// A debug build needs about as long to resume thousands as a leader that stops waits for them.
const RESTART_SESSIONS = Number(process.env.HELIOS_RESTART_SESSIONS ?? 100);
const FAULT_MS_MAX = 1_000 * Number(process.env.HELIOS_FAULT_SECONDS ?? 5);
const SEED = Number(process.env.HELIOS_SEED ?? 1);

/** What can happen to a machine for a while. */
const FAULTS = {
  async killed(machines, node, ms) {
    await machines.end(node, 'SIGKILL');
    await sleep(ms);
    machines.powerOn(node);
  },
  async paused(machines, node, ms) {
    machines.signal(node, 'SIGSTOP');
    await sleep(ms);
    machines.signal(node, 'SIGCONT');
  },
  async 'cut off'(machines, node, ms) {
    machines.plug(node, 'down');
    await sleep(ms);
    machines.plug(node, 'up');
  },
  async partitioned(machines, node, ms) {
    machines.partition(node, 'add');
    await sleep(ms);
    machines.partition(node, 'del');
  },
  // A partial partition: the others reach both of them.
  async 'cut from one node'(machines, node, ms) {
    const other = [1 + (node % machines.numbers.length)];
    machines.partition(node, 'add', other);
    await sleep(ms);
    machines.partition(node, 'del', other);
  },
  async replaced(machines, node, ms) {
    await machines.end(node, 'SIGKILL');
    machines.wipe(node);
    await sleep(ms);
    machines.powerOn(node);
  },
  async stopped(machines, node, ms) {
    assert.equal(await machines.end(node, 'SIGTERM'), 0);
    await sleep(ms);
    machines.powerOn(node);
  },
};

const CHOSEN_FAULTS = process.env.HELIOS_FAULTS?.split(',') ?? Object.keys(FAULTS);

/** Even the shortest run has these. */
const FIRST_FAULTS = ['killed', 'paused', 'cut off'].filter((fault) => CHOSEN_FAULTS.includes(fault));

/**
 * The faults of each round, as [how many nodes after the leader, fault, ms]. They depend on the seed alone, and the leader
 * has each before it has one again.
 */
function* faultPlan(seed, count) {
  const random = chance(seed);
  const upTo = (limit) => Math.floor(random() * limit);
  const deck = CHOSEN_FAULTS.filter((fault) => !FIRST_FAULTS.includes(fault));
  const deal = () => {
    if (!deck.length) deck.push(...CHOSEN_FAULTS);
    return deck.splice(upTo(deck.length), 1)[0];
  };
  for (let round = 0; ; round += 1) {
    // A short fault may go unnoticed, so the first ones of the leader outlast an election.
    const leastMs = round < 2 * CHOSEN_FAULTS.length ? Math.min(2_500, FAULT_MS_MAX) : 0;
    const followers = Array.from({ length: count - 1 }, (_, at) => at + 1);
    const ofFollower = () => [followers.splice(upTo(followers.length), 1)[0], CHOSEN_FAULTS[upTo(CHOSEN_FAULTS.length)], upTo(FAULT_MS_MAX)];
    const isOfLeader = round < FIRST_FAULTS.length || round % 3 > 0;
    const first = isOfLeader ? [0, FIRST_FAULTS[round] ?? deal(), leastMs + upTo(FAULT_MS_MAX - leastMs)] : ofFollower();
    yield count > 3 ? [first, ofFollower()] : [first];
  }
}

for (const count of [3, 5]) {
  test(`nothing is lost or doubled untold whatever happens to a minority of ${count} nodes`, { skip }, async () => {
    const plan = faultPlan(SEED * 10 + count, count);
    const machines = await startMachines(count);
    const load = await startLoad(SESSIONS, spread(machines));
    load.loops.push(...machines.numbers.map((node) => load.readLocally(machines.readAddress(node))));
    const counter = await startCounter(machines);
    const end = performance.now() + SECONDS * 1_000;
    for (let round = 0; round < FIRST_FAULTS.length || performance.now() < end; round += 1) {
      const leader = await machines.whole();
      const faults = plan.next().value.map(([after, fault, ms]) => [1 + ((leader - 1 + after) % count), fault, ms]);
      console.log(`# HELIOS_SEED=${SEED}, node ${leader} leads: ${faults.map(([node, fault, ms]) => `node ${node} is ${fault} for ${ms} ms`).join(', ')}`);
      const lasting = faults.map(([node, fault, ms]) => FAULTS[fault](machines, node, ms));
      load.vanish();
      await Promise.all(lasting);
      await load.settled();
      await counter.allAnswered();
      console.log(`# ${new Date().toISOString()} ${JSON.stringify(load.lap())}`);
    }
    await load.finish();
    console.log(`# ${JSON.stringify(load.counts)}`);
  });
}

test('nothing is lost or doubled untold if all nodes crash at once, and then the leader that resumes the sessions', { skip }, async () => {
  const machines = await startMachines(3);
  const load = await startLoad(40, spread(machines));
  await Promise.all(machines.numbers.map((node) => machines.end(node, 'SIGKILL')));
  load.vanish();
  machines.numbers.forEach((node) => machines.powerOn(node));
  const leader = await machines.whole();
  await until('the first session is resumed', () => load.counts.resumes, 60_000);
  await machines.end(leader, 'SIGKILL');
  await load.settled();
  await load.finish();
});

test('a follower that is killed, paused or cut off costs no request and no publication', { skip }, async () => {
  const machines = await startMachines(5);
  const load = await startLoad(20, spread(machines));
  const leader = await machines.whole();
  // Its clients go on at the next one, and each fault outlasts a silent link.
  for (const [before, fault] of ['killed', 'paused', 'cut off'].entries()) {
    const { resumes } = load.counts;
    await FAULTS[fault](machines, 1 + ((leader + before) % 5), fault === 'killed' ? 0 : 6_000);
    await load.settled();
    assert.ok(load.counts.resumes > resumes, `the node that was ${fault} had no clients`);
  }
  await load.finish();
  console.log(`# ${JSON.stringify(load.counts)}`);
  assert.deepEqual([load.counts.failures, load.counts.gaps], [{}, 0]);
  // The provider of the service may have been away for over 2 s, which interrupts the call that it has.
  assert.deepEqual(Object.keys(load.counts.serviceFailures).filter((code) => !['METHOD_BUSY', 'REQUEST_INTERRUPTED'].includes(code)), []);
});

test('a schedule fires once, whether its time comes without a leader or just before one dies', { skip }, async () => {
  const machines = await startMachines(3);
  const load = new Load(spread(machines));
  cleanups.push(() => load.close());
  const client = await load.connect();
  const check = await load.schedule(client);
  const setClocks = (minutes) => machines.hardware.forEach((hardware) => hardware.set({ aheadSeconds: 60 * minutes }));
  const hasFired = (minutes) => poll('it has fired', async () => (await client.request('jobs:schedules', {})).schedules[0].nextAt > Date.now() + 60_000 * minutes);
  const first = await machines.whole();
  await machines.end(first, 'SIGKILL');
  setClocks(1);
  machines.powerOn(first);
  await hasFired(1);
  const second = await machines.whole();
  setClocks(2);
  await hasFired(2);
  await machines.end(second, 'SIGKILL');
  await hasFired(2);
  await check();
  assert.ok(load.counts.scheduled >= 2);
});

test('a leader whose disk is stalled hands over, and takes part again afterwards', { skip }, async () => {
  const machines = await startMachines(3);
  const load = await startLoad(20, spread(machines));
  const leader = await machines.whole();
  machines.hardware.get(leader).set({ stalled: true });
  const status = async () => JSON.parse(await machines.get(1 + (leader % 3), '/health')).cluster;
  await poll('another node leads', async () => ![undefined, `node-${leader}`].includes((await status()).leader?.name));
  await load.settled();
  await poll('it is not ready', async () => /disk stalled/.test(await machines.get(leader, '/ready')));
  await poll('it refuses clients', async () => /disk of this node/.test(await (await fetch(`http://${machines.address(leader)}/ready`)).text()));
  machines.hardware.get(leader).set({});
  await machines.whole();
  await load.finish();
  console.log(`# ${JSON.stringify(load.counts)}`);
  assert.deepEqual([load.counts.failures, load.counts.serviceFailures, load.counts.gaps], [{}, {}, 0]);
});

test('no client waits for the machine of a leader that is dead for good', { skip }, async () => {
  const machines = await startMachines(3);
  const leader = await machines.whole();
  const [one, other] = machines.numbers.filter((node) => node !== leader);
  const clients = [];
  for (const nodes of [[one, leader, other], [other, leader, one], [leader, one, other]]) {
    // Only the last one needs a heartbeat to notice, and the timeout of its ping is `connectTimeout`.
    const options = nodes[0] === leader ? { heartbeat: 1_000, connectTimeout: 5_000 } : { connectTimeout: 600_000 };
    const client = new Starling(nodes.map((node) => `ws://${machines.address(node)}/ws`), { timeout: 60_000, ...options });
    cleanups.push(() => client.disconnect());
    await Promise.all([client.events.once('token'), client.connect()]);
    await client.request('starling:set', { name: 'kept', value: 7 });
    clients.push(client);
  }
  machines.powerOff(leader);
  const diedAt = performance.now();
  await Promise.all(clients.map(async (client, number) => {
    assert.deepEqual(await client.request('starling:get', { name: 'kept' }), { value: 7 });
    console.log(`# client ${number} was answered after ${Math.round(performance.now() - diedAt)} ms`);
  }));
});

test('one wrong clock expires nothing, and the clocks of a majority count', { skip }, async () => {
  const machines = await startMachines(3);
  const load = await startLoad(20, spread(machines));
  const first = await machines.whole();
  const next = 1 + (first % 3);
  const setClock = async (node, days) => {
    machines.hardware.get(node).set({ aheadSeconds: days * 86_400 });
    const skew = async () => (await machines.get(node, '/metrics')).match(/^raft_node_clock_skew_seconds (.+)/m)[1];
    await poll('the skew is measured', async () => Math.abs((await skew()) - days * 86_400) < 2);
  };
  await load.inspector.request('kv:set', { key: 'brief', value: 1, ttlMs: 3_600_000 });
  // That of the leader jumps, and then a node leads whose clock is wrong already.
  for (const days of [1, -1, 0]) await setClock(first, days);
  await setClock(next, 1);
  await machines.transfer(next);
  await load.settled();
  await load.finish();
  assert.equal((await load.inspector.request('kv:get', { key: 'brief' }))?.value, 1);
  machines.hardware.get(first).set({ aheadSeconds: 86_400 });
  await poll('the key has expired', async () => !(await load.inspector.request('kv:get', { key: 'brief' })));
});

test('of two nodes that start with different clocks, the earliest possible time counts', { skip }, async () => {
  const machines = await startMachines(3);
  const health = () => machines.get(1, '/health').then(JSON.parse);
  await poll('it has a commit', async () => (await health()).components.store.keys > 0);
  await machines.end(3, 'SIGKILL');
  for (const days of [1, -1]) {
    await Promise.all([1, 2].map((node) => machines.end(node, 'SIGTERM')));
    machines.hardware.get(1).set({ aheadSeconds: days * 86_400 });
    for (const node of [1, 2]) machines.powerOn(node);
    await poll('its time is right', async () => Math.abs(Date.parse((await health()).timestamp) - Date.now()) < 60_000);
  }
});

test('an EventSource goes on after the cluster had no leader', { skip: skip || (!chromiumPath && 'no Chromium found') }, async () => {
  const machines = await startMachines(3);
  const staying = 1 + ((await machines.whole()) % 3);
  const others = machines.numbers.filter((node) => node !== staying);
  const publisher = new Starling(`ws://${machines.address(staying)}/ws`, { timeout: 0, backoffMax: 200 });
  const browser = await chromium.launch({ executablePath: chromiumPath, args: ['--no-proxy-server'] });
  cleanups.push(() => publisher.disconnect(), () => browser.close());
  await publisher.connect();
  const page = await browser.newPage();
  // A browser drops its requests when a new network interface gets its address.
  await poll('the page is there', () => page.goto(`http://${machines.address(staying)}/health`));
  await page.evaluate(() => {
    const heard = (globalThis.heard = []);
    const events = new EventSource('/api/v1/topics/ledger:page/stream');
    events.onmessage = ({ data }) => heard.push(JSON.parse(data).data);
    return new Promise((resolve) => (events.onopen = resolve));
  });
  const hears = (all) => poll(`it has ${all}`, async () => (await page.evaluate(() => globalThis.heard.join())) === all);
  await publisher.publish('ledger:page', 1);
  await hears('1');
  await Promise.all(others.map((node) => machines.end(node, 'SIGKILL')));
  assert.equal((await page.waitForResponse(/stream/)).status(), 200);
  const again = page.waitForRequest(/stream/);
  others.forEach((node) => machines.powerOn(node));
  assert.ok(await (await again).headerValue('last-event-id'));
  await publisher.publish('ledger:page', 2);
  await hears('1,2');
});

/** A balancer that knows nothing but TCP: each connection goes to the next node. */
async function tcpBalancer(machines, nodes = machines.numbers) {
  let turn = 0;
  const server = createServer({ noDelay: true }, (client) => {
    const [host, port] = machines.address(nodes[(turn += 1) % nodes.length]).split(':');
    // Unreferenced: with latency, the network may be gone before its close is acknowledged.
    const node = connect({ host, port, noDelay: true }).unref();
    client.on('error', () => node.destroy()).pipe(node).on('error', () => client.destroy()).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanups.push(() => server.close());
  return `ws://127.0.0.1:${server.address().port}/ws`;
}

async function reverseProxy(machines) {
  const to = machines.numbers.map((node) => machines.address(node)).join();
  const server = await startServer(['serve'], { HELIOS__PROXY__LISTEN: '127.0.0.1:0', HELIOS__PROXY__TO: to, HELIOS__TELEMETRY__LOG_LEVEL: 'warn' });
  cleanups.push(() => server.stop());
  return `${server.proxy.replace(/^http/, 'ws').replace(/\/$/, '')}/ws`;
}

test('a transfer of leadership and a rolling restart fail no request, lose no publication and leave no client without a socket: directly, through a TCP balancer or through the proxy', { skip }, async () => {
  const machines = await startMachines(3);
  const ways = [await tcpBalancer(machines), await reverseProxy(machines)];
  const load = await startLoad(RESTART_SESSIONS, (number) => (number % 3 < 2 ? [ways[number % 3]] : spread(machines)(Math.floor(number / 3))));
  // These speak as existing clients do: no subprotocol, and the token in the address.
  const plain = ways.map((url) => new Starling(url, { extensions: false, backoffMin: 50, backoffMax: 500 }));
  for (const client of plain) {
    cleanups.push(() => client.disconnect());
    await Promise.all([client.events.once('token'), client.connect()]);
    await client.request('starling:set', { name: 'kept', value: 7 });
  }
  await machines.transfer();
  // One that is still on its way to a follower would miss the notice of that node's stop.
  await until('all clients have moved', () => load.counts.moves + load.counts.withoutSocket >= load.clients.length, 60_000);
  await load.settled();
  console.log(`# after a transfer: the longest request took ${load.counts.longestRequestMs} ms`);
  // The leader last, as docs/cluster.md advises.
  const leader = await machines.whole();
  for (const node of [...machines.numbers.filter((node) => node !== leader), leader]) {
    const { moves } = load.counts;
    load.lap();
    assert.equal(await machines.end(node, 'SIGTERM'), 0);
    machines.powerOn(node);
    await machines.whole();
    await load.settled();
    console.log(`# ${node === leader ? 'the leader' : 'a follower'} has restarted: ${load.counts.moves - moves} clients moved, ${JSON.stringify(load.lap())}`);
  }
  assert.ok(load.counts.moves > 0);
  for (const client of plain) assert.deepEqual(await client.request('starling:get', { name: 'kept' }), { value: 7 });
  await load.finish();
  console.log(`# ${JSON.stringify(load.counts)}`);
  const { failures, serviceFailures, gaps, withoutSocket } = load.counts;
  assert.deepEqual({ failures, serviceFailures, gaps, withoutSocket }, { failures: {}, serviceFailures: {}, gaps: 0, withoutSocket: 0 });
});

/** A WebSocket class that records how many of its sockets are open, after each change. */
function countingSockets(WebSocket, counts) {
  return class extends WebSocket {
    constructor(...args) {
      super(...args);
      const add = (change) => counts.push((counts.at(-1) ?? 0) + change);
      let opened = false;
      // The client replaces these handlers, and removes them from a socket that it has given up.
      for (const [name, count] of [['onopen', () => (opened = add(1))], ['onclose', () => opened && add(-1)]]) {
        let handler = null;
        Object.defineProperty(this, name, { set: (next) => (handler = next), get: () => (event) => (count(), handler?.(event)) });
      }
    }
  };
}

test('a client of a follower that stops opens its next socket before the old one is closed', { skip }, async () => {
  const machines = await startMachines(3, { named: true });
  const leader = await machines.whole();
  const [stopping, staying] = machines.numbers.filter((node) => node !== leader);
  const url = (node) => `ws://${machines.address(node)}/ws`;
  const connect = async (urls) => {
    const [counts, losses] = [[], []];
    const client = new Starling(urls, { WebSocket: countingSockets(new Starling(urls).options.WebSocket, counts) });
    cleanups.push(() => client.disconnect());
    client.events.on('disconnected', ({ reason }) => losses.push(reason));
    await Promise.all([client.events.once('token'), client.connect()]);
    return { client, counts, losses };
  };
  const unnamed = await tcpBalancer(machines, [staying]);
  // The address that it tries first is that of the same node.
  const [moving, other] = [await connect([url(stopping), url(stopping), unnamed]), await connect([staying, leader].map(url))];
  const silent = await silentNode();
  const racing = await connect([url(stopping), silent.url, unnamed]);
  const guided = await connect([url(stopping), unnamed, url(leader)]);
  const recovered = moving.client.events.once('recovered');
  const slow = moving.client.request('demo:slow', { ms: 500 });
  assert.equal(await machines.end(stopping, 'SIGTERM'), 0);
  assert.ok((await recovered).recovered);
  await slow;
  await until('the old socket is closed', () => moving.counts.length === 3);
  assert.deepEqual([moving.counts, moving.losses], [[1, 2, 1], ['moved']]);
  assert.deepEqual([other.counts, other.losses], [[1], []], 'clients of other nodes stay');
  await until('the attempt at the silent node has ended', () => silent.sockets[0]?.destroyed || racing.counts.includes(0));
  assert.deepEqual(racing.losses, ['moved']);
  assert.deepEqual([guided.losses, guided.client.connection.address], [['moved'], url(leader)], 'a node that was named comes first');
});

/** An address that takes connections and never answers, like a node that is paused. */
async function silentNode() {
  const sockets = [];
  const server = createServer((socket) => sockets.push(socket.on('error', () => {}).resume()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanups.push(() => server.close(), () => sockets.forEach((socket) => socket.destroy()));
  return { url: `ws://127.0.0.1:${server.address().port}/ws`, sockets };
}
