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

test('a logout that times out leaves no data to the next user of the session', { skip }, async (t) => {
  const { server, client } = await start(t, { HELIOS__METHODS__TIMEOUT: '3s' });
  await client.request('starling:set', { name: 'secret', value: 7 });
  server.halt();
  await assert.rejects(client.request('auth:logout', {}), { code: 'REQUEST_TIMEOUT' });
  assert.deepEqual(await client.request('starling:get', { name: 'secret' }), { value: null });
});

test('a token that the session is just revoking is refused, and the session stays', { skip }, async (t) => {
  const { server, client, tokens: { accessToken } } = await start(t);
  const call = (method, params = {}) => client.request(`auth:${method}`, params).then(() => 'done', (error) => error.code);
  server.halt();
  const waiting = [call('logout'), call('authenticate', { accessToken })];
  assert.equal(await call('me'), 'UNAUTHENTICATED');
  server.go();
  assert.deepEqual([...(await Promise.all(waiting)), await call('login', USER)], ['done', 'UNAUTHENTICATED', 'done']);
});
