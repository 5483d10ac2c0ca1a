/** @typedef {{ userId: string, username: string }} SharedUser */

/** The account of all tabs, as one of them sees it: the shared worker logs in, and renews the tokens. */
export class TabAccount {
  /** @param {import('./starling.js').Starling} client */
  constructor(client) {
    this.client = client;
    /** The logged-in user, or null. @type {SharedUser | null} */
    this.user = null;
    /** The access token for HTTP. Null without a login. @type {string | null} */
    this.accessToken = null;
    this.identity = {};
    client.events.on('hello', ({ account }) => this.update(account ?? { user: null, accessToken: null }));
    client.on('tabs:account', (account) => this.update(account));
  }

  /** @param {{ user: SharedUser | null, accessToken: string | null }} account */
  update({ user, accessToken }) {
    const changed = user?.userId !== this.user?.userId;
    Object.assign(this, { user, accessToken });
    if (changed) this.client.events.emit('account', { user, reason: null });
  }

  /**
   * @param {string} operation
   * @param {...unknown} parameters
   * @returns {Promise<any>}
   */
  ask(operation, ...parameters) {
    return this.client.request('tabs:account', { operation, parameters });
  }

  /** @param {'logout' | 'logoutAll'} operation @private */
  endLogin(operation) {
    /** @type {any} */ (this.client).logOutLocally(operation);
    // The logout must reach the worker even with `queue: 'fail'`: offline, it still clears the stored login.
    return this.client.request('tabs:account', { operation, parameters: [] }, this.client.state === 'connected' ? { queue: 'wait' } : {});
  }

  /**
   * @param {string} username
   * @param {string} password
   */
  register(username, password) {
    return this.ask('register', username, password);
  }

  /**
   * @param {string} username
   * @param {string} password
   */
  login(username, password) {
    return this.ask('login', username, password);
  }

  /** @param {{ accessToken: string, refreshToken?: string, expiresIn?: number }} tokens */
  use(tokens) {
    return this.ask('use', tokens);
  }

  logout() {
    return this.endLogin('logout');
  }

  logoutAll() {
    return this.endLogin('logoutAll');
  }

  me() {
    return this.ask('me');
  }

  refresh() {
    return this.ask('refresh');
  }

  /**
   * @param {string} currentPassword
   * @param {string} newPassword
   */
  changePassword(currentPassword, newPassword) {
    return this.ask('changePassword', currentPassword, newPassword);
  }

  // Internal: what the client asks of an account. The worker has done it.

  /** @param {() => void} next */
  authenticate(next) {
    next();
  }

  credentials() {
    return {};
  }

  refreshExpired() {
    return null;
  }

  async isAuthenticated() {
    return true;
  }

  connected() {}

  closed() {}

  expired() {}

  openChannel() {}

  closeChannel() {}
}
