/** Creates and finds universes. */
export class Universes {
    /** @param {import('./starling.js').Starling} client */
    constructor(client: import("./starling.js").Starling);
    client: import("./starling.js").Starling<any, any>;
    /**
     * @param {Record<string, unknown>} [state]
     * @param {{ name?: string, type?: string, metadata?: Record<string, unknown> }} [options]
     * @returns {Promise<Universe>}
     */
    create(state?: Record<string, unknown>, options?: {
        name?: string;
        type?: string;
        metadata?: Record<string, unknown>;
    }): Promise<Universe>;
    /**
     * Returns a universe without asking the server.
     * @param {string} id
     */
    get(id: string): Universe;
    /**
     * Iterates over all universes, in order of creation.
     * @returns {AsyncGenerator<import('./builtin.js').Universe>}
     */
    [Symbol.asyncIterator](): AsyncGenerator<import("./builtin.js").Universe>;
}
/** One universe. Where a state is asked for, a snapshot, a commit, its alias or a tag will do. */
export class Universe {
    /**
     * @param {import('./starling.js').Starling} client
     * @param {string} id
     */
    constructor(client: import("./starling.js").Starling, id: string);
    client: import("./starling.js").Starling<any, any>;
    id: string;
    /**
     * Returns the state.
     * @param {{ at?: string, pointer?: string }} [options] an earlier state; a part of it, as a JSON Pointer
     * @returns {Promise<any>}
     */
    state(options?: {
        at?: string;
        pointer?: string;
    }): Promise<any>;
    /** @param {Record<string, unknown>} changes a JSON Merge Patch: null deletes */
    update(changes: Record<string, unknown>): Promise<any>;
    /** @param {Record<string, unknown>} state the whole new state */
    replace(state: Record<string, unknown>): Promise<any>;
    /**
     * Branches off a copy, which costs the same however large the state is.
     * @param {Record<string, unknown>} [changes] a JSON Merge Patch for the copy
     * @param {{ at?: string, name?: string, type?: string, metadata?: Record<string, unknown> }} [options]
     * @returns {Promise<Universe>}
     */
    fork(changes?: Record<string, unknown>, options?: {
        at?: string;
        name?: string;
        type?: string;
        metadata?: Record<string, unknown>;
    }): Promise<Universe>;
    /**
     * @param {string} message
     * @param {{ author?: string, description?: string, tags?: string[] }} [options]
     */
    commit(message: string, options?: {
        author?: string;
        description?: string;
        tags?: string[];
    }): Promise<any>;
    /**
     * Merges other universes into this one. Conflicts are an error with the code MERGE_CONFLICT and their paths.
     * @param {Universe | Universe[]} sources
     * @param {Omit<Methods['universe:merge']['params'], 'target' | 'sources'>} [options]
     */
    merge(sources: Universe | Universe[], options?: Omit<Methods["universe:merge"]["params"], "target" | "sources">): Promise<any>;
    /**
     * Returns what is different in another state.
     * @param {Universe | string} other
     */
    diff(other: Universe | string): Promise<any>;
    /**
     * Returns the latest commits, the newest first.
     * @param {number} [limit]
     */
    log(limit?: number): Promise<any>;
    /** @param {string} to */
    restore(to: string): Promise<any>;
    /** @param {string} name of the last commit */
    tag(name: string): Promise<any>;
    /** Deletes the universe and its descendants. */
    delete(): Promise<any>;
    /**
     * Follows the operations on this universe. Those during a reconnect are replayed.
     * @param {(operation: { operation: string, result: any, timestamp: number }) => void} listener
     * @param {{ onGap?: () => void }} [options] `onGap` is called if some were missed, as after a restart: read the state again
     * @returns {{ ready: Promise<void>, stop: () => void }} `ready` settles once the server sends them, or refuses to
     */
    onOperation(listener: (operation: {
        operation: string;
        result: any;
        timestamp: number;
    }) => void, { onGap }?: {
        onGap?: () => void;
    }): {
        ready: Promise<void>;
        stop: () => void;
    };
}
export type Methods = import("./builtin.js").BuiltinMethods;
