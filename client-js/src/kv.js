// The key-value store. A separate module, because many pages only call methods and subscribe to topics.
import { Emitter } from './emitter.js';
import { StarlingError } from './errors.js';
import { Registration } from './registration.js';

/** Entries per response. */
const PAGE = 1_000;

/**
 * The value of a key, and its version: the revision of the commit that changed it last.
 * @typedef {{ value: any, version: number }} Entry
 *
 * `value` is undefined if the key was deleted, and if the value is too large for a message.
 * @typedef {{ key: string, value: any, deleted: boolean }} KeyChange
 *
 * Whether a value is JSON, or a string that stands for text or bytes.
 * @typedef {'json' | 'utf8' | 'base64'} Encoding
 *
 * @typedef {{ ttlMs?: number, keepTtl?: boolean, ifVersion?: number, ifExists?: boolean, encoding?: Encoding }} SetOptions
 *
 * @typedef {{ change: KeyChange, message: { key: string, value: any }, load: void, end: Error | null }} KeyWatchEvents
 */

/** @param {string} text */
const toBase64 = (text) => btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));

/** Reads, changes and watches the keys of the store. */
export class KeyValue {
  /** @param {import('./index.js').Starling} client */
  constructor(client) {
    this.client = client;
  }

  /**
   * @param {string} key
   * @returns {Promise<any>} the value; undefined if the key does not exist
   */
  async get(key) {
    return (await this.entry(key))?.value;
  }

  /**
   * Returns the value of a key with its version, or null if the key does not exist.
   * @param {string} key
   * @returns {Promise<(Entry & { ttlMs?: number | null, encoding?: Encoding }) | null>}
   */
  entry(key) {
    return /** @type {any} */ (this.client.request('kv:get', { key }, { idempotent: true }));
  }

  /**
   * @param {string} key
   * @param {unknown} value any JSON
   * @param {SetOptions} [options] `ifVersion` makes it a compare-and-swap; 0 is the version of a missing key
   * @returns {Promise<boolean>} false if a condition did not hold
   */
  async set(key, value, options = {}) {
    return (await this.client.request('kv:set', { key, value, ...options })).done;
  }

  /**
   * @param {string} key
   * @returns {Promise<boolean>} whether the key existed
   */
  async delete(key) {
    return (await this.client.request('kv:delete', { key })).deleted;
  }

  /**
   * Adds to an integer. A missing key counts as 0.
   * @param {string} key
   * @param {number} [by]
   * @returns {Promise<number>} the sum
   */
  async increment(key, by = 1) {
    return Number((await this.client.request('kv:increment', { key, by })).value);
  }

  /**
   * Changes a value without losing concurrent changes: if there are any, `change` is called again with the new value.
   * A string keeps the encoding of the entry, so text stays text. As with `JSON.parse`, integers above 2^53 are rounded.
   * @param {string} key
   * @param {(value: any) => unknown} change receives undefined for a missing key; if it returns undefined, nothing is written
   * @param {{ encoding?: 'base64' }} [options] for bytes, which then come and go in base64: the server shows those that are
   *   valid UTF-8 as text
   * @returns {Promise<any>} the value after the change
   */
  async update(key, change, options = {}) {
    for (;;) {
      const entry = await this.entry(key);
      const before = options.encoding && entry?.encoding === 'utf8' ? toBase64(entry.value) : entry?.value;
      const value = await change(before);
      if (value === undefined) return before;
      const encoding = options.encoding ?? (typeof value === 'string' ? entry?.encoding : undefined);
      if (await this.set(key, value, { ifVersion: entry?.version ?? 0, keepTtl: true, encoding })) return value;
    }
  }

  /**
   * Applies several operations atomically, if all checks hold. See `kv:commit`.
   * @param {object[]} operations such as `{ op: 'set', key, value }`
   * @param {{ key: string, version: number }[]} [checks]
   */
  commit(operations, checks = []) {
    return this.client.request('kv:commit', /** @type {any} */ ({ operations, checks }));
  }

  /**
   * Follows all keys with a prefix.
   * @param {string} [prefix]
   * @returns {KeyWatch}
   */
  watch(prefix = '') {
    return new KeyWatch(this.client, { prefix });
  }

  /**
   * Follows one key.
   * @param {string} key
   * @returns {KeyWatch}
   */
  watchKey(key) {
    return new KeyWatch(this.client, { key });
  }
}

/**
 * A copy of all keys with a prefix that is kept up to date, also across lost connections and server restarts.
 *
 * Event `change` reports each entry when it is loaded, and then every change in order. If the client was away for longer than the
 * server keeps changes, or its permissions change, it reports the differences. A logout empties it, and ends it with
 * `PERMISSION_DENIED` unless anonymous clients may watch.
 */
export class KeyWatch {
  /**
   * @param {import('./index.js').Starling} client
   * @param {{ prefix: string } | { key: string }} scope the keys to follow
   */
  constructor(client, scope) {
    this.client = client;
    this.scope = scope;
    /** The current entries by key. @type {Map<string, Entry>} */
    this.entries = new Map();
    /** @type {Emitter<KeyWatchEvents>} */
    this.events = new Emitter();
    /** The number of the watch in this session. @type {number | null} */
    this.number = null;
    /** The position to resume from; null until the entries are loaded. @type {string | null} */
    this.position = null;
    /** Changes that arrive while the entries are loaded. @type {any[] | null} */
    this.buffer = null;
    /** Whether a rescan waits for the current registration or load. */
    this.isStale = false;
    /** Incremented with each registration or rescan, which replaces the previous one. */
    this.attempt = 0;
    this.ended = false;
    /** Why the server has ended the watch. @type {Error | null} */
    this.error = null;
    /** @type {(error: Error | null) => void} */
    this.settle = () => {};
    /** Resolves when all current entries are loaded. @type {Promise<void>} */
    this.ready = new Promise((resolve, reject) => {
      this.settle = (error) => (error ? reject(error) : resolve());
    });
    this.ready.catch(() => {});
    let user = client.account?.user;
    this.off = [
      client.events.on('account', (event) => {
        // What one account has read must not be shown to the next, also without a connection.
        if (user) this.clear(Infinity);
        user = event.user;
        this.reload();
      }),
      client.on('auth:changed', () => void this.rescan()),
      client.on('kv:changes', (event) => void (event.watch === this.number && this.handleChanges(event))),
      client.on('kv:ended', (event) => void (event.watch === this.number && this.handleEnded(event))),
    ];
    this.registration = new Registration(client, (previous, signal) => this.register(previous, signal));
  }

  /**
   * Calls a listener for each `change`, for each `message` (the operation `emit` of `kv:commit`), after each `load` of all
   * entries, or at the `end`.
   * @template {keyof KeyWatchEvents} Name
   * @param {Name} name
   * @param {(event: KeyWatchEvents[Name]) => void} listener
   * @returns {() => void} removes the listener
   */
  on(name, listener) {
    return this.events.on(name, listener);
  }

  /**
   * @param {string} key
   * @returns {any} the current value
   */
  get(key) {
    return this.entries.get(key)?.value;
  }

  /** Ends the watch. */
  end() {
    this.finish(null);
  }

  /**
   * All entries, then every change. A slow loop skips values that were replaced meanwhile.
   * @returns {AsyncGenerator<KeyChange, void, void>}
   */
  async *[Symbol.asyncIterator]() {
    /** @type {Map<string, KeyChange>} */
    const queue = new Map([...this.entries].map(([key, { value }]) => [key, { key, value, deleted: false }]));
    let wake = () => {};
    const off = [
      this.on('change', (change) => {
        queue.delete(change.key);
        queue.set(change.key, change);
        wake();
      }),
      this.on('end', () => wake()),
    ];
    try {
      for (;;) {
        for (const [key, change] of queue) {
          queue.delete(key);
          yield change;
        }
        if (this.error) throw this.error;
        if (this.ended) return;
        await new Promise((resolve) => (wake = () => resolve(null)));
      }
    } finally {
      for (const remove of off) remove();
    }
  }

  // Internal

  /**
   * @param {boolean} previous whether the server may still have the previous watch
   * @param {AbortSignal} signal
   */
  async register(previous, signal) {
    const attempt = (this.attempt += 1);
    const { scope, position } = this;
    if (previous) this.unwatch(this.number);
    this.number = null;
    // Called in order with the notifications, which begin right after the response.
    const onResponse = (/** @type {any} */ { watch }) => {
      if (attempt !== this.attempt) return this.unwatch(watch);
      this.number = watch;
      this.buffer = position ? null : [];
    };
    const options = /** @type {any} */ ({ timeout: 0, onResponse, signal });
    const identity = this.client.account?.identity;
    try {
      const page = await this.client.request('kv:watch', position ? { ...scope, from: position } : { ...scope, limit: PAGE }, options);
      if (!position) await this.load(page, attempt);
      else if (this.isStale) this.rescan();
    } catch (/** @type {any} */ error) {
      if (attempt !== this.attempt) return;
      if (error.code === 'POSITION_LOST') {
        this.position = null;
        return void (await this.register(false, signal));
      }
      // A refusal is not final if the session was not authenticated, or has been authenticated since.
      const reauthenticated = identity === null || identity !== this.client.account?.identity;
      const temporary = error.retryable && error.code !== 'REQUEST_LIMIT_EXCEEDED';
      // After a lost connection or a temporary failure, it is registered again.
      if (temporary || reauthenticated || ['CONNECTION_LOST', 'REQUEST_CANCELLED'].includes(error.code)) throw error;
      this.finish(error);
    }
  }

  /** @param {number | null} number */
  unwatch(number) {
    if (number === null) return;
    const { client, registration: { session } } = this;
    // A session keeps its watches while its client is away. In another session, the number may be that of another watch.
    const later = () => client.events.once('connected').then((now) => void (session && now.session === session && this.unwatch(number)));
    if (client.state === 'disconnected') later();
    else client.request('kv:unwatch', { watch: number }, { idempotent: true, timeout: 0 }).catch(later);
  }

  /**
   * @param {any} page the response to `kv:watch`
   * @param {number} attempt
   */
  async load(page, attempt) {
    if (attempt !== this.attempt) return;
    const { position } = page;
    /** @type {Map<string, Entry>} */
    const loaded = new Map();
    for (;;) {
      for (const entry of page.entries) {
        const whole = entry.valueOmitted ? await this.fetch(entry, entry) : entry;
        if (attempt !== this.attempt) return;
        if (whole) loaded.set(entry.key, { value: whole.value, version: whole.version });
      }
      if (!page.cursor) break;
      const query = { ...this.scope, cursor: page.cursor, limit: PAGE };
      page = await this.client.request('kv:scan', query, { idempotent: true, timeout: 0 });
      if (attempt !== this.attempt) return;
    }
    const before = this.entries;
    this.entries = loaded;
    for (const key of before.keys()) if (!loaded.has(key)) this.events.emit('change', { key, value: undefined, deleted: true });
    for (const [key, { value, version }] of loaded) {
      // After a restore of the store, a version may stand for another value.
      const known = before.get(key);
      if (known?.version !== version || JSON.stringify(known.value) !== JSON.stringify(value)) this.events.emit('change', { key, value, deleted: false });
    }
    // A listener may have logged out.
    if (attempt !== this.attempt) return;
    const buffered = this.buffer ?? [];
    this.buffer = null;
    this.position = position;
    for (const event of buffered) if (event.watch === this.number && !this.ended) this.handleChanges(event);
    if (this.isStale) this.rescan();
    this.settle(null);
    this.events.emit('load', undefined);
  }

  /**
   * Reads one entry, which may be larger than a page.
   * @param {{ key: string }} entry
   * @param {unknown} refused what it returns if the entry may not be read, or is too large for a message
   * @returns {Promise<any>} null if there is none
   */
  fetch({ key }, refused) {
    return this.client.request('kv:get', { key }, { idempotent: true, timeout: 0 }).catch((error) => {
      if (!['PERMISSION_DENIED', 'RESPONSE_TOO_LARGE'].includes(error.code)) throw error;
      return refused;
    });
  }

  /** Loads all entries again while the watch goes on, so that it misses no message, and no loss of a permission. */
  async rescan() {
    const { client, scope, position } = this;
    this.isStale = this.number === null || this.buffer !== null;
    if (this.isStale || this.ended) return;
    const attempt = (this.attempt += 1);
    this.position = null;
    this.buffer = [];
    try {
      const page = 'key' in scope
        ? { entries: [await this.fetch(scope, null)].filter(Boolean) }
        : await client.request('kv:scan', { ...scope, limit: PAGE }, { idempotent: true, timeout: 0 });
      await this.load({ ...page, position }, attempt);
    } catch {
      if (attempt === this.attempt) this.reload();
    }
  }

  /** Replaces the watch by one that begins with all entries. */
  reload() {
    if (this.ended) return;
    this.position = null;
    this.attempt += 1;
    // What the previous watch still sends is dropped with this buffer.
    this.buffer = [];
    this.registration.current = null;
    if (this.client.state === 'connected') this.registration.run();
  }

  /** @param {any} event */
  handleChanges(event) {
    if (this.buffer) return void this.buffer.push(event);
    this.position = event.position;
    const { revision: version } = event;
    // If a commit is too large for a message, all its values are omitted, also the small ones.
    const isIncomplete = event.changes.length > 1 && event.changes.some((/** @type {any} */ it) => it.op === 'set' && it.valueOmitted);
    const { attempt } = this;
    for (const { op, key, value } of event.changes) {
      // A listener may have logged out.
      if (attempt !== this.attempt) return;
      if (op === 'set' && !isIncomplete) this.set(key, { value, version });
      else if (op === 'delete') this.delete(key, version);
      else if (op === 'clear') this.clear(version);
      else if (op === 'emit') this.events.emit('message', { key, value });
      else if (op === 'expire') this.touch(key, version);
    }
    if (isIncomplete) this.rescan();
  }

  /** @param {{ reason: string }} event */
  handleEnded({ reason }) {
    this.number = null;
    if (reason === 'permission') return this.finish(new StarlingError('PERMISSION_DENIED', 'the watch was revoked'));
    // A commit that is too large for a message: its entries can still be loaded in pages.
    if (reason === 'too large') this.position = null;
    this.registration.renew();
  }

  /**
   * @param {string} key
   * @param {Entry} entry
   */
  set(key, entry) {
    // A page of entries may include changes that are notified later.
    if ((this.entries.get(key)?.version ?? 0) > entry.version) return;
    this.entries.set(key, entry);
    this.events.emit('change', { key, value: entry.value, deleted: false });
  }

  /**
   * @param {string} key
   * @param {number} version
   */
  delete(key, version) {
    if ((this.entries.get(key)?.version ?? Infinity) > version) return;
    this.entries.delete(key);
    this.events.emit('change', { key, value: undefined, deleted: true });
  }

  /** @param {number} version entries of a later one stay */
  clear(version) {
    for (const key of [...this.entries.keys()]) this.delete(key, version);
  }

  /**
   * A new expiry time changes the version of a key, but not its value.
   * @param {string} key
   * @param {number} version
   */
  touch(key, version) {
    const entry = this.entries.get(key);
    if (entry && entry.version < version) this.entries.set(key, { ...entry, version });
  }

  /** @param {Error | null} error */
  finish(error) {
    if (this.ended) return;
    this.ended = true;
    // The response to a pending registration is no longer wanted.
    this.attempt += 1;
    this.error = error;
    this.registration.stop();
    for (const off of this.off) off();
    this.unwatch(this.number);
    if (/** @type {any} */ (error)?.code === 'PERMISSION_DENIED') this.clear(Infinity);
    this.settle(error ?? new Error('the watch was ended'));
    this.events.emit('end', error);
  }
}
