import { CancelledError } from './errors.js';

/** The first and the longest delay before a failed registration is retried, in ms. */
const RETRY_MS = 1_000;
const RETRY_MAX_MS = 60_000;

/**
 * Something that the server keeps for a session, such as a worker or a watch. It is registered when the client is connected, and
 * again whenever the server has lost it or messages for it: in a new session, after a restart, and after a gap.
 */
export class Registration {
  /**
   * @param {import('./index.js').Starling} client
   * @param {(previous: boolean, signal: AbortSignal) => Promise<unknown>} register sends the registration. `previous` tells whether the
   *   server may still have the previous one; `signal` cancels the request when another is to replace it. If it fails, it is called again.
   */
  constructor(client, register) {
    this.client = client;
    this.register = register;
    /** The current registration, pending or successful. @type {Promise<unknown> | null} */
    this.current = null;
    /** The server may still have the previous registration. */
    this.previous = false;
    /** The session of the current registration. @type {string | null | undefined} */
    this.session = undefined;
    this.controller = new AbortController();
    this.failures = 0;
    /** @type {any} */
    this.timer = null;
    /** @type {(outcome: Promise<any>) => void} */
    this.settle = () => {};
    /** Settles with the first attempt, or when it is stopped before that. @type {Promise<void>} */
    this.ready = new Promise((resolve, reject) => (this.settle = (outcome) => outcome.then(() => resolve(), reject)));
    this.ready.catch(() => {});
    let replayed = 0;
    // Before the session repeats its pending requests: this one is outdated, and would run beside the next.
    this.offHello = client.events.on('hello', (hello) => (hello?.recovery?.restarted || hello?.recovery?.recovered === false) && this.controller.abort());
    this.off = [
      client.events.on('recovered', ({ same, restarted, recovered, replayed: count }) => {
        if (!same || restarted || !recovered) this.current = null;
        this.previous = same && !restarted;
        replayed = same ? (count ?? 0) : 0;
      }),
      client.events.on('connected', ({ session }) => {
        if (session === null || session !== this.session) {
          this.current = null;
          this.previous = false;
        }
        this.session = session;
        // Replayed messages belong to the previous registration. `connection:recovered` follows them.
        if (!replayed) this.run();
        replayed = 0;
      }),
      client.on('connection:recovered', () => this.run()),
    ];
    if (client.state !== 'connected' || (client.options.extensions && !client.hello)) return;
    this.session = client.hello?.session ?? null;
    this.run();
  }

  run() {
    if (this.current) return;
    clearTimeout(this.timer);
    const { signal } = (this.controller = new AbortController());
    const registered = (this.current = this.register(this.previous, signal));
    this.previous = true;
    registered.then(() => {
      this.settle(registered);
      this.failures = 0;
    }, () => {
      if (!signal.aborted) this.settle(registered);
      if (this.current !== registered) return;
      this.current = null;
      this.timer = setTimeout(() => this.client.state === 'connected' && this.run(), Math.min(RETRY_MAX_MS, RETRY_MS * 2 ** this.failures));
      this.failures += 1;
      /** @type {any} */ (this.timer).unref?.();
    });
  }

  /** Registers again, after the server has ended the registration. */
  renew() {
    this.current = null;
    this.run();
  }

  stop() {
    this.settle(this.current ?? Promise.reject(new CancelledError('Stopped before it was registered')));
    clearTimeout(this.timer);
    for (const off of this.off) off();
    // If it were repeated, it would take the place of one that is still wanted.
    Promise.allSettled([this.current]).then(this.offHello);
  }
}
