/** The members of a topic, kept up to date. */
export class Members {
    /** @param {import('./subscriptions.js').Subscription} subscription with the option `presence`, to a topic whose namespace has `join_leave` */
    constructor(subscription: import("./subscriptions.js").Subscription);
    subscription: import("./subscriptions.js").Subscription;
    /** By name, or by session id without a name. @type {Map<string, TopicMember>} */
    members: Map<string, TopicMember>;
    /** @type {Emitter<MembersEvents>} */
    events: Emitter<MembersEvents>;
    /** The number of the last difference that `members` includes; null until loaded. @type {number | null} */
    version: number | null;
    /** The differences that have arrived while the members are loaded; null at other times. @type {Presence[] | null} */
    waiting: Presence[] | null;
    ended: boolean;
    /** Stops following the members. */
    end: () => void;
    /** The members, sorted by name. @returns {TopicMember[]} */
    get list(): TopicMember[];
    /**
     * Calls a listener with the list after each `change`, with each member that has come (`join`) or gone (`leave`), or with
     * the `error` if the members cannot be loaded; one that is `retryable` is tried again.
     * @template {keyof MembersEvents} Name
     * @param {Name} name
     * @param {(event: MembersEvents[Name]) => void} listener
     * @returns {() => void} removes the listener
     */
    on<Name extends keyof MembersEvents>(name: Name, listener: (event: MembersEvents[Name]) => void): () => void;
    /** @param {Presence} difference */
    handleDifference(difference: Presence): undefined;
    /**
     * Applies the next difference. Returns false if it has no names, or one was missed.
     * @param {Presence} difference
     * @param {Map<string, TopicMember>} members
     */
    apply({ joined, left, truncated, version }: Presence, members: Map<string, TopicMember>): boolean;
    /** @param {Map<string, TopicMember>} members */
    show(members: Map<string, TopicMember>): void;
    load(): Promise<void>;
    /** Loads and shows the members, with the differences that arrive meanwhile. Returns whether all of those could be applied. */
    loadOnce(): Promise<boolean>;
}
/**
 * A user, or a session without a user; `about` is what it says about itself.
 */
export type TopicMember = {
    user?: string;
    session?: string;
    about?: any;
};
/**
 * A user, or a session without a user; `about` is what it says about itself.
 */
export type Presence = import("./subscriptions.js").Presence;
/**
 * A user, or a session without a user; `about` is what it says about itself.
 */
export type MembersEvents = {
    change: TopicMember[];
    join: TopicMember;
    leave: TopicMember;
    error: Error;
};
import { Emitter } from './emitter.js';
