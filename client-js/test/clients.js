// Clients for tests, which are gone when a test is over.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach } from 'node:test';

import { Starling } from '../src/node.js';
import { cable } from './cable.js';
import { startServer } from './helper.js';

/**
 * Clients of a server, straight or over a cable that can be cut. `server` gives the one of the moment.
 * @param {() => { url: string, port: number }} server
 */
export function clients(server) {
  const open = [];
  const cables = [];
  afterEach(async () => {
    open.splice(0).forEach((client) => client.disconnect());
    for (const line of cables.splice(0)) await line.close();
  });

  async function connected(options = {}, url = server().url) {
    const client = new Starling(url, { backoffMin: 5, backoffMax: 20, ...options });
    open.push(client);
    const token = client.session && client.events.once('token');
    await client.connect();
    await token;
    return client;
  }

  async function wired(options = {}, to = server()) {
    const line = await cable(to.port);
    cables.push(line);
    return { line, client: await connected(options, line.url) };
  }

  /** A client whose cable leads to a server of its own. `crash` replaces that by the next one, and returns its URL. */
  async function crashing(t, options = {}, { args = [], env = {} } = {}) {
    const data = mkdtempSync(join(tmpdir(), 'helios-crashing-'));
    const start = () => startServer([...args, '--data-dir', data], env);
    let own = await start();
    t.after(() => own.stop().then(() => rmSync(data, { recursive: true })));
    const { line, client } = await wired(options, own);
    const crash = async (signal = 'SIGKILL') => {
      own.signal(signal);
      await own.exited.then(own.stop);
      own = await start();
      line.lead(own.port);
      return own.url;
    };
    return { url: own.url, line, client, crash };
  }

  return { open, cables, connected, wired, crashing };
}
