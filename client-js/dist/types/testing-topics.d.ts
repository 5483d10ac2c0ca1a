/** @typedef {{ topic: string, data: unknown, position: string, tags: Record<string, string>, at: number }} FakePublication */
/** The topics of the fake server. They keep their whole history, and positions are sequence numbers. */
export class FakeTopics {
    /** @param {import('./testing.js').FakeServer} server */
    constructor(server: import("./testing.js").FakeServer);
    server: import("./testing.js").FakeServer;
    /** @type {Map<string, FakePublication[]>} */
    topics: Map<string, FakePublication[]>;
    /** @param {string} topic */
    history(topic: string): FakePublication[];
    /** @param {string} session */
    subscriptionsOf(session: string): Map<any, any>;
    /**
     * @param {string} session
     * @param {string} topic
     * @param {string | undefined} since
     * @param {Record<string, string | string[]>} filter
     */
    subscribe(session: string, topic: string, since: string | undefined, filter: Record<string, string | string[]>): {
        recovered: boolean;
        reason: string;
        replayed?: undefined;
        topic: string;
        position: string;
    } | {
        recovered: boolean;
        replayed: number;
        reason?: undefined;
        topic: string;
        position: string;
    } | {
        topic: string;
        position: string;
    };
    /**
     * What a client is told about the publications since its position. A pattern has no history.
     * @param {string} topic
     * @param {number} from
     */
    recovery(topic: string, from: number): {
        recovered: boolean;
        reason: string;
        replayed?: undefined;
    } | {
        recovered: boolean;
        replayed: number;
        reason?: undefined;
    };
    /**
     * @param {string} session
     * @param {string} topic
     * @param {import('./testing.js').FakeSubscription} entry
     */
    replayTopic(session: string, topic: string, entry: import("./testing.js").FakeSubscription): void;
    /**
     * Reports the topics of a resumed session; {@link FakeTopics.replay} sends the missed publications.
     * @param {string} session
     * @param {Record<string, string>} positions
     */
    resume(session: string, positions: Record<string, string>): Record<string, any>;
    /**
     * @param {string} session
     * @param {string[]} [only] others still wait for their responses
     */
    replay(session: string, only?: string[]): void;
    /**
     * @param {string} topic
     * @param {unknown} data
     * @param {Record<string, string>} [tags]
     * @param {{ history?: boolean, except?: string }} [options]
     */
    publish(topic: string, data: unknown, tags?: Record<string, string>, { history: kept, except }?: {
        history?: boolean;
        except?: string;
    }): {
        position: string;
        delivered: number;
    };
    /**
     * @param {string} session
     * @param {string} name
     * @param {import('./testing.js').FakeSubscription} entry
     * @param {FakePublication} publication
     */
    deliver(session: string, name: string, { filter }: import("./testing.js").FakeSubscription, { topic, data, position, tags, at }: FakePublication): boolean;
}
export type FakePublication = {
    topic: string;
    data: unknown;
    position: string;
    tags: Record<string, string>;
    at: number;
};
