// The topics of all tabs: one subscription for each, whatever the number of tabs.
import { StarlingError } from './errors.js';

/**
 * What a tab wants of a topic. `held` are publications that arrive before the tab has its answer. `ahead` is
 * the position of the tab, as long as the shared subscription has not reached it.
 * @typedef {{ filter: Record<string, string | string[]>, presence: boolean, held: Publication[] | null, ahead?: string }} TabInterest
 * @typedef {import('./subscriptions.js').Publication} Publication
 * @typedef {import('./tabs-hub.js').TabConnection} TabConnection
 */

/** How long a topic stays subscribed after its last tab has gone. */
const LINGER_MS = 5_000;

/** Publications that are read at once from the history. */
const PAGE = 1_000;

/** The limit of the server for what a member says about itself. */
const ABOUT_BYTES_MAX = 1_024;

/** The tag with the tab that does not want its own publication back. The server only knows the session of all tabs. */
export const PUBLISHER = 'helios:tab';

export class TabTopics {
  /** @param {import('./index.js').Starling} client */
  constructor(client) {
    this.client = client;
    /** @type {Map<string, Map<TabConnection, TabInterest>>} */
    this.interests = new Map();
  }

  /**
   * Subscribes a tab. What it has missed since a position is in the history.
   * @param {TabConnection} tab
   * @param {{ topic: string, since?: string, filter?: Record<string, string | string[]>, presence?: boolean, about?: any }} request
   */
  async subscribe(tab, { topic, since, filter = {}, presence = false, about }) {
    checkAbout(about);
    const interests = this.interests.get(topic) ?? new Map();
    this.interests.set(topic, interests);
    /** @type {TabInterest} */
    const interest = { filter, presence, held: [] };
    interests.set(tab, interest);
    try {
      const subscription = this.subscription(topic, presence, about);
      await subscription.ready;
      const counts = presence && !topic.includes('*') ? await this.request('topic:presence', { topic, limit: 0 }).catch(unlessRetryable) : null;
      const position = subscription.seen;
      // The position of a pattern says nothing about what was missed.
      const isCurrent = !since || (since === position && !topic.includes('*'));
      if (since && isCurrent) interest.held = [];
      const answer = isCurrent ? { topic, position, ...(since ? { recovered: true, replayed: 0 } : {}) } : await this.replay(topic, since, interest);
      // An answer would release what is held for the later request.
      if (interests.has(tab) && interests.get(tab) !== interest) throw new StarlingError('METHOD_BUSY', 'the tab has subscribed again');
      return { ...answer, ...(counts && { presence: { ...counts, members: undefined } }) };
    } catch (error) {
      this.remove(tab, topic, interest);
      throw error;
    }
  }

  /**
   * Makes a request that outlasts an outage. A tab would repeat its own only on its next connection to the worker.
   * @param {string} method
   * @param {unknown} payload
   * @returns {Promise<any>}
   */
  request(method, payload) {
    return /** @type {import('./subscriptions.js').Subscriptions} */ (this.client.subscriptions).request(method, payload);
  }

  /**
   * @param {string} topic
   * @param {boolean} presence
   * @param {any} about
   */
  subscription(topic, presence, about) {
    const existing = this.client.subscription(topic);
    if (existing) {
      const { options } = existing;
      if ((presence && !options.presence) || (about !== undefined && JSON.stringify(about) !== JSON.stringify(options.about))) {
        Object.assign(options, { presence: presence || options.presence, about: about ?? options.about });
        existing.subscribe();
      }
      return existing;
    }
    const subscription = this.client.subscribe(topic, (_, publication) => this.publish(topic, publication), { presence, about });
    const notify = (/** @type {string} */ name, /** @type {any} */ data) => this.notify(topic, name, data);
    subscription.on('gap', ({ reason, missed }) => {
      // It has begun anew, maybe in another history.
      if (missed === null) notify('tabs:position', { topic, position: subscription.seen });
      notify('topic:gap', { topic, reason, missed });
    });
    subscription.on('presence', (change) => notify('topic:presence', { topic, ...change }));
    // Before it is ready, the response has the error. A tab would take `topic:ended` for that of an earlier subscription.
    let isReady = false;
    subscription.on('state', (state) => (isReady ||= state === 'subscribed'));
    subscription.on('error', () => isReady && notify('topic:ended', { topic }));
    return subscription;
  }

  /**
   * Puts what a tab has missed before what has arrived meanwhile.
   * @param {string} topic
   * @param {string} since
   * @param {TabInterest} interest
   */
  async replay(topic, since, interest) {
    // A pattern has no history of its own.
    if (topic.includes('*')) return { topic, position: since, recovered: false, reason: 'pattern' };
    /** @type {Publication[]} */
    const missed = [];
    for (let from = since, more = true; more; ) {
      /** @type {any} */
      const page = await this.request('topic:history', { topic, since: from, limit: PAGE }).catch((error) => {
        if (error.code !== 'POSITION_LOST') throw error;
        return { lost: error.details };
      });
      if (page.lost) return { topic, position: page.lost.position, recovered: false, reason: page.lost.reason };
      missed.push(...page.publications.map((/** @type {any} */ one) => ({ topic, tags: {}, ...one })));
      more = Boolean(page.more) && page.publications.length > 0;
      from = missed.at(-1)?.position ?? from;
    }
    // The history may be ahead of the subscription, which still delivers the rest.
    const seen = this.client.subscription(topic)?.seen ?? null;
    if (precedes(seen, since)) interest.ahead = since;
    const arrived = interest.ahead ? 0 : [since, ...missed.map(({ position }) => position)].indexOf(seen);
    if (arrived >= 0) missed.length = arrived;
    const held = interest.held ?? [];
    const known = held.map(({ position }) => position).lastIndexOf(missed.at(-1)?.position ?? since);
    interest.held = [...missed, ...held.slice(known + 1)];
    return { topic, position: since, recovered: true, replayed: missed.length };
  }

  /**
   * Sends a tab what was held until it had its answer.
   * @param {TabConnection} tab
   * @param {string} topic
   */
  release(tab, topic) {
    const interest = this.interests.get(topic)?.get(tab);
    const held = interest?.held ?? [];
    if (interest) interest.held = null;
    for (const publication of held) this.deliver(tab, /** @type {TabInterest} */ (interest), topic, publication);
  }

  /**
   * @param {string} name the topic or pattern of the subscription
   * @param {Publication} publication
   */
  publish(name, publication) {
    for (const [tab, interest] of this.interests.get(name) ?? []) {
      if (interest.held) interest.held.push(publication);
      else this.deliver(tab, interest, name, publication);
    }
  }

  /**
   * @param {TabConnection} tab
   * @param {TabInterest} interest
   * @param {string} name
   * @param {Publication} publication
   */
  deliver(tab, interest, name, { topic, data, ...published }) {
    const { filter, ahead } = interest;
    if (ahead && precedes(published.position, ahead)) return;
    // Later ones at the same position are ephemeral.
    interest.ahead = undefined;
    if (ahead && published.position === ahead) return;
    const { [PUBLISHER]: publisher, ...tags } = published.tags;
    const wanted = Object.entries(filter).every(([tag, texts]) => [texts].flat().includes(tags[tag]));
    if (!wanted || publisher === tab.id) return;
    const pattern = name === topic ? {} : { pattern: name };
    tab.send({ type: 'notification', id: null, topic, data, published: /** @type {any} */ ({ ...published, tags, ...pattern }) });
  }

  /**
   * @param {string} name
   * @param {string} topic
   * @param {any} data
   */
  notify(name, topic, data) {
    for (const [tab, { presence }] of this.interests.get(name) ?? []) {
      if (topic === 'topic:presence' && !presence) continue;
      tab.send({ type: 'notification', id: null, topic, data });
    }
    if (topic === 'topic:ended') this.interests.delete(name);
  }

  /**
   * @param {TabConnection} tab
   * @param {string} topic
   */
  async unsubscribe(tab, topic) {
    return { ended: this.remove(tab, topic) };
  }

  /**
   * @param {TabConnection} tab
   * @param {string} topic
   * @param {TabInterest} [interest] only this one, not a newer one
   */
  remove(tab, topic, interest) {
    const interests = this.interests.get(topic);
    if (!interests || (interest && interests.get(tab) !== interest)) return false;
    const ended = interests.delete(tab);
    if (interests.size === 0) this.end(topic);
    return ended;
  }

  /** @param {TabConnection} tab */
  leave(tab) {
    for (const [topic, interests] of this.interests) {
      interests.delete(tab);
      // A page that is reloaded comes back, and has not left.
      setTimeout(() => this.interests.get(topic) === interests && interests.size === 0 && this.end(topic), LINGER_MS);
    }
  }

  /** @param {string} topic */
  end(topic) {
    this.interests.delete(topic);
    void this.client.subscription(topic)?.unsubscribe();
  }
}

/**
 * Checks the size and the strings of `about`: a refusal by the server would end the subscription of all tabs.
 * @param {unknown} about
 */
function checkAbout(about) {
  const refuse = (/** @type {string} */ problem) => {
    throw new StarlingError('VALIDATION_ERROR', `/about: ${problem}`);
  };
  const hasLoneSurrogate = (/** @type {unknown} */ text) => typeof text === 'string' && /\p{Surrogate}/u.test(text);
  const json = JSON.stringify(about, (name, value) => (hasLoneSurrogate(name) || hasLoneSurrogate(value) ? refuse('has a lone surrogate') : value));
  if (new TextEncoder().encode(json).length > ABOUT_BYTES_MAX) refuse(`has more than ${ABOUT_BYTES_MAX} bytes`);
}

/**
 * Whether a position is before another one of the same history.
 * @param {string | null | undefined} position
 * @param {string} other
 */
function precedes(position, other) {
  const [[epoch, offset], [otherEpoch, otherOffset]] = [position ?? '', other].map((text) => text.split('-'));
  return epoch === otherEpoch && parseInt(offset, 16) < parseInt(otherOffset, 16);
}

/** A topic may have no presence. After a temporary error, the tab subscribes again. @param {any} error */
function unlessRetryable(error) {
  if (error.retryable) throw error;
  return null;
}
