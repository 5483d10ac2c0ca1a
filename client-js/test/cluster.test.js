// Clients go on while the nodes of a cluster are killed, paused, cut off and restarted.
// HELIOS_CLUSTER_SECONDS and HELIOS_CLUSTER_SESSIONS ask for more, HELIOS_SEED for other faults.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { CONFIG, Load } from './cluster-load.js';
import { startServer } from './helper.js';
import { Machines, skip } from './machines.js';
import { chance } from './seeds.js';

const SECONDS = Number(process.env.HELIOS_CLUSTER_SECONDS ?? 15);
const SESSIONS = Number(process.env.HELIOS_CLUSTER_SESSIONS ?? 100);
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
};

async function startMachines(t, count) {
  const machines = new Machines(count, CONFIG);
  t.after(() => machines.remove());
  await machines.whole();
  return machines;
}

async function startLoad(t, urlsOf) {
  const load = new Load(urlsOf);
  t.after(() => load.close());
  await load.start(SESSIONS);
  await load.settled();
  return load;
}

/** The addresses of all nodes, beginning with another one for each client. */
const spread = (machines) => (number) => machines.numbers.map((node) => `ws://${machines.address(1 + ((node + number) % machines.numbers.length))}/ws`);

for (const count of [3, 5]) {
  test(`nothing is lost or doubled untold whatever happens to a minority of ${count} nodes`, { skip }, async (t) => {
    const random = chance(SEED * 10 + count);
    const pick = (all) => all[Math.floor(random() * all.length)];
    const machines = await startMachines(t, count);
    const load = await startLoad(t, spread(machines));
    const end = performance.now() + SECONDS * 1_000;
    for (let round = 0; performance.now() < end; round += 1) {
      const leader = await machines.whole();
      const victims = new Set([round % 3 < 2 ? leader : pick(machines.numbers), ...(count > 3 ? [pick(machines.numbers)] : [])]);
      // A short pause may go unnoticed, so the first leader is killed.
      const faults = [...victims].map((node) => [node, pick(round ? Object.keys(FAULTS) : ['killed']), Math.round(random() * 5_000)]);
      console.log(`# HELIOS_SEED=${SEED}, node ${leader} leads: ${faults.map(([node, fault, ms]) => `node ${node} is ${fault} for ${ms} ms`).join(', ')}`);
      const lasting = faults.map(([node, fault, ms]) => FAULTS[fault](machines, node, ms));
      load.vanish();
      await Promise.all(lasting);
      await load.settled();
    }
    await load.finish();
    console.log(`# ${JSON.stringify(load.counts)}`);
  });
}

/** A balancer that knows nothing but TCP: each connection goes to the next node. */
async function tcpBalancer(t, machines) {
  let turn = 0;
  const server = createServer({ noDelay: true }, (client) => {
    const [host, port] = machines.address(machines.numbers[(turn += 1) % machines.numbers.length]).split(':');
    const node = connect({ host, port, noDelay: true });
    client.on('error', () => node.destroy()).pipe(node).on('error', () => client.destroy()).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return `ws://127.0.0.1:${server.address().port}/ws`;
}

async function reverseProxy(t, machines) {
  const to = machines.numbers.map((node) => machines.address(node)).join();
  const server = await startServer(['serve'], { HELIOS__PROXY__LISTEN: '127.0.0.1:0', HELIOS__PROXY__TO: to, HELIOS__TELEMETRY__LOG_LEVEL: 'warn' });
  t.after(() => server.stop());
  return `${server.proxy.replace(/^http/, 'ws').replace(/\/$/, '')}/ws`;
}

test('no request fails in a rolling restart, for clients that come directly, through a TCP balancer or through the proxy', { skip }, async (t) => {
  const machines = await startMachines(t, 3);
  const ways = [await tcpBalancer(t, machines), await reverseProxy(t, machines)];
  const load = await startLoad(t, (number) => (number % 3 < 2 ? [ways[number % 3]] : spread(machines)(Math.floor(number / 3))));
  for (const node of machines.numbers) {
    assert.equal(await machines.end(node, 'SIGTERM'), 0);
    machines.powerOn(node);
    await machines.whole();
    await load.settled();
  }
  await load.finish();
  console.log(`# ${JSON.stringify(load.counts)}`);
  assert.deepEqual(load.counts.failures, {});
});
