import { CancelledError, RequestError, StarlingError, TimeoutError } from './errors.js';
import { guarded } from './emitter.js';

/**
 * @typedef {object} RequestOptions
 * @property {number} [timeout] milliseconds; 0 is no limit
 * @property {AbortSignal} [signal] aborts the request
 * @property {(progress: { progress: number, status?: string, details?: any }) => void} [onProgress]
 * @property {(topic: string, data: any) => void} [onNotification] notifications of this request, including progress
 * @property {'wait' | 'fail'} [queue] whether the call waits or fails while there is no connection
 * @property {boolean} [idempotent] can safely run twice, so it may be resent in a new session
 * @property {string} [traceparent] the current span, as W3C Trace Context writes it: the server continues its trace
 * @property {string} [tracestate] what other systems have added to the trace
 * @property {unknown} [peer] the recipient, if it is not the server: `true` or an object
 */

/** Pending requests by id. */
export class Requests {
  constructor() {
    /** @type {Map<string, Pending>} */
    this.pending = new Map();
  }

  /**
   * @param {string} id
   * @param {RequestOptions & { timeout: number, onResponse?: (data: any) => void }} options `onResponse` is called in order with all other messages
   * @returns {Pending}
   */
  add(id, options) {
    const pending = new Pending(options, () => this.pending.delete(id));
    this.pending.set(id, pending);
    return pending;
  }

  /**
   * @param {import('./message.js').Response} response
   * @returns {boolean} whether the request was pending
   * @internal
   */
  handleResponse(response) {
    const pending = this.pending.get(response.id);
    const { error } = response;
    // Refused because the server is shutting down: it has not run, and the next server can take it.
    if (error?.code === 'SERVER_DRAINING' && pending?.retry) pending.retry();
    else if (error) pending?.settle(new RequestError(error.code, error.message, error.details, response.id));
    else {
      pending?.options.onResponse?.(response.data);
      pending?.settle(null, response.data);
    }
    return Boolean(pending);
  }

  /**
   * @param {import('./message.js').Notification} notification
   * @returns {boolean} whether it belongs to a pending request
   * @internal
   */
  handleNotification({ id, topic, data, progress }) {
    const pending = id && this.pending.get(id);
    if (!pending) return false;
    const { onProgress, onNotification } = pending.options;
    if (onNotification) guarded(() => onNotification(topic, data));
    if (progress && onProgress) guarded(() => onProgress(/** @type {any} */ (data)));
    return true;
  }

  /**
   * Fails requests that can no longer get a response.
   * @param {Error} error
   * @param {(pending: Pending) => boolean} [which]
   */
  fail(error, which = () => true) {
    for (const pending of [...this.pending.values()]) if (which(pending)) pending.settle(error);
  }
}

/** The longest delay of a timer in ms, 24 days. Beyond it there is no timeout. */
const TIMER_MAX = 0x7fffffff;

/** A pending request. */
class Pending {
  /**
   * @param {RequestOptions & { timeout: number, onResponse?: (data: any) => void }} options
   * @param {() => void} remove
   */
  constructor(options, remove) {
    this.options = options;
    /** It was sent to the server. */
    this.sent = false;
    /** The socket that it was sent over. @type {any} */
    this.socket = null;
    /** The server deduplicates it by id. @internal */
    this.tracked = false;
    /** Queues it for the next connection. @type {(() => void) | null} */
    this.retry = null;
    /** The message, sent or queued. @type {any} */
    this.message = null;
    /** The frame, as it was sent. @type {any} */
    this.frame = null;
    /** @type {(error: Error | null, data?: unknown) => void} */
    this.settle = () => {};
    /** @type {Promise<any>} */
    this.promise = new Promise((resolve, reject) => {
      const { timeout, signal } = options;
      const timer = timeout > 0 && timeout <= TIMER_MAX ? setTimeout(() => this.settle(new TimeoutError(timeout)), timeout) : undefined;
      const abort = () => this.settle(signal?.reason instanceof StarlingError ? signal.reason : new CancelledError());
      this.settle = (error, data) => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', abort);
        remove();
        if (error) reject(error);
        else resolve(data);
      };
      signal?.addEventListener('abort', abort);
    });
  }
}
