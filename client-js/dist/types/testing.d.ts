/**
 * A fake server for tests.
 *
 * ```js
 * const server = new FakeServer();
 * server.method('chat:send', ({ text }) => ({ length: text.length }));
 * const client = new Starling('ws://fake', { WebSocket: server.WebSocket });
 * await client.connect();
 * server.notify('chat:said', { text: 'hello' });
 * server.cut();                                  // the client reconnects automatically
 * ```
 *
 * It supports both codecs, sessions and topics, and deduplicates requests like the real server. It enforces no limits or
 * permissions and keeps everything in memory.
 */
export class FakeServer {
    /** @type {Map<string, FakeMethod>} */
    methods: Map<string, FakeMethod>;
    /** @type {Map<string, FakeSession>} */
    sessions: Map<string, FakeSession>;
    /** @type {Set<FakeSocket>} */
    sockets: Set<FakeSocket>;
    /** Notifications that clients have sent. @type {{ topic: string, data: any }[]} */
    received: {
        topic: string;
        data: any;
    }[];
    /** While this is true, connections are refused. */
    down: boolean;
    /** The class for the client's option `WebSocket`. */
    WebSocket: {
        new (url: string, protocols: string[]): {
            /** The token of a client without the protocol extensions. */
            recover: string | null;
            server: FakeServer;
            codec: {
                subprotocol: string;
                encode(message: import("./message.js").Message): string;
                decode(frame: string | ArrayBuffer, reviver?: (name: string, value: any) => any): import("./message.js").Decoded;
            } | {
                subprotocol: string;
                encode(message: import("./message.js").Message): Uint8Array;
                decode(frame: string | ArrayBuffer): import("./message.js").Decoded;
            };
            extensions: boolean;
            resumes: boolean;
            /** @type {FakeSession | null} */
            session: FakeSession | null;
            open: boolean;
            /** @type {any} */ onopen: any;
            /** @type {any} */ onmessage: any;
            /** @type {any} */ onclose: any;
            /** @param {string | Uint8Array | ArrayBuffer} frame */
            send(frame: string | Uint8Array | ArrayBuffer): void;
            /**
             * @param {number} [code]
             * @param {string} [reason]
             */
            close(code?: number, reason?: string): void;
            /**
             * @param {number} code
             * @param {string} [reason]
             */
            drop(code: number, reason?: string): void;
            /** @param {any} message */
            deliver(message: any): void;
            /** @param {any} [resume] */
            openSession(resume?: any): void;
            /**
             * @param {string} topic
             * @param {unknown} data
             */
            notify(topic: string, data: unknown): void;
            /** @param {string | ArrayBuffer} data */
            receive(data: string | ArrayBuffer): void;
            /**
             * @param {FakeSession} session
             * @param {import('./message.js').Request} request
             */
            call(session: FakeSession, { id, method, payload }: import("./message.js").Request): Promise<undefined>;
        };
    };
    topics: FakeTopics;
    /**
     * Registers a method. A thrown `{ code, message }` is sent to the caller.
     * @param {string} name
     * @param {FakeMethod} handler
     */
    method(name: string, handler: FakeMethod): void;
    /**
     * Sends a notification to every client. Disconnected clients receive it when they resume.
     * @param {string} topic
     * @param {unknown} [data]
     */
    notify(topic: string, data?: unknown): void;
    /**
     * Publishes on a topic.
     * @param {string} topic
     * @param {unknown} data
     * @param {{ tags?: Record<string, string> }} [options]
     * @returns {{ position: string, delivered: number }}
     */
    publish(topic: string, data: unknown, { tags }?: {
        tags?: Record<string, string>;
    }): {
        position: string;
        delivered: number;
    };
    /**
     * Calls a method of the client that connected last.
     * @param {string} method
     * @param {unknown} [payload]
     * @returns {Promise<any>}
     */
    request(method: string, payload?: unknown): Promise<any>;
    /** Cuts all connections, like a network failure. */
    cut(): void;
    /** Forgets all sessions and cuts all connections, like a server that has lost its data: clients get new sessions. */
    forget(): void;
}
export type FakeSubscription = {
    matches: RegExp;
    filter: Record<string, string | string[]>;
    from: number;
    held: boolean;
};
export type FakeMethod = (payload: any, context: {
    session: string;
    notify: (topic: string, data?: unknown) => void;
}) => unknown;
/** A session of the fake server. */
declare class FakeSession {
    id: string;
    /** @type {FakeSocket | null} */
    socket: FakeSocket | null;
    /** All sent messages; the first has number 1. @type {any[]} */
    sent: any[];
    /** How many of them were sent over a connection. */
    delivered: number;
    received: number;
    /** Responses by request id. @type {Map<string, any>} */
    responses: Map<string, any>;
    /** @type {Map<string, (response: any) => void>} */
    pending: Map<string, (response: any) => void>;
    /** @type {Map<string, FakeSubscription>} */
    topics: Map<string, FakeSubscription>;
    /** @param {any} message */
    send(message: any): void;
}
/** The client's socket, connected to the fake server in memory. */
declare class FakeSocket {
    /**
     * @param {FakeServer} server
     * @param {string} url
     * @param {string[]} protocols
     */
    constructor(server: FakeServer, url: string, protocols: string[]);
    /** The token of a client without the protocol extensions. */
    recover: string | null;
    server: FakeServer;
    codec: {
        subprotocol: string;
        encode(message: import("./message.js").Message): string;
        decode(frame: string | ArrayBuffer, reviver?: (name: string, value: any) => any): import("./message.js").Decoded;
    } | {
        subprotocol: string;
        encode(message: import("./message.js").Message): Uint8Array;
        decode(frame: string | ArrayBuffer): import("./message.js").Decoded;
    };
    extensions: boolean;
    resumes: boolean;
    /** @type {FakeSession | null} */
    session: FakeSession | null;
    open: boolean;
    /** @type {any} */ onopen: any;
    /** @type {any} */ onmessage: any;
    /** @type {any} */ onclose: any;
    /** @param {string | Uint8Array | ArrayBuffer} frame */
    send(frame: string | Uint8Array | ArrayBuffer): void;
    /**
     * @param {number} [code]
     * @param {string} [reason]
     */
    close(code?: number, reason?: string): void;
    /**
     * @param {number} code
     * @param {string} [reason]
     */
    drop(code: number, reason?: string): void;
    /** @param {any} message */
    deliver(message: any): void;
    /** @param {any} [resume] */
    openSession(resume?: any): void;
    /**
     * @param {string} topic
     * @param {unknown} data
     */
    notify(topic: string, data: unknown): void;
    /** @param {string | ArrayBuffer} data */
    receive(data: string | ArrayBuffer): void;
    /**
     * @param {FakeSession} session
     * @param {import('./message.js').Request} request
     */
    call(session: FakeSession, { id, method, payload }: import("./message.js").Request): Promise<undefined>;
}
import { FakeTopics } from './testing-topics.js';
export {};
