/**
 * A value with changes that the server has not confirmed yet.
 *
 * ```js
 * const likes = new Optimistic([]);
 * likes.subscribe((users) => show(users.length));
 * client.subscribe('post:likes', (users) => likes.confirm(users));
 * await likes.apply((users) => [...new Set([...users, me])], () => client.request('post:like', { id }));
 * ```
 *
 * Changes should be idempotent, like this one. A publication can arrive before the answer, and the change is then applied to
 * a value that has it already: `count + 1` would show one too many until the answer comes. A value that arrives before the
 * answer is taken to include the change, so the server must publish each change to its author too (no `echo: false`).
 * @template Value
 */
export class Optimistic<Value> {
    /** @param {Value} initial */
    constructor(initial: Value);
    /** What the server has. */
    confirmed: Value;
    /** Changes without an answer, the oldest first. @type {Set<(value: Value) => Value>} */
    pending: Set<(value: Value) => Value>;
    /** How often the server has sent its value. */
    updates: number;
    /** @type {Emitter<{ change: Value }>} */
    events: Emitter<{
        change: Value;
    }>;
    /** What to show: the confirmed value with all pending changes. */
    get value(): Value;
    /**
     * Calls a listener with the value, at once and after each change.
     * @param {(value: Value) => void} listener
     * @returns {() => void} removes the listener
     */
    subscribe(listener: (value: Value) => void): () => void;
    /**
     * Sets the value of the server, for example when it publishes one. Pending changes stay on top of it.
     * @param {Value} value
     */
    confirm(value: Value): void;
    /**
     * Shows a change, and takes it back if the request fails.
     * @template Answer
     * @param {(value: Value) => Value} change returns a new value. It may be called several times
     * @param {() => Promise<Answer>} request
     * @returns {Promise<Answer>} that of the request
     */
    apply<Answer>(change: (value: Value) => Value, request: () => Promise<Answer>): Promise<Answer>;
}
import { Emitter } from './emitter.js';
