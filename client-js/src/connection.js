import { Backoff } from './backoff.js';
import { CLOSE_CODES } from './close-codes.js';
import { ConnectionError } from './errors.js';
import { raceAddresses } from './move.js';

/** @typedef {'disconnected' | 'connecting' | 'connected'} State */

/**
 * @typedef {object} Handlers
 * @property {() => { url: string, protocols: string[] }} handshake returns the address and subprotocols for a new socket
 * @property {() => void} opened the socket is open; the client calls `ready()` once it can be used
 * @property {() => void} ready application messages can be sent
 * @property {(data: string | ArrayBuffer) => void} frame a frame was received
 * @property {(event: { code: number, reason: string, error: ConnectionError, retryInMs: number | null }) => void} closed
 *   the connection was lost or an attempt failed; `retryInMs` is null if the client does not reconnect
 * @property {(code: number) => boolean} replaceSession whether to continue with a new session after a final close code
 * @property {(state: State) => void} state the new state
 */

/** A connection that lasted this long resets the backoff. */
const STABLE_MS = 5_000;

/** Uses one socket at a time, detects lost connections and reconnects with backoff. */
export class Connection {
  /**
   * @param {string | URL | (string | URL)[]} url one address, or those of all nodes of a cluster
   * @param {import('./options.js').Options} options
   * @param {Handlers} handlers
   */
  constructor(url, options, handlers) {
    this.urls = [url].flat().map((one) => socketUrl(String(one)));
    if (!this.urls.length) throw new TypeError('no address');
    /** Which of them is in use. */
    this.turn = 0;
    /** How many of them have refused this client in a row. @private */
    this.refusals = 0;
    /** What the server is known by, in whatever order its addresses are. */
    this.url = [...this.urls].sort()[0];
    this.options = options;
    this.handlers = handlers;
    this.backoff = new Backoff(options);
    /** @type {State} */
    this.state = 'disconnected';
    /** The delays of the next attempts, in ms, if the server has requested them. @type {number[]} @internal */
    this.delays = [];
    /** @type {any} */
    this.socket = null;
    /** The socket before the last move. It is closed once the session is resumed. @type {any} @private */
    this.former = null;
    /** Set during a move, and while a socket opens. @type {ReturnType<typeof raceAddresses> | null} @private */
    this.cancelMove = null;
    /** @private */
    this.openedAt = 0;
    /** @type {any} */
    this.timer = null;
    /** @type {Attempt | null} */
    this.attempt = null;
  }

  /** The address in use. */
  get address() {
    return this.urls[this.turn];
  }

  /** @returns {Promise<void>} resolves once connected, rejects if the client stops trying */
  connect() {
    if (this.state === 'connected') return Promise.resolve();
    if (this.attempt) return this.attempt.promise;
    const { promise } = (this.attempt = createAttempt());
    this.setState('connecting');
    // A listener may have disconnected.
    if (this.attempt?.promise === promise) this.open();
    return promise;
  }

  /**
   * @param {number} code
   * @param {string} reason
   */
  disconnect(code, reason) {
    clearTimeout(this.timer);
    const socket = this.release();
    if (this.state === 'disconnected') return;
    try {
      // Throws for close codes that applications may not use.
      socket?.close(code, reason);
    } finally {
      this.stop(new ConnectionError('the client disconnected', { closeCode: code, reason }), code, reason);
    }
  }

  /** @param {string | Uint8Array | ArrayBuffer} data */
  send(data) {
    this.socket.send(data);
  }

  /**
   * Drops the socket, and reconnects as after a lost connection.
   * @param {number} [code]
   * @param {string} [reason]
   */
  drop(code = 4009, reason = 'heartbeat timeout') {
    this.release()?.close(code, reason);
    this.reconnect(1006, reason);
  }

  /**
   * Make before break: opens a socket to another address while the current one still works or opens, and then changes to it.
   * @param {string[]} protocols
   * @param {import('./move.js').Advice} advice
   */
  move(protocols, advice) {
    // The server may ask again, with other advice.
    this.cancelMove?.();
    this.cancelMove = raceAddresses(this, protocols, advice, (next, turn) => this.changeTo(next, turn));
  }

  /** @param {any} next the first open socket of a move @param {number} turn its address @private */
  changeTo(next, turn) {
    // A socket that has lost the race before it was open has no session to keep.
    if (this.state === 'connected') this.former = this.release();
    else this.release()?.close(1000);
    this.delays = [0];
    this.reconnect(1012, 'moved');
    this.turn = turn;
    this.retryNow(next);
    // A listener may have disconnected.
    if (this.socket === next) this.handlers.opened();
    else next.close(1000);
  }

  /** @param {any} [socket] one that is open already */
  open(socket) {
    this.timer = setTimeout(() => {
      this.release()?.close();
      this.reconnect(1006, 'connection timeout');
    }, this.options.connectTimeout);
    const { timer } = this;
    try {
      const { url, protocols } = this.handlers.handshake();
      // A listener may have disconnected.
      if (this.state !== 'connecting' || this.timer !== timer) return clearTimeout(timer);
      // The machine of a node may be dead. Without the extensions, the token is part of one address.
      if (!socket && this.urls[1] && this.options.reconnect && this.options.extensions) this.move(protocols, {});
      socket ??= new this.options.WebSocket(url, protocols);
    } catch (error) {
      clearTimeout(this.timer);
      this.release();
      if ((this.refusals += 1) < this.urls.length) return this.reconnect(1006, /** @type {Error} */ (error).message);
      return this.stop(new ConnectionError(`cannot connect to ${this.address}: ${/** @type {Error} */ (error).message}`), 1006, '');
    }
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => {
      this.cancelMove?.();
      this.handlers.opened();
    };
    socket.onmessage = (/** @type {MessageEvent} */ event) => this.handlers.frame(event.data);
    socket.onclose = (/** @type {CloseEvent} */ event) => {
      clearTimeout(this.timer);
      this.release();
      this.reconnect(event.code, event.reason);
    };
    // A close event with more details follows.
    socket.onerror = () => {};
    this.socket = socket;
  }

  /** Marks the connection as ready for application messages. */
  ready() {
    if (this.state !== 'connecting' || !this.socket) return;
    clearTimeout(this.timer);
    this.openedAt = performance.now();
    this.refusals = 0;
    this.delays = [];
    this.former?.close();
    const { socket, attempt } = this;
    this.attempt = null;
    this.state = 'connected';
    // Queued messages are sent before those of listeners.
    this.handlers.ready();
    // A listener may have disconnected.
    if (this.socket === socket) this.handlers.state('connected');
    if (this.socket === socket) attempt?.resolve();
    else attempt?.reject(new ConnectionError('the client disconnected'));
  }

  /**
   * Retries now instead of after the backoff delay.
   * @param {any} [socket] one that is open already
   * @internal
   */
  retryNow(socket) {
    if (this.state !== 'connecting' || this.socket) return;
    clearTimeout(this.timer);
    this.open(socket);
  }

  /** Detaches the socket, so that its late events are ignored, and ends its move. @internal */
  release() {
    const socket = this.socket;
    if (socket) socket.onopen = socket.onmessage = socket.onclose = null;
    this.socket = null;
    const fallback = this.cancelMove?.();
    this.cancelMove = null;
    // `reconnect` advances the turn by one.
    if (fallback !== undefined) this.turn = (fallback || this.urls.length) - 1;
    return socket;
  }

  /**
   * @param {number} code
   * @param {string} reason
   */
  reconnect(code, reason) {
    const message = `the connection was lost (${code}${reason ? ` ${reason}` : ''})`;
    const error = new ConnectionError(message, { closeCode: code, reason });
    const final = CLOSE_CODES[code]?.reconnect === false && !this.handlers.replaceSession(code);
    if (final) this.refusals += 1;
    // One that refuses before it has said anything is no reason not to try the others.
    if (!this.options.reconnect || (final && (this.openedAt || this.refusals >= this.urls.length))) return this.stop(error, code, reason);
    this.turn = (this.turn + 1) % this.urls.length;
    // If a server accepts connections and closes them at once, the backoff continues.
    if (this.openedAt && performance.now() - this.openedAt > STABLE_MS) this.backoff.reset();
    this.openedAt = 0;
    const retryInMs = this.delays.pop() ?? this.backoff.next();
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.open(), retryInMs);
    this.attempt ??= createAttempt();
    this.setState('connecting');
    this.handlers.closed({ code, reason, error, retryInMs });
  }

  /**
   * Stops reconnecting.
   * @param {ConnectionError} error
   * @param {number} code
   * @param {string} reason
   */
  stop(error, code, reason) {
    // A listener may call `connect()`, which starts a new attempt.
    const { attempt } = this;
    this.attempt = null;
    this.former?.close();
    this.setState('disconnected');
    this.handlers.closed({ code, reason, error, retryInMs: null });
    attempt?.reject(error);
  }

  /** @param {State} state @private */
  setState(state) {
    if (state === this.state) return;
    this.state = state;
    this.handlers.state(state);
  }
}

/**
 * Resolves an address relative to the page, and `http:` to `ws:`.
 * @param {string} url
 */
function socketUrl(url) {
  if (/^wss?:/i.test(url)) return url;
  try {
    const { href } = new URL(url, /** @type {any} */ (globalThis).location?.href);
    if (/^http/.test(href)) return href.replace('http', 'ws');
  } catch {
    // Outside a page, an address must be complete.
  }
  throw new TypeError(`"${url}" is not the address of a server, such as "ws://127.0.0.1:8080/ws"`);
}

/** @typedef {{ promise: Promise<void>, resolve: () => void, reject: (error: Error) => void }} Attempt */

/** @returns {Attempt} its rejection may stay unhandled */
function createAttempt() {
  /** @type {any} */
  const attempt = {};
  attempt.promise = new Promise((resolve, reject) => Object.assign(attempt, { resolve, reject }));
  attempt.promise.catch(() => {});
  return attempt;
}
