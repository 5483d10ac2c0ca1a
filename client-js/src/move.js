/** Time between attempts, if the server sends no `attempt_delay_ms`. */
const ATTEMPT_DELAY_MS = 3_000;

/** Attempts without a delay: a balancer may lead to the node that stops several times in a row. */
const QUICK_ATTEMPTS = 10;

/** @typedef {{ urls?: string[], attempt_delay_ms?: number }} Advice from the server; own addresses among its `urls` are tried first */

/**
 * Opens a socket to another node. If an address is silent, the next one races it, as in Happy Eyeballs (RFC 8305).
 * A connection that is still `connecting` is the first attempt itself. A turn is an index of `urls`.
 * @param {{ urls: string[], turn: number, state: string, options: import('./options.js').Options }} connection
 * @param {string[]} protocols
 * @param {Advice} advice
 * @param {(socket: any, turn: number) => void} opened gets the first open socket, and must cancel the race
 * @returns {() => number | undefined} cancels the race; returns the turn to fall back on, if an attempt was still running
 */
export function raceAddresses({ urls, turn: current, state, options }, protocols, { urls: named = [], attempt_delay_ms: delay = ATTEMPT_DELAY_MS }, opened) {
  const rank = (/** @type {number} */ turn) => +!named.includes(urls[turn].split('?')[0]);
  const waiting = urls.map((_, step) => (current + 1 + step) % urls.length).sort((a, b) => rank(a) - rank(b));
  const [best] = waiting;
  /** The sockets that are not open yet, with their turns. @type {Map<any, number>} */
  const running = new Map();
  const timer = setInterval(attempt, delay);
  let attempts = 0;
  if (state === 'connected') attempt();
  return cancel;

  function attempt() {
    const turn = waiting.shift();
    if (turn === undefined) return;
    attempts += 1;
    try {
      const socket = new options.WebSocket(urls[turn], protocols);
      running.set(socket, turn);
      // A close event follows.
      socket.onerror = () => {};
      socket.onclose = () => running.delete(socket) && failed(turn);
      socket.onopen = () => running.delete(socket) && opened(socket, turn);
    } catch {
      failed(turn);
    }
  }

  /** @param {number} turn */
  function failed(turn) {
    waiting.push(turn);
    if (attempts < urls.length || (!running.size && attempts < QUICK_ATTEMPTS)) attempt();
  }

  function cancel() {
    clearInterval(timer);
    let fallback;
    for (const [socket, turn] of running) {
      running.delete(socket);
      // After a close without a code, `withPolling` would fall back to long polling.
      socket.close(1000);
      // The newest attempt was silent for the shortest time, but a node that the server has named is better.
      fallback = rank(best) < rank(turn) ? best : turn;
    }
    return fallback;
  }
}
