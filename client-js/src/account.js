import { ConnectionError, StarlingError } from './errors.js';
import { newId } from './message.js';
import { msUntilRefresh, refreshTimes } from './renewal.js';

/**
 * A login, as it is kept in storage.
 * @typedef {{ accessToken: string, expiresAt: number, refreshToken: string | null, idempotencyKey?: string, refreshAt: number, refreshBy?: number, userId: string, username: string }} Login
 *
 * @typedef {{ userId: string, username: string, roles: string[], permissions?: string[] }} User
 */

/** Tokens that expire within this time are refreshed before use. */
const EXPIRY_MARGIN_MS = 5_000;

/**
 * The account that the session belongs to. Its tokens are refreshed over the open connection before they expire, and
 * each new session is authenticated before anything else is sent.
 */
export class Account {
  /** @param {import('./starling.js').Starling} client */
  constructor(client) {
    this.client = client;
    this.storage = client.options.storage;
    this.key = `helios:account:${client.connection.url}`;
    /** @type {Login | null} @private */
    this.login_ = this.load();
    /** @type {Promise<boolean> | null} @private */
    this.refreshing = null;
    /** @type {any} */
    this.timer = null;
    /** Replaced whenever the server authenticates the session; null after a temporary failure. @type {object | null} */
    this.identity = {};
    /** The latest logout; `pending` resolves with its end. @type {{ pending?: Promise<unknown> | null }} @private */
    this.lastLogout = {};
    /** The token of a logout that has not succeeded: a retry needs it. @type {string | null} @private */
    this.unrevoked = null;
    /** @type {any} @private */
    this.channel = null;
    /** Refresh tokens that this tab has used. @type {Set<string>} @private */
    this.used = new Set();
    /** Functions that release the locks of these tokens. @type {((value?: any) => void)[]} @private */
    this.lockReleases = [];
    /** Resolves the pending request to the other tabs. @type {(known: Promise<boolean>) => void} @private */
    this.resolveTokens = () => {};
  }

  /** The logged-in user, or null. @type {{ userId: string, username: string } | null} */
  get user() {
    return this.login_ && { userId: this.login_.userId, username: this.login_.username };
  }

  /** The access token for HTTP: `Authorization: Bearer <token>`. Null without a login. @type {string | null} */
  get accessToken() {
    return this.login_?.accessToken ?? null;
  }

  /**
   * Creates an account, without logging in.
   * @param {string} username
   * @param {string} password
   * @returns {Promise<{ userId: string, username: string }>}
   */
  register(username, password) {
    return this.client.request('auth:register', { username, password });
  }

  /**
   * Logs in: this session and all later ones belong to the account.
   * @param {string} username
   * @param {string} password
   * @returns {Promise<User>}
   */
  async login(username, password) {
    const { userId, username: name, roles } = await this.requestLogin('auth:login', { username, password });
    return { userId, username: name, roles };
  }

  /**
   * Logs in with existing tokens, for example from the HTTP API.
   * @param {{ accessToken: string, refreshToken?: string, expiresIn?: number }} tokens
   * @returns {Promise<User>}
   */
  async use({ accessToken, refreshToken, expiresIn }) {
    return this.requestLogin('auth:authenticate', { accessToken }, (user) => {
      const seconds = expiresIn ?? Math.max(0, ((user.expiresAt ?? 0) - Date.now()) / 1000);
      return { ...user, accessToken, refreshToken: refreshToken ?? null, expiresIn: seconds };
    });
  }

  /**
   * Logs out: revokes the tokens and detaches the session from the account. Rejects if the server may not have done so.
   * Call it again then, before the page is reloaded.
   */
  async logout() {
    await this.endLogin('auth:logout');
  }

  /** Logs out everywhere. After `UNAUTHENTICATED` or `REQUEST_INTERRUPTED`, only this login has surely ended: log in to end the others. */
  async logoutAll() {
    await this.endLogin('auth:logoutAll');
  }

  /**
   * Returns the user that the session is authenticated as.
   * @returns {Promise<User>}
   */
  me() {
    return this.client.request('auth:me', {}, { idempotent: true });
  }

  /**
   * Changes the password and revokes all other logins.
   * @param {string} currentPassword
   * @param {string} newPassword
   */
  async changePassword(currentPassword, newPassword) {
    await this.requestLogin('auth:changePassword', { currentPassword, newPassword });
  }

  /**
   * Refreshes the tokens; concurrent calls share one request.
   * @returns {Promise<boolean>} whether the user is still logged in
   */
  refresh() {
    const request = () => {
      const { login_: login } = this;
      // Made only now, so that a copy of the login from before does not have it.
      if (login) login.idempotencyKey ??= newId();
      this.save();
      return this.sendAuth('auth:refresh', { refreshToken: login?.refreshToken, idempotencyKey: login?.idempotencyKey });
    };
    this.refreshing ??= (this.channel ? this.refreshLocked(request) : request()).then(() => Boolean(this.login_)).finally(() => {
      this.refreshing = null;
    });
    return this.refreshing;
  }

  // Internal

  /**
   * Makes a request after any earlier logout, and keeps the login of its response unless a logout has followed it.
   * @param {string} method
   * @param {any} payload
   * @param {(response: any) => any} toLogin
   * @returns {Promise<any>}
   * @private
   */
  async requestLogin(method, payload, toLogin = (response) => response) {
    const { lastLogout } = this;
    if (lastLogout.pending) await lastLogout.pending;
    if (lastLogout !== this.lastLogout) throw new StarlingError('CONFLICT', 'logged out');
    const response = await this.client.request(method, payload).catch((error) => {
      // The server may have logged the session in all the same.
      if (error.code === 'REQUEST_TIMEOUT' && !this.login_) this.logout().catch(() => {});
      throw error;
    });
    if (lastLogout === this.lastLogout) this.setLogin(toLogin(response));
    await this.refreshSession();
    return response;
  }

  /**
   * Refreshes the tokens under a cross-tab lock, or requests them from the tab that holds it.
   * @param {() => Promise<boolean>} request
   * @returns {Promise<boolean>}
   * @private
   */
  async refreshLocked(request) {
    const { refreshToken, userId } = this.login_ ?? {};
    const usedToken = refreshToken ?? '';
    /** @type {Promise<boolean> | undefined} */
    let refreshed;
    await new Promise((/** @type {(value?: any) => void} */ resolve) => {
      const work = async (/** @type {any} */ lock) => {
        refreshed = lock ? request() : this.requestTokens(usedToken);
        resolve();
        await refreshed.catch(() => {});
        // If the login has changed meanwhile, there is nothing to share.
        if (!lock || !this.login_ || this.login_.userId !== userId || this.login_.refreshToken === usedToken) return;
        this.used.add(usedToken);
        this.handleMessage({ was: usedToken });
        await this.holdLock(lock);
      };
      // Sandboxed pages are denied locks, and cannot share their tokens.
      this.tryLock(usedToken, work).catch(resolve);
    });
    return refreshed ?? request();
  }

  /**
   * @param {string} refreshToken
   * @param {(lock: any) => unknown} callback
   * @private
   */
  tryLock(refreshToken, callback) {
    return /** @type {any} */ (navigator).locks.request(`${this.key}:${refreshToken.slice(-16)}`, { ifAvailable: true }, callback);
  }

  /**
   * Keeps other tabs from using the refresh token again, as long as this one can share its replacement.
   * @param {any} lock
   * @private
   */
  holdLock(lock) {
    return lock && this.channel && new Promise((resolve) => this.lockReleases.push(resolve));
  }

  /** Releases all locks: the tokens are no longer shared. @private */
  releaseLocks() {
    this.used.clear();
    for (const release of this.lockReleases.splice(0)) release();
  }

  /** Opens the channel to duplicated tabs, which have the same refresh token. It works only once. @internal */
  openChannel() {
    if (this.channel || !this.storage || !(/** @type {any} */ (globalThis.navigator)?.locks)) return;
    this.channel = new BroadcastChannel(this.key);
    this.channel.unref?.();
    this.channel.onmessage = (/** @type {any} */ { data }) => this.handleMessage(data);
    for (const refreshToken of this.used) this.tryLock(refreshToken, (lock) => this.holdLock(lock));
  }

  /** Closes the channel, because this page can no longer respond. @internal */
  closeChannel() {
    this.channel?.close();
    this.channel = null;
    for (const release of this.lockReleases.splice(0)) release();
  }

  /**
   * Requests the new tokens from the tab that has used the refresh token. Rejects if that tab is frozen.
   * @param {string} usedToken
   * @returns {Promise<boolean>}
   * @private
   */
  requestTokens(usedToken) {
    this.channel.postMessage({ was: usedToken });
    return new Promise((resolve, reject) => {
      this.resolveTokens = resolve;
      // Not retryable: this tab must connect all the same, or its user could not log in again.
      setTimeout(() => reject(new StarlingError('CONFLICT', 'no response from the other tab')), this.client.options.connectTimeout / 2);
    });
  }

  /** @param {{ was: string, login?: Login }} message a used refresh token; without `login`, a request for its replacement */
  handleMessage({ was, login }) {
    if (!login) return void (this.used.has(was) && this.channel?.postMessage({ was, login: this.login_ }));
    if (this.login_?.refreshToken !== was) return;
    this.login_ = login;
    this.save();
    this.scheduleRefresh();
    const authenticated = this.sendAuth('auth:authenticate', { accessToken: login.accessToken });
    authenticated.catch(() => {});
    this.resolveTokens(authenticated);
  }

  /**
   * Logs out locally first, because that also works without a network.
   * @param {string} method
   * @private
   */
  async endLogin(method) {
    const { client } = this;
    const { connection, session } = client;
    const token = (this.unrevoked ??= this.login_?.refreshToken ?? this.accessToken);
    const response = client.request(method, {}, { idempotent: true });
    const revoked = response.catch((error) => {
      // These two codes mean that the session has no login, at most an API key: the login has ended, or the session is a new one.
      if (error.code !== 'UNAUTHENTICATED' && !(token && error.code === 'PERMISSION_DENIED')) {
        // On the server, the session still belongs to the account: the next connection starts a new one.
        session?.forget();
        if (connection.socket) connection.drop();
        // A crash of the server must not leave the login valid.
        if (error.code !== 'REQUEST_INTERRUPTED') throw error;
      }
      return token && client.request('auth:revoke', { token }, { idempotent: true });
    });
    // If the page is reloaded before the server knows, it must not resume the session of the account.
    session?.storage?.removeItem(session.key);
    /** @type {{ pending: any }} */
    const logout = { pending: revoked.catch(() => {}).then(() => (logout.pending = null)) };
    this.lastLogout = logout;
    this.clearLogin('logout');
    await revoked;
    this.unrevoked = null;
    await this.refreshSession();
    // A refusal has not ended the other logins.
    if (method === 'auth:logoutAll') await response;
  }

  /**
   * Authenticates a new session before anything else is sent.
   * @param {() => void} next called in any case, also once the connection was dropped
   * @internal
   */
  authenticate(next) {
    const { login_: login, refreshing } = this;
    const { apiKey } = this.client.options;
    const reconnect = this.reconnectIfTemporary();
    if (!login && apiKey) {
      const refused = (/** @type {any} */ error) => {
        reconnect(error);
        if (!this.client.events.emit('error', error)) console.error(error);
      };
      return void this.send('auth:authenticate', { apiKey }).then(() => (this.identity = {}), refused).then(next);
    }
    if (!login) return next();
    // A pending refresh belongs to the previous session.
    if (refreshing) return void refreshing.catch(() => {}).then(() => this.authenticate(next));
    // Without a refresh token, even an expired access token is the only option. After a failure, a refresh is tried.
    const fresh = !login.refreshToken || (this.identity && login.expiresAt - Date.now() > EXPIRY_MARGIN_MS);
    const authenticated = fresh && this.sendAuth('auth:authenticate', { accessToken: login.accessToken });
    const failed = (/** @type {any} */ error) => {
      // Retry soon, unless a logout has followed.
      if (!this.login_) return;
      this.login_.refreshAt = 0;
      this.identity = null;
      reconnect(error);
    };
    Promise.resolve(authenticated).then((ok) => ok || !this.login_?.refreshToken || this.refresh()).catch(failed).then(next);
  }

  /**
   * Returns an error handler that drops the current connection: without its credentials, queued calls would run
   * anonymously, and a resume would be refused.
   * @private
   */
  reconnectIfTemporary() {
    const { connection } = this.client;
    const { socket } = connection;
    return (/** @type {any} */ error) => {
      if (error.retryable && socket && connection.socket === socket) connection.drop(1000, error.code);
    };
  }

  /** The access token to send with the resume request. @internal */
  credentials() {
    const { login_: login } = this;
    return this.identity && login && login.expiresAt > Date.now() ? { accessToken: login.accessToken } : {};
  }

  /**
   * Refreshes expired tokens before a session is resumed.
   * @returns {Promise<unknown> | null} settles when the refresh has succeeded or failed; null if none is needed
   * @internal
   */
  refreshExpired() {
    const { login_: login } = this;
    if (!login?.refreshToken || login.expiresAt - Date.now() > EXPIRY_MARGIN_MS) return null;
    // The response to a pending refresh waits in the session, which cannot be resumed without it.
    for (const { message, settle } of this.client.requests.pending.values()) {
      if (message.method === 'auth:refresh') settle(null, this.requestSeparately(message.method, message.payload));
    }
    return this.refresh().catch(this.reconnectIfTemporary());
  }

  /** Checks whether the session is authenticated, after the server has refused a request. @internal */
  async isAuthenticated() {
    const options = { timeout: this.client.options.connectTimeout, queue: /** @type {'fail'} */ ('fail') };
    return !this.login_ || this.client.request('auth:me', {}, options).then(() => true, () => false);
  }

  connected() {
    this.scheduleRefresh();
  }

  /**
   * The server reports that the authentication has expired or was revoked.
   * @param {{ reason: string, graceMs: number }} data
   * @internal
   */
  expired({ reason }) {
    if (!this.login_) return;
    if (reason === 'revoked' || !this.login_.refreshToken) this.clearLogin(reason);
    else this.refresh().catch(() => {});
  }

  closed() {
    clearTimeout(this.timer);
  }

  /**
   * Sends a request ahead of all queued messages.
   * @param {string} method
   * @param {any} payload
   * @returns {Promise<boolean>}
   * @private
   */
  async sendAuth(method, payload) {
    const { client } = this;
    const open = client.connection.socket && (client.hello || client.state === 'connected');
    if (!open && method !== 'auth:refresh') throw new ConnectionError('not connected');
    try {
      const response = await (open ? this.send(method, payload) : this.requestSeparately(method, payload));
      this.identity = {};
      // The login may have changed since the request was sent.
      if (response.accessToken && this.login_?.refreshToken === payload.refreshToken) this.setLogin(response);
      return true;
    } catch (error) {
      const { code, details } = /** @type {any} */ (error);
      // Servers up to 0.2.0 refuse the key.
      if (code === 'VALIDATION_ERROR' && payload.idempotencyKey) return this.sendAuth(method, { refreshToken: payload.refreshToken });
      if (code !== 'UNAUTHENTICATED') throw error;
      // A password change may have revoked the token. Its response came first, maybe in the same tick.
      await new Promise((resolve) => setTimeout(resolve));
      // A rejected refresh token ends the login; a rejected access token can be refreshed.
      const final = method === 'auth:refresh' || details?.reason === 'revoked' || !this.login_?.refreshToken;
      // A newer login is not affected.
      const current = [this.login_?.refreshToken, this.login_?.accessToken];
      if (final && current.includes(payload.refreshToken ?? payload.accessToken)) this.clearLogin(details?.reason ?? 'refused');
      return false;
    }
  }

  /**
   * Sends a request over a separate connection. On this one it would count for the session that is about to resume.
   * @param {string} method
   * @param {any} payload
   * @returns {Promise<any>}
   * @private
   */
  async requestSeparately(method, payload) {
    const { connection, constructor, options } = /** @type {any} */ (this.client);
    const client = new constructor(connection.address, { ...options, session: false, storage: null, reconnect: false });
    try {
      await client.connect();
      return await client.request(method, payload, { timeout: options.connectTimeout });
    } finally {
      client.disconnect();
    }
  }

  /**
   * @param {string} method
   * @param {any} payload
   * @returns {Promise<any>}
   */
  send(method, payload) {
    const { client } = this;
    const { socket } = client.connection;
    const id = newId();
    // A refresh has no timeout, because its lock must last until the response. It fails if the session is lost.
    const timeout = method === 'auth:refresh' ? 0 : client.options.connectTimeout;
    const pending = client.requests.add(id, { timeout });
    const message = { type: /** @type {'request'} */ ('request'), id, method, payload };
    client.write(message);
    Object.assign(pending, { sent: true, message, frame: client.codec.encode(message), socket });
    pending.tracked = Boolean(client.session?.token);
    return pending.promise;
  }

  /** @param {any} response @private */
  setLogin({ accessToken, refreshToken, expiresIn, userId, username }) {
    this.identity = {};
    this.unrevoked = null;
    const previousId = this.login_?.userId;
    const times = { expiresAt: Date.now() + expiresIn * 1000, ...refreshTimes(expiresIn, this.client.options.random) };
    this.login_ = { accessToken, refreshToken, ...times, userId, username };
    this.save();
    this.scheduleRefresh();
    if (previousId === userId) return;
    this.releaseLocks();
    this.client.events.emit('account', { user: this.user, reason: null });
  }

  /** @param {string} reason @private */
  clearLogin(reason) {
    clearTimeout(this.timer);
    this.identity = {};
    const previous = this.login_;
    this.login_ = null;
    this.save();
    this.releaseLocks();
    if (previous) this.client.events.emit('account', { user: null, reason });
  }

  /** Requests a session token that includes the new user. A pending request may still return the previous one. @private */
  async refreshSession() {
    const { session } = this.client;
    await session?.refreshing?.catch(() => {});
    await session?.refresh().catch(() => {});
  }

  scheduleRefresh() {
    clearTimeout(this.timer);
    const { login_: login, client } = this;
    // Without a refresh token, there is only a session to authenticate.
    if (!login || client.state !== 'connected' || (!login.refreshToken && this.identity)) return;
    const renew = () => (login.refreshToken ? this.refresh() : this.sendAuth('auth:authenticate', { accessToken: login.accessToken }));
    const failed = () => {
      // After a lost connection the next one retries; otherwise retry shortly.
      if (client.state === 'connected') this.timer = setTimeout(() => this.scheduleRefresh(), EXPIRY_MARGIN_MS);
    };
    this.timer = setTimeout(() => renew().catch(failed), Math.max(0, msUntilRefresh(login)));
  }

  /** @returns {Login | null} */
  load() {
    try {
      return JSON.parse(this.storage?.getItem(this.key) ?? 'null');
    } catch {
      return null;
    }
  }

  save() {
    try {
      if (this.login_) this.storage?.setItem(this.key, JSON.stringify(this.login_));
      else this.storage?.removeItem(this.key);
    } catch {
      // The storage is full or not permitted: the login lasts until a reload.
    }
  }
}
