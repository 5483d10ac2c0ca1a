// A TCP proxy that can be cut, at any byte, and that can be slow.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';

/**
 * @param {number} port of the server behind it
 * @param {{ delay?: () => number }} [options] milliseconds that bytes take
 */
export async function cable(port, { delay = () => 0 } = {}) {
  /** @type {Set<{ client: import('node:net').Socket, upstream: import('node:net').Socket }>} */
  const pairs = new Set();
  const limits = { up: Infinity, down: Infinity };
  const healed = () => Object.assign(limits, { up: Infinity, down: Infinity });
  const cut = () => {
    healed();
    for (const { client, upstream } of pairs) {
      client.destroy();
      upstream.destroy();
    }
    pairs.clear();
  };
  /** The client loses its connection and the server does not know: what is on its way still arrives there. */
  const half = (patience = 50) => {
    healed();
    for (const { client, upstream } of pairs) {
      client.destroy();
      setTimeout(() => upstream.destroy(), patience);
    }
    pairs.clear();
  };
  /** Cuts, and waits until the server has noticed: it writes nothing into the dead connection after that. */
  const cutAndWait = () => {
    const closed = [...pairs].map(({ client, upstream }) => {
      client.destroy();
      return once(upstream.end(), 'close').catch(() => {});
    });
    pairs.clear();
    return Promise.all(closed);
  };
  let target = port;
  const server = createServer((client) => {
    const upstream = connect(target, '127.0.0.1');
    const pair = { client, upstream };
    pairs.add(pair);
    const carry = (from, to, way) => {
      let last = Promise.resolve();
      from.on('data', (data) => {
        const part = data.subarray(0, Math.min(data.length, limits[way]));
        limits[way] -= part.length;
        const over = limits[way] <= 0;
        const ms = delay();
        // One after the other: a slow cable keeps the order.
        last = last.then(async () => {
          if (ms) await new Promise((resolve) => setTimeout(resolve, ms));
          to.write(part);
          if (over) setImmediate(cut);
        });
      });
      from.on('error', () => {});
      from.on('close', () => {
        // A TCP reset closes even a paused socket. The client of a frozen cable must not notice it.
        if (from === upstream && upstream.isPaused()) return;
        // Whoever still listens at the other end hears of it, unless the cable is to keep that to itself.
        if (pairs.delete(pair)) to.destroy();
      });
    };
    carry(client, upstream, 'up');
    carry(upstream, client, 'down');
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    url: `ws://127.0.0.1:${server.address().port}/ws`,
    cut,
    cutAndWait,
    half,
    /** Nothing reaches the clients of the open connections any more, not even a TCP reset. */
    freeze: () => pairs.forEach(({ upstream }) => upstream.pause()),
    limits,
    lead: (to) => {
      target = to;
    },
    async close() {
      cut();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
