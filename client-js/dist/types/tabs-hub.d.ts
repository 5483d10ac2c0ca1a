/** The connection that all tabs share. */
export class TabHub {
    /**
     * @param {string[]} urls
     * @param {import('./options.js').PartialOptions} options
     * @param {[string, string][]} items what the page has stored of an earlier session
     */
    constructor(urls: string[], options: import("./options.js").PartialOptions, items: [string, string][]);
    /** @type {Set<TabConnection>} the one that was used last is the last */
    tabs: Set<TabConnection>;
    /** The ports of tabs that wait for the connection. @type {Set<MessagePort>} */
    arriving: Set<MessagePort>;
    /** The session and the login. Only tabs can write them to a storage. */
    stored: Map<string, string>;
    client: Starling<{}, {}>;
    topics: TabTopics;
    outbox: TabOutbox;
    /** How many connections there were. Each is a session of its own for the tab. */
    count: number;
    /** Cancels the pending requests for watches of keys. */
    watchRequests: AbortController;
    /** Who is logged in. */
    get account(): {
        user: any;
        accessToken: any;
    };
    /** @param {unknown} message */
    tell(message: unknown): void;
    /**
     * @param {string} topic
     * @param {unknown} data
     */
    notify(topic: string, data: unknown): void;
    /**
     * @param {number} code
     * @param {string} reason
     */
    close(code: number, reason: string): void;
    /** After a restart of the server the session goes on, but watches of keys and the like are gone. */
    registerAgain(): void;
    /**
     * Handles a message of a tab to the worker: a new connection, or a logout that cannot wait for one.
     * @param {{ protocols: string[], id: string, logout?: 'logout' | 'logoutAll' }} message
     * @param {MessagePort} port
     */
    handle({ protocols, id, logout }: {
        protocols: string[];
        id: string;
        logout?: "logout" | "logoutAll";
    }, port: MessagePort): void;
    /**
     * Takes a new connection of a tab.
     * @param {MessagePort} port
     * @param {string[]} protocols
     * @param {string} id of the tab
     */
    accept(port: MessagePort, protocols: string[], id: string): Promise<void>;
    /**
     * Asks the tabs for a method, beginning with the one that was used last.
     * @param {import('./message.js').Request} request
     * @param {(message: import('./message.js').Notification) => void} send
     * @returns {Promise<import('./message.js').Response>}
     */
    call(request: import("./message.js").Request, send: (message: import("./message.js").Notification) => void): Promise<import("./message.js").Response>;
}
/** The connection of one tab. */
export class TabConnection {
    /**
     * @param {TabHub} hub
     * @param {MessagePort} port
     * @param {typeof json | typeof msgpack} codec
     * @param {string} id of the tab, whatever its connection
     */
    constructor(hub: TabHub, port: MessagePort, codec: typeof json | typeof msgpack, id: string);
    hub: TabHub;
    port: MessagePort;
    codec: {
        subprotocol: string;
        encode(message: import("./message.js").Message): string;
        decode(frame: string | ArrayBuffer, reviver?: (name: string, value: any) => any): import("./message.js").Decoded;
    } | {
        subprotocol: string;
        encode(message: import("./message.js").Message): Uint8Array;
        decode(frame: string | ArrayBuffer): import("./message.js").Decoded;
    };
    id: string;
    /** Its requests, which it can give up. @type {Map<string, AbortController>} */
    requests: Map<string, AbortController>;
    /** Calls of the server that this tab works on. @type {Map<string, { send: (message: any) => void, settle: (response: any) => void }>} */
    calls: Map<string, {
        send: (message: any) => void;
        settle: (response: any) => void;
    }>;
    /** The watches of keys that it has begun. @type {Set<number>} */
    watches: Set<number>;
    /** @param {import('./message.js').Message} message */
    send(message: import("./message.js").Message): void;
    /**
     * @param {number} code
     * @param {string} reason
     */
    close(code: number, reason: string): void;
    /** @param {number} watch */
    unwatch(watch: number): void;
    /** @param {any} frame */
    receive(frame: any): void;
    /** @param {import('./message.js').Request} request */
    answer({ id, method, payload, peer }: import("./message.js").Request): Promise<void>;
    /** @param {string} id */
    begin(id: string): AbortController;
    /**
     * Other tabs get what this one does not want back.
     * @param {any} request
     */
    publication(request: any): any;
    /** @param {{ operation: string, parameters: any[] }} request */
    useAccount({ operation, parameters }: {
        operation: string;
        parameters: any[];
    }): any;
    /**
     * @param {import('./message.js').Request} request
     * @param {(message: any) => void} send
     * @returns {Promise<import('./message.js').Response | null>} null if the tab is gone
     */
    call(request: import("./message.js").Request, send: (message: any) => void): Promise<import("./message.js").Response | null>;
}
import { Starling } from './index.js';
import { TabTopics } from './tabs-topics.js';
import { TabOutbox } from './tabs-outbox.js';
import { json } from './codec-json.js';
import { msgpack } from './codec-msgpack.js';
