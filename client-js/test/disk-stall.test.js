// A server whose disk hangs, without an error.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { Starling } from '../src/node.js';
import { serverWithDisk, skip } from './hardware.js';
import { until } from './helper.js';

const USER = { username: 'ann', password: 'correct horse' };

/** Returns a server, and a client that has logged in with these tokens. */
async function start(t, env = {}) {
  const server = await serverWithDisk([], { HELIOS__AUTH__BCRYPT_COST: '4', ...env });
  const client = new Starling(server.url, { session: false });
  t.after(() => (client.disconnect(), server.stop()));
  await client.connect();
  await client.request('auth:register', USER);
  return { server, client, tokens: await client.request('auth:login', USER) };
}

test('a server is not ready while its disk is stalled', { skip }, async (t) => {
  const { server, client } = await start(t);
  const get = (path) => fetch(server.http + path);
  server.halt();
  const written = client.request('auth:login', USER, { timeout: 0 });
  await until('it is not ready', async () => (await get('/ready')).status === 503 || sleep(100), 20_000);
  assert.deepEqual(await (await get('/ready')).json(), { status: 'disk stalled' });
  assert.equal((await (await get('/health')).json()).components.store.reason, 'the disk is stalled');
  assert.ok((await (await get('/metrics')).text()).match(/^atlas_disk_wait_seconds (.+)/m)[1] > 5);
  server.go();
  await written;
  assert.equal((await get('/ready')).status, 200);
});
