import { Emitter, guarded } from './emitter.js';
import { CancelledError, StarlingError } from './errors.js';
import { Iteration } from './iteration.js';
import { checkNames } from './options.js';
import { isTopic, topicPattern } from './topics.js';

/**
 * A publication with its metadata.
 * @typedef {{ data: any, topic: string, position: string | null, at?: number, pattern?: string, tags: Record<string, string>, from?: { user?: string, session?: string } }} Publication
 *   `at` is when it was published, in ms since 1970; `pattern` is that of the subscription, if it has one; `from` is the
 *   publisher. The server sets them
 *
 * Missing publications. `reason` is `slow` (the client reads too slowly; `missed` is their number), or why the server
 * could not resume from a position.
 * @typedef {{ topic: string, reason: string, missed: number | null, position: string | null }} Gap
 *
 * Members who joined and left. With `truncated` there are only counts: call `members()` for names.
 * @typedef {{ joined: { user?: string, session?: string, about?: any }[], left: { user?: string, session?: string }[], sessions: number, users: number, anonymous: number, version: number, truncated?: boolean }} Presence
 *
 * @typedef {object} SubscribeOptions
 * @property {string} [since] the position of the last publication that you have; later ones are replayed
 * @property {Record<string, string | string[]>} [filter] tags that publications must have, filtered by the server
 * @property {boolean} [presence] receive `presence` events when members join or leave
 * @property {any} [about] what other members learn about this one: any JSON of up to 1 KiB
 * @property {(gap: Gap) => void} [onGap] publications are missing: reload what you need
 *
 * @typedef {{ session?: string, user?: string, sessions?: number, since?: number, away?: boolean, about?: any }} Member
 *
 * @typedef {{ state: 'subscribing' | 'subscribed' | 'unsubscribed', gap: Gap, presence: Presence, error: Error }} SubscriptionEvents
 *
 * @typedef {(data: any, publication: Publication) => unknown} PublicationHandler
 */

/** Delay before a temporary failure is retried, in ms: random, up to a limit that doubles each time. */
const RETRY_MS = 500;
const RETRY_MAX_MS = 20_000;

/** All subscriptions of a client, by topic or pattern. */
export class Subscriptions {
  /** @param {import('./starling.js').Starling} client */
  constructor(client) {
    this.client = /** @type {import('./index.js').Starling} */ (client);
    /** @type {Map<string, Subscription>} */
    this.topics = new Map();
  }

  /**
   * @param {string} topic
   * @param {PublicationHandler | undefined} handler
   * @param {SubscribeOptions} options
   */
  add(topic, handler, options) {
    const pattern = topicPattern(topic);
    const others = [...this.topics.values()];
    // A server without the protocol extensions does not say which subscription a publication is for.
    const overlapping = !this.client.options.extensions && others.find((other) => pattern.test(other.topic) || other.matches.test(topic));
    const other = this.topics.get(topic) ?? overlapping;
    if (other) throw new TypeError(`already subscribed to "${other.topic}": use client.subscription()`);
    const subscription = new Subscription(this, topic, handler, options);
    this.topics.set(topic, subscription);
    subscription.subscribe();
    return subscription;
  }

  /** The positions from which the server can resume the subscriptions, also those with a pending request. @internal */
  positions() {
    return Object.fromEntries([...this.topics].flatMap(([topic, { seen }]) => (seen ? [[topic, seen]] : [])));
  }

  /**
   * Resumes the subscriptions after a reconnect, or starts them again.
   * @param {Record<string, any> | null} result the server's report on each resumed topic; null for a new session
   * @param {boolean} [restarted] whether another process has resumed the session
   */
  connected(result, restarted = false) {
    for (const subscription of this.topics.values()) subscription.connected(result?.[subscription.topic], !result, restarted);
    // Only now, because a listener of one subscription may describe another.
    for (const subscription of this.topics.values()) if (subscription.optionsChanged) subscription.subscribe();
    // The server did not receive the requests to unsubscribe from these.
    for (const topic of Object.keys(result ?? {})) if (!this.topics.has(topic)) this.unsubscribe(topic);
  }

  closed() {
    for (const subscription of this.topics.values()) subscription.closed();
  }

  /** Reports a gap to each subscription, because it is unknown what was missed. @internal */
  reportGaps() {
    for (const subscription of this.topics.values()) subscription.reportGap('no_position', null);
  }

  /**
   * Unsubscribes on the server. If the request is lost or refused, it is repeated when the server next reports the
   * topic. Never rejects: it is rarely awaited, and an unhandled rejection ends a Node process.
   * @param {string} topic
   * @returns {Promise<void>}
   */
  async unsubscribe(topic) {
    await this.request('topic:unsubscribe', { topic }).catch((error) => {
      if (!isLoss(error)) this.client.events.emit('error', error);
    });
  }

  /**
   * Sends a request that is exempt from the queue limit and is retried after a reconnect.
   * @param {string} method
   * @param {unknown} payload
   * @param {(data: any) => void} [onResponse] called in order with all other messages
   * @param {AbortSignal} [signal]
   */
  request(method, payload, onResponse, signal) {
    return this.client.request(method, payload, /** @type {any} */ ({ idempotent: true, timeout: 0, queue: 'wait', internal: true, onResponse, signal }));
  }

  /**
   * Passes a notification to its subscription.
   * @param {import('./message.js').Notification} message
   * @returns {Promise<unknown>[] | null} promises of handlers that are still running; null if no subscription matches
   */
  handle({ topic, data, published }) {
    if (/^topic:(gap|presence|ended)$/.test(topic)) {
      const subscription = this.topics.get(data?.pattern ?? data?.topic);
      subscription?.handleEvent(topic, data);
      return subscription ? [] : null;
    }
    if (published) {
      const subscription = this.topics.get(published.pattern ?? topic);
      return subscription ? subscription.receive({ tags: {}, ...published, data, topic }) : null;
    }
    // A server without the protocol extensions sends publications as plain notifications.
    if (this.client.options.extensions) return null;
    const subscription = [...this.topics.values()].find(({ matches }) => matches.test(topic));
    return subscription ? subscription.receive({ data, topic, position: null, tags: {} }) : null;
  }
}

/** @param {any} error */
const isLoss = (error) => ['REQUEST_CANCELLED', 'CONNECTION_LOST'].includes(error?.code);

/** A subscription that outlives connections: missed publications are replayed, or reported as a gap. */
export class Subscription {
  /**
   * @param {Subscriptions} parent
   * @param {string} topic
   * @param {PublicationHandler | undefined} handler
   * @param {SubscribeOptions} options
   */
  constructor(parent, topic, handler, options) {
    checkNames(options, ['since', 'filter', 'presence', 'about', 'onGap']);
    const { since, filter, presence, about, onGap } = options;
    /** @internal */
    this.parent = parent;
    this.topic = topic;
    this.matches = topicPattern(topic);
    this.handler = handler;
    this.options = { filter, presence, about };
    /** `subscribing`, `subscribed` or `unsubscribed`. @type {SubscriptionEvents['state']} */
    this.state = 'subscribing';
    /** The position of the last handled publication; another session can resume from it. @type {string | null} */
    this.position = since ?? null;
    /** The position of the last received publication. */
    this.seen = this.position;
    /** @type {Emitter<SubscriptionEvents>} */
    this.events = new Emitter();
    if (onGap) this.events.on('gap', onGap);
    /** Publications that are not handled yet, the oldest first. @type {{ position: string | null, done: boolean }[]} @private */
    this.unhandled = [];
    /** The queue for async iteration. Without a handler, it is filled before the iteration starts. @private */
    this.iteration = handler ? null : new Iteration(this);
    /** The server has confirmed the subscription in this session. @private */
    this.isConfirmed = false;
    /** A subscribe request is pending. @internal */
    this.subscribing = false;
    /** Why publications were lost while the request was pending. @type {string | null} @private */
    this.gapReason = null;
    /** Distinguishes responses to the last request from earlier ones. */
    this.attempt = 0;
    /** Cancels the last request. @type {AbortController | undefined} @private */
    this.lastRequest = undefined;
    this.failures = 0;
    /** The server has not been sent the current options. @internal */
    this.optionsChanged = false;
    /** The error that ended the subscription. @type {Error | null} */
    this.error = null;
    /** @type {(error: Error | null) => void} */
    this.settle = () => {};
    // Settles once the subscription has started or failed.
    /** @type {Promise<void>} */
    this.ready = new Promise((resolve, reject) => {
      this.settle = (error) => (error ? reject(error) : resolve());
    });
    this.ready.catch(() => {});
  }

  /**
   * Listens to the events of the subscription: `state`, `gap`, `presence`, `error`.
   * @template {keyof SubscriptionEvents} Name
   * @param {Name} name
   * @param {(event: SubscriptionEvents[Name]) => void} listener
   * @returns {() => void} removes the listener
   */
  on(name, listener) {
    return this.events.on(name, listener);
  }

  /**
   * Publishes on the topic.
   * @param {unknown} data
   * @param {import('./index.js').PublishOptions} [options]
   */
  publish(data, options) {
    return this.parent.client.publish(this.topic, data, options);
  }

  /**
   * Returns the last publications, or those since a position.
   * @param {{ since?: string, limit?: number }} [options]
   * @returns {Promise<{ position: string, publications: (Publication & { at: number })[], more?: boolean }>}
   */
  async history(options = {}) {
    const { topic } = this;
    const response = await this.parent.client.request('topic:history', { topic, ...options }, { idempotent: true });
    return { ...response, publications: response.publications.map((/** @type {any} */ one) => ({ topic, tags: {}, ...one })) };
  }

  /**
   * Returns all members, and the version of the last presence change that is included.
   * @param {{ by?: 'session' | 'user' }} [options]
   * @returns {Promise<{ members: Member[], version: number, sessions: number, users: number, anonymous: number }>}
   */
  async members({ by = 'session' } = {}) {
    const members = new Map();
    for (let cursor, first; ; ) {
      /** @type {import('./builtin.js').TopicPresence} */
      const page = await this.parent.client.request('topic:presence', { topic: this.topic, by, cursor, limit: 1000 }, { idempotent: true });
      // A user with several sessions can be on two pages.
      for (const member of page.members) members.set(member.session ?? `user ${member.user}`, member);
      // Changes since the first page may be missing.
      first ??= page.version;
      ({ cursor } = page);
      if (!cursor) return { members: [...members.values()], version: first, sessions: page.sessions, users: page.users, anonymous: page.anonymous };
    }
  }

  /**
   * Changes what other members learn about this one.
   * @param {any} about any JSON of up to 1 KiB
   */
  describe(about) {
    this.options.about = about;
    // The server replaces the subscription, which goes on after the last publication.
    this.optionsChanged = true;
    if (this.parent.client.state === 'connected' && this.state !== 'unsubscribed') this.subscribe();
  }

  /** Unsubscribes. Resolves when the server has confirmed or refused it (event `error` of the client), or on disconnect. */
  async unsubscribe() {
    if (this.state === 'unsubscribed') return;
    this.end(new CancelledError('unsubscribed'), true);
    await this.parent.unsubscribe(this.topic);
  }

  /**
   * Iterates over publications as they arrive, until the subscription ends. A publication counts as handled when the
   * next one is requested; queued ones remain for the next iteration.
   * @returns {AsyncIterableIterator<Publication>}
   */
  [Symbol.asyncIterator]() {
    this.iteration ??= new Iteration(this);
    return this.iteration.iterate();
  }

  // Internal

  /** @param {SubscriptionEvents['state']} state */
  setState(state) {
    if (this.state === state) return;
    this.state = state;
    this.events.emit('state', state);
  }

  /** Sends the subscribe request. */
  subscribe() {
    this.optionsChanged = false;
    const signal = this.nextAttempt();
    const { attempt, seen } = this;
    const { account, options: { extensions } } = this.parent.client;
    const identity = account?.identity;
    this.setState('subscribing');
    this.subscribing = true;
    this.isConfirmed = false;
    this.gapReason = null;
    // Without the protocol extensions, missed publications are replayed with the session, if at all.
    const since = seen && (extensions || attempt === 1) ? { since: seen } : {};
    const response = this.parent.request('topic:subscribe', { topic: this.topic, ...since, ...this.options }, (result) => this.subscribed(result), signal);
    response.catch(async (error) => {
      if (attempt !== this.attempt) return;
      this.subscribing = false;
      // The client disconnected: the next connection subscribes again.
      if (isLoss(error)) return;
      // A refusal is not final if the session was not authenticated, or has been authenticated since.
      // Nor is it for a subscription that is resumed, if the method that grants access has lost its provider.
      const temporary = error.retryable || (error.code === 'METHOD_NOT_FOUND' && seen) || identity === null || (await account?.isAuthenticated()) === false;
      if (attempt === this.attempt) this.handleFailure(error, temporary || identity !== account?.identity);
    });
  }

  /** Cancels a pending request: if it were sent again after a restart, it would replace a later one. @private */
  nextAttempt() {
    this.attempt += 1;
    this.lastRequest?.abort();
    this.lastRequest = new AbortController();
    return this.lastRequest.signal;
  }

  /**
   * @param {any} error
   * @param {boolean} temporary whether to retry
   * @private
   */
  handleFailure(error, temporary) {
    if (!temporary) {
      // The server keeps the subscription that this request was to replace.
      if (this.attempt > 1) void this.parent.unsubscribe(this.topic);
      return this.end(error, false);
    }
    this.failures += 1;
    const { attempt } = this;
    const wait = Math.min(RETRY_MAX_MS, RETRY_MS * 2 ** this.failures) * this.parent.client.options.random();
    const timer = setTimeout(() => attempt === this.attempt && !this.subscribing && this.subscribe(), wait);
    // Do not keep a Node process alive.
    /** @type {any} */ (timer).unref?.();
  }

  /** @param {any} result the server's response, in order with the publications @private */
  subscribed(result) {
    const reason = this.gapReason ?? (result.recovered === false ? result.reason : null);
    this.subscribing = false;
    this.isConfirmed = true;
    this.gapReason = null;
    this.failures = 0;
    this.seen = result.position ?? null;
    if (reason || result.recovered !== true) this.restartAt(this.seen);
    this.setState('subscribed');
    this.settle(null);
    if (reason) this.reportGap(reason, null);
    // Members may have joined or left meanwhile: their names must be requested.
    if (result.presence) this.events.emit('presence', { joined: [], left: [], truncated: true, ...result.presence });
  }

  /**
   * Goes on from a position, which publications that are still being handled no longer affect.
   * @param {string | null} position
   * @internal
   */
  restartAt(position) {
    this.unhandled = [];
    this.position = this.seen = position;
  }

  /**
   * @param {any} result the server's report on the topic, if it was resumed
   * @param {boolean} isNewSession
   * @param {boolean} restarted
   */
  connected(result, isNewSession, restarted) {
    // The response to a pending request may be replayed, and the request then runs again: only a later one is reliable.
    if (this.subscribing && restarted) return this.subscribe();
    if (this.subscribing && this.parent.client.options.extensions) {
      // A pending request is resent automatically, unless it was answered and the response is replayed.
      if (result?.recovered === false) this.gapReason = result.reason;
      return;
    }
    if (isNewSession || !result || !this.isConfirmed) return this.subscribe();
    this.subscribed(result);
    // An older server has the counts only in its response to a subscribe.
    if (this.options.presence && result.presence === undefined && this.state === 'subscribed') this.subscribe();
  }

  closed() {
    if (this.state === 'subscribed') this.setState('subscribing');
  }

  /**
   * @param {string} reason
   * @param {number | null} missed
   * @param {string} [topic]
   * @internal
   */
  reportGap(reason, missed, topic = this.topic) {
    this.events.emit('gap', { topic, reason, missed, position: this.position });
  }

  /**
   * @param {string} topic
   * @param {any} data
   */
  handleEvent(topic, data) {
    if (topic === 'topic:gap') this.reportGap(data.reason, data.missed, data.topic);
    else if (topic === 'topic:presence') this.events.emit('presence', { joined: [], left: [], ...data });
    // This may be the end of the previous subscription, or of the one whose response is still to come.
    else if (this.subscribing) this.subscribe();
    else this.end(new StarlingError('PERMISSION_DENIED', `the subscription to "${this.topic}" was revoked`), false);
  }

  /**
   * @param {Publication} publication
   * @returns {Promise<unknown>[]} promises of handlers that are still running
   */
  receive(publication) {
    // Publications before the confirmation belong to an earlier subscription, and are replayed after it.
    if (!this.isConfirmed && this.parent.client.options.extensions) return [];
    const entry = { position: publication.position, done: false };
    this.seen = publication.position ?? this.seen;
    this.unhandled.push(entry);
    /** @type {Promise<unknown>[]} */
    const work = [];
    const { handler } = this;
    guarded(() => {
      const done = /** @type {any} */ (handler?.(publication.data, publication));
      // Asynchronous errors are reported like synchronous ones.
      if (typeof done?.then === 'function') work.push(Promise.resolve(done).catch((error) => guarded(() => { throw error; })));
    });
    let consumers = 1 + Number(Boolean(this.iteration));
    const handled = () => {
      consumers -= 1;
      entry.done = consumers === 0;
      while (this.unhandled[0]?.done) this.position = this.unhandled.shift()?.position ?? this.position;
    };
    this.iteration?.add(publication, handled);
    if (work.length) Promise.allSettled(work).then(handled);
    else handled();
    return work;
  }

  /**
   * @param {Error} error
   * @param {boolean} requested whether the application has unsubscribed
   */
  end(error, requested) {
    this.nextAttempt();
    this.isConfirmed = this.subscribing = false;
    if (this.parent.topics.get(this.topic) === this) this.parent.topics.delete(this.topic);
    this.error = requested ? null : error;
    this.setState('unsubscribed');
    this.settle(error);
    this.iteration?.wake();
    // Without a listener here, the client reports the error.
    if (!requested && !this.events.emit('error', error)) this.parent.client.events.emit('error', /** @type {StarlingError} */ (error));
  }
}
