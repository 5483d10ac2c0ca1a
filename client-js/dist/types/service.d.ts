/**
 * Provides a method for all clients of the server, which passes each call to a provider with a free slot. Needs the permission
 * `service:provide:NAMESPACE`. Registered again by itself after a reconnect.
 * @param {import('./starling.js').Starling} client
 * @param {string} name such as `chat:send`
 * @param {ServiceHandler} handler returns the answer; `context.progress` and `context.notify` reach the caller
 * @param {ServiceOptions} [options]
 * @returns {{ ready: Promise<void>, stop: () => Promise<void> }} `ready` settles once the method is provided, or cannot be
 */
export function serve(client: import("./starling.js").Starling, name: string, handler: ServiceHandler, { concurrency, ...method }?: ServiceOptions): {
    ready: Promise<void>;
    stop: () => Promise<void>;
};
/**
 * Who calls a provided method.
 */
export type Caller = {
    session: string;
    name: string | null;
    /**
     * the id of the user
     */
    user: string | null;
    roles: string[];
    /**
     * how long the caller still waits
     */
    timeoutMs: number;
};
/**
 * Who calls a provided method.
 */
export type ServiceContext = import("./methods.js").CallContext & {
    caller: Caller;
};
/**
 * Who calls a provided method.
 */
export type ServiceHandler = (payload: any, context: ServiceContext) => unknown;
export type ServiceOptions = {
    /**
     * how many calls this client takes at the same time, not counting those whose `signal` is
     * aborted; 16 by default
     */
    concurrency?: number | undefined;
    description?: string | undefined;
    /**
     * a call may run again on another provider if this one disconnects
     */
    idempotent?: boolean | undefined;
    timeoutMs?: number | undefined;
    /**
     * the JSON Schema of the payload, which the server checks
     */
    schema?: object | undefined;
    /**
     * what callers need
     */
    permission?: string | undefined;
};
