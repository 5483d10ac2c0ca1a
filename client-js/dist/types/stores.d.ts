export function topicStore(client: Starling, topic: string): Store<TopicState>;
export function keyStore(client: Starling, key: string): KeyStore;
export function jobStore(client: Starling, id: string): Store<JobState>;
export function connectionStore(client: Starling): Store<import("./connection.js").State>;
/**
 * A value from the server. It is followed while somebody has subscribed to it.
 * @template Value
 */
export class Store<Value> {
    /**
     * @param {Starling} client
     * @param {Value} initial
     */
    constructor(client: Starling, initial: Value);
    client: import("./index.js").Starling<any, any>;
    initial: Value;
    value: Value;
    /** @type {Set<(value: Value) => void>} */
    listeners: Set<(value: Value) => void>;
    /** @type {(() => void) | null} */
    stop: (() => void) | null;
    /** It could not be followed. The next connection, or a change of permissions, tries again. */
    failed: boolean;
    /** Permissions have changed since it began to follow. */
    hasNewPermissions: boolean;
    /** Consecutive temporary errors. */
    failures: number;
    /** Follows the value from the beginning. */
    restart: () => void;
    /**
     * Calls a listener with the value, at once and after each change.
     * @param {(value: Value) => void} listener
     * @returns {() => void} removes the listener
     */
    subscribe(listener: (value: Value) => void): () => void;
    start(): () => void;
    /**
     * Notes that the value could not be followed.
     * @param {any} error
     */
    fail(error: any): void;
    /** Forgets the value, and loads it again. */
    reset(): void;
    /**
     * Restarts later if the error is temporary: no reconnect may follow.
     * @param {any} error
     * @returns {ReturnType<typeof setTimeout> | undefined}
     */
    retryAfter(error: any): ReturnType<typeof setTimeout> | undefined;
    /** @param {Value} value */
    show(value: Value): void;
    /**
     * Follows the value, and returns a function that ends this.
     * @param {Starling} _
     * @returns {() => void}
     */
    follow(_: Starling): () => void;
}
/** @extends {Store<any>} */
export class KeyStore extends Store<any> {
    /**
     * @param {Starling} client
     * @param {string} key
     */
    constructor(client: Starling, key: string);
    key: string;
    /** @type {import('./kv.js').KeyWatch | null} */
    watch: import("./kv.js").KeyWatch | null;
    /** Changes of this page that the server has not confirmed. */
    pending: number;
    /** The version of the last confirmed change of this page. Earlier ones are outdated. */
    version: number;
    /** Shows the stored value, unless this page has changed it since. */
    showStored(): void;
    /** @param {unknown} value */
    set(value: unknown): Promise<void>;
}
export type Starling = import("./index.js").Starling;
/**
 * What the store of a topic has: the latest 100 publications, the oldest first, and who is there if the topic has presence.
 */
export type TopicState = {
    publications: import("./subscriptions.js").Publication[];
    members: import("./presence.js").TopicMember[];
    error: Error | null;
};
/**
 * What the store of a topic has: the latest 100 publications, the oldest first, and who is there if the topic has presence.
 */
export type JobState = {
    status: import("./jobs.js").JobStatus | null;
    progress: import("./jobs.js").JobProgress | null;
    result: any;
    error: Error | null;
};
