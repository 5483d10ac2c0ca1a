// Machines and clients for one test, which end with it.
import { afterEach } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { Counter } from './cluster-counter.js';
import { CONFIG, Load } from './cluster-load.js';
import { until } from './helper.js';
import { Machines } from './machines.js';

export const cleanups = [];

// In reverse, so that no client or proxy outlives the network of its machines.
afterEach(async (context) => {
  while (cleanups.length) await cleanups.pop()(context);
});

export async function startMachines(count, options) {
  const machines = new Machines(count, CONFIG, options);
  cleanups.push(() => machines.remove());
  cleanups.push(({ passed }) => passed === false && machines.lastLogLines().forEach((line) => console.log(`# ${line}`)));
  await machines.whole();
  return machines;
}

export async function startLoad(sessions, urlsOf) {
  const load = new Load(urlsOf);
  cleanups.push(() => load.close());
  await load.start(sessions);
  await load.settled();
  return load;
}

export async function startCounter(machines) {
  const counter = new Counter(machines);
  cleanups.push(() => counter.close());
  await counter.start();
  return counter;
}

/** The addresses of all nodes, beginning with another one for each client. */
export const spread = (machines) => (number) => machines.numbers.map((node) => `ws://${machines.address(1 + ((node + number) % machines.numbers.length))}/ws`);

/** Waits for a condition that takes a request to check, which may fail. */
export const poll = (what, check) => until(what, async () => (await check().catch(() => false)) || sleep(100), 60_000);
