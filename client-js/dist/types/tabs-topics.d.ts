/** The tag with the tab that does not want its own publication back. The server only knows the session of all tabs. */
export const PUBLISHER: "helios:tab";
export class TabTopics {
    /** @param {import('./index.js').Starling} client */
    constructor(client: import("./index.js").Starling);
    client: import("./index.js").Starling<any, any>;
    /** @type {Map<string, Map<TabConnection, TabInterest>>} */
    interests: Map<string, Map<TabConnection, TabInterest>>;
    /**
     * Subscribes a tab. What it has missed since a position is in the history.
     * @param {TabConnection} tab
     * @param {{ topic: string, since?: string, filter?: Record<string, string | string[]>, presence?: boolean, about?: any }} request
     */
    subscribe(tab: TabConnection, { topic, since, filter, presence, about }: {
        topic: string;
        since?: string;
        filter?: Record<string, string | string[]>;
        presence?: boolean;
        about?: any;
    }): Promise<any>;
    /**
     * Makes a request that outlasts an outage. A tab would repeat its own only on its next connection to the worker.
     * @param {string} method
     * @param {unknown} payload
     * @returns {Promise<any>}
     */
    request(method: string, payload: unknown): Promise<any>;
    /**
     * @param {string} topic
     * @param {boolean} presence
     * @param {any} about
     */
    subscription(topic: string, presence: boolean, about: any): import("./subscriptions.js").Subscription;
    /**
     * Puts what a tab has missed before what has arrived meanwhile.
     * @param {string} topic
     * @param {string} since
     * @param {TabInterest} interest
     */
    replay(topic: string, since: string, interest: TabInterest): Promise<{
        topic: string;
        position: any;
        recovered: boolean;
        reason: any;
        replayed?: undefined;
    } | {
        topic: string;
        position: string;
        recovered: boolean;
        replayed: number;
        reason?: undefined;
    }>;
    /**
     * Sends a tab what was held until it had its answer.
     * @param {TabConnection} tab
     * @param {string} topic
     */
    release(tab: TabConnection, topic: string): void;
    /**
     * @param {string} name the topic or pattern of the subscription
     * @param {Publication} publication
     */
    publish(name: string, publication: Publication): void;
    /**
     * @param {TabConnection} tab
     * @param {TabInterest} interest
     * @param {string} name
     * @param {Publication} publication
     */
    deliver(tab: TabConnection, interest: TabInterest, name: string, { topic, data, ...published }: Publication): void;
    /**
     * @param {string} name
     * @param {string} topic
     * @param {any} data
     */
    notify(name: string, topic: string, data: any): void;
    /**
     * @param {TabConnection} tab
     * @param {string} topic
     */
    unsubscribe(tab: TabConnection, topic: string): Promise<{
        ended: boolean;
    }>;
    /**
     * @param {TabConnection} tab
     * @param {string} topic
     * @param {TabInterest} [interest] only this one, not a newer one
     */
    remove(tab: TabConnection, topic: string, interest?: TabInterest): boolean;
    /** @param {TabConnection} tab */
    leave(tab: TabConnection): void;
    /** @param {string} topic */
    end(topic: string): void;
}
/**
 * What a tab wants of a topic. `held` are publications that arrive before the tab has its answer. `ahead` is
 * the position of the tab, as long as the shared subscription has not reached it.
 */
export type TabInterest = {
    filter: Record<string, string | string[]>;
    presence: boolean;
    held: Publication[] | null;
    ahead?: string;
};
/**
 * What a tab wants of a topic. `held` are publications that arrive before the tab has its answer. `ahead` is
 * the position of the tab, as long as the shared subscription has not reached it.
 */
export type Publication = import("./subscriptions.js").Publication;
/**
 * What a tab wants of a topic. `held` are publications that arrive before the tab has its answer. `ahead` is
 * the position of the tab, as long as the shared subscription has not reached it.
 */
export type TabConnection = import("./tabs-hub.js").TabConnection;
