// Simulations by chance, many at a time. HELIOS_RUNS says how many seeds, HELIOS_SEED which one first; a failure names its seed.
import { test } from 'node:test';

const runs = Number(process.env.HELIOS_RUNS ?? 200);
const first = Number(process.env.HELIOS_SEED ?? 1);
const AT_ONCE = 20;

/** The same seed gives the same numbers from 0 to 1. */
export function chance(seed) {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

/**
 * @param {string} what is simulated
 * @param {(seed: number, random: () => number, upTo: (limit: number) => number) => Promise<void>} simulate
 */
export function seeds(what, simulate) {
  test(`${what}: ${runs} seeds from ${first} on`, { timeout: 3_600_000 }, async () => {
    let next = first;
    const worker = async () => {
      while (next < first + runs) {
        const seed = next;
        next += 1;
        let timer;
        const late = new Promise((_, reject) => {
          timer = setTimeout(() => reject(new Error('it does not end')), 30_000);
        });
        const random = chance(seed);
        const upTo = (limit) => Math.floor(random() * limit);
        await Promise.race([simulate(seed, random, upTo), late]).catch((error) => {
          error.message = `seed ${seed}: ${error.message}`;
          next = Infinity;
          throw error;
        }).finally(() => clearTimeout(timer));
      }
    };
    const workers = Array.from({ length: AT_ONCE }, worker);
    // After a failure, the others must end before their server does, or their clients reconnect for ever.
    await Promise.all(workers).finally(() => Promise.allSettled(workers));
  });
}
