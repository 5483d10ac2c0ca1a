/**
 * @typedef {object} RequestOptions
 * @property {number} [timeout] milliseconds; 0 is no limit
 * @property {AbortSignal} [signal] aborts the request
 * @property {(progress: { progress: number, status?: string, details?: any }) => void} [onProgress]
 * @property {(topic: string, data: any) => void} [onNotification] notifications of this request, including progress
 * @property {'wait' | 'fail'} [queue] whether the call waits or fails while there is no connection
 * @property {boolean} [idempotent] can safely run twice, so it may be resent in a new session
 * @property {string} [traceparent] the current span, as W3C Trace Context writes it: the server continues its trace
 * @property {string} [tracestate] what other systems have added to the trace
 * @property {unknown} [peer] the recipient, if it is not the server: `true` or an object
 */
/** Pending requests by id. */
export class Requests {
    /** @type {Map<string, Pending>} */
    pending: Map<string, Pending>;
    /**
     * @param {string} id
     * @param {RequestOptions & { timeout: number, onResponse?: (data: any) => void }} options `onResponse` is called in order with all other messages
     * @returns {Pending}
     */
    add(id: string, options: RequestOptions & {
        timeout: number;
        onResponse?: (data: any) => void;
    }): Pending;
    /**
     * @param {import('./message.js').Response} response
     * @returns {boolean} whether the request was pending
     * @internal
     */
    handleResponse(response: import("./message.js").Response): boolean;
    /**
     * @param {import('./message.js').Notification} notification
     * @returns {boolean} whether it belongs to a pending request
     * @internal
     */
    handleNotification({ id, topic, data, progress }: import("./message.js").Notification): boolean;
    /**
     * Fails requests that can no longer get a response.
     * @param {Error} error
     * @param {(pending: Pending) => boolean} [which]
     */
    fail(error: Error, which?: (pending: Pending) => boolean): void;
}
export type RequestOptions = {
    /**
     * milliseconds; 0 is no limit
     */
    timeout?: number | undefined;
    /**
     * aborts the request
     */
    signal?: AbortSignal | undefined;
    onProgress?: ((progress: {
        progress: number;
        status?: string;
        details?: any;
    }) => void) | undefined;
    /**
     * notifications of this request, including progress
     */
    onNotification?: ((topic: string, data: any) => void) | undefined;
    /**
     * whether the call waits or fails while there is no connection
     */
    queue?: "fail" | "wait" | undefined;
    /**
     * can safely run twice, so it may be resent in a new session
     */
    idempotent?: boolean | undefined;
    /**
     * the current span, as W3C Trace Context writes it: the server continues its trace
     */
    traceparent?: string | undefined;
    /**
     * what other systems have added to the trace
     */
    tracestate?: string | undefined;
    /**
     * the recipient, if it is not the server: `true` or an object
     */
    peer?: unknown;
};
/** A pending request. */
declare class Pending {
    /**
     * @param {RequestOptions & { timeout: number, onResponse?: (data: any) => void }} options
     * @param {() => void} remove
     */
    constructor(options: RequestOptions & {
        timeout: number;
        onResponse?: (data: any) => void;
    }, remove: () => void);
    options: RequestOptions & {
        timeout: number;
        onResponse?: (data: any) => void;
    };
    /** It was sent to the server. */
    sent: boolean;
    /** The socket that it was sent over. @type {any} */
    socket: any;
    /** The server deduplicates it by id. @internal */
    tracked: boolean;
    /** Queues it for the next connection. @type {(() => void) | null} */
    retry: (() => void) | null;
    /** The message, sent or queued. @type {any} */
    message: any;
    /** The frame, as it was sent. @type {any} */
    frame: any;
    /** @type {(error: Error | null, data?: unknown) => void} */
    settle: (error: Error | null, data?: unknown) => void;
    /** @type {Promise<any>} */
    promise: Promise<any>;
}
export {};
