import { StarlingError } from './errors.js';
import { failureOf } from './message.js';
import { isMethod, isReserved } from './topics.js';

/**
 * The context of a call from the server.
 * @typedef {object} CallContext
 * @property {string} requestId
 * @property {string} method
 * @property {any} caller who the server calls for, if not for itself
 * @property {string} [traceparent] the span that it is called by, and
 * @property {string} [tracestate] its state: pass both on with requests that it causes
 * @property {AbortSignal} signal aborted when the response can no longer be delivered: the session is lost, or the server
 *   that has called a service has restarted
 * @property {(topic: string, data?: unknown) => void} notify sends a notification that belongs to the call
 * @property {(percent: number, status?: string, details?: unknown) => void} progress
 */

/** @typedef {(payload: any, context: CallContext) => unknown} Handler */

/** Methods that the server can call. */
export class Methods {
  constructor() {
    /** @type {Map<string, Handler>} */
    this.handlers = new Map();
  }

  /**
   * @param {string} name
   * @param {Handler} handler
   * @returns {() => void} removes the method
   */
  add(name, handler) {
    if (!isMethod(name)) throw new TypeError(`"${name}" is not a method name: write namespace:action`);
    if (isReserved(name)) throw new TypeError(`the namespace of "${name}" is reserved`);
    if (this.handlers.has(name)) throw new TypeError(`the method ${name} already exists`);
    this.handlers.set(name, handler);
    return () => void this.handlers.delete(name);
  }

  /**
   * Runs a call and returns the response. Errors with a code are sent to the caller, the contents of others are not.
   * @param {import('./message.js').Request} request
   * @param {(message: import('./message.js').Notification) => void} send
   * @param {AbortSignal} signal
   * @param {(error: unknown) => void} report
   * @returns {Promise<import('./message.js').Response>}
   */
  async call(request, send, signal, report) {
    const { type, id, method, payload, peer: caller, ...trace } = request;
    // Only a request of another client is answered to a peer. The call of a service is one of the server.
    const peer = /** @type {any} */ (caller)?.source && caller;
    const answer = (/** @type {{ data?: unknown, error?: import('./message.js').Failure }} */ result) =>
      /** @type {import('./message.js').Response} */ ({ type: 'response', id, ...result, peer });
    const handler = this.handlers.get(method);
    if (!handler) return answer({ error: { code: 'METHOD_NOT_FOUND', message: `Method ${method} not found` } });
    let done = false;
    const notify = (/** @type {string} */ topic, /** @type {unknown} */ data, progress = false) => {
      if (done) throw new StarlingError('REQUEST_CANCELLED', 'already answered');
      send({ type: 'notification', id, topic, data, progress, peer });
    };
    try {
      const data = await handler(payload, {
        requestId: id,
        method,
        caller,
        ...trace,
        signal,
        notify: (topic, value) => notify(topic, value),
        progress(percent, status, details) {
          const progress = Math.min(100, Math.max(0, Number(percent) || 0));
          notify('progress', { type: 'progress', progress, status, details }, true);
        },
      });
      return answer({ data });
    } catch (error) {
      const failure = failureOf(error);
      if (!failure) report(error);
      return answer({ error: failure ?? { code: 'METHOD_ERROR', message: 'Method execution failed' } });
    } finally {
      done = true;
    }
  }
}
