/** The publications of a subscription, queued for async iteration. Only one iterator can be active. */
export class Iteration {
    /** @param {import('./subscriptions.js').Subscription} subscription */
    constructor(subscription: import("./subscriptions.js").Subscription);
    subscription: import("./subscriptions.js").Subscription;
    /** @type {{ publication: import('./subscriptions.js').Publication, done: () => void }[]} */
    queue: {
        publication: import("./subscriptions.js").Publication;
        done: () => void;
    }[];
    /** Dropped publications that are not reported yet. */
    dropped: number;
    /** An iterator is active. @private */
    private iterating;
    wake: () => void;
    /**
     * @param {import('./subscriptions.js').Publication} publication
     * @param {() => void} done called when the publication was handled
     */
    add(publication: import("./subscriptions.js").Publication, done: () => void): void;
    /**
     * A generator processes concurrent `next()` calls in order. `return()` also ends a pending one.
     * @returns {AsyncIterableIterator<import('./subscriptions.js').Publication>}
     * @internal
     */
    iterate(): AsyncIterableIterator<import("./subscriptions.js").Publication>;
    /**
     * @param {() => boolean} isClosed
     * @returns {AsyncGenerator<import('./subscriptions.js').Publication, any, any>}
     */
    generate(isClosed: () => boolean): AsyncGenerator<import("./subscriptions.js").Publication, any, any>;
}
