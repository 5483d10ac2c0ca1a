/** @typedef {{ userId: string, username: string }} SharedUser */
/** The account of all tabs, as one of them sees it: the shared worker logs in, and renews the tokens. */
export class TabAccount {
    /** @param {import('./starling.js').Starling} client */
    constructor(client: import("./starling.js").Starling);
    client: import("./starling.js").Starling<any, any>;
    /** The logged-in user, or null. @type {SharedUser | null} */
    user: SharedUser | null;
    /** The access token for HTTP. Null without a login. @type {string | null} */
    accessToken: string | null;
    identity: {};
    /** @param {{ user: SharedUser | null, accessToken: string | null }} account */
    update({ user, accessToken }: {
        user: SharedUser | null;
        accessToken: string | null;
    }): void;
    /**
     * @param {string} operation
     * @param {...unknown} parameters
     * @returns {Promise<any>}
     */
    ask(operation: string, ...parameters: unknown[]): Promise<any>;
    /** @param {'logout' | 'logoutAll'} operation @private */
    private endLogin;
    /**
     * @param {string} username
     * @param {string} password
     */
    register(username: string, password: string): Promise<any>;
    /**
     * @param {string} username
     * @param {string} password
     */
    login(username: string, password: string): Promise<any>;
    /** @param {{ accessToken: string, refreshToken?: string, expiresIn?: number }} tokens */
    use(tokens: {
        accessToken: string;
        refreshToken?: string;
        expiresIn?: number;
    }): Promise<any>;
    logout(): Promise<any>;
    logoutAll(): Promise<any>;
    me(): Promise<any>;
    refresh(): Promise<any>;
    /**
     * @param {string} currentPassword
     * @param {string} newPassword
     */
    changePassword(currentPassword: string, newPassword: string): Promise<any>;
    /** @param {() => void} next */
    authenticate(next: () => void): void;
    credentials(): {};
    refreshExpired(): null;
    isAuthenticated(): Promise<boolean>;
    connected(): void;
    closed(): void;
    expired(): void;
    openChannel(): void;
    closeChannel(): void;
}
export type SharedUser = {
    userId: string;
    username: string;
};
