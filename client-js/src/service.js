// Methods that this client provides for everybody. A separate module, because most clients only call methods.
import { Registration } from './registration.js';
import { within } from './within.js';

/** How long `stop()` waits for the server, in ms. Its request waits on. */
const STOP_MS = 30_000;

/**
 * Who calls a provided method.
 * @typedef {object} Caller
 * @property {string} session
 * @property {string | null} name
 * @property {string | null} user the id of the user
 * @property {string[]} roles
 * @property {number} timeoutMs how long the caller still waits
 *
 * @typedef {import('./methods.js').CallContext & { caller: Caller }} ServiceContext
 * @typedef {(payload: any, context: ServiceContext) => unknown} ServiceHandler
 */

/**
 * @typedef {object} ServiceOptions
 * @property {number} [concurrency] how many calls this client takes at the same time, not counting those whose `signal` is
 *   aborted; 16 by default
 * @property {string} [description]
 * @property {boolean} [idempotent] a call may run again on another provider if this one disconnects
 * @property {number} [timeoutMs]
 * @property {object} [schema] the JSON Schema of the payload, which the server checks
 * @property {string} [permission] what callers need
 */

/** By the signal of a session, the one of its calls from the present server. @type {WeakMap<AbortSignal, AbortSignal>} */
const signals = new WeakMap();

/**
 * Returns a signal that is also aborted by a restart or a fail-over: the next server waits for no earlier call.
 * @param {import('./starling.js').Starling} client
 * @param {AbortSignal} session
 */
function untilRestart(client, session) {
  const known = session.aborted ? session : signals.get(session);
  if (known) return known;
  const controller = new AbortController();
  const abort = () => {
    off();
    session.removeEventListener('abort', abort);
    signals.delete(session);
    controller.abort();
  };
  const off = client.events.on('hello', (hello) => hello?.recovery?.restarted && abort());
  session.addEventListener('abort', abort);
  signals.set(session, controller.signal);
  return controller.signal;
}

/**
 * Provides a method for all clients of the server, which passes each call to a provider with a free slot. Needs the permission
 * `service:provide:NAMESPACE`. Registered again by itself after a reconnect.
 * @param {import('./starling.js').Starling} client
 * @param {string} name such as `chat:send`
 * @param {ServiceHandler} handler returns the answer; `context.progress` and `context.notify` reach the caller
 * @param {ServiceOptions} [options]
 * @returns {{ ready: Promise<void>, stop: () => Promise<void> }} `ready` settles once the method is provided, or cannot be
 */
export function serve(client, name, handler, { concurrency, ...method } = {}) {
  const remove = client.methods.add(name, (payload, context) => handler(payload, { ...context, signal: untilRestart(client, context.signal) }));
  const provide = () => client.request('services:provide', { methods: [{ name, ...method }], concurrency }, { idempotent: true });
  const registration = new Registration(/** @type {any} */ (client), provide);
  const { ready } = registration;
  let stopped = false;
  ready.catch((error) => stopped || client.events.emit('error', error) || console.error(`${name} is not provided: ${error.message}`));
  return {
    ready,
    /** Withdraws the method. Running calls are finished. Without a connection, the server learns of it after the next one. */
    async stop() {
      stopped = true;
      registration.stop();
      if (client.state === 'disconnected') return remove();
      const withdrawn = client.request('services:withdraw', { methods: [name] }, { idempotent: true, timeout: 0 }).catch(() => {});
      if (client.state === 'connected') await within(STOP_MS, withdrawn);
      remove();
    },
  };
}
