// The side of the shared worker: the only connection to the server, and the clients of all tabs that use it.
import { json } from './codec-json.js';
import { msgpack } from './codec-msgpack.js';
import { Starling } from './index.js';
import { failureOf } from './message.js';
import { TabOutbox } from './tabs-outbox.js';
import { PUBLISHER, TabTopics } from './tabs-topics.js';

/** Operations of the account that tabs may ask for. */
const ACCOUNT = ['register', 'login', 'use', 'logout', 'logoutAll', 'me', 'changePassword', 'refresh'];

/** The tab itself applies `timeout` and `queue` to its requests. */
const WAITING = /** @type {const} */ ({ timeout: 0, queue: 'wait' });

/** What belongs to one client, and would end with any tab: services and workers. */
const ALONE = ['services:provide', 'jobs:work'];

/** Notifications about the connection of the worker. Tabs have their own. */
const OWN = ['connection:recovered', 'system:draining', 'auth:expired'];

/** Notifications that mean something to the client of a tab: only this worker sends them, and no peer of the server. */
const CONTROL = /^(hello|(tabs|starling):.*|topic:(gap|presence|ended))$/;

/**
 * The error for a tab, whose client adds the reasons to the message again.
 * @param {any} error
 * @returns {import('./message.js').Failure}
 */
function asReceived(error) {
  const failure = failureOf(error) ?? { code: 'INTERNAL_ERROR', message: String(error) };
  const { errors } = /** @type {any} */ (failure.details ?? {});
  return Array.isArray(errors) ? { ...failure, message: failure.message.replace(`: ${errors.join('; ')}`, '') } : failure;
}

/** The connection that all tabs share. */
export class TabHub {
  /**
   * @param {string[]} urls
   * @param {import('./options.js').PartialOptions} options
   * @param {[string, string][]} items what the page has stored of an earlier session
   */
  constructor(urls, options, items) {
    /** @type {Set<TabConnection>} the one that was used last is the last */
    this.tabs = new Set();
    /** The ports of tabs that wait for the connection. @type {Set<MessagePort>} */
    this.arriving = new Set();
    const stored = new Map(items);
    /** The session and the login. Only tabs can write them to a storage. */
    this.stored = stored;
    const save = (/** @type {string} */ key, /** @type {string | null} */ value) => {
      if (value === null) stored.delete(key);
      else stored.set(key, value);
      this.tell({ store: [key, value] });
      for (const port of this.arriving) port.postMessage({ store: [key, value] });
      if (key.startsWith('helios:account:')) this.notify('tabs:account', this.account);
    };
    const storage = {
      getItem: (/** @type {string} */ key) => stored.get(key) ?? null,
      setItem: save,
      removeItem: (/** @type {string} */ key) => save(key, null),
    };
    this.client = new Starling(urls, { ...options, storage });
    this.topics = new TabTopics(this.client);
    this.outbox = new TabOutbox(this.client, this.tabs);
    /** How many connections there were. Each is a session of its own for the tab. */
    this.count = 0;
    /** Cancels the pending requests for watches of keys. */
    this.watchRequests = new AbortController();
    const { client } = this;
    // The tabs register again. A repeated request would begin a watch that none of them knows.
    client.events.on('hello', (hello) => {
      if (!hello?.recovery?.restarted) return;
      this.watchRequests.abort();
      this.watchRequests = new AbortController();
    });
    client.events.on('state', (state) => this.notify('tabs:connection', { state }));
    let restarted = false;
    client.events.on('recovered', (event) => {
      if (!event.same || !event.recovered) this.close(1006, 'the session was lost');
      else restarted = event.restarted;
    });
    client.events.on('connected', () => {
      if (restarted) this.registerAgain();
      restarted = false;
    });
    client.events.on('error', ({ code, message, details }) => this.notify('tabs:error', { code, message, details }));
    client.onText((text) => this.tell({ data: text }));
    client.onJson((value) => this.tell({ data: JSON.stringify(value) }));
    client.onBinary((bytes) => this.tell({ data: new Uint8Array(bytes) }));
    client.events.on('disconnected', ({ code, reason, retryInMs }) => {
      if (retryInMs === null) this.close(code, reason);
      // Without a session, the watches of the tabs end with the connection.
      else if (!client.session) this.close(1006, 'the connection was lost');
    });
    client.on('**', (data, { topic }) => OWN.includes(topic) || CONTROL.test(topic) || this.notify(topic, data));
    // Calls of the server go to a tab that has the method.
    client.methods.call = (request, send) => this.call(request, send);
  }

  /** Who is logged in. */
  get account() {
    const { user = null, accessToken = null } = this.client.account ?? {};
    return { user, accessToken };
  }

  /** @param {unknown} message */
  tell(message) {
    for (const tab of this.tabs) tab.port.postMessage(message);
  }

  /**
   * @param {string} topic
   * @param {unknown} data
   */
  notify(topic, data) {
    for (const tab of this.tabs) tab.send({ type: 'notification', id: null, topic, data });
  }

  /**
   * @param {number} code
   * @param {string} reason
   */
  close(code, reason) {
    for (const tab of [...this.tabs]) tab.close(code, reason);
  }

  /** After a restart of the server the session goes on, but watches of keys and the like are gone. */
  registerAgain() {
    for (const tab of this.tabs) tab.watches.clear();
    this.notify('tabs:restarted', null);
  }

  /**
   * Handles a message of a tab to the worker: a new connection, or a logout that cannot wait for one.
   * @param {{ protocols: string[], id: string, logout?: 'logout' | 'logoutAll' }} message
   * @param {MessagePort} port
   */
  handle({ protocols, id, logout }, port) {
    if (!logout) void this.accept(port, protocols, id);
    // The tab learns the outcome from its request, which follows with its connection.
    else if (this.client.state !== 'connected') this.client.account?.[logout]().catch(() => {});
  }

  /**
   * Takes a new connection of a tab.
   * @param {MessagePort} port
   * @param {string[]} protocols
   * @param {string} id of the tab
   */
  async accept(port, protocols, id) {
    // The tab may have missed changes. Connecting can use up a refresh token, so it must not miss the next.
    for (const store of this.stored) port.postMessage({ store });
    this.arriving.add(port);
    try {
      await this.client.connect();
      if (!this.client.hello) await this.client.events.once('hello');
    } catch (error) {
      const { closeCode = 1006, reason = '' } = /** @type {any} */ (error).details ?? {};
      return port.postMessage({ close: { code: closeCode, reason } });
    } finally {
      this.arriving.delete(port);
    }
    const tab = new TabConnection(this, port, protocols.includes(msgpack.subprotocol) ? msgpack : json, id);
    this.tabs.add(tab);
    port.postMessage({ open: true });
    const { hello } = this.client;
    this.count += 1;
    tab.send({ type: 'notification', id: null, topic: 'hello', data: { ...hello, session: `${hello?.session}:${this.count}`, recovery: undefined, account: this.account } });
    // The tab was closed with the last connection, and has not heard of this one.
    if (!this.client.session) tab.send({ type: 'notification', id: null, topic: 'tabs:connection', data: { state: this.client.state } });
    this.outbox.flush();
  }

  /**
   * Asks the tabs for a method, beginning with the one that was used last.
   * @param {import('./message.js').Request} request
   * @param {(message: import('./message.js').Notification) => void} send
   * @returns {Promise<import('./message.js').Response>}
   */
  async call(request, send) {
    const { id, method } = request;
    for (const tab of [...this.tabs].reverse()) {
      if (!this.tabs.has(tab)) continue;
      const response = await tab.call(request, send);
      // Its handler may have begun, so no other tab gets the call.
      if (!response) return { type: 'response', id, error: { code: 'REQUEST_INTERRUPTED', message: 'The tab that had the call was closed' } };
      if (response.error?.code !== 'METHOD_NOT_FOUND') return response;
    }
    return { type: 'response', id, error: { code: 'METHOD_NOT_FOUND', message: `Method ${method} not found` } };
  }
}

/** The connection of one tab. */
export class TabConnection {
  /**
   * @param {TabHub} hub
   * @param {MessagePort} port
   * @param {typeof json | typeof msgpack} codec
   * @param {string} id of the tab, whatever its connection
   */
  constructor(hub, port, codec, id) {
    this.hub = hub;
    this.port = port;
    this.codec = codec;
    this.id = id;
    /** Its requests, which it can give up. @type {Map<string, AbortController>} */
    this.requests = new Map();
    /** Calls of the server that this tab works on. @type {Map<string, { send: (message: any) => void, settle: (response: any) => void }>} */
    this.calls = new Map();
    /** The watches of keys that it has begun. @type {Set<number>} */
    this.watches = new Set();
    port.onmessage = ({ data: { close, cancel, data } }) => {
      if (close) this.close(1000, '');
      else if (cancel) this.requests.get(cancel)?.abort();
      else this.receive(data);
    };
    port.onmessageerror = () => this.close(1006, '');
    // Where browsers tell it: the tab has crashed.
    /** @type {any} */ (port).onclose = () => this.close(1006, '');
  }

  /** @param {import('./message.js').Message} message */
  send(message) {
    this.port.postMessage({ data: this.codec.encode(message) });
  }

  /**
   * @param {number} code
   * @param {string} reason
   */
  close(code, reason) {
    if (!this.hub.tabs.delete(this)) return;
    this.hub.topics.leave(this);
    for (const { settle } of this.calls.values()) settle(null);
    for (const controller of this.requests.values()) controller.abort();
    for (const watch of this.watches) this.unwatch(watch);
    this.port.postMessage({ close: { code, reason } });
    this.port.close();
  }

  /** @param {number} watch */
  unwatch(watch) {
    this.hub.client.request('kv:unwatch', { watch }, { idempotent: true, timeout: 0 }).catch(() => {});
  }

  /** @param {any} frame */
  receive(frame) {
    const { hub } = this;
    const decoded = /** @type {any} */ (this.codec.decode(frame instanceof Uint8Array ? /** @type {any} */ (frame.slice().buffer) : frame));
    if (!decoded.message) return hub.client.state === 'connected' ? hub.client.send(frame) : undefined;
    // The last one used is asked first.
    hub.tabs.delete(this);
    hub.tabs.add(this);
    const { message } = decoded;
    const call = this.calls.get(message.id);
    if (message.type === 'request') void this.answer(message);
    else if (message.type === 'response') call?.settle(message);
    else if (call) call.send(message);
    else if (message.type === 'notification') hub.outbox.send(this.id, message);
  }

  /** @param {import('./message.js').Request} request */
  async answer({ id, method, payload, peer }) {
    const { client, topics, tabs, watchRequests } = this.hub;
    const { signal } = this.begin(id);
    const notify = (/** @type {string} */ topic, /** @type {any} */ data) =>
      this.send({ type: 'notification', id, topic, data, progress: data?.type === 'progress' });
    const work = () => {
      if (ALONE.includes(method)) throw { code: 'PERMISSION_DENIED', message: `${method} needs a client of its own: new Starling()` };
      if (method === 'tabs:account') return this.useAccount(/** @type {any} */ (payload));
      if (method === 'topic:subscribe') return topics.subscribe(this, /** @type {any} */ (payload));
      if (method === 'topic:unsubscribe') return topics.unsubscribe(this, /** @type {any} */ (payload).topic);
      // Other tabs go on: it is one session.
      if (method === 'universes:unsubscribe' || method === 'starling:end') return { ended: true };
      // The heartbeat of the tab: is this worker there? The server is asked by that of the worker.
      if (method === 'system:ping' && payload == null) return { pong: true, timestamp: Date.now() };
      // The answer says what is to be ended.
      if (method === 'kv:watch') return client.request(method, /** @type {any} */ (payload), { ...WAITING, signal: watchRequests.signal });
      return client.request(method, method === 'topic:publish' ? this.publication(payload) : payload, { ...WAITING, peer, signal, onNotification: notify });
    };
    try {
      const data = /** @type {any} */ (await work());
      if (method === 'topic:history') for (const { tags } of data.publications) delete tags?.[PUBLISHER];
      if (method === 'kv:watch') tabs.has(this) ? this.watches.add(data.watch) : this.unwatch(data.watch);
      if (method === 'kv:unwatch') this.watches.delete(/** @type {any} */ (payload).watch);
      this.send({ type: 'response', id, data: data ?? null });
      if (method === 'topic:subscribe') topics.release(this, /** @type {any} */ (payload).topic);
    } catch (error) {
      this.send({ type: 'response', id, error: asReceived(error) });
    } finally {
      this.requests.delete(id);
    }
  }

  /** @param {string} id */
  begin(id) {
    const controller = new AbortController();
    this.requests.set(id, controller);
    return controller;
  }

  /**
   * Other tabs get what this one does not want back.
   * @param {any} request
   */
  publication(request) {
    if (request?.echo !== false) return request;
    return { ...request, echo: undefined, tags: { ...request.tags, [PUBLISHER]: this.id } };
  }

  /** @param {{ operation: string, parameters: any[] }} request */
  useAccount({ operation, parameters }) {
    if (!ACCOUNT.includes(operation)) throw new TypeError(`accounts have no operation "${operation}"`);
    return /** @type {any} */ (this.hub.client.account)[operation](...parameters);
  }

  /**
   * @param {import('./message.js').Request} request
   * @param {(message: any) => void} send
   * @returns {Promise<import('./message.js').Response | null>} null if the tab is gone
   */
  async call(request, send) {
    const answered = new Promise((settle) => this.calls.set(request.id, { send, settle }));
    this.send(request);
    return answered.finally(() => this.calls.delete(request.id));
  }
}
