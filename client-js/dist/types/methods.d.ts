/**
 * The context of a call from the server.
 * @typedef {object} CallContext
 * @property {string} requestId
 * @property {string} method
 * @property {any} caller who the server calls for, if not for itself
 * @property {string} [traceparent] the span that it is called by, and
 * @property {string} [tracestate] its state: pass both on with requests that it causes
 * @property {AbortSignal} signal aborted when the response can no longer be delivered: the session is lost, or the server
 *   that has called a service has restarted
 * @property {(topic: string, data?: unknown) => void} notify sends a notification that belongs to the call
 * @property {(percent: number, status?: string, details?: unknown) => void} progress
 */
/** @typedef {(payload: any, context: CallContext) => unknown} Handler */
/** Methods that the server can call. */
export class Methods {
    /** @type {Map<string, Handler>} */
    handlers: Map<string, Handler>;
    /**
     * @param {string} name
     * @param {Handler} handler
     * @returns {() => void} removes the method
     */
    add(name: string, handler: Handler): () => void;
    /**
     * Runs a call and returns the response. Errors with a code are sent to the caller, the contents of others are not.
     * @param {import('./message.js').Request} request
     * @param {(message: import('./message.js').Notification) => void} send
     * @param {AbortSignal} signal
     * @param {(error: unknown) => void} report
     * @returns {Promise<import('./message.js').Response>}
     */
    call(request: import("./message.js").Request, send: (message: import("./message.js").Notification) => void, signal: AbortSignal, report: (error: unknown) => void): Promise<import("./message.js").Response>;
}
/**
 * The context of a call from the server.
 */
export type CallContext = {
    requestId: string;
    method: string;
    /**
     * who the server calls for, if not for itself
     */
    caller: any;
    /**
     * the span that it is called by, and
     */
    traceparent?: string | undefined;
    /**
     * its state: pass both on with requests that it causes
     */
    tracestate?: string | undefined;
    /**
     * aborted when the response can no longer be delivered: the session is lost, or the server
     * that has called a service has restarted
     */
    signal: AbortSignal;
    /**
     * sends a notification that belongs to the call
     */
    notify: (topic: string, data?: unknown) => void;
    progress: (percent: number, status?: string, details?: unknown) => void;
};
export type Handler = (payload: any, context: CallContext) => unknown;
