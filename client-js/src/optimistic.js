// Optimistic updates: a page shows a change at once, and takes it back if the server refuses it.
import { Emitter } from './emitter.js';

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
export class Optimistic {
  /** @param {Value} initial */
  constructor(initial) {
    /** What the server has. */
    this.confirmed = initial;
    /** Changes without an answer, the oldest first. @type {Set<(value: Value) => Value>} */
    this.pending = new Set();
    /** How often the server has sent its value. */
    this.updates = 0;
    /** @type {Emitter<{ change: Value }>} */
    this.events = new Emitter();
  }

  /** What to show: the confirmed value with all pending changes. */
  get value() {
    return [...this.pending].reduce((value, change) => change(value), this.confirmed);
  }

  /**
   * Calls a listener with the value, at once and after each change.
   * @param {(value: Value) => void} listener
   * @returns {() => void} removes the listener
   */
  subscribe(listener) {
    const off = this.events.on('change', listener);
    listener(this.value);
    return off;
  }

  /**
   * Sets the value of the server, for example when it publishes one. Pending changes stay on top of it.
   * @param {Value} value
   */
  confirm(value) {
    this.updates += 1;
    this.confirmed = value;
    this.events.emit('change', this.value);
  }

  /**
   * Shows a change, and takes it back if the request fails.
   * @template Answer
   * @param {(value: Value) => Value} change returns a new value. It may be called several times
   * @param {() => Promise<Answer>} request
   * @returns {Promise<Answer>} that of the request
   */
  async apply(change, request) {
    // Distinct, even if the same function is applied twice.
    const own = (/** @type {Value} */ value) => change(value);
    const { updates } = this;
    this.pending.add(own);
    try {
      this.events.emit('change', this.value);
      const answer = await request();
      // Unless the server has sent its value since, which includes the change.
      if (updates === this.updates) this.confirmed = own(this.confirmed);
      return answer;
    } finally {
      this.pending.delete(own);
      this.events.emit('change', this.value);
    }
  }
}
