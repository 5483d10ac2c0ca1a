/**
 * Waits for a promise, but no longer than `ms`.
 * @param {number} ms
 * @param {Promise<unknown>} work
 */
export async function within(ms, work) {
  let timer;
  await Promise.race([work, new Promise((resolve) => (timer = setTimeout(resolve, ms)))]);
  clearTimeout(timer);
}
