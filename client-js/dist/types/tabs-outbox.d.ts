export class TabOutbox {
    /**
     * @param {import('./index.js').Starling} client
     * @param {Set<import('./tabs-hub.js').TabConnection>} tabs
     */
    constructor(client: import("./index.js").Starling, tabs: Set<import("./tabs-hub.js").TabConnection>);
    client: import("./index.js").Starling<any, any>;
    tabs: Set<import("./tabs-hub.js").TabConnection>;
    /** The id of the tab that has sent each one. @type {WeakMap<Notification, string>} */
    senders: WeakMap<Notification, string>;
    /** Those of tabs that are away: after the loss of the session, all connect again. @type {Notification[]} */
    unreported: Notification[];
    /**
     * @param {string} sender the id of the tab
     * @param {Notification} notification
     */
    send(sender: string, { topic, data, peer }: Notification): void;
    /** @param {Notification[]} messages */
    report(messages: Notification[]): void;
    /** Tells the tabs that are connected. */
    flush(): void;
}
export type Notification = import("./message.js").Notification;
