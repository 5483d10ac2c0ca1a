// One connection for all tabs of an application. The client of each tab talks to a shared worker, which has the only socket,
// session and login. This module is both sides: in the worker, it is the hub.
import { ConnectionError, StarlingError } from './errors.js';
import { Starling } from './index.js';
import { newId } from './message.js';
import { Requests } from './requests.js';
import { TabAccount } from './tabs-account.js';
import { TabHub } from './tabs-hub.js';

/**
 * @typedef {import('./options.js').PartialOptions & { worker?: string | URL }} SharedOptions
 *   `worker` is the address of this module as one file, on the origin of the page: by default `/helios-tabs.js`
 */

/**
 * Creates a client that shares the connection of all tabs. Where browsers have no shared workers, it has a connection of its own.
 *
 * Jobs and services are for one client only: `Worker` and `serve` need one that is not shared.
 * @param {string | URL | (string | URL)[]} [url]
 * @param {SharedOptions} [options] those of the first tab count for all
 * @returns {Starling}
 */
export function sharedStarling(url = '/ws', { worker = '/helios-tabs.js', ...options } = {}) {
  if (typeof SharedWorker === 'undefined') return new Starling(url, { ...options, storage: separate(options.storage) });
  return new SharedStarling(url, options, worker);
}

/**
 * Tabs with a connection each have one login, and a session each.
 * @param {import('./options.js').PartialOptions['storage']} storage
 */
function separate(storage) {
  if (!storage) return null;
  const of = (/** @type {string} */ key) => (key.startsWith('helios:account:') ? storage : sessionStorage);
  return {
    getItem: (/** @type {string} */ key) => of(key).getItem(key),
    setItem: (/** @type {string} */ key, /** @type {string} */ value) => of(key).setItem(key, value),
    removeItem: (/** @type {string} */ key) => of(key).removeItem(key),
  };
}

/** The requests of one tab. The worker must not send later what the tab has given up. */
class TabRequests extends Requests {
  /** @param {(id: string) => void} cancel */
  constructor(cancel) {
    super();
    this.cancel = cancel;
  }

  /**
   * @param {string} id
   * @param {any} options
   */
  add(id, options) {
    const pending = super.add(id, options);
    pending.promise.catch(({ code }) => ['REQUEST_TIMEOUT', 'REQUEST_CANCELLED'].includes(code) && this.cancel(id));
    return pending;
  }
}

/** The client of one tab. */
class SharedStarling extends Starling {
  static Account = /** @type {any} */ (TabAccount);

  static Session = /** @type {any} */ (null);

  /**
   * @param {string | URL | (string | URL)[]} url
   * @param {import('./options.js').PartialOptions} options
   * @param {string | URL} worker
   */
  constructor(url, { storage = null, ...options }, worker) {
    /** @type {any} */
    const link = {};
    const Socket = class extends TabSocket {
      /**
       * @param {string} _
       * @param {string[]} protocols
       */
      constructor(_, protocols) {
        super(link, protocols);
      }
    };
    super(url, { ...options, storage: null, WebSocket: Socket });
    const { urls, url: server } = this.connection;
    // The worker chooses among the nodes.
    this.connection.urls = urls.slice(0, 1);
    // As the keys in the storage: two workers would use up each other's refresh tokens.
    const [name, keys] = [`helios ${server}`, [`helios:${server}`, `helios:account:${server}`]];
    const { random, ...rest } = options;
    Object.assign(link, { id: newId(), urls, storage, keys, options: rest, worker: new SharedWorker(worker, { name, type: 'module' }) });
    this.link = link;
    this.requests = new TabRequests((id) => this.connection.socket?.cancel(id));
    /** Whether the worker has no connection to the server. */
    this.offline = false;
    this.events.on('hello', () => (this.offline = false));
    this.on('tabs:connection', ({ state }) => (this.offline = state !== 'connected'));
    this.on('tabs:error', ({ code, message, details }) => this.events.emit('error', new StarlingError(code, message, details)));
    this.on('tabs:unconfirmed', (messages) => this.events.emit('unconfirmed', messages));
    this.on('tabs:position', ({ topic, position }) => {
      const subscription = this.subscription(topic);
      if (subscription?.state === 'subscribed') subscription.restartAt(position);
    });
    this.on('tabs:restarted', () => {
      const session = this.hello?.session ?? null;
      this.events.emit('recovered', { session, same: true, recovered: true, replayed: 0, reason: null, restarted: true });
      this.events.emit('connected', { session });
    });
    link.worker.onerror = () => this.events.emit('error', new StarlingError('INTERNAL_ERROR', `the shared worker ${worker} cannot start`));
  }

  /**
   * @param {any} method
   * @param {any} [payload]
   * @param {import('./requests.js').RequestOptions} [options]
   * @returns {Promise<any>}
   */
  async request(method, payload, options = {}) {
    const { queue = this.options.queue } = options;
    // The worker would keep the call until it is connected again. It answers the heartbeat itself.
    if (queue === 'fail' && this.offline && method !== 'system:ping') throw new ConnectionError('not connected');
    return super.request(method, payload, options);
  }

  /**
   * Logs out locally if requests do not reach the worker: it takes no new tab while the server is away.
   * @param {'logout' | 'logoutAll'} logout
   */
  logOutLocally(logout) {
    if (this.state === 'connected') return;
    post(this.link, { logout }, []);
    for (const key of this.link.keys) save(this.link.storage, [key, null]);
  }
}

/** The socket of a tab: a port to the shared worker. */
class TabSocket {
  /**
   * @param {any} link
   * @param {string[]} protocols
   */
  constructor(link, protocols) {
    const { port1, port2 } = new MessageChannel();
    this.port = port1;
    /** @type {any} */ this.onopen = null;
    /** @type {any} */ this.onmessage = null;
    /** @type {any} */ this.onclose = null;
    post(link, { protocols }, [port2]);
    port1.onmessage = ({ data: { open, data, close, store } }) => {
      if (open) this.onopen?.({});
      else if (store) save(link.storage, store);
      else if (close) this.onclose?.(close);
      else this.onmessage?.({ data: data instanceof Uint8Array ? data.slice().buffer : data });
    };
  }

  /** @param {string | Uint8Array | ArrayBuffer} data */
  send(data) {
    this.port?.postMessage({ data });
  }

  /** @param {string} id of a request that the tab has given up */
  cancel(id) {
    this.port?.postMessage({ cancel: id });
  }

  close() {
    this.port?.postMessage({ close: true });
    this.port?.close();
  }
}

/**
 * Sends a message to the worker, with all that it needs if it is the first.
 * @param {any} link
 * @param {object} message
 * @param {MessagePort[]} ports
 */
function post({ worker, urls, options, storage, keys, id }, message, ports) {
  const items = keys.map((/** @type {string} */ key) => [key, storage?.getItem(key)]).filter((/** @type {any[]} */ [, value]) => value);
  worker.port.postMessage({ urls, options, items, id, ...message }, ports);
}

/**
 * @param {Storage | null} storage
 * @param {[string, string | null]} item
 */
function save(storage, [key, value]) {
  try {
    if (value === null) storage?.removeItem(key);
    else storage?.setItem(key, value);
  } catch {
    // The storage is full or not permitted: the session ends with the last tab.
  }
}

const scope = /** @type {any} */ (globalThis);
if (typeof scope.SharedWorkerGlobalScope !== 'undefined' && scope instanceof scope.SharedWorkerGlobalScope) {
  /** @type {TabHub | undefined} */
  let hub;
  scope.onconnect = (/** @type {any} */ { ports: [tab] }) => {
    tab.onmessage = (/** @type {any} */ { data, ports: [port] }) => {
      hub ??= new TabHub(data.urls, data.options, data.items);
      hub.handle(data, port);
    };
  };
}
