/**
 * Waits for a promise, but no longer than `ms`.
 * @param {number} ms
 * @param {Promise<unknown>} work
 */
export function within(ms: number, work: Promise<unknown>): Promise<void>;
