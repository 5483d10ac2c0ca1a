/** Maximum number of queued publications; beyond it the oldest are dropped. */
const QUEUE_MAX = 1_000;

/** The publications of a subscription, queued for async iteration. Only one iterator can be active. */
export class Iteration {
  /** @param {import('./subscriptions.js').Subscription} subscription */
  constructor(subscription) {
    this.subscription = subscription;
    /** @type {{ publication: import('./subscriptions.js').Publication, done: () => void }[]} */
    this.queue = [];
    /** Dropped publications that are not reported yet. */
    this.dropped = 0;
    /** An iterator is active. @private */
    this.iterating = false;
    this.wake = () => {};
  }

  /**
   * @param {import('./subscriptions.js').Publication} publication
   * @param {() => void} done called when the publication was handled
   */
  add(publication, done) {
    if (this.queue.length >= QUEUE_MAX) {
      this.queue.shift()?.done();
      this.dropped += 1;
    }
    this.queue.push({ publication, done });
    this.wake();
  }

  /**
   * A generator processes concurrent `next()` calls in order. `return()` also ends a pending one.
   * @returns {AsyncIterableIterator<import('./subscriptions.js').Publication>}
   * @internal
   */
  iterate() {
    let closed = false;
    const iterator = this.generate(() => closed);
    const close = iterator.return.bind(iterator);
    iterator.return = (value) => {
      closed = true;
      this.wake();
      return close(value);
    };
    return iterator;
  }

  /**
   * @param {() => boolean} isClosed
   * @returns {AsyncGenerator<import('./subscriptions.js').Publication, any, any>}
   */
  async *generate(isClosed) {
    if (this.iterating) throw new TypeError('already iterating');
    this.iterating = true;
    try {
      for (;;) {
        const next = this.queue.shift();
        if (next) {
          if (this.dropped) this.subscription.reportGap('slow', this.dropped);
          this.dropped = 0;
          try {
            yield next.publication;
          } finally {
            // The consumer has requested the next one, or has stopped: this one was handled.
            next.done();
          }
        } else if (isClosed()) return;
        else if (this.subscription.state !== 'unsubscribed') await new Promise((resolve) => (this.wake = () => resolve(null)));
        else if (this.subscription.error) throw this.subscription.error;
        else return;
      }
    } finally {
      // Queued publications remain for the next iterator.
      this.iterating = false;
    }
  }
}
