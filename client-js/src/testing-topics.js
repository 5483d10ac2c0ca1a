import { topicPattern } from './topics.js';

/** @typedef {{ topic: string, data: unknown, position: string, tags: Record<string, string>, at: number }} FakePublication */

/** The topics of the fake server. They keep their whole history, and positions are sequence numbers. */
export class FakeTopics {
  /** @param {import('./testing.js').FakeServer} server */
  constructor(server) {
    this.server = server;
    /** @type {Map<string, FakePublication[]>} */
    this.topics = new Map();
    server.method('topic:subscribe', ({ topic, topics, since, filter }, { session }) => {
      const subscribe = (/** @type {string} */ name) => this.subscribe(session, name, since, filter ?? {});
      return topic ? subscribe(topic) : { subscriptions: Object.fromEntries(topics.map((/** @type {string} */ name) => [name, subscribe(name)])) };
    });
    server.method('topic:unsubscribe', ({ topic }, { session }) => ({ ended: this.subscriptionsOf(session).delete(topic) }));
    server.method('topic:publish', ({ topic, data, tags, history, echo }, { session }) => this.publish(topic, data, tags, { history, except: echo === false ? session : undefined }));
    server.method('topic:history', ({ topic, since, limit = 100 }) => {
      const all = this.history(topic);
      return { position: String(all.length), publications: since ? all.slice(Number(since), Number(since) + limit) : all.slice(-limit) };
    });
  }

  /** @param {string} topic */
  history(topic) {
    const known = this.topics.get(topic) ?? [];
    this.topics.set(topic, known);
    return known;
  }

  /** @param {string} session */
  subscriptionsOf(session) {
    return this.server.sessions.get(session)?.topics ?? new Map();
  }

  /**
   * @param {string} session
   * @param {string} topic
   * @param {string | undefined} since
   * @param {Record<string, string | string[]>} filter
   */
  subscribe(session, topic, since, filter) {
    const history = this.history(topic);
    const from = since === undefined ? history.length : Number(since);
    const entry = { matches: topicPattern(topic), filter, from, held: true };
    this.subscriptionsOf(session).set(topic, entry);
    // Missed publications follow the response: `replay` sends them.
    return { topic, position: String(from), ...(since === undefined ? {} : this.recovery(topic, from)) };
  }

  /**
   * What a client is told about the publications since its position. A pattern has no history.
   * @param {string} topic
   * @param {number} from
   */
  recovery(topic, from) {
    return topic.includes('*') ? { recovered: false, reason: 'pattern' } : { recovered: true, replayed: this.history(topic).length - from };
  }

  /**
   * @param {string} session
   * @param {string} topic
   * @param {import('./testing.js').FakeSubscription} entry
   */
  replayTopic(session, topic, entry) {
    if (this.subscriptionsOf(session).get(topic) !== entry || !entry.held) return;
    entry.held = false;
    for (const publication of this.history(topic).slice(entry.from)) this.deliver(session, topic, entry, publication);
  }

  /**
   * Reports the topics of a resumed session; {@link FakeTopics.replay} sends the missed publications.
   * @param {string} session
   * @param {Record<string, string>} positions
   */
  resume(session, positions) {
    /** @type {Record<string, any>} */
    const results = {};
    for (const [topic, entry] of this.subscriptionsOf(session)) {
      entry.from = Number(positions[topic] ?? entry.from);
      entry.held = true;
      results[topic] = { position: String(entry.from), ...this.recovery(topic, entry.from) };
    }
    return results;
  }

  /**
   * @param {string} session
   * @param {string[]} [only] others still wait for their responses
   */
  replay(session, only) {
    for (const [topic, entry] of this.subscriptionsOf(session)) if (!only || only.includes(topic)) this.replayTopic(session, topic, entry);
  }

  /**
   * @param {string} topic
   * @param {unknown} data
   * @param {Record<string, string>} [tags]
   * @param {{ history?: boolean, except?: string }} [options]
   */
  publish(topic, data, tags = {}, { history: kept = true, except } = {}) {
    const history = this.history(topic);
    const publication = { topic, data, position: String(history.length + Number(kept)), tags, at: Date.now() };
    if (kept) history.push(publication);
    let delivered = 0;
    for (const { id, socket } of this.server.sessions.values()) {
      if (!socket || id === except) continue;
      for (const [name, entry] of this.subscriptionsOf(id)) {
        if (!entry.held && entry.matches.test(topic)) delivered += Number(this.deliver(id, name, entry, publication));
      }
    }
    return { position: publication.position, delivered };
  }

  /**
   * @param {string} session
   * @param {string} name
   * @param {import('./testing.js').FakeSubscription} entry
   * @param {FakePublication} publication
   */
  deliver(session, name, { filter }, { topic, data, position, tags, at }) {
    const wanted = Object.entries(filter).every(([tag, texts]) => [texts].flat().includes(tags[tag]));
    const socket = this.server.sessions.get(session)?.socket;
    if (!wanted || !socket) return false;
    const pattern = name === topic ? {} : { pattern: name };
    const optionalTags = Object.keys(tags).length ? { tags } : {};
    const published = socket.extensions ? { published: { position, at, ...pattern, ...optionalTags } } : {};
    socket.deliver({ type: 'notification', id: null, topic, data, ...published });
    return true;
  }
}
