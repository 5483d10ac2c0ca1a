/** Leases jobs and runs their handlers until it is stopped. Leases survive reconnects. */
export class Worker {
    /**
     * @param {import('./index.js').Starling} client
     * @param {Record<string, JobHandler>} handlers by type
     * @param {{ concurrency?: number, name?: string }} [options] the number of concurrent jobs, and the name of the worker
     */
    constructor(client: import("./index.js").Starling, handlers: Record<string, JobHandler>, { concurrency, name: given }?: {
        concurrency?: number;
        name?: string;
    });
    client: import("./index.js").Starling<any, any>;
    handlers: Record<string, JobHandler>;
    concurrency: number;
    name: string;
    /** Running jobs by id. @type {Map<string, RunningJob>} */
    running: Map<string, RunningJob>;
    /** Whether `running` has each live lease that a worker of this name has received. A generated name has no predecessor. */
    knowsAllLeases: boolean;
    stopped: boolean;
    /** The grace of `stop` is over: leases that were still on their way return to the queue. */
    isPastGrace: boolean;
    /** During a replay, the jobs that wait for its end: their loss may follow in it. @type {(() => void)[] | null} */
    waiting: (() => void)[] | null;
    ack: (item: object) => Promise<any>;
    off: (() => void)[];
    registration: Registration;
    /** Settles once the worker is registered, or cannot be. */
    ready: Promise<void>;
    /**
     * Stops leasing jobs and waits for running ones. After `graceMs`, the remaining ones return to the queue.
     * @param {{ graceMs?: number }} [options]
     */
    stop({ graceMs }?: {
        graceMs?: number;
    }): Promise<void>;
    endReplay(): void;
    /** @param {AbortSignal} signal */
    register(signal: AbortSignal): Promise<void>;
    /**
     * Repeats an outcome that the server cannot take at the moment: the work is done, and must not be done again.
     * @param {RunningJob} entry
     * @param {() => Promise<unknown>} send
     */
    report(entry: RunningJob, send: () => Promise<unknown>): Promise<unknown>;
    /** @param {any} job */
    run(job: any): void;
    /**
     * @param {any} job
     * @param {RunningJob} entry
     */
    work(job: any, entry: RunningJob): Promise<undefined>;
}
/**
 * What a handler receives besides the payload.
 */
export type Work = {
    id: string;
    type: string;
    /**
     * starts at 1
     */
    attempt: number;
    /**
     * the complete job
     */
    job: any;
    /**
     * aborted when the job is cancelled, its lease expires, or the worker stops
     */
    signal: AbortSignal;
    /**
     * reports the progress
     */
    progress: (percent: number, message?: string, data?: any) => Promise<void>;
    /**
     * adds a line to the log of the job, which is kept as long as the job
     */
    log: (text: string) => Promise<void>;
    /**
     * operations as in `kv:commit`, committed together with the acknowledgement: exactly once,
     * however often the job runs
     */
    effects: object[];
};
/**
 * its return value is the result; a thrown error is retried,
 *  after its `retryAfterMs` if set, unless it has `permanent: true`
 */
export type JobHandler = (payload: any, work: Work) => unknown;
/** A running job. */
declare class RunningJob {
    /** @param {string} token the lease token */
    constructor(token: string);
    token: string;
    aborted: boolean;
    /** @type {AbortController | null} */
    controller: AbortController | null;
    done: Promise<void>;
    /** @param {string} reason */
    abort(reason: string): void;
    reason: string | undefined;
    /** Created on demand: it costs as much as everything else that is done for a job. */
    get signal(): AbortSignal;
}
import { Registration } from './registration.js';
export {};
