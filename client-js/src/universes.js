// Universes: state with branches. A separate module, because most pages have no use for them.

import { guarded } from './emitter.js';

/** @typedef {import('./builtin.js').BuiltinMethods} Methods */

/** The listeners that share a subscription. @type {WeakMap<object, Set<(operation: any) => void>>} */
const followers = new WeakMap();

/** Creates and finds universes. */
export class Universes {
  /** @param {import('./starling.js').Starling} client */
  constructor(client) {
    this.client = client;
  }

  /**
   * @param {Record<string, unknown>} [state]
   * @param {{ name?: string, type?: string, metadata?: Record<string, unknown> }} [options]
   * @returns {Promise<Universe>}
   */
  async create(state = {}, options = {}) {
    const { universes: [made] } = await this.client.request('universe:create', { state, ...options });
    return this.get(made.id);
  }

  /**
   * Returns a universe without asking the server.
   * @param {string} id
   */
  get(id) {
    return new Universe(this.client, id);
  }

  /**
   * Iterates over all universes, in order of creation.
   * @returns {AsyncGenerator<import('./builtin.js').Universe>}
   */
  async *[Symbol.asyncIterator]() {
    for (let cursor; ; ) {
      /** @type {import('./builtin.js').UniverseList} */
      const page = await this.client.request('universe:list', { cursor }, { idempotent: true });
      yield* page.universes;
      if (!page.cursor) return;
      ({ cursor } = page);
    }
  }
}

/** One universe. Where a state is asked for, a snapshot, a commit, its alias or a tag will do. */
export class Universe {
  /**
   * @param {import('./starling.js').Starling} client
   * @param {string} id
   */
  constructor(client, id) {
    this.client = client;
    this.id = id;
  }

  /**
   * Returns the state.
   * @param {{ at?: string, pointer?: string }} [options] an earlier state; a part of it, as a JSON Pointer
   * @returns {Promise<any>}
   */
  async state(options = {}) {
    return (await this.client.request('universe:get', { universe: this.id, ...options }, { idempotent: true })).state;
  }

  /** @param {Record<string, unknown>} changes a JSON Merge Patch: null deletes */
  update(changes) {
    return this.client.request('universe:update', { universe: this.id, updates: changes });
  }

  /** @param {Record<string, unknown>} state the whole new state */
  replace(state) {
    return this.client.request('universe:update', { universe: this.id, updates: state, merge: false });
  }

  /**
   * Branches off a copy, which costs the same however large the state is.
   * @param {Record<string, unknown>} [changes] a JSON Merge Patch for the copy
   * @param {{ at?: string, name?: string, type?: string, metadata?: Record<string, unknown> }} [options]
   * @returns {Promise<Universe>}
   */
  async fork(changes = {}, options = {}) {
    const { universes: [made] } = await this.client.request('universe:fork', { universe: this.id, changes, ...options });
    return new Universe(this.client, made.id);
  }

  /**
   * @param {string} message
   * @param {{ author?: string, description?: string, tags?: string[] }} [options]
   */
  commit(message, options = {}) {
    return this.client.request('universe:commit', { universe: this.id, message, ...options });
  }

  /**
   * Merges other universes into this one. Conflicts are an error with the code MERGE_CONFLICT and their paths.
   * @param {Universe | Universe[]} sources
   * @param {Omit<Methods['universe:merge']['params'], 'target' | 'sources'>} [options]
   */
  merge(sources, options = {}) {
    const ids = [sources].flat().map(({ id }) => id);
    return this.client.request('universe:merge', { target: this.id, sources: ids, ...options });
  }

  /**
   * Returns what is different in another state.
   * @param {Universe | string} other
   */
  diff(other) {
    const to = typeof other === 'string' ? other : other.id;
    return this.client.request('universe:diff', { from: this.id, to, values: true }, { idempotent: true });
  }

  /**
   * Returns the latest commits, the newest first.
   * @param {number} [limit]
   */
  async log(limit = 100) {
    return (await this.client.request('universe:log', { universe: this.id, limit }, { idempotent: true })).commits;
  }

  /** @param {string} to */
  restore(to) {
    return this.client.request('universe:restore', { universe: this.id, to });
  }

  /** @param {string} name of the last commit */
  tag(name) {
    return this.client.request('universe:tag', { universe: this.id, name });
  }

  /** Deletes the universe and its descendants. */
  delete() {
    return this.client.request('universe:delete', { universe: this.id });
  }

  /**
   * Follows the operations on this universe. Those during a reconnect are replayed.
   * @param {(operation: { operation: string, result: any, timestamp: number }) => void} listener
   * @param {{ onGap?: () => void }} [options] `onGap` is called if some were missed, as after a restart: read the state again
   * @returns {{ ready: Promise<void>, stop: () => void }} `ready` settles once the server sends them, or refuses to
   */
  onOperation(listener, { onGap } = {}) {
    const client = /** @type {import('./index.js').Starling} */ (this.client);
    if (!client.subscribe) throw new TypeError('onOperation needs the full client, not helios-client/core');
    const topic = `universe:u${this.id.replaceAll('-', '')}`;
    const known = client.subscription(topic);
    const shared = known && followers.get(known);
    const listeners = shared ?? new Set();
    const subscription = shared ? known : client.subscribe(topic, (operation) => listeners.forEach((each) => each(operation)));
    const mine = (/** @type {any} */ operation) => guarded(() => listener(operation));
    followers.set(subscription, listeners.add(mine));
    const offGap = subscription.on('gap', () => onGap?.());
    const stop = () => {
      offGap();
      if (listeners.delete(mine) && !listeners.size) void subscription.unsubscribe();
    };
    return { ready: subscription.ready, stop };
  }
}
