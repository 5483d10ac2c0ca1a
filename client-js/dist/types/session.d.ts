/**
 * The session, which outlives connections: its token, and the message numbers in both directions.
 *
 * The numbers are not transmitted: a connection preserves the order of messages, so both sides count them.
 */
export class Session {
    /** @param {import('./starling.js').Starling} client */
    constructor(client: import("./starling.js").Starling);
    client: import("./starling.js").Starling<any, any>;
    storage: Pick<Storage, "getItem" | "removeItem" | "setItem"> | null;
    key: string;
    /** Distinguishes this client from others with a copy of its token. */
    instance: string;
    /** The session was restored from storage, after a page reload. @private */
    private restored;
    /** The number of the resume request, so that the server can refuse delayed older ones. */
    attempt: number;
    /** @type {SavedSession | null} */
    saved: SavedSession | null;
    /** The number of the last received message. @private */
    private sequence;
    /** The highest number received so far. Lower ones are duplicates. */
    seen: number;
    /** All messages up to this number have been handled. */
    position: number;
    /** The last position that the server was told. @private */
    private acked;
    /** Handled messages after `position`. @type {Set<number>} @private */
    private handled;
    /** Incremented when the numbering restarts. @internal */
    epoch: number;
    /** Sent messages that are not acknowledged. Any response acknowledges them, and the heartbeat requests one. @type {SentMessage[]} @private */
    private unacked;
    /** The number of the last sent message. */
    sent: number;
    /** @internal */
    recovering: boolean;
    /** Consecutive failed token requests. */
    failures: number;
    /** The session id. @type {string | null} */
    id: string | null;
    /** @type {Promise<void> | null} @internal */
    refreshing: Promise<void> | null;
    /** @type {any} @private */
    private ackTimer;
    /** @type {any} @private */
    private refreshTimer;
    /** The session token. Only the server decides whether it has expired. */
    get token(): string | null;
    /**
     * Returns the address and subprotocols for a new socket.
     * @param {string[]} protocols empty for a server without the protocol extensions
     * @returns {{ url: string, protocols: string[] }}
     */
    handshake(protocols: string[]): {
        url: string;
        protocols: string[];
    };
    /**
     * Sends the resume request, or starts a new session.
     * @returns {boolean} whether to wait for the server's `hello` before sending anything else
     */
    opened(): boolean;
    /** A server without the protocol extensions has replayed all missed messages. */
    recovered(): void;
    /** Starts a new session because there is no token. Unacknowledged messages of the previous one are lost. */
    reset(): void;
    /** @param {object} event fields that differ from those of a lost session @private */
    private emitRecovered;
    /**
     * Handles the server's `hello`.
     * @param {string | null} id
     * @param {Recovery} [reported]
     * @internal
     */
    handleHello(id: string | null, reported?: Recovery): void;
    /** @param {any[]} lost @internal */
    reportUnconfirmed(lost: any[]): void;
    /** @param {number} number @private */
    private renumber;
    /**
     * Resends messages that the server has not received. Responses to received requests follow by themselves, unless
     * they were lost with the session or the server: such requests are resent if that is safe, and otherwise fail.
     * @param {Recovery} recovery
     * @param {boolean} same
     * @returns {any[]} messages that may not have reached the server
     * @private
     */
    private resend;
    closed(): void;
    /**
     * Counts a sent message, and keeps it until it is acknowledged.
     * @param {any} message
     * @param {any} frame as it was sent
     * @internal
     */
    recordSent(message: any, frame: any): void;
    /**
     * The server has acknowledged all messages up to a number.
     * @param {number} number
     * @internal
     */
    handleAck(number: number): void;
    /**
     * Counts a received message.
     * @param {any} message
     * @returns {number | null} its number; null for a control message; 0 for a duplicate
     * @internal
     */
    recordReceived(message: any): number | null;
    /**
     * Records that the application has handled a message.
     * @param {number} number
     * @param {number} epoch the epoch in which it was received
     * @internal
     */
    complete(number: number, epoch: number): void;
    /** @private */
    private sendAck;
    /** Requests a new token; concurrent calls share one request. @returns {Promise<void>} */
    refresh(): Promise<void>;
    /** @private */
    private requestToken;
    /**
     * Schedules the next token refresh. A hidden page postpones it until it is visible.
     * @param {boolean} [now]
     * @internal
     */
    scheduleRefresh(now?: boolean): void;
    /** A server without the protocol extensions ignores an invalid token: it responds without `connection:recovered`. @private */
    private resumeFailed;
    /** Discards the session: the next connection starts a new one. */
    forget(): void;
    /** @returns {SavedSession | null} */
    load(): SavedSession | null;
    save(): void;
}
/**
 * The result of resuming, in the server's `hello`.
 */
export type SavedSession = {
    token: string;
    refreshAt: number;
    refreshBy?: number;
    session: string | null;
    position: number;
};
/**
 * The stored data from which a session is resumed.
 */
export type Recovery = {
    recovered: boolean;
    replayed: number;
    position: number;
    received: number | null;
    restarted: boolean;
    reason?: string;
    topics?: Record<string, any>;
};
/**
 * The stored data from which a session is resumed.
 */
export type SentMessage = {
    message: any;
    frame: any;
    id?: string;
    resent?: boolean;
};
