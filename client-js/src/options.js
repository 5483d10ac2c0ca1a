/**
 * @typedef {object} Options
 * @property {'json' | 'msgpack'} codec the message encoding; msgpack needs `extensions`
 * @property {boolean} extensions use the protocol extensions; false for a server without them
 * @property {number} timeout request timeout in ms; 0 is none
 * @property {number} connectTimeout timeout of one connection attempt in ms
 * @property {boolean} reconnect reconnect after a lost connection
 * @property {number} backoffMin limit of the first retry delay in ms; delays are random, and their limit doubles
 * @property {number} backoffMax limit of all retry delays in ms
 * @property {'wait' | 'fail'} queue whether calls wait or fail while there is no connection
 * @property {number} queueMax maximum number of queued calls
 * @property {number} heartbeat ms of silence after which the client pings the server; 0 is never
 * @property {string | null} apiKey authenticates each session, for services: `helios key create` prints one
 * @property {boolean} session resume the session after a lost connection; false for a new one with each connection
 * @property {Pick<Storage, 'getItem' | 'setItem' | 'removeItem'> | null} storage where tokens are kept besides memory, so
 *   that they survive a reload: `sessionStorage`, or any object with its three methods
 * @property {any} WebSocket the WebSocket class
 * @property {() => number} random returns a number from 0 to 1, for tests
 */

/** @typedef {Partial<Options>} PartialOptions */

/** @type {Readonly<Omit<Options, 'WebSocket'>>} */
export const DEFAULTS = Object.freeze({
  codec: 'json',
  extensions: true,
  timeout: 30_000,
  connectTimeout: 10_000,
  reconnect: true,
  backoffMin: 500,
  // Below the default `presence_grace`, so that an outage rarely ends in a false leave.
  backoffMax: 8_000,
  queue: 'wait',
  queueMax: 1000,
  heartbeat: 30_000,
  apiKey: null,
  session: true,
  storage: null,
  random: Math.random,
});

/**
 * @param {PartialOptions} given
 * @returns {Options}
 */
export function withDefaults(given) {
  const options = { WebSocket: /** @type {any} */ (globalThis).WebSocket, ...DEFAULTS, ...given };
  checkNames(given, ['WebSocket', ...Object.keys(DEFAULTS)]);
  if (!options.WebSocket) throw new TypeError('this environment has no WebSocket: pass a class as options.WebSocket');
  if (!['json', 'msgpack'].includes(options.codec)) throw new TypeError(`options.codec: unknown codec "${options.codec}"`);
  if (!['wait', 'fail'].includes(options.queue)) throw new TypeError(`options.queue: "wait" or "fail", not "${options.queue}"`);
  if (options.codec === 'msgpack' && !options.extensions) throw new TypeError('options.codec: msgpack needs options.extensions');
  return options;
}

/**
 * Throws if there is an option with another name.
 * @param {object} given
 * @param {string[]} names
 */
export function checkNames(given, names) {
  const unknown = Object.keys(given).find((name) => !names.includes(name));
  if (unknown) throw new TypeError(`options.${unknown}: unknown option; the most similar one is ${mostSimilar(unknown, names)}`);
}

/**
 * Returns the name that has the most pairs of letters in common with another.
 * @param {string} name
 * @param {string[]} names
 */
function mostSimilar(name, names) {
  const pairs = (/** @type {string} */ text) => [...text.toLowerCase()].map((letter, at, all) => letter + all[at + 1]);
  const wanted = pairs(name);
  const common = (/** @type {string} */ other) => pairs(other).filter((pair) => wanted.includes(pair)).length / other.length;
  return names.reduce((best, other) => (common(other) > common(best) ? other : best));
}
