export { ERROR_CODES } from "./error-codes.js";
export { CLOSE_CODES } from "./close-codes.js";
export { JobError } from "./jobs.js";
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
export class Starling<Own extends import("./builtin.js").MethodTypes = {}, TopicTypes extends object = {}> extends Core<Own, TopicTypes> {
    static Account: typeof Account;
    static Session: typeof Session;
    static Subscriptions: typeof Subscriptions;
    static codecs: {
        json: {
            subprotocol: string;
            encode(message: import("./message.js").Message): string;
            decode(frame: string | ArrayBuffer, reviver?: (name: string, value: any) => any): import("./message.js").Decoded;
        };
        msgpack: {
            subprotocol: string;
            encode(message: import("./message.js").Message): Uint8Array;
            decode(frame: string | ArrayBuffer): import("./message.js").Decoded;
        };
    };
    /** Background jobs. */
    jobs: Jobs;
    /** Stops watching for wake-ups. @type {(() => void) | null} */
    unwatch: (() => void) | null;
    /** Stops watching the page and closes the channel to other tabs, until the next `connect()`. @internal */
    suspend(): void;
    /**
     * Subscribes to a topic or a pattern of topics. The subscription outlives connections and sessions: it resumes after
     * the last handled publication, or reports a gap.
     * @template {(keyof TopicTypes & string) | (string & {})} T
     * @param {T} topic
     * @param {((data: import('./topics.js').TopicData<TopicTypes, T>, publication: import('./subscriptions.js').Publication) => unknown) | import('./subscriptions.js').SubscribeOptions} [handler] receives each publication; without one, use `for await`
     * @param {import('./subscriptions.js').SubscribeOptions} [options]
     * @returns {import('./subscriptions.js').Subscription}
     */
    subscribe<T extends (keyof TopicTypes & string) | (string & {})>(topic: T, handler?: ((data: import("./topics.js").TopicData<TopicTypes, T>, publication: import("./subscriptions.js").Publication) => unknown) | import("./subscriptions.js").SubscribeOptions, options?: import("./subscriptions.js").SubscribeOptions): import("./subscriptions.js").Subscription;
    /**
     * Returns the subscription to a topic or pattern.
     * @param {string} topic
     */
    subscription(topic: string): import("./subscriptions.js").Subscription | null;
    /**
     * Publishes on a topic.
     * @template {(keyof TopicTypes & string) | (string & {})} T
     * @param {T} topic
     * @param {import('./topics.js').TopicData<TopicTypes, T>} data
     * @param {PublishOptions} [options]
     * @returns {Promise<{ position: string, delivered: number }>} its position, and the number of subscribers
     */
    publish<T extends (keyof TopicTypes & string) | (string & {})>(topic: T, data: import("./topics.js").TopicData<TopicTypes, T>, options?: PublishOptions): Promise<{
        position: string;
        delivered: number;
    }>;
    /**
     * Ends the session, revokes its token and disconnects.
     * @returns {Promise<void>}
     */
    end(): Promise<void>;
    /** Disconnects until the page is shown again: an open socket would keep it out of the back-forward cache. @private */
    private handlePageHide;
    /** Checks the connection and runs overdue timers, after the machine has slept or the network has changed. @private */
    private handleWakeup;
}
/**
 * `history: false`: only for those who are subscribed now. `echo: false`: not for this client itself.
 */
export type PublishOptions = Omit<import("./requests.js").RequestOptions, "idempotent" | "peer"> & {
    tags?: Record<string, string>;
    history?: boolean;
    echo?: boolean;
};
import { Starling as Core } from './starling.js';
import { Jobs } from './jobs.js';
import { Account } from './account.js';
import { Session } from './session.js';
import { Subscriptions } from './subscriptions.js';
export { CancelledError, ConnectionError, ProtocolError, RequestError, StarlingError, TimeoutError } from "./errors.js";
