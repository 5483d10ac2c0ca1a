/**
 * The account that the session belongs to. Its tokens are refreshed over the open connection before they expire, and
 * each new session is authenticated before anything else is sent.
 */
export class Account {
    /** @param {import('./starling.js').Starling} client */
    constructor(client: import("./starling.js").Starling);
    client: import("./starling.js").Starling<any, any>;
    storage: Pick<Storage, "getItem" | "removeItem" | "setItem"> | null;
    key: string;
    /** @type {Login | null} @private */
    private login_;
    /** @type {Promise<boolean> | null} @private */
    private refreshing;
    /** @type {any} */
    timer: any;
    /** Replaced whenever the server authenticates the session; null after a temporary failure. @type {object | null} */
    identity: object | null;
    /** The latest logout; `pending` resolves with its end. @type {{ pending?: Promise<unknown> | null }} @private */
    private lastLogout;
    /** The token of a logout that has not succeeded: a retry needs it. @type {string | null} @private */
    private unrevoked;
    /** @type {any} @private */
    private channel;
    /** Refresh tokens that this tab has used. @type {Set<string>} @private */
    private used;
    /** Functions that release the locks of these tokens. @type {((value?: any) => void)[]} @private */
    private lockReleases;
    /** Resolves the pending request to the other tabs. @type {(known: Promise<boolean>) => void} @private */
    private resolveTokens;
    /** The logged-in user, or null. @type {{ userId: string, username: string } | null} */
    get user(): {
        userId: string;
        username: string;
    } | null;
    /** The access token for HTTP: `Authorization: Bearer <token>`. Null without a login. @type {string | null} */
    get accessToken(): string | null;
    /**
     * Creates an account, without logging in.
     * @param {string} username
     * @param {string} password
     * @returns {Promise<{ userId: string, username: string }>}
     */
    register(username: string, password: string): Promise<{
        userId: string;
        username: string;
    }>;
    /**
     * Logs in: this session and all later ones belong to the account.
     * @param {string} username
     * @param {string} password
     * @returns {Promise<User>}
     */
    login(username: string, password: string): Promise<User>;
    /**
     * Logs in with existing tokens, for example from the HTTP API.
     * @param {{ accessToken: string, refreshToken?: string, expiresIn?: number }} tokens
     * @returns {Promise<User>}
     */
    use({ accessToken, refreshToken, expiresIn }: {
        accessToken: string;
        refreshToken?: string;
        expiresIn?: number;
    }): Promise<User>;
    /**
     * Logs out: revokes the tokens and detaches the session from the account. Rejects if the server may not have done so.
     * Call it again then, before the page is reloaded.
     */
    logout(): Promise<void>;
    /** Logs out everywhere. After `UNAUTHENTICATED` or `REQUEST_INTERRUPTED`, only this login has surely ended: log in to end the others. */
    logoutAll(): Promise<void>;
    /**
     * Returns the user that the session is authenticated as.
     * @returns {Promise<User>}
     */
    me(): Promise<User>;
    /**
     * Changes the password and revokes all other logins.
     * @param {string} currentPassword
     * @param {string} newPassword
     */
    changePassword(currentPassword: string, newPassword: string): Promise<void>;
    /**
     * Refreshes the tokens; concurrent calls share one request.
     * @returns {Promise<boolean>} whether the user is still logged in
     */
    refresh(): Promise<boolean>;
    /**
     * Makes a request after any earlier logout, and keeps the login of its response unless a logout has followed it.
     * @param {string} method
     * @param {any} payload
     * @param {(response: any) => any} toLogin
     * @returns {Promise<any>}
     * @private
     */
    private requestLogin;
    /**
     * Refreshes the tokens under a cross-tab lock, or requests them from the tab that holds it.
     * @param {() => Promise<boolean>} request
     * @returns {Promise<boolean>}
     * @private
     */
    private refreshLocked;
    /**
     * @param {string} refreshToken
     * @param {(lock: any) => unknown} callback
     * @private
     */
    private tryLock;
    /**
     * Keeps other tabs from using the refresh token again, as long as this one can share its replacement.
     * @param {any} lock
     * @private
     */
    private holdLock;
    /** Releases all locks: the tokens are no longer shared. @private */
    private releaseLocks;
    /** Opens the channel to duplicated tabs, which have the same refresh token. It works only once. @internal */
    openChannel(): void;
    /** Closes the channel, because this page can no longer respond. @internal */
    closeChannel(): void;
    /**
     * Requests the new tokens from the tab that has used the refresh token. Rejects if that tab is frozen.
     * @param {string} usedToken
     * @returns {Promise<boolean>}
     * @private
     */
    private requestTokens;
    /** @param {{ was: string, login?: Login }} message a used refresh token; without `login`, a request for its replacement */
    handleMessage({ was, login }: {
        was: string;
        login?: Login;
    }): undefined;
    /**
     * Logs out locally first, because that also works without a network.
     * @param {string} method
     * @private
     */
    private endLogin;
    /**
     * Authenticates a new session before anything else is sent.
     * @param {() => void} next called in any case, also once the connection was dropped
     * @internal
     */
    authenticate(next: () => void): void;
    /**
     * Returns an error handler that drops the current connection: without its credentials, queued calls would run
     * anonymously, and a resume would be refused.
     * @private
     */
    private reconnectIfTemporary;
    /** The access token to send with the resume request. @internal */
    credentials(): {
        accessToken: string;
    } | {
        accessToken?: undefined;
    };
    /**
     * Refreshes expired tokens before a session is resumed.
     * @returns {Promise<unknown> | null} settles when the refresh has succeeded or failed; null if none is needed
     * @internal
     */
    refreshExpired(): Promise<unknown> | null;
    /** Checks whether the session is authenticated, after the server has refused a request. @internal */
    isAuthenticated(): Promise<boolean>;
    connected(): void;
    /**
     * The server reports that the authentication has expired or was revoked.
     * @param {{ reason: string, graceMs: number }} data
     * @internal
     */
    expired({ reason }: {
        reason: string;
        graceMs: number;
    }): void;
    closed(): void;
    /**
     * Sends a request ahead of all queued messages.
     * @param {string} method
     * @param {any} payload
     * @returns {Promise<boolean>}
     * @private
     */
    private sendAuth;
    /**
     * Sends a request over a separate connection. On this one it would count for the session that is about to resume.
     * @param {string} method
     * @param {any} payload
     * @returns {Promise<any>}
     * @private
     */
    private requestSeparately;
    /**
     * @param {string} method
     * @param {any} payload
     * @returns {Promise<any>}
     */
    send(method: string, payload: any): Promise<any>;
    /** @param {any} response @private */
    private setLogin;
    /** @param {string} reason @private */
    private clearLogin;
    /** Requests a session token that includes the new user. A pending request may still return the previous one. @private */
    private refreshSession;
    scheduleRefresh(): void;
    /** @returns {Login | null} */
    load(): Login | null;
    save(): void;
}
/**
 * A login, as it is kept in storage.
 */
export type Login = {
    accessToken: string;
    expiresAt: number;
    refreshToken: string | null;
    idempotencyKey?: string;
    refreshAt: number;
    refreshBy?: number;
    userId: string;
    username: string;
};
/**
 * A login, as it is kept in storage.
 */
export type User = {
    userId: string;
    username: string;
    roles: string[];
    permissions?: string[];
};
