// The job worker. A separate module, because most pages only enqueue and follow jobs.
import { createBatcher } from './batcher.js';
import { newId } from './message.js';
import { Registration } from './registration.js';
import { within } from './within.js';

/**
 * What a handler receives besides the payload.
 * @typedef {object} Work
 * @property {string} id
 * @property {string} type
 * @property {number} attempt starts at 1
 * @property {any} job the complete job
 * @property {AbortSignal} signal aborted when the job is cancelled, its lease expires, or the worker stops
 * @property {(percent: number, message?: string, data?: any) => Promise<void>} progress reports the progress
 * @property {(text: string) => Promise<void>} log adds a line to the log of the job, which is kept as long as the job
 * @property {object[]} effects operations as in `kv:commit`, committed together with the acknowledgement: exactly once,
 *   however often the job runs
 *
 * @typedef {(payload: any, work: Work) => unknown} JobHandler its return value is the result; a thrown error is retried,
 *   after its `retryAfterMs` if set, unless it has `permanent: true`
 */

/** Options of idempotent requests that wait for a connection. */
const RELIABLE = { idempotent: true, timeout: 0, queue: /** @type {'wait'} */ ('wait') };

/** The delay before an acknowledgement is repeated, in ms. */
const ACK_AGAIN_MS = 1_000;

/** Whether the server is busy, or a crash or `disconnect()` has cut a request off. That is no failure of the job. */
const isTemporary = (/** @type {any} */ error) => error.retryable || error.code === 'REQUEST_INTERRUPTED' || error.code === 'REQUEST_CANCELLED';

/** The longest reason of a failure, in UTF-16 code units. */
const REASON_MAX = 10_000;

/**
 * The parameters of `jobs:nack` for a handler's error. If the server refused them, the job would keep its lease until that expires.
 * @param {any} error
 */
function nackParams(error) {
  // The server refuses lone surrogates. Messages of `JSON.parse` can have one, and truncation can leave one.
  const reason = String(error?.message ?? error).slice(0, REASON_MAX).replace(/\p{Surrogate}/gu, '\ufffd');
  const delayMs = Math.max(0, Math.ceil(error?.retryAfterMs ?? NaN));
  return { reason, permanent: error?.permanent === true, delayMs: Number.isSafeInteger(delayMs) ? delayMs : undefined };
}

/** Leases jobs and runs their handlers until it is stopped. Leases survive reconnects. */
export class Worker {
  /**
   * @param {import('./index.js').Starling} client
   * @param {Record<string, JobHandler>} handlers by type
   * @param {{ concurrency?: number, name?: string }} [options] the number of concurrent jobs, and the name of the worker
   */
  constructor(client, handlers, { concurrency = 1, name: given } = {}) {
    const name = given ?? `js-${newId()}`;
    this.client = client;
    this.handlers = handlers;
    this.concurrency = concurrency;
    this.name = name;
    /** Running jobs by id. @type {Map<string, RunningJob>} */
    this.running = new Map();
    /** Whether `running` has each live lease that a worker of this name has received. A generated name has no predecessor. */
    this.knowsAllLeases = name !== given;
    this.stopped = false;
    /** The grace of `stop` is over: leases that were still on their way return to the queue. */
    this.isPastGrace = false;
    /** During a replay, the jobs that wait for its end: their loss may follow in it. @type {(() => void)[] | null} */
    this.waiting = null;
    this.ack = createBatcher(client, 'jobs:ack', 'acks', RELIABLE);
    this.off = [
      client.on('jobs:leases', ({ workerId, jobs }) => void (workerId === name && jobs.forEach((/** @type {any} */ job) => this.run(job)))),
      client.on('jobs:lost', ({ id, reason }) => this.running.get(id)?.abort(reason)),
      client.on('jobs:ended', ({ worker }) => void (worker === name && this.registration.renew())),
      client.events.on('recovered', ({ same, replayed }) => void (this.waiting = same && replayed ? [] : null)),
      client.on('connection:recovered', () => this.endReplay()),
      client.events.on('disconnected', () => this.endReplay()),
    ];
    this.registration = new Registration(client, (_, signal) => this.register(signal));
    /** Settles once the worker is registered, or cannot be. */
    this.ready = this.registration.ready;
  }

  /**
   * Stops leasing jobs and waits for running ones. After `graceMs`, the remaining ones return to the queue.
   * @param {{ graceMs?: number }} [options]
   */
  async stop({ graceMs = 30_000 } = {}) {
    if (this.stopped) return;
    this.stopped = true;
    // The requests outlive the wait for them: a session that is resumed later still has the worker.
    const stopLeasing = async (/** @type {boolean} */ finish) => {
      const stopped = this.client.request('jobs:rest', { worker: this.name, finish }, RELIABLE).catch(() => {});
      if (this.client.state !== 'disconnected') await stopped;
    };
    if (graceMs > 0) await within(graceMs, stopLeasing(true).then(() => Promise.all([...this.running.values()].map(({ done }) => done))));
    this.isPastGrace = true;
    for (const entry of this.running.values()) entry.abort('stopped');
    await within(5_000, stopLeasing(false));
    this.registration.stop();
    this.endReplay();
    for (const off of this.off) off();
  }

  // Internal

  endReplay() {
    this.waiting?.forEach((start) => start());
    this.waiting = null;
  }

  /** @param {AbortSignal} signal */
  async register(signal) {
    if (this.stopped) return;
    const held = [...this.running].map(([id, { token }]) => ({ id, leaseToken: token }));
    const registration = { worker: this.name, types: Object.keys(this.handlers), concurrency: this.concurrency, held, resumed: this.knowsAllLeases, together: true };
    // In order with new leases: one of the same job may follow at once.
    const onResponse = (/** @type {any} */ { lost }) => {
      this.knowsAllLeases = true;
      for (const id of lost) this.running.get(id)?.abort('lost');
    };
    // Without `resumed` it is not cancelled: its response lets the next one say so.
    await this.client.request('jobs:work', registration, /** @type {any} */ ({ ...RELIABLE, onResponse, signal: this.knowsAllLeases ? signal : undefined }));
  }

  /**
   * Repeats an outcome that the server cannot take at the moment: the work is done, and must not be done again.
   * @param {RunningJob} entry
   * @param {() => Promise<unknown>} send
   */
  async report(entry, send) {
    for (;;) {
      try {
        return await send();
      } catch (/** @type {any} */ error) {
        // The queue recognizes a repeat by its lease.
        if (!isTemporary(error) || this.client.state === 'disconnected') throw error;
        await new Promise((resolve) => setTimeout(resolve, ACK_AGAIN_MS));
        if (entry.aborted) throw error;
      }
    }
  }

  /** @param {any} job */
  run(job) {
    if (this.isPastGrace) return;
    // A new lease replaces the previous attempt.
    this.running.get(job.id)?.abort('lease_expired');
    const entry = new RunningJob(job.leaseToken);
    this.running.set(job.id, entry);
    entry.done = this.work(job, entry).finally(() => {
      if (this.running.get(job.id) === entry) this.running.delete(job.id);
    });
  }

  /**
   * @param {any} job
   * @param {RunningJob} entry
   */
  async work(job, entry) {
    if (this.waiting) await new Promise((resolve) => this.waiting?.push(() => resolve(null)));
    if (entry.aborted) return;
    const lease = { id: job.id, leaseToken: job.leaseToken };
    const request = (/** @type {string} */ method, /** @type {object} */ more) => this.client.request(method, { ...lease, ...more }, RELIABLE);
    let extending = false;
    const extend = async () => {
      // While disconnected, one queued request is enough.
      if (extending) return;
      extending = true;
      // A lost lease is reported to registered workers. One that stops does not register with the next server.
      await request('jobs:extend', {}).catch(({ code }) => this.stopped && code === 'LEASE_LOST' && entry.abort('lost'));
      extending = false;
    };
    const timer = setInterval(extend, (job.visibilityTimeout * 1000) / 3);
    // Do not keep a Node process alive.
    /** @type {any} */ (timer).unref?.();
    /** @type {object[]} */
    const effects = [];
    /** What a crash has interrupted is sent again: better a line twice than not at all. @type {(method: string, more: object) => Promise<void>} */
    const note = async (method, more) => {
      if (entry.aborted) return;
      await request(method, more).catch((error) => (error.code === 'REQUEST_INTERRUPTED' ? note(method, more) : isTemporary(error) || Promise.reject(error)));
    };
    /** @type {Work['progress']} */
    const progress = (percent, message, data) => note('jobs:progress', { progress: percent, message, data });
    const log = (/** @type {string} */ text) => note('jobs:log', { text });
    const { id, type, attempts: attempt } = job;
    try {
      const handler = this.handlers[type];
      if (!handler) throw Object.assign(new Error(`no handler for ${type}`), { permanent: true });
      const work = {
        id, type, attempt, job, progress, log, effects,
        get signal() {
          return entry.signal;
        },
      };
      const result = await handler(job.payload, work);
      if (!entry.aborted) await this.report(entry, () => this.ack({ ...lease, result: result ?? null, effects }));
    } catch (/** @type {any} */ error) {
      if (entry.aborted || error?.code === 'LEASE_LOST') return;
      const forget = () => void (this.knowsAllLeases = false);
      // The client disconnected, so the acknowledgement may or may not have arrived. The lease expires.
      if (error?.code === 'REQUEST_CANCELLED' && this.client.state === 'disconnected') return forget();
      // If this fails too, the lease expires.
      await this.report(entry, () => request('jobs:nack', nackParams(error))).catch(({ code }) => entry.aborted || code === 'LEASE_LOST' || forget());
    } finally {
      clearInterval(timer);
    }
  }
}

/** A running job. */
class RunningJob {
  /** @param {string} token the lease token */
  constructor(token) {
    this.token = token;
    this.aborted = false;
    /** @type {AbortController | null} */
    this.controller = null;
    this.done = Promise.resolve();
  }

  /** @param {string} reason */
  abort(reason) {
    if (this.aborted) return;
    this.aborted = true;
    this.reason = reason;
    this.controller?.abort(reason);
  }

  /** Created on demand: it costs as much as everything else that is done for a job. */
  get signal() {
    if (!this.controller) {
      this.controller = new AbortController();
      if (this.aborted) this.controller.abort(this.reason);
    }
    return this.controller.signal;
  }
}
