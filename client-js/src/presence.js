// The members of a topic. A separate module, because most pages only need the counts.
import { Emitter } from './emitter.js';

/**
 * A user, or a session without a user; `about` is what it says about itself.
 * @typedef {{ user?: string, session?: string, about?: any }} TopicMember
 *
 * @typedef {import('./subscriptions.js').Presence} Presence
 * @typedef {{ change: TopicMember[], join: TopicMember, leave: TopicMember, error: Error }} MembersEvents
 */

/** The pause between two consecutive loads of the members, in ms. The server sends differences at this interval. */
const RELOAD_PAUSE = 250;

/** The end of the backoff after loads that have failed, in ms. */
const RETRY_MAX_MS = 10_000;

/** Stands for differences that were lost. */
const MISSED = /** @type {Presence} */ ({ truncated: true });

/** @param {TopicMember} member */
const nameOf = ({ user, session }) => user ?? session ?? '';

/** The members of a topic, kept up to date. */
export class Members {
  /** @param {import('./subscriptions.js').Subscription} subscription with the option `presence`, to a topic whose namespace has `join_leave` */
  constructor(subscription) {
    if (!subscription.options.presence) throw new TypeError(`the subscription to "${subscription.topic}" needs the option presence`);
    this.subscription = subscription;
    /** By name, or by session id without a name. @type {Map<string, TopicMember>} */
    this.members = new Map();
    /** @type {Emitter<MembersEvents>} */
    this.events = new Emitter();
    /** The number of the last difference that `members` includes; null until loaded. @type {number | null} */
    this.version = null;
    /** The differences that have arrived while the members are loaded; null at other times. @type {Presence[] | null} */
    this.waiting = null;
    this.ended = false;
    const listeners = [
      subscription.on('presence', (difference) => this.handleDifference(difference)),
      // A slow consumer loses differences like publications.
      subscription.on('gap', ({ reason }) => reason === 'slow' && this.handleDifference(MISSED)),
    ];
    /** Stops following the members. */
    this.end = () => {
      this.ended = true;
      for (const remove of listeners) remove();
    };
    if (subscription.state === 'subscribed') void this.load();
  }

  /** The members, sorted by name. @returns {TopicMember[]} */
  get list() {
    return [...this.members].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, member]) => member);
  }

  /**
   * Calls a listener with the list after each `change`, with each member that has come (`join`) or gone (`leave`), or with
   * the `error` if the members cannot be loaded; one that is `retryable` is tried again.
   * @template {keyof MembersEvents} Name
   * @param {Name} name
   * @param {(event: MembersEvents[Name]) => void} listener
   * @returns {() => void} removes the listener
   */
  on(name, listener) {
    return this.events.on(name, listener);
  }

  // Internal

  /** @param {Presence} difference */
  handleDifference(difference) {
    if (this.waiting) return void this.waiting.push(difference);
    const members = new Map(this.members);
    if (this.apply(difference, members)) this.show(members);
    else void this.load();
  }

  /**
   * Applies the next difference. Returns false if it has no names, or one was missed.
   * @param {Presence} difference
   * @param {Map<string, TopicMember>} members
   */
  apply({ joined, left, truncated, version }, members) {
    if (truncated || this.version === null || version !== this.version + 1) return false;
    for (const member of joined) members.set(nameOf(member), member);
    for (const member of left) members.delete(nameOf(member));
    this.version = version;
    return true;
  }

  /** @param {Map<string, TopicMember>} members */
  show(members) {
    const before = this.members;
    this.members = members;
    for (const [name, member] of members) if (!before.has(name)) this.events.emit('join', member);
    for (const [name, member] of before) if (!members.has(name)) this.events.emit('leave', member);
    this.events.emit('change', this.list);
  }

  async load() {
    for (let pause = RELOAD_PAUSE; !this.ended && this.subscription.state === 'subscribed'; ) {
      try {
        if (await this.loadOnce()) return;
        pause = RELOAD_PAUSE;
      } catch (/** @type {any} */ error) {
        this.events.emit('error', error);
        if (!error.retryable) break;
        pause = Math.min(2 * pause, RETRY_MAX_MS);
      }
      // It does not keep a Node process alive.
      await new Promise((resolve) => /** @type {any} */ (setTimeout(resolve, pause)).unref?.());
    }
    // The next difference loads them, and each resume brings one.
    this.version = this.waiting = null;
  }

  /** Loads and shows the members, with the differences that arrive meanwhile. Returns whether all of those could be applied. */
  async loadOnce() {
    this.waiting = [];
    const { members, version } = await this.subscription.members({ by: 'user' });
    const loaded = new Map(members.map(({ user, session, about }) => [user ?? session ?? '', { ...(user ? { user } : { session }), ...(about === undefined ? {} : { about }) }]));
    this.version = version;
    // A truncated difference may be the first of another server, whose versions begin anew.
    const isCurrent = this.waiting.filter((it) => it.truncated || it.version > version).every((it) => this.apply(it, loaded));
    if (isCurrent) this.waiting = null;
    this.show(loaded);
    return isCurrent;
  }
}
