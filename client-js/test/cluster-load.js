// Clients that work on a cluster, and check what it promises them.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

import { Starling } from '../src/node.js';
import { Members } from '../src/presence.js';
import { serve } from '../src/service.js';
import { Worker } from '../src/worker.js';
import { until } from './helper.js';

export const CONFIG = `
demo.enabled = true
kv.everyone = true
jobs.everyone = true
services.everyone = true
universes.everyone = true
limits.policies.api.capacity = 0
limits.policies.address.capacity = 0
[topics.namespaces]
ledger = { subscribe = "everyone", publish = "everyone", durable = true, history_size = 10000, history_age = "1h" }
chat = { subscribe = "everyone", publish = "everyone", presence = true, join_leave = true, presence_grace = "3s", history_size = 1000 }
`;

const ROOMS = 4;
const PATIENCE = 180_000;

/** The grace of presence, after the time in which the leader notices a silent link. */
const PRESENCE_MS = 3_000 + 5_000;

/** Errors after which a request may have run or not. Any other is a violation. */
const UNKNOWN = ['REQUEST_INTERRUPTED', 'STORE_UNAVAILABLE'];

/** The same for a service, whose provider may be out of reach. */
const UNKNOWN_OF_SERVICE = [...UNKNOWN, 'METHOD_BUSY'];

export class Load {
  /** What must not happen. */
  violations = [];

  counts = { requests: 0, deliveries: 0, jobs: 0, localReads: 0, gaps: 0, resumes: 0, moves: 0, failures: {}, serviceFailures: {}, longestAwayMs: 0, longestRequestMs: 0, longestPresenceMs: 0, longestSettlingMs: 0, withoutSocket: 0 };

  /** The longest times of `counts`, and the gaps by their reason, since the last call of `lap()`. */
  recent = {};

  clients = [];

  /** The subscribers: each has a durable and a volatile topic of one room. */
  members = [];

  /** For each room, who is there as its first member sees it. */
  rooms = [];

  /** The sessions of members that have vanished, and those of them that presence no longer has. */
  vanished = [];

  left = new Set();

  /** For each topic, the numbers whose publication was answered. */
  published = new Map();

  /** The universe, and the number of its last update that any client has seen. */
  newest = null;

  /** What runs until the end, and returns the check of its results. */
  loops = [];

  running = true;

  /** @param {(number: number) => string[]} urlsOf the addresses of each client */
  constructor(urlsOf) {
    this.urlsOf = urlsOf;
  }

  async start(sessions) {
    for (let room = 0; room < ROOMS; room += 1) for (const kind of ['ledger', 'chat']) this.published.set(`${kind}:r${room}`, new Set());
    while (this.members.length < sessions) await Promise.all(Array.from({ length: Math.min(50, sessions - this.members.length) }, () => this.join()));
    // At most 2,000 deliveries a second.
    this.pauseMs = Math.max(100, sessions);
    for (const topic of this.published.keys()) this.loops.push(this.publish(await this.connect(), topic));
    for (let number = 0; number < 4; number += 1) this.loops.push(this.count(await this.connect(), `count:${number}`));
    for (let number = 0; number < 2; number += 1) await this.work(await this.connect(), `worker-${number}`);
    this.loops.push(this.enqueue(await this.connect()), this.update(await this.connect()));
    this.loops.push(this.callService(await this.provide(await this.connect()), await this.connect()));
    this.loops.push(this.notifyClient(await this.connect()), this.notifyServer(await this.connect()), this.keep(await this.connect()));
    this.inspector = await this.connect();
    this.loops.push(await this.schedule(this.inspector));
  }

  /** Notes a time that has begun at `since`, under a name of `counts`. */
  timed(name, since) {
    for (const longest of [this.counts, this.recent]) longest[name] = Math.max(longest[name] ?? 0, Math.round(performance.now() - since));
  }

  /** Returns `recent`, and begins it again. */
  lap() {
    const { recent } = this;
    this.recent = {};
    return recent;
  }

  async connect() {
    const client = new Starling(this.urlsOf(this.clients.length), { timeout: 0, heartbeat: 3_000, backoffMin: 100, backoffMax: 2_000 });
    this.clients.push(client);
    let lostAt = null;
    client.events.on('disconnected', ({ code, reason, retryInMs }) => {
      if (retryInMs === null && this.clients.includes(client)) this.violations.push(`a client was closed for good: ${code} ${reason}`);
      lostAt ??= performance.now();
      this.counts[reason === 'moved' ? 'moves' : 'withoutSocket'] += 1;
    });
    client.events.on('recovered', (event) => {
      this.counts.resumes += 1;
      this.timed('longestAwayMs', lostAt ?? Infinity);
      lostAt = null;
      if (!event.same || !event.recovered) this.violations.push(`a session was not resumed: ${JSON.stringify(event)}`);
    });
    await Promise.all([client.events.once('token'), client.connect()]);
    return client;
  }

  async join() {
    const client = await this.connect();
    const room = this.members.length % ROOMS;
    const feeds = [this.follow(client, `ledger:r${room}`), this.follow(client, `chat:r${room}`, { presence: !this.rooms[room] })];
    this.rooms[room] ??= this.watch(client, feeds[1].subscription);
    this.members.push({ client, room, feeds, session: client.session.id });
    await Promise.all(feeds.map((feed) => feed.subscription.ready));
  }

  /** Nobody who has left is present again, or leaves again. */
  watch(client, subscription) {
    const members = new Members(subscription);
    members.on('join', ({ session }) => this.left.has(session) && this.violations.push(`${session} had left, and is present again`));
    // A list of members lacks a session at once, and the same leader reports that with its next difference.
    const reported = new Set();
    client.events.on('recovered', ({ restarted }) => restarted && this.left.forEach((session) => reported.add(session)));
    subscription.on('presence', ({ left }) => {
      for (const { session } of left) {
        if (this.left.has(session) && reported.has(session)) this.violations.push(`${session} has left twice`);
        if (this.vanished.includes(session)) reported.add(session);
      }
    });
    return members;
  }

  /** Numbers grow, and no answered one is left out unless a gap was reported. A durable topic has no gaps. */
  follow(client, topic, options) {
    const feed = { topic, last: 0, warned: false };
    const onGap = (gap) => {
      [feed.warned, this.counts.gaps] = [true, this.counts.gaps + 1];
      this.recent[gap.reason] = (this.recent[gap.reason] ?? 0) + 1;
      if (topic.startsWith('ledger')) this.violations.push(`a gap: ${JSON.stringify(gap)}`);
    };
    feed.subscription = client.subscribe(topic, (number) => {
      const skipped = Array.from({ length: Math.max(0, number - feed.last - 1) }, (_, at) => feed.last + 1 + at);
      const isSilent = !feed.warned && skipped.some((it) => this.published.get(topic).has(it));
      if (number <= feed.last || isSilent) this.violations.push(`${topic}: ${number} after ${feed.last}`);
      [feed.last, feed.warned, this.counts.deliveries] = [number, false, this.counts.deliveries + 1];
    }, { ...options, onGap });
    return feed;
  }

  /** Makes requests one after the other, with the numbers from 1. Returns the last one. */
  async repeat(pauseMs, answered, request, tolerated = UNKNOWN, failures = this.counts.failures) {
    let number = 0;
    while (this.running || !answered.has(number)) {
      number += 1;
      try {
        const sentAt = performance.now();
        await request(number);
        this.timed('longestRequestMs', sentAt);
        answered.add(number);
        this.counts.requests += 1;
      } catch (error) {
        if (this.closed) break;
        failures[error.code] = (failures[error.code] ?? 0) + 1;
        if (!tolerated.includes(error.code)) this.violations.push(`a request has failed: ${error.code} ${error.message}`);
      }
      await sleep(pauseMs);
    }
    return number;
  }

  async publish(client, topic) {
    const last = await this.repeat(this.pauseMs, this.published.get(topic), (number) => client.publish(topic, number));
    const feeds = () => this.members.flatMap((member) => member.feeds).filter((feed) => feed.topic === topic);
    return async () => {
      // One more, which must also reach those who were told of a gap.
      await client.publish(topic, last + 1);
      await until(`all have the end of ${topic}`, () => feeds().every((feed) => feed.last === last + 1), PATIENCE);
    };
  }

  /** No call runs twice, and none that was answered is lost. */
  async count(client, key) {
    const answered = new Set();
    let value = 0;
    let at = 0;
    await this.repeat(50, answered, async (number) => {
      const now = (await client.request('kv:increment', { key, by: 1 })).value;
      if (now <= value || now - value > number - at) this.violations.push(`${key} is ${now} after call ${number}, and was ${value} after call ${at}`);
      [value, at] = [now, number];
    });
    return () => {};
  }

  /** What an answered call has sent to a client arrives once and in order. */
  async notifyClient(client) {
    const [answered, heard] = [new Set(), []];
    client.on('note', (number) => void heard.push(number));
    const last = await this.repeat(100, answered, (data) => client.request('demo:topic', { topic: 'note', data }));
    return async () => {
      await until('the last notification has come', () => heard.includes(last), PATIENCE);
      assert.deepEqual(heard.filter((number, at) => number <= heard[at - 1]), [], 'notifications are doubled or out of order');
      assert.deepEqual([...answered].filter((number) => !heard.includes(number)), [], 'notifications are lost');
    };
  }

  /** Notifications of a client arrive once and in order, as long as the leader stays: only that remembers them. */
  async notifyServer(client) {
    let leader = 0;
    client.events.on('recovered', ({ restarted }) => (leader += Number(restarted)));
    await this.repeat(100, new Set(), async (number) => {
      const sentTo = leader;
      client.notify('demo:note', number);
      const all = await client.request('demo:received', { topic: 'demo:note' });
      const isLost = sentTo === leader && all.at(-1) !== number;
      if (isLost || all.some((it, at) => it !== all[0] + at)) this.violations.push(`after notification ${number}, the server has ${all.slice(-20)}`);
    });
    return () => {};
  }

  /** What a notification has stored in the session is there under any leader, unless it is reported as unconfirmed. */
  async keep(client) {
    const unconfirmed = new Set();
    client.events.on('unconfirmed', (messages) => messages.forEach(({ data }) => unconfirmed.add(data)));
    await this.repeat(100, new Set(), async (number) => {
      const kept = (await client.request('starling:get', { name: 'kept' })).value ?? 0;
      if (kept !== number - 1 && !unconfirmed.has(number - 1)) this.violations.push(`notification ${number - 1} was confirmed, and the session has ${kept}`);
      client.notify('demo:keep', number);
      await client.request('demo:echo');
    });
    return () => (this.counts.unconfirmed = unconfirmed.size);
  }

  /** Provides a method, and returns the numbers of its calls. None runs twice. */
  async provide(client) {
    const calls = new Set();
    await serve(client, 'load:note', (number) => {
      if (calls.has(number)) this.violations.push(`call ${number} of the service has run twice`);
      calls.add(number);
      return client.request('demo:echo', number);
    }).ready;
    return calls;
  }

  async callService(calls, client) {
    const answered = new Set();
    await this.repeat(100, answered, (number) => client.request('load:note', number), UNKNOWN_OF_SERVICE, this.counts.serviceFailures);
    return () => assert.deepEqual([...answered].filter((number) => !calls.has(number)), []);
  }

  /** No update that was answered is lost. */
  async update(client) {
    const answered = new Set();
    const universe = (await client.request('universe:create', {})).universes[0].id;
    await this.repeat(200, answered, async (number) => {
      await client.request('universe:update', { universe, updates: { [number]: true, last: number } });
      this.sawUpdate(universe, number);
    });
    return async () => {
      const { state } = await client.request('universe:get', { universe });
      assert.deepEqual([...answered].filter((number) => !state[number]), [], 'updates are lost');
    };
  }

  sawUpdate(universe, number) {
    this.newest = { universe, number: Math.max(number, this.newest?.number ?? 0) };
  }

  /** A read port may fail, but never answers with less than any client has seen before (linearizability). */
  async readLocally(address) {
    await until('a universe is updated', () => this.newest, PATIENCE);
    const read = async () => {
      const { universe, number } = this.newest;
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ universe, pointer: '/last' }), signal: AbortSignal.timeout(10_000) };
      const answer = await fetch(`http://${address}/api/v1/rpc/universe:get`, request).then((response) => response.json()).catch(() => null);
      if (!answer || answer.error?.code === 'STORE_UNAVAILABLE') return false;
      if (answer.data?.state >= number) this.sawUpdate(universe, answer.data.state);
      else this.violations.push(`after update ${number}, ${address} has answered ${JSON.stringify(answer)}`);
      this.counts.localReads += 1;
      return true;
    };
    while (this.running && !this.closed) await Promise.all([read(), sleep(200)]);
    return () => until(`${address} answers`, read, PATIENCE);
  }

  work(client, name) {
    const mark = async (number, { effects }) => {
      await sleep(50);
      effects.push({ op: 'increment', key: `job:${number}` });
    };
    return new Worker(client, { mark }, { name, concurrency: 4 }).ready;
  }

  /** Each job has its effect once, and no fault of a node costs it an attempt. */
  async enqueue(client) {
    const answered = new Set();
    const last = await this.repeat(100, answered, (number) => client.jobs.enqueue('mark', number, { maxAttempts: 1 }));
    const effects = async (number) => (await client.request('kv:get', { key: `job:${number}` }))?.value ?? 0;
    return async () => {
      for (let number = 1; number <= last; number += 1) {
        if (answered.has(number)) await until(`job ${number} is done`, async () => (await effects(number)) > 0, PATIENCE);
        assert.ok((await effects(number)) <= 1, `job ${number} has run twice`);
      }
      this.counts.jobs = answered.size;
    };
  }

  /** A schedule has one job for each minute. */
  async schedule(client) {
    const { nextAt: firstAt } = await client.request('jobs:schedule', { name: 'tick', cron: '* * * * *', type: 'tick', missed: 'all' });
    const read = async () => (await client.request('jobs:schedules', {})).schedules[0];
    return async () => {
      const now = Date.now();
      await until('the schedule is not behind', async () => (await read()).nextAt > now, PATIENCE);
      const { nextAt } = await read();
      const { jobs } = await client.request('jobs:list', { type: 'tick' });
      this.counts.scheduled = jobs.filter((job) => job.createdAt < nextAt).length;
      assert.equal(this.counts.scheduled, (nextAt - firstAt) / 60_000, 'jobs of a schedule are lost or doubled');
    };
  }

  /** One member leaves without a word. */
  vanish() {
    const { client, session } = this.members.pop();
    this.clients.splice(this.clients.indexOf(client), 1);
    this.vanished.push(session);
    client.disconnect();
  }

  /** Waits until all are connected, requests are answered, and presence has exactly those who are there. */
  async settled() {
    const [before, healedAt] = [this.counts.requests, performance.now()];
    await this.answered();
    await until('requests are answered', () => this.counts.requests > before + 20, PATIENCE);
    let backAt = performance.now();
    await until('presence is right', () => {
      if (this.clients.some((client) => client.state !== 'connected')) backAt = performance.now();
      return this.rooms.every((_, room) => this.isPresenceRight(room)) || sleep(20);
    }, PATIENCE);
    this.timed('longestPresenceMs', backAt);
    this.timed('longestSettlingMs', healedAt);
    // An answered write takes the earlier disconnects to the disk, so that the next leader knows of them.
    await until('a write is answered', () => this.inspector.request('kv:increment', { key: 'settled' }).catch(() => false), PATIENCE);
    this.left = new Set(this.vanished);
    assert.deepEqual(this.violations.slice(0, 10), []);
  }

  /** Waits until each client has had an answer. Its state proves nothing: its node may have been cut off. */
  async answered() {
    let waiting = this.clients.length;
    const failed = (error) => this.violations.push(`an echo has failed: ${error.code} ${error.message}`);
    for (const client of this.clients) client.request('demo:echo').then(() => (waiting -= 1), failed);
    await until('all clients are answered', () => !waiting || this.violations.length, PATIENCE);
    assert.deepEqual(this.violations.slice(0, 10), []);
  }

  isPresenceRight(room) {
    const sessionsOf = (members) => members.map((member) => member.session).sort().join();
    return sessionsOf(this.rooms[room].list) === sessionsOf(this.members.filter((member) => member.room === room));
  }

  /** Ends the work, and checks its results. */
  async finish() {
    this.running = false;
    for (const check of await Promise.all(this.loops)) await check();
    assert.ok(this.counts.longestPresenceMs < PRESENCE_MS, `presence was wrong for ${this.counts.longestPresenceMs} ms`);
    assert.ok(this.counts.resumes >= this.members.length, 'the faults have not reached the clients');
    assert.deepEqual(this.violations.slice(0, 10), []);
  }

  close() {
    this.closed = true;
    for (const client of this.clients) client.disconnect();
  }
}
