import { ConnectionError, StarlingError } from './errors.js';
import { newId } from './message.js';
import { msUntilRefresh, refreshTimes } from './renewal.js';

/**
 * The stored data from which a session is resumed.
 * @typedef {{ token: string, refreshAt: number, refreshBy?: number, session: string | null, position: number }} SavedSession
 *
 * The result of resuming, in the server's `hello`.
 * @typedef {{ recovered: boolean, replayed: number, position: number, received: number | null, restarted: boolean, reason?: string, topics?: Record<string, any> }} Recovery
 *
 * @typedef {{ message: any, frame: any, id?: string, resent?: boolean }} SentMessage
 */

/** Control messages are neither numbered nor replayed. Publications have positions instead. */
const CONTROL_TOPICS = ['hello', 'connection:recovered', 'system:draining', 'starling:ack', 'starling:resume', 'topic:gap', 'topic:presence', 'auth:expired', 'auth:changed'];

/** Handled messages are acknowledged after this many, or after this delay. */
const ACK_MESSAGES = 64;
const ACK_DELAY_MS = 100;

/** @param {any} message */
const isControl = (message) =>
  message.type === 'notification' && !message.id && !message.peer && (Boolean(message.published) || CONTROL_TOPICS.includes(message.topic));

/**
 * The session, which outlives connections: its token, and the message numbers in both directions.
 *
 * The numbers are not transmitted: a connection preserves the order of messages, so both sides count them.
 */
export class Session {
  /** @param {import('./starling.js').Starling} client */
  constructor(client) {
    this.client = client;
    this.storage = client.options.storage;
    this.key = `helios:${client.connection.url}`;
    /** Distinguishes this client from others with a copy of its token. */
    this.instance = newId();
    /** The session was restored from storage, after a page reload. @private */
    this.restored = false;
    /** The number of the resume request, so that the server can refuse delayed older ones. */
    this.attempt = 0;
    /** @type {SavedSession | null} */
    this.saved = this.load();
    this.restored = Boolean(this.saved);
    /** The number of the last received message. @private */
    this.sequence = 0;
    /** The highest number received so far. Lower ones are duplicates. */
    this.seen = (client.options.extensions && this.saved?.position) || 0;
    /** All messages up to this number have been handled. */
    this.position = this.seen;
    /** The last position that the server was told. @private */
    this.acked = this.seen;
    /** Handled messages after `position`. @type {Set<number>} @private */
    this.handled = new Set();
    /** Incremented when the numbering restarts. @internal */
    this.epoch = 0;
    /** Sent messages that are not acknowledged. Any response acknowledges them, and the heartbeat requests one. @type {SentMessage[]} @private */
    this.unacked = [];
    /** The number of the last sent message. */
    this.sent = 0;
    /** @internal */
    this.recovering = false;
    /** Consecutive failed token requests. */
    this.failures = 0;
    /** The session id. @type {string | null} */
    this.id = this.saved?.session ?? null;
    /** @type {Promise<void> | null} @internal */
    this.refreshing = null;
    /** @type {any} @private */
    this.ackTimer = null;
    /** @type {any} @private */
    this.refreshTimer = null;
  }

  /** The session token. Only the server decides whether it has expired. */
  get token() {
    return this.saved?.token ?? null;
  }

  // Connections

  /**
   * Returns the address and subprotocols for a new socket.
   * @param {string[]} protocols empty for a server without the protocol extensions
   * @returns {{ url: string, protocols: string[] }}
   */
  handshake(protocols) {
    const { token, client } = this;
    const { address: url } = client.connection;
    this.recovering = Boolean(token);
    // Such a client keeps its socket while the leader of a cluster hands over.
    if (protocols.length && client.options.reconnect) protocols.push('helios-starling.move');
    if (!token) return { url, protocols };
    client.events.emit('recovering', { position: this.seen });
    if (protocols.length) return { url, protocols: [...protocols, 'helios-starling.resume'] };
    // Such a server accepts the token only in the URL.
    return { url: withToken(url, token), protocols };
  }

  /**
   * Sends the resume request, or starts a new session.
   * @returns {boolean} whether to wait for the server's `hello` before sending anything else
   */
  opened() {
    if (!this.recovering) this.reset();
    else if (this.client.options.extensions) {
      this.attempt += 1;
      const { token } = this.saved ?? {};
      const topics = this.client.subscriptions?.positions() ?? {};
      const credentials = this.client.account?.credentials();
      // `only` ends all other subscriptions: those of the page before a reload.
      const data = { token, position: this.seen, instance: this.instance, attempt: this.attempt, topics, only: this.restored, ...credentials };
      this.client.write({ type: 'notification', id: null, topic: 'starling:resume', data });
      return true;
    }
    return false;
  }

  /** A server without the protocol extensions has replayed all missed messages. */
  recovered() {
    if (!this.recovering || this.client.options.extensions) return;
    this.recovering = false;
    this.emitRecovered({ same: true, recovered: true, replayed: null });
  }

  /** Starts a new session because there is no token. Unacknowledged messages of the previous one are lost. */
  reset() {
    const lost = this.unacked.splice(0);
    this.sent = 0;
    const previousId = this.id;
    this.id = null;
    this.renumber(0);
    for (const request of [...this.client.requests.pending.values()]) {
      if (!request.sent) continue;
      if (request.options.idempotent && request.retry) request.retry();
      else request.settle(new ConnectionError('the session was lost'));
    }
    if (previousId) this.emitRecovered({ reason: 'expired' });
    this.reportUnconfirmed(lost.map(({ message }) => message));
  }

  /** @param {object} event fields that differ from those of a lost session @private */
  emitRecovered(event) {
    this.client.events.emit('recovered', { session: null, same: false, recovered: false, replayed: 0, reason: null, restarted: false, ...event });
  }

  /**
   * Handles the server's `hello`.
   * @param {string | null} id
   * @param {Recovery} [reported]
   * @internal
   */
  handleHello(id, reported) {
    // The server did not receive the token in time, or does not support resuming.
    const noRecovery = { recovered: false, replayed: 0, position: 0, received: null, restarted: false, reason: 'unheard' };
    const recovery = reported ?? (this.recovering ? noRecovery : undefined);
    const same = Boolean(id && this.saved?.session === id);
    this.recovering = this.restored = false;
    this.id = id;
    if (!same) {
      this.saved = null;
      // Responses to requests of the old session can no longer be delivered.
      this.client.controller.abort();
      this.client.controller = new AbortController();
    }
    this.sequence = recovery?.position ?? 0;
    // After a server crash, the numbering continues from here.
    if (!same || !recovery?.recovered || recovery.received === null) this.renumber(this.sequence);
    if (!recovery) return;
    const lost = this.resend(recovery, same);
    const { recovered, replayed, reason = null, restarted } = recovery;
    this.emitRecovered({ session: id, same, recovered, replayed, reason, restarted });
    this.reportUnconfirmed(lost);
  }

  /** @param {any[]} lost @internal */
  reportUnconfirmed(lost) {
    const notifications = lost.filter(({ type }) => type === 'notification');
    if (notifications.length) this.client.events.emit('unconfirmed', notifications);
  }

  /** @param {number} number @private */
  renumber(number) {
    this.seen = this.position = this.acked = this.sequence = number;
    this.handled.clear();
    // The numbers of messages that are still being handled are now invalid.
    this.epoch += 1;
    this.save();
  }

  /**
   * Resends messages that the server has not received. Responses to received requests follow by themselves, unless
   * they were lost with the session or the server: such requests are resent if that is safe, and otherwise fail.
   * @param {Recovery} recovery
   * @param {boolean} same
   * @returns {any[]} messages that may not have reached the server
   * @private
   */
  resend({ recovered, received, restarted }, same) {
    const countKnown = same && received !== null;
    if (countKnown) this.handleAck(received);
    const unacked = this.unacked.splice(0);
    this.sent = countKnown ? received : 0;
    const { pending } = this.client.requests;
    const unreceived = new Set(countKnown ? unacked.map(({ id }) => id) : []);
    // The same server process is still working on the requests that it has received.
    const isWorking = countKnown && recovered && !restarted;
    // In their original order: these precede the messages that the server has not received.
    for (const [id, request] of [...pending]) {
      const { sent, frame, options } = request;
      // One that has a frame and is not sent was refused by a server that stopped.
      if (unreceived.has(id) || (sent ? isWorking : !(same && frame))) continue;
      // The server deduplicates requests of the session by id, if they were sent while it had a token and are not for
      // another peer.
      if (sent && !(same && request.tracked) && !options.idempotent) request.settle(new ConnectionError('the session was lost'));
      // In a new session, requests wait for authentication.
      else if (!same && request.retry) request.retry();
      else {
        request.sent = true;
        this.client.write(request.message, frame);
        // A response to the earlier copy may be in transit. It does not acknowledge the messages sent here.
        const last = this.unacked.at(-1);
        if (last) last.resent = sent;
      }
    }
    const lost = [];
    for (const { message, frame, id } of unacked) {
      // Cancelled requests are not resent.
      if (countKnown && (!id || pending.has(id))) this.client.write(message, frame);
      else if (!id) lost.push(message);
    }
    return lost;
  }

  closed() {
    clearTimeout(this.ackTimer);
    clearTimeout(this.refreshTimer);
    this.ackTimer = null;
    if (this.client.options.extensions) return;
    // Such a server does not respond to earlier requests.
    const error = new ConnectionError('the connection was lost');
    this.client.requests.fail(error, ({ message }) => ['starling:state', 'auth:refresh'].includes(message?.method));
    this.refreshing = null;
  }

  // Messages

  /**
   * Counts a sent message, and keeps it until it is acknowledged.
   * @param {any} message
   * @param {any} frame as it was sent
   * @internal
   */
  recordSent(message, frame) {
    // Only servers with the protocol extensions count messages.
    if (isControl(message) || !this.client.options.extensions) return;
    this.sent += 1;
    this.unacked.push({ message, frame, id: message.type === 'request' ? message.id : undefined });
  }

  /**
   * The server has acknowledged all messages up to a number.
   * @param {number} number
   * @internal
   */
  handleAck(number) {
    const first = this.sent - this.unacked.length + 1;
    this.unacked.splice(0, Math.max(0, number - first + 1));
  }

  /**
   * Counts a received message.
   * @param {any} message
   * @returns {number | null} its number; null for a control message; 0 for a duplicate
   * @internal
   */
  recordReceived(message) {
    if (isControl(message) || !this.client.options.extensions) return null;
    this.sequence += 1;
    // A response acknowledges its request and everything sent before it.
    if (message.type === 'response') {
      const at = this.unacked.findIndex(({ id, resent }) => id === message.id && !resent);
      if (at >= 0) this.unacked.splice(0, at + 1);
    }
    if (this.sequence <= this.seen) return 0;
    this.seen = this.sequence;
    return this.sequence;
  }

  /**
   * Records that the application has handled a message.
   * @param {number} number
   * @param {number} epoch the epoch in which it was received
   * @internal
   */
  complete(number, epoch) {
    if (epoch !== this.epoch) return;
    this.handled.add(number);
    while (this.handled.delete(this.position + 1)) this.position += 1;
    if (!this.saved) return;
    this.save();
    if (this.position - this.acked >= ACK_MESSAGES) this.sendAck();
    else this.ackTimer ??= setTimeout(() => this.sendAck(), ACK_DELAY_MS);
  }

  /** @private */
  sendAck() {
    clearTimeout(this.ackTimer);
    this.ackTimer = null;
    if (this.client.state !== 'connected' || this.acked >= this.position) return;
    this.acked = this.position;
    this.client.transmit({ type: 'notification', id: null, topic: 'starling:ack', data: this.position });
  }

  // Tokens

  /** Requests a new token; concurrent calls share one request. @returns {Promise<void>} */
  refresh() {
    this.refreshing ??= this.requestToken().finally(() => {
      this.refreshing = null;
    });
    return this.refreshing;
  }

  /** @private */
  async requestToken() {
    clearTimeout(this.refreshTimer);
    const { recovering } = this;
    this.failures += 1;
    // Distinguishes clients with copies of one token.
    const params = this.client.options.extensions ? { instance: this.instance } : null;
    const { token, expiresIn } = await this.client.request('starling:state', params, { queue: 'fail', idempotent: true });
    if (recovering && this.recovering) this.resumeFailed();
    this.failures = 0;
    this.saved = { token, ...refreshTimes(expiresIn, this.client.options.random), session: this.id, position: this.position };
    this.save();
    this.client.events.emit('token', { expiresIn });
    this.scheduleRefresh();
  }

  /**
   * Schedules the next token refresh. A hidden page postpones it until it is visible.
   * @param {boolean} [now]
   * @internal
   */
  scheduleRefresh(now = false) {
    clearTimeout(this.refreshTimer);
    if (this.client.state !== 'connected') return;
    const wait = now || !this.saved ? 0 : msUntilRefresh(this.saved);
    const ask = () => {
      if (this.client.state !== 'connected') return;
      if (/** @type {any} */ (globalThis).document?.hidden) return;
      this.refresh().catch((error) => {
        // A server without sessions, or a lost connection: the next connection retries.
        if (error instanceof StarlingError && ['METHOD_NOT_FOUND', 'CONNECTION_LOST', 'REQUEST_CANCELLED'].includes(error.code)) return;
        this.client.events.emit('error', error);
        if (this.client.state !== 'connected') return;
        this.refreshTimer = setTimeout(() => this.scheduleRefresh(true), Math.min(60_000, 500 * 2 ** this.failures));
      });
    };
    if (wait <= 0) ask();
    else this.refreshTimer = setTimeout(ask, wait);
  }

  /** A server without the protocol extensions ignores an invalid token: it responds without `connection:recovered`. @private */
  resumeFailed() {
    this.recovering = false;
    const error = new ConnectionError('the session was lost');
    this.client.requests.fail(error, (pending) => pending.sent && pending.socket !== this.client.connection.socket);
    this.client.subscriptions?.reportGaps();
    this.emitRecovered({ replayed: null });
  }

  /** Discards the session: the next connection starts a new one. */
  forget() {
    this.saved = null;
    this.save();
  }

  // Storage

  /** @returns {SavedSession | null} */
  load() {
    try {
      return JSON.parse(this.storage?.getItem(this.key) ?? 'null');
    } catch {
      return null;
    }
  }

  save() {
    if (this.saved) this.saved.position = this.position;
    if (!this.storage) return;
    try {
      if (this.saved) this.storage.setItem(this.key, JSON.stringify(this.saved));
      else this.storage.removeItem(this.key);
    } catch {
      // The storage is full or not permitted: the session survives everything but a reload.
    }
  }
}

/**
 * Adds the token to the address.
 * @param {string} url
 * @param {string} token
 */
function withToken(url, token) {
  const address = new URL(url);
  address.searchParams.set('recover', token);
  return address.href;
}
