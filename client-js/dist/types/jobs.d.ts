/** The job failed permanently or was cancelled. `details` is the job. */
export class JobError extends StarlingError {
}
/** Background jobs, which survive a server restart. */
export class Jobs {
    /** @param {import('./starling.js').Starling} client */
    constructor(client: import("./starling.js").Starling);
    client: import("./index.js").Starling<any, any>;
    /** The handles that follow their jobs. @type {Map<string, Job>} @internal */
    byId: Map<string, Job>;
    batch: (item: object) => Promise<any>;
    /**
     * Enqueues a job. Calls in the same tick are sent as one batch.
     * @param {string} type selects the handler
     * @param {unknown} [payload] any JSON
     * @param {EnqueueOptions} [options]
     * @returns {Promise<Job>} resolves once the job is on disk
     */
    enqueue(type: string, payload?: unknown, options?: EnqueueOptions): Promise<Job>;
    /**
     * Returns the handle of a job by its id, for example after a page reload.
     * @param {string} id
     * @returns {Job}
     */
    get(id: string): Job;
}
/** A handle of a job. Once it has a listener, it follows the job across reconnects and restarts. */
export class Job {
    /**
     * @param {Jobs} jobs
     * @param {string} id
     */
    constructor(jobs: Jobs, id: string);
    jobs: Jobs;
    /** The job id, for `client.jobs.get(id)`. */
    id: string;
    /** The last known status. @type {JobStatus | null} */
    status: JobStatus | null;
    /** @type {Emitter<JobEvents>} */
    events: Emitter<JobEvents>;
    /** @private */
    private lastSequence;
    /** @private */
    private lastProgress;
    /** @type {Promise<any> | null} @private */
    private finished;
    /**
     * Listens to the progress of the job, from its current state on.
     * @param {(progress: JobProgress) => void} listener
     * @returns {() => void} removes the listener
     */
    onProgress(listener: (progress: JobProgress) => void): () => void;
    /**
     * Listens to the events of the job: `status`, `progress`.
     * @template {keyof JobEvents} Name
     * @param {Name} name
     * @param {(event: JobEvents[Name]) => void} listener
     * @returns {() => void} removes the listener
     */
    on<Name extends keyof JobEvents>(name: Name, listener: (event: JobEvents[Name]) => void): () => void;
    /**
     * Returns the result. Rejects with {@link JobError} if there is none. Like a subscription, it waits while the client is
     * disconnected, also after `disconnect()`.
     * @returns {Promise<any>}
     */
    result(): Promise<any>;
    /**
     * Loads the complete job.
     * @returns {Promise<any>}
     */
    load(): Promise<any>;
    /**
     * Cancels the job.
     * @param {string} [reason]
     * @returns {Promise<void>}
     */
    cancel(reason?: string): Promise<void>;
    /** The handle that follows the job: the first one with a listener. @returns {Job} @private */
    private activeHandle;
    /** @private */
    private watchEvents;
    /**
     * @param {any} event
     * @param {() => void} [reload] called if the job has ended
     * @private
     */
    private handleEvent;
}
export type EnqueueOptions = {
    /**
     * from -100 to 100; higher priorities run first
     */
    priority?: number | undefined;
    /**
     * delay before the first attempt, in ms
     */
    delayMs?: number | undefined;
    /**
     * the earliest start, in ms since the Unix epoch
     */
    runAt?: number | undefined;
    maxAttempts?: number | undefined;
    /**
     * duration of a lease in seconds, unless the worker extends it
     */
    visibilityTimeout?: number | undefined;
    /**
     * limit of one attempt in seconds, regardless of lease extensions
     */
    timeout?: number | undefined;
    /**
     * deduplicates jobs with the same id for a while
     */
    dedupId?: string | undefined;
    dedupLifetimeMs?: number | undefined;
    /**
     * reject a duplicate, instead of returning the existing job
     */
    dedupReject?: boolean | undefined;
    /**
     * release the id as soon as the job ends
     */
    dedupRelease?: boolean | undefined;
    /**
     * limit of the random delay after the first failed attempt
     */
    backoffMs?: number | undefined;
    backoffMaxMs?: number | undefined;
    /**
     * seconds that a finished job is kept
     *
     * The progress of a job: percent, and what its worker reports.
     */
    retention?: number | undefined;
};
export type JobProgress = {
    progress: number;
    message?: string;
    data?: any;
    attempt: number;
    at: number;
};
export type JobStatus = "PENDING" | "IN_PROGRESS" | "DONE" | "FAILED" | "DLQ" | "CANCELLED";
export type JobEvents = {
    status: JobStatus;
    progress: JobProgress;
};
import { StarlingError } from './errors.js';
import { Emitter } from './emitter.js';
