// The notifications of all tabs: one that may not have reached the server is reported to the tab that sent it.

/** @typedef {import('./message.js').Notification} Notification */

/** The most unconfirmed notifications that are kept for disconnected tabs. */
const UNREPORTED_MAX = 10_000;

export class TabOutbox {
  /**
   * @param {import('./index.js').Starling} client
   * @param {Set<import('./tabs-hub.js').TabConnection>} tabs
   */
  constructor(client, tabs) {
    this.client = client;
    this.tabs = tabs;
    /** The id of the tab that has sent each one. @type {WeakMap<Notification, string>} */
    this.senders = new WeakMap();
    /** Those of tabs that are away: after the loss of the session, all connect again. @type {Notification[]} */
    this.unreported = [];
    client.events.on('unconfirmed', (messages) => this.report(messages));
  }

  /**
   * @param {string} sender the id of the tab
   * @param {Notification} notification
   */
  send(sender, { topic, data, peer }) {
    /** @type {Notification} */
    const message = { type: 'notification', id: null, topic, data, peer };
    this.senders.set(message, sender);
    try {
      this.client.checkQueue(this.client.options.queue);
      this.client.sendOrQueue(message);
    } catch {
      // The queue is full, or the message too long. The tab's `notify` has returned, and cannot throw.
      this.report([message]);
    }
  }

  /** @param {Notification[]} messages */
  report(messages) {
    this.unreported.push(...messages.filter((message) => this.senders.has(message)));
    this.flush();
    // A tab may never return.
    this.unreported = this.unreported.slice(-UNREPORTED_MAX);
  }

  /** Tells the tabs that are connected. */
  flush() {
    for (const tab of this.tabs) {
      const isOwn = (/** @type {Notification} */ message) => this.senders.get(message) === tab.id;
      const data = this.unreported.filter(isOwn);
      if (data.length) tab.send({ type: 'notification', id: null, topic: 'tabs:unconfirmed', data });
      this.unreported = this.unreported.filter((message) => !isOwn(message));
    }
  }
}
