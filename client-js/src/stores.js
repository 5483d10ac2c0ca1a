// Values from the server as stores: an object with `value` and `subscribe`. Svelte reads them as `$store`, and they work
// wherever a signal or an observable does. React has hooks over them in `react.js`.
import { KeyValue } from './kv.js';
import { Members } from './presence.js';

/** Publications that the store of a topic keeps. */
const HISTORY = 100;

/** The least delay before a store tries again, in ms. It doubles each time, up to a limit. */
const RETRY_MS = 2000;
const RETRY_MAX_MS = 60_000;

/** Errors of a method that decides about access and has given no verdict, besides the retryable ones. */
const NO_VERDICT = ['REQUEST_INTERRUPTED', 'METHOD_NOT_FOUND'];

/** Whether the client may not see a value. What was loaded before may be that of an account that has logged out. */
const isDenied = (/** @type {any} */ error) => ['PERMISSION_DENIED', 'UNAUTHENTICATED'].includes(error.code);

/** @typedef {import('./index.js').Starling} Starling */

/**
 * What the store of a topic has: the latest 100 publications, the oldest first, and who is there if the topic has presence.
 * @typedef {{ publications: import('./subscriptions.js').Publication[], members: import('./presence.js').TopicMember[], error: Error | null }} TopicState
 *
 * @typedef {{ status: import('./jobs.js').JobStatus | null, progress: import('./jobs.js').JobProgress | null, result: any, error: Error | null }} JobState
 */

/**
 * Follows a topic.
 * @param {Starling} client
 * @param {string} topic
 * @returns {Store<TopicState>}
 */
export const topicStore = (client, topic) => shared(client, `topic ${topic}`, () => new TopicStore(client, topic));

/**
 * Follows a key of the store. Its `set(value)` shows the new value at once; if the server refuses it, the stored one
 * returns and the promise rejects.
 * @param {Starling} client
 * @param {string} key
 * @returns {KeyStore} the value is undefined if the key does not exist
 */
export const keyStore = (client, key) => shared(client, `key ${key}`, () => new KeyStore(client, key));

/**
 * Follows a job. The client stays subscribed to its events until it ends.
 * @param {Starling} client
 * @param {string} id
 * @returns {Store<JobState>}
 */
export const jobStore = (client, id) => shared(client, `job ${id}`, () => new JobStore(client, id));

/**
 * Follows the state of the connection: `disconnected`, `connecting` or `connected`.
 * @param {Starling} client
 * @returns {Store<import('./connection.js').State>}
 */
export const connectionStore = (client) => shared(client, 'connection', () => /** @type {any} */ ({
  get value() {
    return client.state;
  },
  subscribe(/** @type {(state: import('./connection.js').State) => void} */ listener) {
    listener(client.state);
    return client.events.on('state', listener);
  },
}));

/** What all parts of a page share. @type {WeakMap<Starling, Map<string, Store<any>>>} */
const stores = new WeakMap();

/**
 * @template {Store<any>} S
 * @param {Starling} client
 * @param {string} name
 * @param {() => S} create
 * @returns {S}
 */
function shared(client, name, create) {
  const named = stores.get(client) ?? new Map();
  stores.set(client, named);
  if (!named.has(name)) named.set(name, create());
  return named.get(name);
}

/**
 * Calls a listener when the client has connected, unless it has resumed its session.
 * @param {Starling} client
 * @param {() => void} listener
 * @returns {() => void} removes the listener
 */
function onNewSession(client, listener) {
  let known = client.hello?.session;
  return client.events.on('connected', ({ session }) => {
    if (session !== known) listener();
    known = session ?? undefined;
  });
}

/**
 * A value from the server. It is followed while somebody has subscribed to it.
 * @template Value
 */
export class Store {
  /**
   * @param {Starling} client
   * @param {Value} initial
   */
  constructor(client, initial) {
    this.client = client;
    this.initial = initial;
    this.value = initial;
    /** @type {Set<(value: Value) => void>} */
    this.listeners = new Set();
    /** @type {(() => void) | null} */
    this.stop = null;
    /** It could not be followed. The next connection, or a change of permissions, tries again. */
    this.failed = false;
    /** Permissions have changed since it began to follow. */
    this.hasNewPermissions = false;
    /** Consecutive temporary errors. */
    this.failures = 0;
    /** Follows the value from the beginning. */
    this.restart = () => {};
  }

  /**
   * Calls a listener with the value, at once and after each change.
   * @param {(value: Value) => void} listener
   * @returns {() => void} removes the listener
   */
  subscribe(listener) {
    // Each subscription counts, even with the same function.
    const own = (/** @type {Value} */ value) => listener(value);
    this.listeners.add(own);
    this.stop ??= this.start();
    listener(this.value);
    return () => {
      this.listeners.delete(own);
      // The next page may use the same value, and React unmounts and mounts each component once in strict mode.
      setTimeout(() => {
        if (this.listeners.size || !this.stop) return;
        this.stop();
        this.stop = null;
        this.value = this.initial;
      });
    };
  }

  // Internal

  start() {
    const { client } = this;
    const begin = () => {
      this.failed = false;
      this.hasNewPermissions = false;
      return this.follow(client);
    };
    let end = begin();
    this.restart = () => {
      end();
      end = begin();
    };
    const retry = () => this.failed && this.restart();
    const off = [
      // Another account may see other things.
      client.events.on('account', () => this.reset()),
      client.events.on('connected', retry),
      client.on('auth:changed', () => {
        this.hasNewPermissions = true;
        retry();
      }),
    ];
    return () => {
      for (const remove of off) remove();
      end();
    };
  }

  /**
   * Notes that the value could not be followed.
   * @param {any} error
   */
  fail(error) {
    this.failed = true;
    // `auth:changed` can overtake the refusal of a request from before the change.
    if (isDenied(error) && this.hasNewPermissions) queueMicrotask(() => this.stop && this.failed && this.restart());
  }

  /** Forgets the value, and loads it again. */
  reset() {
    this.show(this.initial);
    this.restart();
  }

  /**
   * Restarts later if the error is temporary: no reconnect may follow.
   * @param {any} error
   * @returns {ReturnType<typeof setTimeout> | undefined}
   */
  retryAfter(error) {
    if (!(error.retryable || NO_VERDICT.includes(error.code)) || this.client.state !== 'connected') return;
    const delay = Math.min(RETRY_MAX_MS, RETRY_MS * 2 ** this.failures);
    this.failures += 1;
    return setTimeout(this.restart, delay * (1 + this.client.options.random()));
  }

  /** @param {Value} value */
  show(value) {
    // A store that is not followed does not hear of a logout.
    if (!this.stop) return;
    this.value = value;
    for (const listener of [...this.listeners]) listener(value);
  }

  /**
   * Follows the value, and returns a function that ends this.
   * @param {Starling} _
   * @returns {() => void}
   */
  follow(_) {
    return () => {};
  }
}

/** @extends {Store<TopicState>} */
class TopicStore extends Store {
  /**
   * @param {Starling} client
   * @param {string} topic
   */
  constructor(client, topic) {
    super(client, { publications: [], members: [], error: null });
    this.topic = topic;
    /** The last history was outdated before its subscription began. */
    this.wasOutdated = false;
  }

  /** @param {Starling} client */
  follow(client) {
    const { topic } = this;
    /** @type {import('./subscriptions.js').Subscription | undefined} */
    let subscription;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let retry;
    let ended = false;
    const fail = (/** @type {Error} */ error) => {
      if (ended) return;
      this.fail(error);
      this.show({ ...(isDenied(error) ? this.initial : this.value), error });
    };
    client.request('topic:history', { topic, limit: HISTORY }, { idempotent: true, timeout: 0 }).then((/** @type {any} */ history) => {
      if (ended) return;
      this.failures = 0;
      const publications = history.publications.map((/** @type {any} */ publication) => ({ topic, tags: {}, ...publication }));
      this.show({ ...this.value, publications, error: null });
      const add = (/** @type {any} */ _, /** @type {import('./subscriptions.js').Publication} */ publication) =>
        this.show({ ...this.value, publications: [...this.value.publications, publication].slice(-HISTORY) });
      let isReady = false;
      const { wasOutdated } = this;
      this.wasOutdated = false;
      const onGap = () => {
        // A history that is shorter than a round trip would be outdated after each restart.
        if (wasOutdated && !isReady) return this.show({ ...this.value, publications: [] });
        this.wasOutdated = !isReady;
        this.restart();
      };
      subscription = client.subscribe(topic, add, { since: history.position, presence: true, onGap });
      subscription.ready.then(() => (isReady = true), () => {});
      subscription.on('error', fail);
      new Members(subscription).on('change', (members) => ended || this.show({ ...this.value, members }));
    }).catch((error) => {
      fail(error);
      if (!ended) retry = this.retryAfter(error);
    });
    return () => {
      ended = true;
      clearTimeout(retry);
      void subscription?.unsubscribe();
    };
  }
}

/** @extends {Store<any>} */
export class KeyStore extends Store {
  /**
   * @param {Starling} client
   * @param {string} key
   */
  constructor(client, key) {
    super(client, undefined);
    this.key = key;
    /** @type {import('./kv.js').KeyWatch | null} */
    this.watch = null;
    /** Changes of this page that the server has not confirmed. */
    this.pending = 0;
    /** The version of the last confirmed change of this page. Earlier ones are outdated. */
    this.version = 0;
  }

  /** @param {Starling} client */
  follow(client) {
    // The data may have been replaced while nobody followed it.
    this.version = 0;
    const watch = (this.watch = new KeyValue(client).watchKey(this.key));
    watch.on('change', () => this.showStored());
    // A key that does not exist has no change, and an earlier watch may have shown a value.
    watch.on('load', () => {
      this.failures = 0;
      if (this.value !== undefined && !watch.entries.has(this.key)) this.showStored();
    });
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let retry;
    watch.on('end', (error) => {
      if (!error) return;
      this.fail(error);
      if (isDenied(error)) {
        watch.entries.clear();
        this.showStored();
      }
      // Such as the limit of watches, while those of the previous page are still ending.
      retry = this.retryAfter(error);
    });
    // A server that has lost the session may have lost its data too: versions begin again.
    const off = onNewSession(client, () => (this.version = 0));
    return () => {
      clearTimeout(retry);
      off();
      watch.end();
      watch.entries.clear();
    };
  }

  /** Shows the stored value, unless this page has changed it since. */
  showStored() {
    const entry = this.watch?.entries.get(this.key);
    // The absence of a key is as recent as the revision that ends the position of the watch.
    const version = entry?.version ?? (this.watch?.ended === false ? Number(this.watch.position?.split('-').pop() ?? 0) : Infinity);
    if (this.pending === 0 && version >= this.version) this.show(entry?.value);
  }

  /** @param {unknown} value */
  async set(value) {
    this.show(value);
    this.pending += 1;
    try {
      const { version } = await this.client.request('kv:set', { key: this.key, value });
      this.version = Math.max(this.version, version);
    } finally {
      this.pending -= 1;
      this.showStored();
    }
  }
}

/** @extends {Store<JobState>} */
class JobStore extends Store {
  /**
   * @param {Starling} client
   * @param {string} id
   */
  constructor(client, id) {
    super(client, { status: null, progress: null, result: undefined, error: null });
    this.id = id;
    /** The result that the last attempt has waited for. @type {Promise<any> | null} */
    this.outcome = null;
  }

  /** @param {Starling} client */
  follow(client) {
    const job = client.jobs.get(this.id);
    let ended = false;
    const show = (/** @type {Partial<JobState>} */ changes) => ended || this.show({ ...this.value, ...changes });
    const fail = (/** @type {Error} */ error) => {
      if (ended) return;
      // A JobError is the outcome of the job, so the next connection need not try again.
      if (error.name === 'JobError') this.failed = false;
      else this.fail(error);
      show({ ...(isDenied(error) && this.initial), error });
    };
    if (this.value.error) show({ error: null });
    /** Events may be newer than the loaded job. @type {Partial<JobState>} */
    const latest = {};
    const update = (/** @type {Partial<JobState>} */ changes) => show(Object.assign(latest, changes));
    const off = [
      job.on('status', (status) => update({ status })),
      job.on('progress', (progress) => update({ progress })),
      // After a refused logout, the previous session was still that of the user. Nothing else loads an ended job again.
      onNewSession(client, () => this.value.status && !client.account.user && this.reset()),
    ];
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let retry;
    // Others may have followed the job before: then its events so far are gone.
    job.load().then(({ status, progress }) => {
      this.failures = 0;
      show({ status, progress, ...latest });
    }, (error) => {
      if (ended) return;
      if (!error.retryable) return fail(error);
      this.fail(error);
      retry = this.retryAfter(error);
    });
    const previous = this.outcome;
    const outcome = (this.outcome = job.result());
    outcome.then((result) => show({ result }), (error) => {
      // The subscription is that of the previous attempt, so it may be older than the permissions.
      if (!ended && outcome === previous) this.hasNewPermissions = true;
      fail(error);
    });
    return () => {
      ended = true;
      clearTimeout(retry);
      for (const remove of off) remove();
    };
  }
}
