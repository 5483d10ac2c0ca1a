// Tabs and their shared worker in one process, where a test can order their messages.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { NodeWebSocket } from '../src/node-websocket.js';
import { sharedStarling } from '../src/tabs.js';
import { TabHub } from '../src/tabs-hub.js';
import { cable } from './cable.js';
import { clients } from './clients.js';
import { startServer, until } from './helper.js';

let server;
const { connected, open, cables } = clients(() => server);
before(async () => (server = await startServer()));
after(() => server.stop());

/** A tab that is subscribed. `seen` gets its publications, and the reasons of its gaps. */
async function subscribedTab(topic, options) {
  const [line, fast, seen] = [await cable(server.port), { backoffMin: 5, backoffMax: 20 }, []];
  const hub = new TabHub([line.url], { ...fast, WebSocket: NodeWebSocket }, []);
  globalThis.SharedWorker = class {
    port = { postMessage: ({ protocols, id }, [port]) => hub.accept(port, protocols, id) };
  };
  const tab = sharedStarling(line.url, fast);
  cables.push(line);
  open.push(hub.client, tab);
  await tab.connect();
  await until('the hub has a token', () => hub.client.session.token);
  const subscription = tab.subscribe(topic, (data) => seen.push(data), { ...options, onGap: ({ reason }) => seen.push(reason) });
  await subscription.ready;
  return { line, tab, shared: hub.client, subscription, seen };
}

test('a tab that describes itself twice at once loses no publication', async () => {
  const [topic, publisher, answers] = ['demo:cursors', await connected(), []];
  const { shared, subscription, seen } = await subscribedTab(topic, { presence: true });
  const request = shared.request.bind(shared);
  shared.request = (method, ...rest) =>
    request(method, ...rest).finally(() => /presence|history/.test(method) && new Promise((release) => answers.push(release)));
  const publish = async (data) => {
    const { position } = await publisher.publish(topic, data);
    await until('the hub has it', () => shared.subscription(topic).seen === position);
  };
  subscription.describe(1);
  subscription.describe(2);
  await until('both wait', () => answers.length === 2);
  answers[0]();
  await publish(1);
  answers[1]();
  await until('the history is read', () => answers[2]);
  await publish(2);
  answers[2]();
  await until('it is subscribed', () => subscription.state === 'subscribed');
  await publish(3);
  await until('the last one arrives', () => seen.includes(3));
  assert.deepEqual(seen, [1, 2, 3]);
});

test('a pattern that has received nothing yet has a gap after a lost session', async () => {
  const { line, tab, shared, seen } = await subscribedTab('demo:quiet:*');
  tab.disconnect();
  shared.session.forget();
  line.cut();
  await shared.subscription('demo:quiet:*').events.once('gap');
  await tab.connect();
  await until('the gap is reported', () => seen.includes('pattern'));
});
