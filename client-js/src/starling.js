import { json } from './codec-json.js';
import { Connection } from './connection.js';
import { Emitter, guarded } from './emitter.js';
import { CancelledError, ConnectionError, ProtocolError, StarlingError } from './errors.js';
import { newId } from './message.js';
import { Methods } from './methods.js';
import { withDefaults } from './options.js';
import { Requests } from './requests.js';
import { Topics, isMethod, isTopic } from './topics.js';

/**
 * The events of a client.
 * @typedef {object} Events
 * @property {import('./connection.js').State} state the new connection state
 * @property {{ session: string | null }} connected
 * @property {{ code: number, reason: string, error: ConnectionError, retryInMs: number | null }} disconnected
 *   the connection was lost or an attempt failed; `retryInMs` is null if the client does not reconnect
 * @property {{ position: number }} recovering a new connection is about to resume the session
 * @property {{ session: string | null, same: boolean, recovered: boolean, replayed: number | null, reason: string | null, restarted: boolean }} recovered
 *   the result of resuming; `recovered` is false if messages were lost, and `reason` says why
 * @property {any[]} unconfirmed notifications that may not have reached the server
 * @property {{ expiresIn: number }} token the client received a new session token
 * @property {{ user: { userId: string, username: string } | null, reason: string | null }} account a user logged in, or the login ended
 * @property {any} hello the server's `hello`
 * @property {{ reconnect_after_ms: number, move?: boolean, urls?: string[], attempt_delay_ms?: number }} draining the server is shutting
 *   down, or with `move` the node of a cluster that the client is connected to; `urls` are nodes that go on
 * @property {StarlingError} error an error reported by the server, an invalid message, or an error in a local method
 * @property {{ topic: string, data: any }} unhandled a notification without a handler
 * @property {{ direction: 'in' | 'out', data: string | ArrayBuffer | Uint8Array }} frame every frame, for debugging
 */

/**
 * A connection to a Helios server that reconnects automatically.
 * @template {import('./builtin.js').MethodTypes} [Own={}] the methods of the application
 * @template {object} [TopicTypes={}] the data of its topics
 */
export class Starling {
  /**
   * @param {string | URL | (string | URL)[]} [url] the address of the server, such as `ws://127.0.0.1:8080/ws`; by default that of the page. Several are nodes of a cluster: after each failure, the next one is tried
   * @param {import('./options.js').PartialOptions} [options]
   */
  constructor(url = '/ws', options = {}) {
    this.options = withDefaults(options);
    const { Account, Session, Subscriptions, codecs } = /** @type {typeof Starling} */ (new.target);
    this.codec = codecs[this.options.codec];
    if (!this.codec) throw new TypeError(`options.codec: this bundle has no ${this.options.codec}`);
    this.connection = new Connection(url, this.options, {
      handshake: () => this.handshake(),
      opened: () => this.opened(),
      ready: () => this.ready(),
      frame: (data) => this.handleFrame(data),
      closed: (event) => this.closed(event),
      replaceSession: (code) => this.replaceSession(code),
      state: (state) => this.events.emit('state', state),
    });
    /** @type {Emitter<Events>} */
    this.events = new Emitter();
    /** The server's `hello`: limits, capabilities, session id. Null until received. @type {any} */
    this.hello = null;
    this.requests = new Requests();
    this.methods = new Methods();
    this.topics = new Topics();
    /** The topic subscriptions, which outlive connections; null in the core bundle. @type {import('./subscriptions.js').Subscriptions | null} */
    this.subscriptions = Subscriptions ? new Subscriptions(this) : null;
    /** Messages that are queued until there is a connection. @type {{ send: () => void, ordinal: number, keep?: boolean, message?: import('./message.js').Message }[]} */
    this.queue = [];
    /** Numbers the messages, so that one which is queued again keeps its place. @private */
    this.ordinal = 0;
    /** Aborted when the session is lost: responses to the server's requests can no longer be delivered. @internal */
    this.controller = new AbortController();
    /** Listeners of `recovered` or `gap` run, and the state `connected` follows at once. @private */
    this.isResuming = false;
    /** @type {Record<'text' | 'json' | 'binary', Set<(value: any) => void>>} */
    this.foreign = { text: new Set(), json: new Set(), binary: new Set() };
    /** @private */
    this.receivedAt = 0;
    /** @type {any} */
    this.heartbeat = null;
    /** The session, which outlives connections; null without one. @type {import('./session.js').Session | null} */
    this.session = this.options.session && Session ? new Session(this) : null;
    /** The account that the session belongs to. The core bundle has none. @type {import('./account.js').Account} */
    if (this.options.apiKey && !Account) throw new TypeError('options.apiKey: this bundle has no accounts');
    this.account = /** @type {any} */ (Account ? new Account(this) : null);
  }

  /** Handles logins; null in the core bundle. @type {typeof import('./account.js').Account | null} */
  static Account = null;

  /** Handles sessions; null in the core bundle. @type {typeof import('./session.js').Session | null} */
  static Session = null;

  /** Handles topic subscriptions; null in the core bundle. @type {typeof import('./subscriptions.js').Subscriptions | null} */
  static Subscriptions = null;

  /** The available codecs; the core bundle has only JSON. @type {Record<string, typeof json | typeof import('./codec-msgpack.js').msgpack>} */
  static codecs = { json };

  /** `disconnected`, `connecting` or `connected`. */
  get state() {
    return this.connection.state;
  }

  /**
   * Connects, and retries as long as `options.reconnect` allows.
   * @returns {Promise<void>} resolves once connected, rejects if the client stops trying
   */
  connect() {
    return this.connection.connect();
  }

  /**
   * Disconnects without reconnecting, and cancels pending requests. The server keeps the session for a while:
   * `connect()` resumes it.
   * @param {number} [code]
   * @param {string} [reason]
   */
  disconnect(code = 1000, reason = 'Connection closed') {
    this.dropQueued();
    this.requests.fail(new CancelledError('the client disconnected'));
    this.connection.disconnect(code, reason);
  }

  /**
   * Calls a method of the server.
   * @template {(keyof Own & string) | keyof import('./builtin.js').BuiltinMethods | (string & {})} M
   * @param {M} method such as `chat:send`
   * @param {import('./builtin.js').Params<Own, M>} [payload] any JSON; with msgpack also bytes
   * @param {import('./requests.js').RequestOptions} [options]
   * @returns {Promise<import('./builtin.js').Answer<Own, M>>} the data of the response
   */
  async request(method, payload, options = {}) {
    if (!isMethod(method)) throw new TypeError(`"${method}" is not a method name: write namespace:action`);
    const { peer, queue = this.options.queue, traceparent, tracestate } = options;
    if (options.signal?.aborted) throw new CancelledError();
    const id = newId();
    // Internal requests are exempt from the queue limit.
    if (!(/** @type {any} */ (options).internal)) this.checkQueue(queue);
    const pending = this.requests.add(id, { ...options, timeout: options.timeout ?? this.options.timeout });
    /** @type {import('./message.js').Request} */
    const message = { type: 'request', id, method, payload, peer, traceparent, tracestate };
    pending.message = message;
    const send = () => {
      if (pending.sent || !this.requests.pending.has(id)) return;
      try {
        const frame = this.encode(message);
        if (this.state !== 'connected') throw new ConnectionError('not connected');
        this.write(message, frame);
        pending.sent = true;
        pending.frame = frame;
        pending.socket = this.connection.socket;
        pending.tracked = Boolean(this.session?.token && !peer);
      } catch (error) {
        pending.settle(/** @type {Error} */ (error));
      }
    };
    const entry = { send, ordinal: this.ordinal++ };
    if (queue === 'wait') {
      pending.retry = () => {
        pending.sent = false;
        this.enqueue(entry, pending);
      };
    }
    if (this.state === 'connected') send();
    else this.enqueue(entry, pending);
    return pending.promise;
  }

  /**
   * Sends a notification to the server. There is no response.
   * @param {string} topic such as `chat:typing`
   * @param {unknown} [data]
   * @param {{ queue?: 'wait' | 'fail', peer?: unknown }} [options]
   */
  notify(topic, data, options = {}) {
    if (!isTopic(topic)) throw new TypeError(`"${topic}" is not a topic name`);
    const { peer, queue = this.options.queue } = options;
    this.checkQueue(queue);
    this.sendOrQueue({ type: 'notification', id: null, topic, data, peer });
  }

  /**
   * Registers a method that the server can call.
   * @template {(keyof Own & string) | (string & {})} M
   * @param {M} name
   * @param {(payload: M extends keyof Own ? import('./builtin.js').Params<Own, M> : any, context: import('./methods.js').CallContext) => M extends keyof Own ? import('./builtin.js').Answer<Own, M> | Promise<import('./builtin.js').Answer<Own, M>> : unknown} handler
   *   returns the response; a thrown `{code, message}` is sent to the caller
   * @returns {() => void} removes the method
   */
  method(name, handler) {
    return this.methods.add(name, /** @type {import('./methods.js').Handler} */ (handler));
  }

  /**
   * Handles notifications from the server. Handlers survive reconnects.
   * @template {(keyof TopicTypes & string) | (string & {})} T
   * @param {T} pattern a topic, or one with wildcards: `*` is one segment, `**` is one or more
   * @param {(data: import('./topics.js').TopicData<TopicTypes, T>, context: { topic: string }) => void} handler
   * @returns {() => void} removes the handler
   */
  on(pattern, handler) {
    return this.topics.on(pattern, handler);
  }

  /** @param {(text: string) => void} handler receives text that is not JSON */
  onText(handler) {
    return addHandler(this.foreign.text, handler);
  }

  /** @param {(value: any) => void} handler receives JSON that is not a protocol message */
  onJson(handler) {
    return addHandler(this.foreign.json, handler);
  }

  /** @param {(bytes: ArrayBuffer) => void} handler receives binary data that is not a protocol message */
  onBinary(handler) {
    return addHandler(this.foreign.binary, handler);
  }

  /**
   * Sends a raw frame, bypassing the protocol.
   * @param {string | ArrayBuffer | Uint8Array} data
   */
  send(data) {
    if (this.state !== 'connected') throw new ConnectionError('not connected');
    this.checkSize(data);
    const bytes = data instanceof Uint8Array ? new Uint8Array(data).buffer : data;
    // The server counts every frame that decodes as a message. Without an id, its response is ignored.
    const read = /** @type {any} */ (this.codec.decode(bytes));
    if (!read.foreign || read.counted) this.session?.recordSent({ type: 'raw', ...read.message, id: null }, data);
    this.connection.send(data);
    this.events.emit('frame', { direction: 'out', data });
  }

  // Internal

  /** @param {'wait' | 'fail'} queue @internal */
  checkQueue(queue) {
    if (this.state === 'connected' || this.isResuming) return;
    if (queue === 'fail') throw new ConnectionError('not connected');
    if (this.queue.length >= this.options.queueMax) {
      throw new ConnectionError(`the queue is full (${this.options.queueMax} calls)`);
    }
  }

  /**
   * Queues a call until there is a connection. A call that is cancelled or times out leaves the queue.
   * @param {{ send: () => void, ordinal: number }} entry
   * @param {{ promise: Promise<any> }} pending
   */
  enqueue(entry, pending) {
    this.queue.push(entry);
    const remove = () => {
      const at = this.queue.indexOf(entry);
      if (at >= 0) this.queue.splice(at, 1);
    };
    pending.promise.then(remove, remove);
  }

  /** @param {string | ArrayBuffer | Uint8Array} frame @private */
  checkSize(frame) {
    const bytes = typeof frame === 'string' ? frame.length : frame.byteLength;
    const limit = this.hello?.limits?.messageBytes ?? 1048563;
    if (bytes > limit) throw new StarlingError('PROTOCOL_VIOLATION', `the message has ${bytes} bytes, the limit is ${limit}`);
  }

  /** @param {import('./message.js').Message} message */
  encode(message) {
    const frame = this.codec.encode(message);
    this.checkSize(frame);
    return frame;
  }

  /**
   * Sends or queues a message as it is now. Throws if it cannot be encoded.
   * @param {import('./message.js').Message} message
   * @param {AbortSignal} [signal] drops the queued message when aborted
   * @internal
   */
  sendOrQueue(message, signal) {
    const frame = this.encode(message);
    if (this.state === 'connected') return this.write(message, frame);
    const send = () => signal?.aborted || this.write(message, frame);
    // Responses stay queued after `disconnect()`, because `connect()` resumes the session.
    this.queue.push({ send: () => void send(), ordinal: this.ordinal++, keep: message.type === 'response', message });
  }

  /** Drops queued messages, and reports the notifications among them. Requests are rejected separately. @private */
  dropQueued() {
    const { queue } = this;
    this.queue = queue.filter(({ keep }) => keep);
    this.session?.reportUnconfirmed(queue.flatMap(({ message }) => message ?? []));
  }

  /** @param {import('./message.js').Message} message @internal */
  transmit(message) {
    if (this.state !== 'connected') throw new ConnectionError('not connected');
    this.write(message, this.encode(message));
  }

  /**
   * Sends a message, even if the connection is not ready for application messages.
   * @param {import('./message.js').Message} message
   * @param {string | Uint8Array} [frame]
   */
  write(message, frame = this.codec.encode(message)) {
    this.session?.recordSent(message, frame);
    this.connection.send(frame);
    this.events.emit('frame', { direction: 'out', data: frame });
  }

  /**
   * Returns the address and subprotocols for a new socket.
   * @returns {{ url: string, protocols: string[] }}
   * @internal
   */
  handshake() {
    const protocols = this.options.extensions ? [this.codec.subprotocol] : [];
    return this.session?.handshake(protocols) ?? { url: this.connection.address, protocols };
  }

  /** @internal */
  opened() {
    if (this.controller.signal.aborted) this.controller = new AbortController();
    this.receivedAt = performance.now();
    const { socket } = this.connection;
    const begin = () => {
      // The server may have sent its `hello` without waiting for the resume request.
      if (this.connection.socket !== socket || this.hello) return;
      this.session?.opened();
      // Otherwise the server's `hello` comes first: it says what is to be sent again.
      if (!this.options.extensions) this.connection.ready();
    };
    // Only its owner can resume a session, and an expired access token proves nothing.
    const refreshed = this.session?.recovering && this.options.extensions && this.account?.refreshExpired();
    if (refreshed) refreshed.then(begin);
    else begin();
  }

  ready() {
    const { socket } = this.connection;
    if (!this.options.extensions && (this.account?.user || this.options.apiKey)) {
      // Such a server sends no `hello`: authenticate at once, then send the queued messages.
      const next = () => this.connection.socket === socket && this.start(socket);
      return this.account.authenticate(next);
    }
    this.start(socket);
  }

  /** @param {any} socket */
  start(socket) {
    for (const { send } of this.queue.splice(0).sort((a, b) => a.ordinal - b.ordinal)) send();
    this.keepAlive();
    this.account?.connected();
    if (this.options.extensions) return;
    // Such a server does not report which subscriptions it has resumed.
    this.subscriptions?.connected(null);
    if (!this.session?.recovering) this.subscriptions?.reportGaps();
    this.events.emit('connected', { session: null });
    if (this.connection.socket === socket) this.session?.scheduleRefresh(true);
  }

  /** @param {Events['disconnected']} event */
  closed(event) {
    clearTimeout(this.heartbeat);
    this.session?.closed();
    this.subscriptions?.closed();
    this.account?.closed();
    this.hello = null;
    const stopped = event.retryInMs === null;
    if (stopped) this.dropQueued();
    // Sent requests may have run: they stay pending if the session can be resumed. Unsent ones stay queued.
    const resumable = !stopped && this.session?.token;
    if (!this.session?.token) this.controller.abort();
    for (const pending of [...this.requests.pending.values()]) {
      if (!stopped && (resumable || !pending.sent)) continue;
      if (!stopped && pending.options.idempotent && pending.retry) pending.retry();
      else pending.settle(event.error);
    }
    this.events.emit('disconnected', event);
  }

  /**
   * Discards a session that another client has taken over, so that the next connection starts a new one.
   * @param {number} code
   * @returns {boolean} whether to reconnect
   * @internal
   */
  replaceSession(code) {
    if (code !== 4011 || !this.session?.token) return false;
    this.session.forget();
    return true;
  }

  /** Schedules the next heartbeat: a lost network does not close the socket. @private */
  keepAlive() {
    const every = this.options.heartbeat;
    clearTimeout(this.heartbeat);
    if (!every) return;
    const { socket } = this.connection;
    const idleMs = performance.now() - this.receivedAt;
    this.heartbeat = setTimeout(async () => {
      const since = this.receivedAt;
      if (performance.now() - since >= every && (await this.probe())) return;
      if (this.state === 'connected' && this.connection.socket === socket) this.keepAlive();
    }, Math.max(1, every - idleMs));
  }

  /** Pings the server. If nothing is received, drops the connection and returns true. */
  async probe() {
    const { receivedAt: since } = this;
    const { socket } = this.connection;
    // Any response will do, even an error.
    await this.request('system:ping', undefined, { timeout: this.options.connectTimeout, queue: 'fail', idempotent: true }).catch(() => {});
    const dead = this.state === 'connected' && this.receivedAt === since && this.connection.socket === socket;
    if (dead) this.connection.drop();
    return dead;
  }

  /** @param {string | ArrayBuffer} data @private */
  handleFrame(data) {
    this.receivedAt = performance.now();
    this.events.emit('frame', { direction: 'in', data });
    const decoded = this.codec.decode(data);
    if ('foreign' in decoded) {
      for (const handler of this.foreign[decoded.foreign]) guarded(() => handler(decoded.value));
    } else if ('violation' in decoded) {
      const details = { violations: [decoded.violation] };
      // Invalid messages are numbered too.
      const number = this.session?.recordReceived({ type: 'violation' });
      if (number) this.session?.complete(number, this.session.epoch);
      this.events.emit('error', new ProtocolError('PROTOCOL_VIOLATION', decoded.violation, details));
      // A listener may have disconnected.
      if (this.state !== 'connected') return;
      this.transmit({ type: 'error', error: { code: 'PROTOCOL_VIOLATION', message: 'Message processing failed', details } });
    } else this.handleMessage(decoded.message);
  }

  /** @param {import('./message.js').Message} message @internal */
  handleMessage(message) {
    const number = this.session?.recordReceived(message) ?? null;
    // A duplicate, received over an earlier connection.
    if (number === 0) return;
    const work = this.route(message);
    if (number === null) return;
    const epoch = this.session?.epoch ?? 0;
    const done = () => this.session?.complete(number, epoch);
    // The position advances when the application has handled the message, not when it arrives.
    if (work) work.then(done, done);
    else done();
  }

  /**
   * @param {import('./message.js').Message} message
   * @returns {Promise<unknown> | void} settles when the application has handled it
   */
  route(message) {
    switch (message.type) {
      case 'response':
        // A late response: its request is no longer pending.
        return void this.requests.handleResponse(message);
      case 'notification':
        return this.handleNotification(message);
      case 'request':
        return this.handleRequest(message);
      default: {
        const { code, message: text, details } = message.error;
        const error = new ProtocolError(code, text, details);
        if (!this.events.emit('error', error)) console.warn(text);
      }
    }
  }

  /**
   * @param {import('./message.js').Notification} notification
   * @returns {Promise<unknown> | void}
   */
  handleNotification(notification) {
    const { id, topic, data } = notification;
    if (id) return void this.requests.handleNotification(notification);
    if (notification.peer) return this.deliver(topic, data);
    if (topic === 'hello' && this.options.extensions && !this.hello) {
      return this.handleHello(data);
    }
    if (topic === 'starling:ack') return this.session?.handleAck(Number(data));
    if (topic === 'starling:withheld') return;
    if (topic === 'connection:recovered') this.session?.recovered();
    if (topic === 'auth:expired') this.account?.expired(/** @type {any} */ (data));
    if (topic === 'system:draining') {
      const advice = /** @type {Events['draining']} */ (data);
      const { connection } = this;
      const delay = Math.max(0, Number(advice?.reconnect_after_ms) || 0);
      // One of the addresses is that of the server that stops.
      connection.delays = connection.urls.map(() => delay);
      const { socket } = connection;
      if (advice?.move && this.session?.token && this.options.reconnect) {
        const timer = setTimeout(() => connection.socket === socket && connection.move([this.codec.subprotocol, 'helios-starling.move', 'helios-starling.resume'], advice), delay);
        // Do not keep a Node process alive.
        /** @type {any} */ (timer).unref?.();
      }
      this.events.emit('draining', advice);
    }
    const work = this.subscriptions?.handle(notification);
    // Publications to a subscription do not reach other handlers.
    if (work && this.options.extensions) return work.length ? Promise.allSettled(work) : undefined;
    return this.deliver(topic, data, work);
  }

  /**
   * @param {string} topic
   * @param {unknown} data
   * @param {Promise<unknown>[] | null} [work] promises of subscription handlers that are still running
   * @returns {Promise<unknown> | void}
   */
  deliver(topic, data, work = null) {
    const topicWork = this.topics.handle(topic, data);
    const handled = work || topicWork ? [...(work ?? []), ...(topicWork ?? [])] : null;
    if (!handled) return void this.events.emit('unhandled', { topic, data });
    if (handled.length) return Promise.allSettled(handled);
  }

  /** @param {any} hello */
  handleHello(hello) {
    this.hello = hello;
    const session = hello?.session ?? null;
    // Any listener may disconnect: the remaining steps are then skipped.
    const { socket } = this.connection;
    const isStale = () => this.connection.socket !== socket;
    this.events.emit('hello', hello);
    // Unacknowledged messages are resent before queued ones are sent.
    const same = Boolean(session) && this.session?.saved?.session === session;
    this.isResuming = same;
    if (!isStale()) this.session?.handleHello(session, hello?.recovery);
    const next = () => {
      this.isResuming = true;
      // Subscriptions of a resumed session are not requested again.
      if (!isStale()) this.subscriptions?.connected(same && hello?.recovery ? (hello.recovery.topics ?? {}) : null, hello?.recovery?.restarted);
      this.isResuming = false;
      if (!isStale()) this.connection.ready();
      if (!isStale()) this.events.emit('connected', { session });
      if (!isStale()) this.session?.scheduleRefresh();
      if (!isStale()) this.account?.connected();
    };
    // A resumed session is already authenticated.
    if (isStale() || same || !this.account) next();
    else this.account.authenticate(next);
  }

  /** @param {import('./message.js').Request} request @private */
  async handleRequest(request) {
    const { signal } = this.controller;
    const send = (/** @type {import('./message.js').Message} */ message) => {
      if (!signal.aborted) this.sendOrQueue(message, signal);
    };
    const report = (/** @type {unknown} */ cause) => {
      const error = new StarlingError('METHOD_ERROR', `the method ${request.method} failed`, cause);
      // What nobody listens to would be lost.
      if (!this.events.emit('error', error)) console.error(error.message, cause);
    };
    const response = await this.methods.call(request, send, signal, report);
    try {
      send(response);
    } catch (error) {
      report(error);
      send({ ...response, data: undefined, error: { code: 'INTERNAL_ERROR', message: 'The response cannot be sent' } });
    }
  }
}

/**
 * @template T
 * @param {Set<(value: T) => void>} set
 * @param {(value: T) => void} handler
 * @returns {() => void}
 */
function addHandler(set, handler) {
  set.add(handler);
  return () => void set.delete(handler);
}
