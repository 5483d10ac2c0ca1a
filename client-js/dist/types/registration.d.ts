/**
 * Something that the server keeps for a session, such as a worker or a watch. It is registered when the client is connected, and
 * again whenever the server has lost it or messages for it: in a new session, after a restart, and after a gap.
 */
export class Registration {
    /**
     * @param {import('./index.js').Starling} client
     * @param {(previous: boolean, signal: AbortSignal) => Promise<unknown>} register sends the registration. `previous` tells whether the
     *   server may still have the previous one; `signal` cancels the request when another is to replace it. If it fails, it is called again.
     */
    constructor(client: import("./index.js").Starling, register: (previous: boolean, signal: AbortSignal) => Promise<unknown>);
    client: import("./index.js").Starling<any, any>;
    register: (previous: boolean, signal: AbortSignal) => Promise<unknown>;
    /** The current registration, pending or successful. @type {Promise<unknown> | null} */
    current: Promise<unknown> | null;
    /** The server may still have the previous registration. */
    previous: boolean;
    /** The session of the current registration. @type {string | null | undefined} */
    session: string | null | undefined;
    controller: AbortController;
    failures: number;
    /** @type {any} */
    timer: any;
    /** @type {(outcome: Promise<any>) => void} */
    settle: (outcome: Promise<any>) => void;
    /** Settles with the first attempt, or when it is stopped before that. @type {Promise<void>} */
    ready: Promise<void>;
    offHello: () => void;
    off: (() => void)[];
    run(): void;
    /** Registers again, after the server has ended the registration. */
    renew(): void;
    stop(): void;
}
