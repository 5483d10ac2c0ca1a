/**
 * The events of a client.
 * @typedef {object} Events
 * @property {import('./connection.js').State} state the new connection state
 * @property {{ session: string | null }} connected
 * @property {{ code: number, reason: string, error: ConnectionError, retryInMs: number | null }} disconnected
 *   the connection was lost or an attempt failed; `retryInMs` is null if the client does not reconnect
 * @property {{ position: number }} recovering a new connection is about to resume the session
 * @property {{ session: string | null, same: boolean, recovered: boolean, replayed: number | null, reason: string | null, restarted: boolean }} recovered
 *   the result of resuming; `recovered` is false if messages were lost, and `reason` says why
 * @property {any[]} unconfirmed notifications that may not have reached the server
 * @property {{ expiresIn: number }} token the client received a new session token
 * @property {{ user: { userId: string, username: string } | null, reason: string | null }} account a user logged in, or the login ended
 * @property {any} hello the server's `hello`
 * @property {{ reconnect_after_ms: number, move?: boolean, urls?: string[], attempt_delay_ms?: number }} draining the server is shutting
 *   down, or with `move` the node of a cluster that the client is connected to; `urls` are nodes that go on
 * @property {StarlingError} error an error reported by the server, an invalid message, or an error in a local method
 * @property {{ topic: string, data: any }} unhandled a notification without a handler
 * @property {{ direction: 'in' | 'out', data: string | ArrayBuffer | Uint8Array }} frame every frame, for debugging
 */
/**
 * A connection to a Helios server that reconnects automatically.
 * @template {import('./builtin.js').MethodTypes} [Own={}] the methods of the application
 * @template {object} [TopicTypes={}] the data of its topics
 */
export class Starling<Own extends import("./builtin.js").MethodTypes = {}, TopicTypes extends object = {}> {
    /** Handles logins; null in the core bundle. @type {typeof import('./account.js').Account | null} */
    static Account: typeof import("./account.js").Account | null;
    /** Handles sessions; null in the core bundle. @type {typeof import('./session.js').Session | null} */
    static Session: typeof import("./session.js").Session | null;
    /** Handles topic subscriptions; null in the core bundle. @type {typeof import('./subscriptions.js').Subscriptions | null} */
    static Subscriptions: typeof import("./subscriptions.js").Subscriptions | null;
    /** The available codecs; the core bundle has only JSON. @type {Record<string, typeof json | typeof import('./codec-msgpack.js').msgpack>} */
    static codecs: Record<string, typeof json | typeof import("./codec-msgpack.js").msgpack>;
    /**
     * @param {string | URL | (string | URL)[]} [url] the address of the server, such as `ws://127.0.0.1:8080/ws`; by default that of the page. Several are nodes of a cluster: after each failure, the next one is tried
     * @param {import('./options.js').PartialOptions} [options]
     */
    constructor(url?: string | URL | (string | URL)[], options?: import("./options.js").PartialOptions);
    options: import("./options.js").Options;
    codec: {
        subprotocol: string;
        encode(message: import("./message.js").Message): string;
        decode(frame: string | ArrayBuffer, reviver?: (name: string, value: any) => any): import("./message.js").Decoded;
    } | {
        subprotocol: string;
        encode(message: import("./message.js").Message): Uint8Array;
        decode(frame: string | ArrayBuffer): import("./message.js").Decoded;
    };
    connection: Connection;
    /** @type {Emitter<Events>} */
    events: Emitter<Events>;
    /** The server's `hello`: limits, capabilities, session id. Null until received. @type {any} */
    hello: any;
    requests: Requests;
    methods: Methods;
    topics: Topics;
    /** The topic subscriptions, which outlive connections; null in the core bundle. @type {import('./subscriptions.js').Subscriptions | null} */
    subscriptions: import("./subscriptions.js").Subscriptions | null;
    /** Messages that are queued until there is a connection. @type {{ send: () => void, ordinal: number, keep?: boolean, message?: import('./message.js').Message }[]} */
    queue: {
        send: () => void;
        ordinal: number;
        keep?: boolean;
        message?: import("./message.js").Message;
    }[];
    /** Numbers the messages, so that one which is queued again keeps its place. @private */
    private ordinal;
    /** Aborted when the session is lost: responses to the server's requests can no longer be delivered. @internal */
    controller: AbortController;
    /** Listeners of `recovered` or `gap` run, and the state `connected` follows at once. @private */
    private isResuming;
    /** @type {Record<'text' | 'json' | 'binary', Set<(value: any) => void>>} */
    foreign: Record<"text" | "json" | "binary", Set<(value: any) => void>>;
    /** @private */
    private receivedAt;
    /** @type {any} */
    heartbeat: any;
    /** The session, which outlives connections; null without one. @type {import('./session.js').Session | null} */
    session: import("./session.js").Session | null;
    account: any;
    /** `disconnected`, `connecting` or `connected`. */
    get state(): import("./connection.js").State;
    /**
     * Connects, and retries as long as `options.reconnect` allows.
     * @returns {Promise<void>} resolves once connected, rejects if the client stops trying
     */
    connect(): Promise<void>;
    /**
     * Disconnects without reconnecting, and cancels pending requests. The server keeps the session for a while:
     * `connect()` resumes it.
     * @param {number} [code]
     * @param {string} [reason]
     */
    disconnect(code?: number, reason?: string): void;
    /**
     * Calls a method of the server.
     * @template {(keyof Own & string) | keyof import('./builtin.js').BuiltinMethods | (string & {})} M
     * @param {M} method such as `chat:send`
     * @param {import('./builtin.js').Params<Own, M>} [payload] any JSON; with msgpack also bytes
     * @param {import('./requests.js').RequestOptions} [options]
     * @returns {Promise<import('./builtin.js').Answer<Own, M>>} the data of the response
     */
    request<M extends (keyof Own & string) | keyof import("./builtin.js").BuiltinMethods | (string & {})>(method: M, payload?: import("./builtin.js").Params<Own, M>, options?: import("./requests.js").RequestOptions): Promise<import("./builtin.js").Answer<Own, M>>;
    /**
     * Sends a notification to the server. There is no response.
     * @param {string} topic such as `chat:typing`
     * @param {unknown} [data]
     * @param {{ queue?: 'wait' | 'fail', peer?: unknown }} [options]
     */
    notify(topic: string, data?: unknown, options?: {
        queue?: "wait" | "fail";
        peer?: unknown;
    }): void;
    /**
     * Registers a method that the server can call.
     * @template {(keyof Own & string) | (string & {})} M
     * @param {M} name
     * @param {(payload: M extends keyof Own ? import('./builtin.js').Params<Own, M> : any, context: import('./methods.js').CallContext) => M extends keyof Own ? import('./builtin.js').Answer<Own, M> | Promise<import('./builtin.js').Answer<Own, M>> : unknown} handler
     *   returns the response; a thrown `{code, message}` is sent to the caller
     * @returns {() => void} removes the method
     */
    method<M extends (keyof Own & string) | (string & {})>(name: M, handler: (payload: M extends keyof Own ? import("./builtin.js").Params<Own, M> : any, context: import("./methods.js").CallContext) => M extends keyof Own ? import("./builtin.js").Answer<Own, M> | Promise<import("./builtin.js").Answer<Own, M>> : unknown): () => void;
    /**
     * Handles notifications from the server. Handlers survive reconnects.
     * @template {(keyof TopicTypes & string) | (string & {})} T
     * @param {T} pattern a topic, or one with wildcards: `*` is one segment, `**` is one or more
     * @param {(data: import('./topics.js').TopicData<TopicTypes, T>, context: { topic: string }) => void} handler
     * @returns {() => void} removes the handler
     */
    on<T extends (keyof TopicTypes & string) | (string & {})>(pattern: T, handler: (data: import("./topics.js").TopicData<TopicTypes, T>, context: {
        topic: string;
    }) => void): () => void;
    /** @param {(text: string) => void} handler receives text that is not JSON */
    onText(handler: (text: string) => void): () => void;
    /** @param {(value: any) => void} handler receives JSON that is not a protocol message */
    onJson(handler: (value: any) => void): () => void;
    /** @param {(bytes: ArrayBuffer) => void} handler receives binary data that is not a protocol message */
    onBinary(handler: (bytes: ArrayBuffer) => void): () => void;
    /**
     * Sends a raw frame, bypassing the protocol.
     * @param {string | ArrayBuffer | Uint8Array} data
     */
    send(data: string | ArrayBuffer | Uint8Array): void;
    /** @param {'wait' | 'fail'} queue @internal */
    checkQueue(queue: "wait" | "fail"): void;
    /**
     * Queues a call until there is a connection. A call that is cancelled or times out leaves the queue.
     * @param {{ send: () => void, ordinal: number }} entry
     * @param {{ promise: Promise<any> }} pending
     */
    enqueue(entry: {
        send: () => void;
        ordinal: number;
    }, pending: {
        promise: Promise<any>;
    }): void;
    /** @param {string | ArrayBuffer | Uint8Array} frame @private */
    private checkSize;
    /** @param {import('./message.js').Message} message */
    encode(message: import("./message.js").Message): string | Uint8Array<ArrayBufferLike>;
    /**
     * Sends or queues a message as it is now. Throws if it cannot be encoded.
     * @param {import('./message.js').Message} message
     * @param {AbortSignal} [signal] drops the queued message when aborted
     * @internal
     */
    sendOrQueue(message: import("./message.js").Message, signal?: AbortSignal): void;
    /** Drops queued messages, and reports the notifications among them. Requests are rejected separately. @private */
    private dropQueued;
    /** @param {import('./message.js').Message} message @internal */
    transmit(message: import("./message.js").Message): void;
    /**
     * Sends a message, even if the connection is not ready for application messages.
     * @param {import('./message.js').Message} message
     * @param {string | Uint8Array} [frame]
     */
    write(message: import("./message.js").Message, frame?: string | Uint8Array): void;
    /**
     * Returns the address and subprotocols for a new socket.
     * @returns {{ url: string, protocols: string[] }}
     * @internal
     */
    handshake(): {
        url: string;
        protocols: string[];
    };
    /** @internal */
    opened(): void;
    ready(): any;
    /** @param {any} socket */
    start(socket: any): void;
    /** @param {Events['disconnected']} event */
    closed(event: Events["disconnected"]): void;
    /**
     * Discards a session that another client has taken over, so that the next connection starts a new one.
     * @param {number} code
     * @returns {boolean} whether to reconnect
     * @internal
     */
    replaceSession(code: number): boolean;
    /** Schedules the next heartbeat: a lost network does not close the socket. @private */
    private keepAlive;
    /** Pings the server. If nothing is received, drops the connection and returns true. */
    probe(): Promise<boolean>;
    /** @param {string | ArrayBuffer} data @private */
    private handleFrame;
    /** @param {import('./message.js').Message} message @internal */
    handleMessage(message: import("./message.js").Message): void;
    /**
     * @param {import('./message.js').Message} message
     * @returns {Promise<unknown> | void} settles when the application has handled it
     */
    route(message: import("./message.js").Message): Promise<unknown> | void;
    /**
     * @param {import('./message.js').Notification} notification
     * @returns {Promise<unknown> | void}
     */
    handleNotification(notification: import("./message.js").Notification): Promise<unknown> | void;
    /**
     * @param {string} topic
     * @param {unknown} data
     * @param {Promise<unknown>[] | null} [work] promises of subscription handlers that are still running
     * @returns {Promise<unknown> | void}
     */
    deliver(topic: string, data: unknown, work?: Promise<unknown>[] | null): Promise<unknown> | void;
    /** @param {any} hello */
    handleHello(hello: any): void;
    /** @param {import('./message.js').Request} request @private */
    private handleRequest;
}
/**
 * The events of a client.
 */
export type Events = {
    /**
     * the new connection state
     */
    state: import("./connection.js").State;
    connected: {
        session: string | null;
    };
    /**
     *   the connection was lost or an attempt failed; `retryInMs` is null if the client does not reconnect
     */
    disconnected: {
        code: number;
        reason: string;
        error: ConnectionError;
        retryInMs: number | null;
    };
    /**
     * a new connection is about to resume the session
     */
    recovering: {
        position: number;
    };
    /**
     *   the result of resuming; `recovered` is false if messages were lost, and `reason` says why
     */
    recovered: {
        session: string | null;
        same: boolean;
        recovered: boolean;
        replayed: number | null;
        reason: string | null;
        restarted: boolean;
    };
    /**
     * notifications that may not have reached the server
     */
    unconfirmed: any[];
    /**
     * the client received a new session token
     */
    token: {
        expiresIn: number;
    };
    /**
     * a user logged in, or the login ended
     */
    account: {
        user: {
            userId: string;
            username: string;
        } | null;
        reason: string | null;
    };
    /**
     * the server's `hello`
     */
    hello: any;
    /**
     * the server is shutting
     * down, or with `move` the node of a cluster that the client is connected to; `urls` are nodes that go on
     */
    draining: {
        reconnect_after_ms: number;
        move?: boolean;
        urls?: string[];
        attempt_delay_ms?: number;
    };
    /**
     * an error reported by the server, an invalid message, or an error in a local method
     */
    error: StarlingError;
    /**
     * a notification without a handler
     */
    unhandled: {
        topic: string;
        data: any;
    };
    /**
     * every frame, for debugging
     */
    frame: {
        direction: "in" | "out";
        data: string | ArrayBuffer | Uint8Array;
    };
};
import { Connection } from './connection.js';
import { Emitter } from './emitter.js';
import { Requests } from './requests.js';
import { Methods } from './methods.js';
import { Topics } from './topics.js';
import { json } from './codec-json.js';
import { ConnectionError } from './errors.js';
import { StarlingError } from './errors.js';
