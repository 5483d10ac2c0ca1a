/** All subscriptions of a client, by topic or pattern. */
export class Subscriptions {
    /** @param {import('./starling.js').Starling} client */
    constructor(client: import("./starling.js").Starling);
    client: import("./index.js").Starling<any, any>;
    /** @type {Map<string, Subscription>} */
    topics: Map<string, Subscription>;
    /**
     * @param {string} topic
     * @param {PublicationHandler | undefined} handler
     * @param {SubscribeOptions} options
     */
    add(topic: string, handler: PublicationHandler | undefined, options: SubscribeOptions): Subscription;
    /** The positions from which the server can resume the subscriptions, also those with a pending request. @internal */
    positions(): {
        [k: string]: string;
    };
    /**
     * Resumes the subscriptions after a reconnect, or starts them again.
     * @param {Record<string, any> | null} result the server's report on each resumed topic; null for a new session
     * @param {boolean} [restarted] whether another process has resumed the session
     */
    connected(result: Record<string, any> | null, restarted?: boolean): void;
    closed(): void;
    /** Reports a gap to each subscription, because it is unknown what was missed. @internal */
    reportGaps(): void;
    /**
     * Unsubscribes on the server. If the request is lost or refused, it is repeated when the server next reports the
     * topic. Never rejects: it is rarely awaited, and an unhandled rejection ends a Node process.
     * @param {string} topic
     * @returns {Promise<void>}
     */
    unsubscribe(topic: string): Promise<void>;
    /**
     * Sends a request that is exempt from the queue limit and is retried after a reconnect.
     * @param {string} method
     * @param {unknown} payload
     * @param {(data: any) => void} [onResponse] called in order with all other messages
     * @param {AbortSignal} [signal]
     */
    request(method: string, payload: unknown, onResponse?: (data: any) => void, signal?: AbortSignal): Promise<any>;
    /**
     * Passes a notification to its subscription.
     * @param {import('./message.js').Notification} message
     * @returns {Promise<unknown>[] | null} promises of handlers that are still running; null if no subscription matches
     */
    handle({ topic, data, published }: import("./message.js").Notification): Promise<unknown>[] | null;
}
/** A subscription that outlives connections: missed publications are replayed, or reported as a gap. */
export class Subscription {
    /**
     * @param {Subscriptions} parent
     * @param {string} topic
     * @param {PublicationHandler | undefined} handler
     * @param {SubscribeOptions} options
     */
    constructor(parent: Subscriptions, topic: string, handler: PublicationHandler | undefined, options: SubscribeOptions);
    /** @internal */
    parent: Subscriptions;
    topic: string;
    matches: RegExp;
    handler: PublicationHandler | undefined;
    options: {
        filter: Record<string, string | string[]> | undefined;
        presence: boolean | undefined;
        about: any;
    };
    /** `subscribing`, `subscribed` or `unsubscribed`. @type {SubscriptionEvents['state']} */
    state: SubscriptionEvents["state"];
    /** The position of the last handled publication; another session can resume from it. @type {string | null} */
    position: string | null;
    /** The position of the last received publication. */
    seen: string | null;
    /** @type {Emitter<SubscriptionEvents>} */
    events: Emitter<SubscriptionEvents>;
    /** Publications that are not handled yet, the oldest first. @type {{ position: string | null, done: boolean }[]} @private */
    private unhandled;
    /** The queue for async iteration. Without a handler, it is filled before the iteration starts. @private */
    private iteration;
    /** The server has confirmed the subscription in this session. @private */
    private isConfirmed;
    /** A subscribe request is pending. @internal */
    subscribing: boolean;
    /** Why publications were lost while the request was pending. @type {string | null} @private */
    private gapReason;
    /** Distinguishes responses to the last request from earlier ones. */
    attempt: number;
    /** Cancels the last request. @type {AbortController | undefined} @private */
    private lastRequest;
    failures: number;
    /** The server has not been sent the current options. @internal */
    optionsChanged: boolean;
    /** The error that ended the subscription. @type {Error | null} */
    error: Error | null;
    /** @type {(error: Error | null) => void} */
    settle: (error: Error | null) => void;
    /** @type {Promise<void>} */
    ready: Promise<void>;
    /**
     * Listens to the events of the subscription: `state`, `gap`, `presence`, `error`.
     * @template {keyof SubscriptionEvents} Name
     * @param {Name} name
     * @param {(event: SubscriptionEvents[Name]) => void} listener
     * @returns {() => void} removes the listener
     */
    on<Name extends keyof SubscriptionEvents>(name: Name, listener: (event: SubscriptionEvents[Name]) => void): () => void;
    /**
     * Publishes on the topic.
     * @param {unknown} data
     * @param {import('./index.js').PublishOptions} [options]
     */
    publish(data: unknown, options?: import("./index.js").PublishOptions): Promise<{
        position: string;
        delivered: number;
    }>;
    /**
     * Returns the last publications, or those since a position.
     * @param {{ since?: string, limit?: number }} [options]
     * @returns {Promise<{ position: string, publications: (Publication & { at: number })[], more?: boolean }>}
     */
    history(options?: {
        since?: string;
        limit?: number;
    }): Promise<{
        position: string;
        publications: (Publication & {
            at: number;
        })[];
        more?: boolean;
    }>;
    /**
     * Returns all members, and the version of the last presence change that is included.
     * @param {{ by?: 'session' | 'user' }} [options]
     * @returns {Promise<{ members: Member[], version: number, sessions: number, users: number, anonymous: number }>}
     */
    members({ by }?: {
        by?: "session" | "user";
    }): Promise<{
        members: Member[];
        version: number;
        sessions: number;
        users: number;
        anonymous: number;
    }>;
    /**
     * Changes what other members learn about this one.
     * @param {any} about any JSON of up to 1 KiB
     */
    describe(about: any): void;
    /** Unsubscribes. Resolves when the server has confirmed or refused it (event `error` of the client), or on disconnect. */
    unsubscribe(): Promise<void>;
    /** @param {SubscriptionEvents['state']} state */
    setState(state: SubscriptionEvents["state"]): void;
    /** Sends the subscribe request. */
    subscribe(): void;
    /** Cancels a pending request: if it were sent again after a restart, it would replace a later one. @private */
    private nextAttempt;
    /**
     * @param {any} error
     * @param {boolean} temporary whether to retry
     * @private
     */
    private handleFailure;
    /** @param {any} result the server's response, in order with the publications @private */
    private subscribed;
    /**
     * Goes on from a position, which publications that are still being handled no longer affect.
     * @param {string | null} position
     * @internal
     */
    restartAt(position: string | null): void;
    /**
     * @param {any} result the server's report on the topic, if it was resumed
     * @param {boolean} isNewSession
     * @param {boolean} restarted
     */
    connected(result: any, isNewSession: boolean, restarted: boolean): void;
    closed(): void;
    /**
     * @param {string} reason
     * @param {number | null} missed
     * @param {string} [topic]
     * @internal
     */
    reportGap(reason: string, missed: number | null, topic?: string): void;
    /**
     * @param {string} topic
     * @param {any} data
     */
    handleEvent(topic: string, data: any): void;
    /**
     * @param {Publication} publication
     * @returns {Promise<unknown>[]} promises of handlers that are still running
     */
    receive(publication: Publication): Promise<unknown>[];
    /**
     * @param {Error} error
     * @param {boolean} requested whether the application has unsubscribed
     */
    end(error: Error, requested: boolean): void;
    /**
     * Iterates over publications as they arrive, until the subscription ends. A publication counts as handled when the
     * next one is requested; queued ones remain for the next iteration.
     * @returns {AsyncIterableIterator<Publication>}
     */
    [Symbol.asyncIterator](): AsyncIterableIterator<Publication>;
}
/**
 * `at` is when it was published, in ms since 1970; `pattern` is that of the subscription, if it has one; `from` is the
 * publisher. The server sets them
 *
 * Missing publications. `reason` is `slow` (the client reads too slowly; `missed` is their number), or why the server
 * could not resume from a position.
 */
export type Publication = {
    data: any;
    topic: string;
    position: string | null;
    at?: number;
    pattern?: string;
    tags: Record<string, string>;
    from?: {
        user?: string;
        session?: string;
    };
};
/**
 * Members who joined and left. With `truncated` there are only counts: call `members()` for names.
 */
export type Gap = {
    topic: string;
    reason: string;
    missed: number | null;
    position: string | null;
};
/**
 * A publication with its metadata.
 */
export type Presence = {
    joined: {
        user?: string;
        session?: string;
        about?: any;
    }[];
    left: {
        user?: string;
        session?: string;
    }[];
    sessions: number;
    users: number;
    anonymous: number;
    version: number;
    truncated?: boolean;
};
/**
 * A publication with its metadata.
 */
export type SubscribeOptions = {
    /**
     * the position of the last publication that you have; later ones are replayed
     */
    since?: string | undefined;
    /**
     * tags that publications must have, filtered by the server
     */
    filter?: Record<string, string | string[]> | undefined;
    /**
     * receive `presence` events when members join or leave
     */
    presence?: boolean | undefined;
    /**
     * what other members learn about this one: any JSON of up to 1 KiB
     */
    about?: any;
    /**
     * publications are missing: reload what you need
     */
    onGap?: ((gap: Gap) => void) | undefined;
};
/**
 * A publication with its metadata.
 */
export type Member = {
    session?: string;
    user?: string;
    sessions?: number;
    since?: number;
    away?: boolean;
    about?: any;
};
/**
 * A publication with its metadata.
 */
export type SubscriptionEvents = {
    state: "subscribing" | "subscribed" | "unsubscribed";
    gap: Gap;
    presence: Presence;
    error: Error;
};
/**
 * A publication with its metadata.
 */
export type PublicationHandler = (data: any, publication: Publication) => unknown;
import { Emitter } from './emitter.js';
