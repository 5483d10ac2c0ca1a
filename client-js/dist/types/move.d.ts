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
export function raceAddresses({ urls, turn: current, state, options }: {
    urls: string[];
    turn: number;
    state: string;
    options: import("./options.js").Options;
}, protocols: string[], { urls: named, attempt_delay_ms: delay }: Advice, opened: (socket: any, turn: number) => void): () => number | undefined;
/**
 * from the server; own addresses among its `urls` are tried first
 */
export type Advice = {
    urls?: string[];
    attempt_delay_ms?: number;
};
