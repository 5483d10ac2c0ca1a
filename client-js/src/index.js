// The client for browsers; node.js extends it for Node.
import { Account } from './account.js';
import { json } from './codec-json.js';
import { msgpack } from './codec-msgpack.js';
import { Jobs } from './jobs.js';
import { checkNames } from './options.js';
import { Session } from './session.js';
import { Starling as Core } from './starling.js';
import { Subscriptions } from './subscriptions.js';
import { isTopic } from './topics.js';
import { watchWakeup } from './wakeup.js';

export { ERROR_CODES } from './error-codes.js';
export { CLOSE_CODES } from './close-codes.js';
export { JobError } from './jobs.js';
export { CancelledError, ConnectionError, ProtocolError, RequestError, StarlingError, TimeoutError } from './errors.js';

const PUBLISH_OPTIONS = ['tags', 'history', 'echo', 'timeout', 'signal', 'queue', 'onProgress', 'onNotification'];

/**
 * `history: false`: only for those who are subscribed now. `echo: false`: not for this client itself.
 * @typedef {Omit<import('./requests.js').RequestOptions, 'idempotent' | 'peer'> & { tags?: Record<string, string>, history?: boolean, echo?: boolean }} PublishOptions
 */

/**
 * A connection to a Helios server that reconnects automatically, with a session that outlives it. See {@link Core}.
 * @template {import('./builtin.js').MethodTypes} [Own={}] the methods of the application
 * @template {object} [TopicTypes={}] the data of its topics
 * @extends {Core<Own, TopicTypes>}
 */
export class Starling extends Core {
  static Account = Account;

  static Session = Session;

  static Subscriptions = Subscriptions;

  static codecs = { json, msgpack };

  /** Background jobs. */
  jobs = new Jobs(this);

  /** Stops watching for wake-ups. @type {(() => void) | null} */
  unwatch = null;

  connect() {
    this.unwatch ??= watchWakeup(() => this.handleWakeup(), () => this.handlePageHide());
    this.account?.openChannel();
    return super.connect();
  }

  /**
   * @param {number} [code]
   * @param {string} [reason]
   */
  disconnect(code, reason) {
    this.suspend();
    super.disconnect(code, reason);
  }

  /** @param {import('./starling.js').Events['disconnected']} event */
  closed(event) {
    super.closed(event);
    if (event.retryInMs === null && this.state === 'disconnected') this.suspend();
  }

  /** Stops watching the page and closes the channel to other tabs, until the next `connect()`. @internal */
  suspend() {
    this.unwatch?.();
    this.unwatch = null;
    this.account?.closeChannel();
  }

  /**
   * Subscribes to a topic or a pattern of topics. The subscription outlives connections and sessions: it resumes after
   * the last handled publication, or reports a gap.
   * @template {(keyof TopicTypes & string) | (string & {})} T
   * @param {T} topic
   * @param {((data: import('./topics.js').TopicData<TopicTypes, T>, publication: import('./subscriptions.js').Publication) => unknown) | import('./subscriptions.js').SubscribeOptions} [handler] receives each publication; without one, use `for await`
   * @param {import('./subscriptions.js').SubscribeOptions} [options]
   * @returns {import('./subscriptions.js').Subscription}
   */
  subscribe(topic, handler, options) {
    if (typeof handler === 'function') return /** @type {Subscriptions} */ (this.subscriptions).add(topic, handler, options ?? {});
    return /** @type {Subscriptions} */ (this.subscriptions).add(topic, undefined, options ?? handler ?? {});
  }

  /**
   * Returns the subscription to a topic or pattern.
   * @param {string} topic
   */
  subscription(topic) {
    return this.subscriptions?.topics.get(topic) ?? null;
  }

  /**
   * Publishes on a topic.
   * @template {(keyof TopicTypes & string) | (string & {})} T
   * @param {T} topic
   * @param {import('./topics.js').TopicData<TopicTypes, T>} data
   * @param {PublishOptions} [options]
   * @returns {Promise<{ position: string, delivered: number }>} its position, and the number of subscribers
   */
  async publish(topic, data, options = {}) {
    if (!isTopic(topic)) throw new TypeError(`"${topic}" is not a topic name`);
    checkNames(options, PUBLISH_OPTIONS);
    const { tags, history, echo, ...rest } = options;
    /** @type {Core} */
    const core = this;
    return core.request('topic:publish', { topic, data: data ?? null, tags, history, echo }, rest);
  }

  /**
   * Ends the session, revokes its token and disconnects.
   * @returns {Promise<void>}
   */
  async end() {
    try {
      await this.request('starling:end', undefined, { queue: 'fail', idempotent: true });
    } finally {
      this.session?.forget();
      this.disconnect();
    }
  }

  /** Disconnects until the page is shown again: an open socket would keep it out of the back-forward cache. @private */
  handlePageHide() {
    this.account?.closeChannel();
    if (!this.connection.socket) return;
    this.connection.delays = [0x7fffffff];
    this.connection.drop(1000, 'page hidden');
  }

  /** Checks the connection and runs overdue timers, after the machine has slept or the network has changed. @private */
  handleWakeup() {
    this.account?.openChannel();
    if (this.state === 'connecting') this.connection.retryNow();
    if (this.state !== 'connected') return;
    this.session?.scheduleRefresh();
    this.probe();
  }
}
