/** Reads, changes and watches the keys of the store. */
export class KeyValue {
    /** @param {import('./index.js').Starling} client */
    constructor(client: import("./index.js").Starling);
    client: import("./index.js").Starling<any, any>;
    /**
     * @param {string} key
     * @returns {Promise<any>} the value; undefined if the key does not exist
     */
    get(key: string): Promise<any>;
    /**
     * Returns the value of a key with its version, or null if the key does not exist.
     * @param {string} key
     * @returns {Promise<(Entry & { ttlMs?: number | null, encoding?: Encoding }) | null>}
     */
    entry(key: string): Promise<(Entry & {
        ttlMs?: number | null;
        encoding?: Encoding;
    }) | null>;
    /**
     * @param {string} key
     * @param {unknown} value any JSON
     * @param {SetOptions} [options] `ifVersion` makes it a compare-and-swap; 0 is the version of a missing key
     * @returns {Promise<boolean>} false if a condition did not hold
     */
    set(key: string, value: unknown, options?: SetOptions): Promise<boolean>;
    /**
     * @param {string} key
     * @returns {Promise<boolean>} whether the key existed
     */
    delete(key: string): Promise<boolean>;
    /**
     * Adds to an integer. A missing key counts as 0.
     * @param {string} key
     * @param {number} [by]
     * @returns {Promise<number>} the sum
     */
    increment(key: string, by?: number): Promise<number>;
    /**
     * Changes a value without losing concurrent changes: if there are any, `change` is called again with the new value.
     * A string keeps the encoding of the entry, so text stays text. As with `JSON.parse`, integers above 2^53 are rounded.
     * @param {string} key
     * @param {(value: any) => unknown} change receives undefined for a missing key; if it returns undefined, nothing is written
     * @param {{ encoding?: 'base64' }} [options] for bytes, which then come and go in base64: the server shows those that are
     *   valid UTF-8 as text
     * @returns {Promise<any>} the value after the change
     */
    update(key: string, change: (value: any) => unknown, options?: {
        encoding?: "base64";
    }): Promise<any>;
    /**
     * Applies several operations atomically, if all checks hold. See `kv:commit`.
     * @param {object[]} operations such as `{ op: 'set', key, value }`
     * @param {{ key: string, version: number }[]} [checks]
     */
    commit(operations: object[], checks?: {
        key: string;
        version: number;
    }[]): Promise<any>;
    /**
     * Follows all keys with a prefix.
     * @param {string} [prefix]
     * @returns {KeyWatch}
     */
    watch(prefix?: string): KeyWatch;
    /**
     * Follows one key.
     * @param {string} key
     * @returns {KeyWatch}
     */
    watchKey(key: string): KeyWatch;
}
/**
 * A copy of all keys with a prefix that is kept up to date, also across lost connections and server restarts.
 *
 * Event `change` reports each entry when it is loaded, and then every change in order. If the client was away for longer than the
 * server keeps changes, or its permissions change, it reports the differences. A logout empties it, and ends it with
 * `PERMISSION_DENIED` unless anonymous clients may watch.
 */
export class KeyWatch {
    /**
     * @param {import('./index.js').Starling} client
     * @param {{ prefix: string } | { key: string }} scope the keys to follow
     */
    constructor(client: import("./index.js").Starling, scope: {
        prefix: string;
    } | {
        key: string;
    });
    client: import("./index.js").Starling<any, any>;
    scope: {
        prefix: string;
    } | {
        key: string;
    };
    /** The current entries by key. @type {Map<string, Entry>} */
    entries: Map<string, Entry>;
    /** @type {Emitter<KeyWatchEvents>} */
    events: Emitter<KeyWatchEvents>;
    /** The number of the watch in this session. @type {number | null} */
    number: number | null;
    /** The position to resume from; null until the entries are loaded. @type {string | null} */
    position: string | null;
    /** Changes that arrive while the entries are loaded. @type {any[] | null} */
    buffer: any[] | null;
    /** Whether a rescan waits for the current registration or load. */
    isStale: boolean;
    /** Incremented with each registration or rescan, which replaces the previous one. */
    attempt: number;
    ended: boolean;
    /** Why the server has ended the watch. @type {Error | null} */
    error: Error | null;
    /** @type {(error: Error | null) => void} */
    settle: (error: Error | null) => void;
    /** Resolves when all current entries are loaded. @type {Promise<void>} */
    ready: Promise<void>;
    off: (() => void)[];
    registration: Registration;
    /**
     * Calls a listener for each `change`, for each `message` (the operation `emit` of `kv:commit`), after each `load` of all
     * entries, or at the `end`.
     * @template {keyof KeyWatchEvents} Name
     * @param {Name} name
     * @param {(event: KeyWatchEvents[Name]) => void} listener
     * @returns {() => void} removes the listener
     */
    on<Name extends keyof KeyWatchEvents>(name: Name, listener: (event: KeyWatchEvents[Name]) => void): () => void;
    /**
     * @param {string} key
     * @returns {any} the current value
     */
    get(key: string): any;
    /** Ends the watch. */
    end(): void;
    /**
     * @param {boolean} previous whether the server may still have the previous watch
     * @param {AbortSignal} signal
     */
    register(previous: boolean, signal: AbortSignal): Promise<undefined>;
    /** @param {number | null} number */
    unwatch(number: number | null): void;
    /**
     * @param {any} page the response to `kv:watch`
     * @param {number} attempt
     */
    load(page: any, attempt: number): Promise<void>;
    /**
     * Reads one entry, which may be larger than a page.
     * @param {{ key: string }} entry
     * @param {unknown} refused what it returns if the entry may not be read, or is too large for a message
     * @returns {Promise<any>} null if there is none
     */
    fetch({ key }: {
        key: string;
    }, refused: unknown): Promise<any>;
    /** Loads all entries again while the watch goes on, so that it misses no message, and no loss of a permission. */
    rescan(): Promise<void>;
    /** Replaces the watch by one that begins with all entries. */
    reload(): void;
    /** @param {any} event */
    handleChanges(event: any): undefined;
    /** @param {{ reason: string }} event */
    handleEnded({ reason }: {
        reason: string;
    }): void;
    /**
     * @param {string} key
     * @param {Entry} entry
     */
    set(key: string, entry: Entry): void;
    /**
     * @param {string} key
     * @param {number} version
     */
    delete(key: string, version: number): void;
    /** @param {number} version entries of a later one stay */
    clear(version: number): void;
    /**
     * A new expiry time changes the version of a key, but not its value.
     * @param {string} key
     * @param {number} version
     */
    touch(key: string, version: number): void;
    /** @param {Error | null} error */
    finish(error: Error | null): void;
    /**
     * All entries, then every change. A slow loop skips values that were replaced meanwhile.
     * @returns {AsyncGenerator<KeyChange, void, void>}
     */
    [Symbol.asyncIterator](): AsyncGenerator<KeyChange, void, void>;
}
/**
 * `value` is undefined if the key was deleted, and if the value is too large for a message.
 */
export type Entry = {
    value: any;
    version: number;
};
/**
 * Whether a value is JSON, or a string that stands for text or bytes.
 */
export type KeyChange = {
    key: string;
    value: any;
    deleted: boolean;
};
/**
 * The value of a key, and its version: the revision of the commit that changed it last.
 */
export type Encoding = "json" | "utf8" | "base64";
/**
 * The value of a key, and its version: the revision of the commit that changed it last.
 */
export type SetOptions = {
    ttlMs?: number;
    keepTtl?: boolean;
    ifVersion?: number;
    ifExists?: boolean;
    encoding?: Encoding;
};
/**
 * The value of a key, and its version: the revision of the commit that changed it last.
 */
export type KeyWatchEvents = {
    change: KeyChange;
    message: {
        key: string;
        value: any;
    };
    load: void;
    end: Error | null;
};
import { Emitter } from './emitter.js';
import { Registration } from './registration.js';
