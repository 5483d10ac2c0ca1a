/** Uses one socket at a time, detects lost connections and reconnects with backoff. */
export class Connection {
    /**
     * @param {string | URL | (string | URL)[]} url one address, or those of all nodes of a cluster
     * @param {import('./options.js').Options} options
     * @param {Handlers} handlers
     */
    constructor(url: string | URL | (string | URL)[], options: import("./options.js").Options, handlers: Handlers);
    urls: string[];
    /** Which of them is in use. */
    turn: number;
    /** How many of them have refused this client in a row. @private */
    private refusals;
    /** What the server is known by, in whatever order its addresses are. */
    url: string;
    options: import("./options.js").Options;
    handlers: Handlers;
    backoff: Backoff;
    /** @type {State} */
    state: State;
    /** The delays of the next attempts, in ms, if the server has requested them. @type {number[]} @internal */
    delays: number[];
    /** @type {any} */
    socket: any;
    /** The socket before the last move. It is closed once the session is resumed. @type {any} @private */
    private former;
    /** Set during a move, and while a socket opens. @type {ReturnType<typeof raceAddresses> | null} @private */
    private cancelMove;
    /** @private */
    private openedAt;
    /** @type {any} */
    timer: any;
    /** @type {Attempt | null} */
    attempt: Attempt | null;
    /** The address in use. */
    get address(): string;
    /** @returns {Promise<void>} resolves once connected, rejects if the client stops trying */
    connect(): Promise<void>;
    /**
     * @param {number} code
     * @param {string} reason
     */
    disconnect(code: number, reason: string): void;
    /** @param {string | Uint8Array | ArrayBuffer} data */
    send(data: string | Uint8Array | ArrayBuffer): void;
    /**
     * Drops the socket, and reconnects as after a lost connection.
     * @param {number} [code]
     * @param {string} [reason]
     */
    drop(code?: number, reason?: string): void;
    /**
     * Make before break: opens a socket to another address while the current one still works or opens, and then changes to it.
     * @param {string[]} protocols
     * @param {import('./move.js').Advice} advice
     */
    move(protocols: string[], advice: import("./move.js").Advice): void;
    /** @param {any} next the first open socket of a move @param {number} turn its address @private */
    private changeTo;
    /** @param {any} [socket] one that is open already */
    open(socket?: any): void;
    /** Marks the connection as ready for application messages. */
    ready(): void;
    /**
     * Retries now instead of after the backoff delay.
     * @param {any} [socket] one that is open already
     * @internal
     */
    retryNow(socket?: any): void;
    /** Detaches the socket, so that its late events are ignored, and ends its move. @internal */
    release(): any;
    /**
     * @param {number} code
     * @param {string} reason
     */
    reconnect(code: number, reason: string): void;
    /**
     * Stops reconnecting.
     * @param {ConnectionError} error
     * @param {number} code
     * @param {string} reason
     */
    stop(error: ConnectionError, code: number, reason: string): void;
    /** @param {State} state @private */
    private setState;
}
export type Attempt = {
    promise: Promise<void>;
    resolve: () => void;
    reject: (error: Error) => void;
};
export type State = "disconnected" | "connecting" | "connected";
export type Handlers = {
    /**
     * returns the address and subprotocols for a new socket
     */
    handshake: () => {
        url: string;
        protocols: string[];
    };
    /**
     * the socket is open; the client calls `ready()` once it can be used
     */
    opened: () => void;
    /**
     * application messages can be sent
     */
    ready: () => void;
    /**
     * a frame was received
     */
    frame: (data: string | ArrayBuffer) => void;
    /**
     *   the connection was lost or an attempt failed; `retryInMs` is null if the client does not reconnect
     */
    closed: (event: {
        code: number;
        reason: string;
        error: ConnectionError;
        retryInMs: number | null;
    }) => void;
    /**
     * whether to continue with a new session after a final close code
     */
    replaceSession: (code: number) => boolean;
    /**
     * the new state
     */
    state: (state: State) => void;
};
import { Backoff } from './backoff.js';
import { ConnectionError } from './errors.js';
