// One counter that clients use through several protocols on every node, and a check that their history is linearizable.
// The check has three rules: no answer is lower than one that any client had before the request, no two increments have
// the same result, and no value is higher than the number of increments that were sent.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

import { Redis } from 'ioredis';

import { Starling } from '../src/node.js';
import { until } from './helper.js';
import { REDIS_PASSWORD } from './machines.js';

const KEY = 'counter';
const REDIS_KEY = `kv:${KEY}`;

/** Time between the requests of a client, which does not wait for answers. */
const PAUSE_MS = 50;
const IN_FLIGHT_MAX = 200;

/** Ways to read over Redis. Each has a connection of its own, because one that is refused or waits would hide the others. */
const REDIS_READS = {
  GET: (redis) => redis.get(REDIS_KEY),
  MULTI: async (redis) => (await redis.multi().get(REDIS_KEY).exec())[0][1],
  'a write that changes nothing': (redis) => redis.set(REDIS_KEY, 0, 'NX', 'GET'),
};

export class Counter {
  violations = [];

  /** How often each client was answered. */
  answers = new Map();

  /** The last error of each client. */
  errors = new Map();

  /** The highest value that any client was told. */
  newest = 0;

  increments = 0;

  results = new Set();

  closers = [];

  running = true;

  constructor(machines) {
    this.machines = machines;
  }

  async start() {
    const first = this.redis(1);
    await until('the counter exists', () => first.mset(REDIS_KEY, 0, 'large', 'x'.repeat(1 << 20)).catch(() => sleep(PAUSE_MS)), 60_000);
    for (const node of this.machines.numbers) {
      const [writer, starling] = [this.redis(node), this.starling(node)];
      this.repeat(`INCR on node ${node}`, () => this.increment(() => writer.incr(REDIS_KEY)));
      for (const [name, read] of Object.entries(REDIS_READS)) this.repeat(`${name} on node ${node}`, read.bind(null, this.redis(node)));
      this.repeat(`a session on node ${node}`, async () => (await starling.request('kv:get', { key: KEY })).value);
      this.repeat(`REST on node ${node}`, () => this.fetchValue(node), 4);
    }
    await this.allAnswered();
  }

  /** A client that sends nothing twice. */
  redis(node) {
    const once = { enableOfflineQueue: false, autoResendUnfulfilledCommands: false, maxRetriesPerRequest: 0 };
    const redis = new Redis(this.machines.redisAddress(node), { ...once, password: REDIS_PASSWORD, enableReadyCheck: false, retryStrategy: () => 100 });
    this.closers.push(() => redis.disconnect());
    return redis.on('error', () => {});
  }

  starling(node) {
    const starling = new Starling(`ws://${this.machines.address(node)}/ws`, { heartbeat: 3_000, backoffMin: 100, backoffMax: 1_000 });
    this.closers.push(() => starling.disconnect());
    starling.connect().catch(() => {});
    return starling;
  }

  async fetchValue(node) {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ key: KEY }), signal: AbortSignal.timeout(5_000) };
    const { data, error } = await (await fetch(`http://${this.machines.address(node)}/api/v1/rpc/kv:get`, request)).json();
    if (error) throw new Error(error.message);
    return data.value;
  }

  /** Goes on sending while it does not read a large answer, until the counter has grown: the server reads ahead meanwhile. */
  async readSlowly(node) {
    const redis = this.redis(node);
    this.repeat(`a slow reader on node ${node}`, () => redis.get(REDIS_KEY));
    for (; this.running; await sleep(PAUSE_MS)) {
      if (redis.status !== 'ready') continue;
      const large = redis.mgetBuffer(Array(16).fill('large')).catch(() => {});
      const stream = redis.stream.pause();
      await this.grown(30).catch(() => {});
      stream.resume();
      await large;
    }
  }

  async increment(request) {
    const floor = this.newest;
    this.increments += 1;
    const value = await request();
    if (value <= floor || this.results.has(value)) this.violations.push(`an increment has returned ${value} after ${floor}, or a second time`);
    this.results.add(value);
    return value;
  }

  /** Makes requests until the end. Any of them may fail. */
  async repeat(client, request, inFlightMax = IN_FLIGHT_MAX) {
    this.answers.set(client, 0);
    let inFlight = 0;
    for (; this.running; await sleep(PAUSE_MS)) {
      if (inFlight === inFlightMax) continue;
      const floor = this.newest;
      inFlight += 1;
      request().then((value) => this.check(client, floor, Number(value ?? NaN)), (error) => this.errors.set(client, error)).finally(() => (inFlight -= 1));
    }
  }

  check(client, floor, value) {
    this.answers.set(client, this.answers.get(client) + 1);
    if (value >= floor && value <= this.increments) this.newest = Math.max(this.newest, value);
    else this.violations.push(`${client} has returned ${value}, not one of ${floor} to ${this.increments}`);
  }

  /** Waits until so many more increments were answered. */
  grown(count) {
    const wanted = this.results.size + count;
    return until('the counter grows', () => this.results.size >= wanted || !this.running, 60_000);
  }

  /** Waits until each client has had another answer, and checks all answers so far. */
  async allAnswered() {
    for (const [client, before] of new Map(this.answers)) {
      const fail = () => assert.fail(`${client} is not answered: ${this.errors.get(client)}`);
      await until('it is answered', () => this.answers.get(client) > before, 60_000).catch(fail);
    }
    assert.deepEqual(this.violations.slice(0, 10), []);
  }

  close() {
    this.running = false;
    this.closers.forEach((close) => close());
  }
}
