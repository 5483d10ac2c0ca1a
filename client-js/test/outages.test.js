// What waits for a new connection runs in its order, and as its user.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { clients } from './clients.js';
import { startServer } from './helper.js';

let server;
const { wired } = clients(() => server);
before(async () => (server = await startServer()));
after(() => server.stop());

test('a request that is repeated in a new session precedes those that were made after it', async () => {
  const { client, line } = await wired();
  const first = client.subscribe('demo:order', () => {});
  await first.ready;
  const lost = client.events.once('disconnected');
  line.cut();
  const unsubscribed = first.unsubscribe();
  await lost;
  const second = client.subscribe('demo:order', () => {});
  client.session.forget();
  await Promise.all([unsubscribed, second.ready]);
  assert.equal((await client.publish('demo:order', 1)).delivered, 1);
});
