// The real client and the real server over a cable that chance cuts, slows and halves. Whatever happens: every call
// runs once and is answered, every message of either side is handled once, in order, and a subscription gets all that
// lies behind its beginning.
import assert from 'node:assert/strict';
import { after, before } from 'node:test';

import { RequestError, Starling } from '../src/node.js';
import { idBytes, newId } from '../src/message.js';
import { encode } from '../src/msgpack.js';
import { cable } from './cable.js';
import { SLOW_TAKEOVER, startServer, until } from './helper.js';
import { seeds } from './seeds.js';

const STEPS = 25;
const REFUSED = 'refused by chance';

let server;
/** Publishes, over a cable that holds. */
let ann;
before(async () => {
  // Its disk is slow now and then: much happens while something is written down.
  server = await startServer([], { ...SLOW_TAKEOVER, HELIOS_TEST_SYNC_MS: process.env.HELIOS_TEST_SYNC_MS ?? '20' });
  ann = new Starling(server.url, { session: false });
  await ann.connect();
});
after(async () => {
  ann.disconnect();
  await server.stop();
});

seeds('messages, calls and subscriptions', async (seed, random, upTo) => {
  const slow = random() < 0.3;
  const line = await cable(server.port, { delay: () => (slow ? upTo(4) : 0) });
  const codec = random() < 0.5 ? 'json' : 'msgpack';
  const client = new Starling(line.url, { codec, backoffMin: 1, backoffMax: 5, connectTimeout: 2_000, random });
  const { request } = client;
  client.request = (method, ...rest) => {
    const refused = method === 'topic:unsubscribe' && upTo(5) === 0;
    return refused ? Promise.reject(new RequestError('RATE_LIMIT_EXCEEDED', REFUSED)) : request.call(client, method, ...rest);
  };
  const trouble = [];
  client.events.on('recovered', (event) => event.recovered || trouble.push(event.reason));
  client.events.on('unconfirmed', (messages) => trouble.push(`${messages.length} unconfirmed`));
  client.events.on('error', ({ message }) => message === REFUSED || trouble.push(message));
  const news = [];
  client.on('news', (n) => {
    news.push(n);
    // Some handlers take their time.
    if (n % 3 === 0) return new Promise((resolve) => setTimeout(resolve, upTo(5)));
  });
  client.method('page:double', (n) => n * 2);
  try {
    await live(seed, { client, line, upTo, trouble, news });
  } finally {
    client.disconnect();
    await line.close();
  }
});

/** A tab that was copied gets a session of its own, and the first one never hears of it. */
async function copied(client) {
  const copy = new Starling(client.connection.url, client.options);
  copy.session.saved = { ...client.session.saved };
  const recovered = copy.events.once('recovered');
  await copy.connect();
  assert.equal((await recovered).reason, 'in_use');
  copy.disconnect();
}

async function live(seed, { client, line, upTo, trouble, news }) {
  const token = client.events.once('token');
  await client.connect();
  await token;
  if (upTo(5) === 0) await copied(client);
  const [calls, asked, topics, notes] = [[], [], [], []];
  const compact = client.options.codec === 'msgpack';
  const subscriptions = subscriber({ client, seed, trouble });
  const say = () => {
    notes.push(notes.length);
    client.notify('demo:said', notes.length - 1);
  };
  const count = () => calls.push(client.request('kv:increment', { key: `sim:${seed}` }));
  const steps = [
    count,
    () => {
      topics.push(topics.length);
      calls.push(client.request('demo:topic', { topic: 'news', data: topics.length - 1 }).then(() => null));
    },
    say,
    () => asked.push(client.request('demo:callme', { method: 'page:double', payload: asked.length })),
    () => line.cut(),
    () => line.half(upTo(60)),
    () => {
      line.limits.up = 1 + upTo(600);
    },
    () => {
      line.limits.down = 1 + upTo(900);
    },
    () => new Promise((resolve) => setTimeout(resolve, upTo(12))),
    () => client.connection.drop(),
    // Past the protocol: nobody answers it, and the server counts it.
    () => client.state === 'connected' && client.send(compact ? encode([5, idBytes(newId())]) : ack()),
    () => compact && calls.push(client.request('demo:echo', Buffer.from([1, 2])).then((it) => assert.deepEqual(it, new Uint8Array([1, 2])) ?? null)),
    // The page goes into the back-forward cache, and comes out of it.
    () => {
      client.handlePageHide();
      client.handleWakeup();
    },
    ...subscriptions.steps,
  ];
  for (let step = 0; step < STEPS; step += 1) await steps[upTo(steps.length)]();
  Object.assign(line.limits, { up: Infinity, down: Infinity });
  if (seed % 100 === 0) {
    // A call, ten thousand notifications behind it, and a cut.
    await client.connect();
    count();
    for (let n = 0; n < 10_000; n += 1) say();
    line.cut();
  }
  const counted = (await Promise.all(calls)).filter((answer) => answer !== null).map(({ value }) => value);
  assert.deepEqual(counted.sort((a, b) => a - b), counted.map((_, at) => at + 1), 'every call ran once');
  assert.deepEqual(await Promise.all(asked), asked.map((_, at) => at * 2), 'the server got every answer');
  // The server remembers the last thousand.
  const remembered = notes.slice(Math.max(0, notes.length - 1_000));
  assert.deepEqual(await client.request('demo:received', { topic: 'demo:said' }), remembered, 'every notification came once, in order');
  await until('all news are there', () => news.length >= topics.length);
  assert.deepEqual(news, topics, 'all news came once, in order');
  await subscriptions.check();
  assert.deepEqual(trouble, []);
  assert.equal(client.requests.pending.size, 0);
  await client.end();
}

const ack = () => JSON.stringify({ protocol: 'helios-starling', version: '1.0.0', timestamp: 1, type: 'ack', messageId: newId() });

/** Subscriptions of one topic that come and go while somebody publishes on it. */
function subscriber({ client, seed, trouble }) {
  const topic = `demo:sim${seed}`;
  const [all, published] = [[], []];
  const begin = () => {
    if (client.subscription(topic)) return;
    const one = { seen: [], since: null };
    const onGap = ({ reason }) => trouble.push(`a gap: ${reason}`);
    one.subscription = client.subscribe(topic, (_, { position }) => one.seen.push(position), { onGap });
    one.subscription.on('state', () => (one.since ??= one.subscription.position));
    all.push(one);
  };
  // Not waited for, as in a page.
  const end = () => void client.subscription(topic)?.unsubscribe();
  const publish = () => published.push(ann.publish(topic, null));
  const again = () => {
    end();
    begin();
  };
  return {
    steps: [begin, end, again, publish, publish],
    async check() {
      begin();
      const last = all.at(-1);
      await last.subscription.ready;
      await Promise.all(published);
      const { position } = await ann.publish(topic, null);
      await until('the last publication has come', () => last.seen.at(-1) === position);
      const { publications } = await ann.request('topic:history', { topic, limit: 1_000 });
      const positions = publications.map((one) => one.position);
      const behind = ({ since }) => positions.slice(positions.indexOf(since) + 1);
      for (const one of all) assert.deepEqual(one.seen, behind(one).slice(0, one.seen.length), 'publications came once, in order');
      assert.deepEqual(last.seen, behind(last), 'and all of them');
    },
  };
}
