import { createBatcher } from './batcher.js';
import { Emitter } from './emitter.js';
import { StarlingError } from './errors.js';

/**
 * @typedef {object} EnqueueOptions
 * @property {number} [priority] from -100 to 100; higher priorities run first
 * @property {number} [delayMs] delay before the first attempt, in ms
 * @property {number} [runAt] the earliest start, in ms since the Unix epoch
 * @property {number} [maxAttempts]
 * @property {number} [visibilityTimeout] duration of a lease in seconds, unless the worker extends it
 * @property {number} [timeout] limit of one attempt in seconds, regardless of lease extensions
 * @property {string} [dedupId] deduplicates jobs with the same id for a while
 * @property {number} [dedupLifetimeMs]
 * @property {boolean} [dedupReject] reject a duplicate, instead of returning the existing job
 * @property {boolean} [dedupRelease] release the id as soon as the job ends
 * @property {number} [backoffMs] limit of the random delay after the first failed attempt
 * @property {number} [backoffMaxMs]
 * @property {number} [retention] seconds that a finished job is kept
 *
 * The progress of a job: percent, and what its worker reports.
 * @typedef {{ progress: number, message?: string, data?: any, attempt: number, at: number }} JobProgress
 *
 * @typedef {'PENDING' | 'IN_PROGRESS' | 'DONE' | 'FAILED' | 'DLQ' | 'CANCELLED'} JobStatus
 *
 * @typedef {{ status: JobStatus, progress: JobProgress }} JobEvents
 */

/** When a job is loaded again after a temporary failure, in ms. */
const RELOAD_MS = 1_000;

/** The job failed permanently or was cancelled. `details` is the job. */
export class JobError extends StarlingError {}
JobError.prototype.name = 'JobError';

/** Background jobs, which survive a server restart. */
export class Jobs {
  /** @param {import('./starling.js').Starling} client */
  constructor(client) {
    this.client = /** @type {import('./index.js').Starling} */ (client);
    /** The handles that follow their jobs. @type {Map<string, Job>} @internal */
    this.byId = new Map();
    this.batch = createBatcher(this.client, 'jobs:enqueue', 'jobs');
  }

  /**
   * Enqueues a job. Calls in the same tick are sent as one batch.
   * @param {string} type selects the handler
   * @param {unknown} [payload] any JSON
   * @param {EnqueueOptions} [options]
   * @returns {Promise<Job>} resolves once the job is on disk
   */
  async enqueue(type, payload = null, options = {}) {
    const { id } = await this.batch({ type, payload, ...options });
    return this.get(id);
  }

  /**
   * Returns the handle of a job by its id, for example after a page reload.
   * @param {string} id
   * @returns {Job}
   */
  get(id) {
    return this.byId.get(id) ?? new Job(this, id);
  }
}

/** A handle of a job. Once it has a listener, it follows the job across reconnects and restarts. */
export class Job {
  /**
   * @param {Jobs} jobs
   * @param {string} id
   */
  constructor(jobs, id) {
    this.jobs = jobs;
    /** The job id, for `client.jobs.get(id)`. */
    this.id = id;
    /** The last known status. @type {JobStatus | null} */
    this.status = null;
    /** @type {Emitter<JobEvents>} */
    this.events = new Emitter();
    /** @private */
    this.lastSequence = 0;
    /** @private */
    this.lastProgress = { at: 0, progress: -1 };
    /** @type {Promise<any> | null} @private */
    this.finished = null;
  }

  /**
   * Listens to the progress of the job, from its current state on.
   * @param {(progress: JobProgress) => void} listener
   * @returns {() => void} removes the listener
   */
  onProgress(listener) {
    return this.on('progress', listener);
  }

  /**
   * Listens to the events of the job: `status`, `progress`.
   * @template {keyof JobEvents} Name
   * @param {Name} name
   * @param {(event: JobEvents[Name]) => void} listener
   * @returns {() => void} removes the listener
   */
  on(name, listener) {
    const active = this.activeHandle();
    active.watchEvents();
    return active.events.on(name, listener);
  }

  /**
   * Returns the result. Rejects with {@link JobError} if there is none. Like a subscription, it waits while the client is
   * disconnected, also after `disconnect()`.
   * @returns {Promise<any>}
   */
  result() {
    return this.activeHandle().watchEvents();
  }

  /**
   * Loads the complete job.
   * @returns {Promise<any>}
   */
  load() {
    return this.jobs.client.request('jobs:get', { id: this.id }, { idempotent: true });
  }

  /**
   * Cancels the job.
   * @param {string} [reason]
   * @returns {Promise<void>}
   */
  async cancel(reason) {
    await this.jobs.client.request('jobs:cancel', { id: this.id, reason }, { idempotent: true });
  }

  // Internal

  /** The handle that follows the job: the first one with a listener. @returns {Job} @private */
  activeHandle() {
    return this.jobs.byId.get(this.id) ?? this;
  }

  /** @private */
  watchEvents() {
    this.finished ??= new Promise((resolve, reject) => {
      this.jobs.byId.set(this.id, this);
      const subscription = this.jobs.client.subscribe(`jobs:${this.id}`, (event) => this.handleEvent(event, reload));
      const settle = (/** @type {() => void} */ done) => {
        // Two reloads may both settle, and another handle may follow the job by the second.
        if (this.jobs.byId.get(this.id) === this) this.jobs.byId.delete(this.id);
        void subscription.unsubscribe();
        done();
      };
      // Loads what happened before the subscription or during a gap.
      const reload = async () => {
        try {
          const job = await this.load();
          this.handleEvent({ event: '', ...job });
          if (job.progress) this.handleEvent({ event: 'progress', ...job.progress });
          if (job.status === 'DONE') settle(() => resolve(job.result));
          else if (job.completedAt) settle(() => reject(new JobError('JOB_FAILED', `job ${this.id} is ${job.status}: ${job.error ?? 'no reason'}`, job)));
        } catch (/** @type {any} */ error) {
          if (!error.retryable && error.code !== 'REQUEST_CANCELLED') return settle(() => reject(error));
          // No event may follow, because the job is over.
          setTimeout(() => this.jobs.client.state === 'connected' && reload(), RELOAD_MS);
        }
      };
      subscription.on('state', (state) => {
        if (state === 'subscribed') reload();
        // The subscription has failed or is no longer permitted. It has no error if it was ended here.
        else if (subscription.error) settle(() => reject(subscription.error));
      });
      subscription.on('gap', () => {
        // The server may have been restored from a backup, and counts on from there.
        this.lastSequence = 0;
        reload();
      });
    });
    this.finished.catch(() => {});
    return this.finished;
  }

  /**
   * @param {any} event
   * @param {() => void} [reload] called if the job has ended
   * @private
   */
  handleEvent(event, reload) {
    if (event.event === 'progress') {
      const { progress, message, data, attempt, at } = event;
      // Progress can be both loaded and received.
      if (at < this.lastProgress.at || (at === this.lastProgress.at && progress === this.lastProgress.progress)) return;
      this.lastProgress = { at, progress };
      return this.events.emit('progress', { progress, message, data, attempt, at });
    }
    if (event.sequence <= this.lastSequence) return;
    this.lastSequence = event.sequence;
    if (this.status !== event.status) this.events.emit('status', (this.status = event.status));
    if (!['PENDING', 'IN_PROGRESS'].includes(event.status)) reload?.();
  }
}
