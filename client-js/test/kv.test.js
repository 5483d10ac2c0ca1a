// Keys of the store, and copies of them that stay true over breaks, crashes and lost histories.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';

import { KeyValue } from '../src/kv.js';
import { Starling } from '../src/node.js';
import { cable } from './cable.js';
import { clients } from './clients.js';
import { startServer, until } from './helper.js';
import { seeds } from './seeds.js';
import { memory } from './tabs.js';

let server;
const { connected, wired, crashing } = clients(() => server);
before(async () => {
  server = await startServer();
});
after(() => server.stop());

const values = (watch) => Object.fromEntries([...watch.entries].map(([key, { value }]) => [key, value]));

test('values are read, written, counted and changed on a condition', async () => {
  const kv = new KeyValue(await connected());
  assert.equal(await kv.get('a:1'), undefined);
  assert.equal(await kv.set('a:1', { n: 1 }), true);
  assert.deepEqual(await kv.get('a:1'), { n: 1 });
  assert.equal(await kv.set('a:1', { n: 2 }, { ifVersion: 0 }), false);
  assert.equal(await kv.increment('a:count', 5), 5);
  const { committed } = await kv.commit([{ op: 'set', key: 'a:2', value: 2 }], [{ key: 'a:1', version: (await kv.entry('a:1')).version }]);
  assert.equal(committed, true);
  assert.deepEqual([await kv.delete('a:2'), await kv.delete('a:2')], [true, false]);
});

test('changes at the same time are all in the result', async () => {
  const [one, other] = [new KeyValue(await connected()), new KeyValue(await connected())];
  const add = (kv, n) => kv.update('list', (list = []) => [...list, n]);
  await Promise.all(Array.from({ length: 20 }, (_, n) => add(n % 2 ? one : other, n)));
  assert.deepEqual((await one.get('list')).sort((a, b) => a - b), Array.from({ length: 20 }, (_, n) => n));
  assert.equal((await one.update('list', () => undefined)).length, 20, 'nothing is written');
});

test('an update leaves text as text, and bytes as bytes', async () => {
  const kv = new KeyValue(await connected());
  for (const [encoding, before, after] of [['utf8', '40', '41'], ['base64', '/wA=', '/wE='], ['json', 'a', 'b']]) {
    await kv.set('encoded', before, { encoding });
    await kv.update('encoded', () => after);
    const entry = await kv.entry('encoded');
    assert.deepEqual([entry.value, entry.encoding], [after, encoding]);
  }
});

test('an update of bytes gets them in base64, also if they are valid UTF-8 or missing', async () => {
  const kv = new KeyValue(await connected());
  const append = (byte) => (value = '') => Buffer.concat([Buffer.from(value, 'base64'), Buffer.of(byte)]).toString('base64');
  for (const byte of [0x00, 0xc3, 0xa9, 0xff]) await kv.update('bytes', append(byte), { encoding: 'base64' });
  const { value, encoding } = await kv.entry('bytes');
  assert.deepEqual([Buffer.from(value, 'base64').toString('hex'), encoding], ['00c3a9ff', 'base64']);
});

test('a watch has all entries, also those of later pages, and every change', async () => {
  const client = await connected();
  const kv = new KeyValue(client);
  const sets = Array.from({ length: 2_500 }, (_, n) => ({ op: 'set', key: `many:${n}`, value: n }));
  await kv.commit(sets);
  const watch = kv.watch('many:');
  const during = [kv.set('many:2400', 'new'), kv.delete('many:2401'), kv.set('many:x', 1)];
  await watch.ready;
  await Promise.all(during);
  await until('it is complete', () => watch.entries.size === 2_500 && watch.get('many:2400') === 'new' && watch.get('many:x') === 1);
  const seen = [];
  watch.on('change', (change) => seen.push(change));
  watch.on('message', (message) => seen.push(message));
  await kv.commit([{ op: 'delete', key: 'many:x' }, { op: 'emit', key: 'many:bell', value: 'ring' }]);
  await until('both have come', () => seen.length === 2);
  assert.deepEqual(seen, [{ key: 'many:x', value: undefined, deleted: true }, { key: 'many:bell', value: 'ring' }]);
  watch.end();
  await kv.set('many:x', 2);
  await client.request('system:ping');
  assert.equal(seen.length, 2);
});

test('a loop goes over what there is and then what comes, and ends with the watch', async () => {
  const kv = new KeyValue(await connected());
  await kv.set('loop:1', 1);
  const watch = kv.watch('loop:');
  await watch.ready;
  const seen = [];
  let changed;
  for await (const { key, value, deleted } of watch) {
    seen.push([key, deleted ? null : value]);
    if (seen.length === 1) changed = kv.set('loop:2', 2).then(() => kv.delete('loop:1'));
    if (seen.length === 3) watch.end();
  }
  assert.deepEqual(seen, [['loop:1', 1], ['loop:2', 2], ['loop:1', null]]);
  await changed;
});

test('a watch goes on after a crash of the server, with what has changed meanwhile', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'helios-kv-'));
  let mine = await startServer(['--data-dir', dir]);
  const line = await cable(mine.port);
  const options = { backoffMin: 1, backoffMax: 20 };
  const client = new Starling(line.url, options);
  await client.connect();
  const kv = new KeyValue(client);
  const [first, second] = [kv.watch('x:'), kv.watch('y:')];
  await kv.set('x:1', 1);
  await kv.set('y:1', 1);
  await until('both have it', () => first.entries.size + second.entries.size === 2);
  await mine.stop();
  mine = await startServer(['--data-dir', dir]);
  const direct = new Starling(mine.url, options);
  await direct.connect();
  const other = new KeyValue(direct);
  await other.set('x:2', 2);
  await other.delete('y:1');
  line.lead(mine.port);
  await until('they follow', () => first.get('x:2') === 2 && second.entries.size === 0);
  await other.set('y:2', 2);
  await until('and go on', () => second.get('y:2') === 2);
  assert.deepEqual([values(first), values(second)], [{ 'x:1': 1, 'x:2': 2 }, { 'y:2': 2 }]);
  client.disconnect();
  direct.disconnect();
  await line.close();
  await mine.stop();
  rmSync(dir, { recursive: true, force: true });
});

test('watches that have ended are not registered with the next server, where they would count against its limit', async (t) => {
  const { client, line, crash } = await crashing(t, {}, { env: { HELIOS__KV__WATCHES_MAX: '2' } });
  const kv = new KeyValue(client);
  const watch = kv.watch('kept');
  await watch.ready;
  line.freeze();
  for (const key of ['a', 'b', 'c']) kv.watchKey(key).end();
  const url = await crash();
  line.cut();
  await new KeyValue(await connected({}, url)).set('kept', 1);
  await until('the watch has the key, or has ended', () => watch.entries.size || watch.ended);
  assert.equal(watch.error ?? null, null);
});

test('one key is followed by itself', async () => {
  const kv = new KeyValue(await connected());
  await kv.set('one:10', 'another');
  const watch = kv.watchKey('one:1');
  await watch.ready;
  assert.equal(watch.entries.size, 0);
  await kv.set('one:11', 'another');
  await kv.set('one:1', 1);
  await until('it has come', () => watch.get('one:1') === 1);
  assert.equal(watch.entries.size, 1);
});

test('what was lost while the client was away is loaded again', async () => {
  const small = await startServer([], { HELIOS__SESSIONS__BUFFER_MESSAGES_MAX: '10' });
  const line = await cable(small.port);
  const client = await connected({}, line.url);
  const writer = new KeyValue(await connected({}, small.url));
  const watch = new KeyValue(client).watch('away:');
  await watch.ready;
  line.lead(1);
  line.cut();
  await until('it is away', () => client.state === 'connecting');
  for (let n = 0; n < 50; n += 1) await writer.set(`away:${n % 7}`, n);
  const recovered = client.events.once('recovered');
  line.lead(small.port);
  assert.deepEqual([(await recovered).same, (await recovered).recovered], [true, false]);
  await until('it is true again', () => watch.get('away:0') === 49 && watch.entries.size === 7);
  await writer.set('away:0', 'last');
  await until('and stays so', () => watch.get('away:0') === 'last');
  await line.close();
  await small.stop();
});

test('pages that are reloaded leave no watches', async () => {
  const storage = memory();
  for (let page = 0; page < 120; page += 1) {
    const client = new Starling(server.url, { storage });
    await client.connect();
    if (page === 0) await client.events.once('token');
    const watch = new KeyValue(client).watch('page:');
    await watch.ready;
    client.disconnect();
  }
});

seeds('a copy of some keys', async (seed, random, upTo) => {
  const line = await cable(server.port);
  const client = new Starling(line.url, { backoffMin: 1, backoffMax: 5, connectTimeout: 2_000, random });
  const writer = new Starling(server.url, { session: false });
  await writer.connect();
  await client.connect();
  const kv = new KeyValue(writer);
  const watch = new KeyValue(client).watch(`sim${seed}:`);
  /** What somebody has who only follows the changes. */
  const followed = new Map();
  watch.on('change', ({ key, value, deleted }) => (deleted ? followed.delete(key) : followed.set(key, value)));
  const key = () => `sim${seed}:${upTo(8)}`;
  const steps = [
    () => kv.set(key(), upTo(1_000)),
    () => kv.set(key(), upTo(1_000)),
    () => void kv.set(key(), upTo(1_000), { ttlMs: 1 + upTo(20) }),
    () => kv.delete(key()),
    () => kv.commit([{ op: 'set', key: key(), value: 'a' }, { op: 'set', key: key(), value: 'b' }, { op: 'delete', key: key() }]),
    () => line.cut(),
    () => line.half(upTo(30)),
    () => new Promise((resolve) => setTimeout(resolve, upTo(15))),
    () => {
      // The session is lost: the next connection has no watches.
      client.session.forget();
      line.cut();
    },
    () => {
      watch.position &&= null;
      watch.registration.renew();
    },
  ];
  for (let step = 0; step < 30; step += 1) await steps[upTo(steps.length)]();
  await kv.set(`sim${seed}:last`, seed);
  const stored = async () => Object.fromEntries((await writer.request('kv:scan', { prefix: `sim${seed}:` })).entries.map((entry) => [entry.key, entry.value]));
  const sorted = (object) => JSON.stringify(Object.entries(object).sort());
  await until('the copy is true', async () => sorted(values(watch)) === sorted(await stored()));
  assert.equal(sorted(Object.fromEntries(followed)), sorted(values(watch)), 'the changes lead to the same');
  client.disconnect();
  writer.disconnect();
  await line.close();
});

test('a watch ends when it would leave out a change that it was permitted to see', async (t) => {
  const own = await startServer(['serve'], {
    HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password', HELIOS__AUTH__BCRYPT_COST: '4', HELIOS__KV__NAMESPACES__NEWS__READ: 'permission',
  });
  t.after(() => own.stop());
  const [root, ann] = [await connected({}, own.url), await connected({}, own.url)];
  await root.account.login('root', 'root password');
  await root.request('roles:set', { name: 'reader', permissions: ['kv:read:news'] });
  await root.request('users:create', { username: 'ann', password: 'her password', roles: ['user', 'reader'] });
  await ann.account.login('ann', 'her password');
  const watch = new KeyValue(ann).watch('news:');
  await watch.ready;
  await root.request('users:unassignRole', { user: 'ann', role: 'reader' });
  await root.request('kv:set', { key: 'news:a', value: 1 });
  await until('it has ended', () => watch.error);
  assert.deepEqual([watch.error.code, values(watch)], ['PERMISSION_DENIED', {}]);
});

for (const outage of ['offline', 'in transit', 'a crash']) {
  test(`a watch follows a change of permissions that its client has missed: ${outage}`, async (t) => {
    const env = {
      HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password', HELIOS__AUTH__BCRYPT_COST: '4', HELIOS__KV__NAMESPACES__NEWS__READ: 'permission',
    };
    const { url, line, client: ann, crash } = await crashing(t, {}, { args: ['serve'], env });
    const root = await connected({}, url);
    await root.account.login('root', 'root password');
    await root.request('roles:set', { name: 'reader', permissions: ['kv:read:news'] });
    await root.request('users:create', { username: 'ann', password: 'her password' });
    await root.request('kv:set', { key: 'news:a', value: 1 });
    await ann.account.login('ann', 'her password');
    const watch = new KeyValue(ann).watch('');
    await watch.ready;
    line.lead(1);
    await (outage === 'in transit' ? line.freeze() : line.cutAndWait());
    await root.request('users:assignRole', { user: 'ann', role: 'reader' });
    if (outage === 'a crash') await crash();
    else line.lead(Number(new URL(url).port));
    line.cut();
    await until('it has the key', () => watch.entries.has('news:a'));
    let announced = 0;
    ann.on('auth:changed', () => void (announced += 1));
    line.cut();
    await ann.events.once('recovered');
    await ann.request('system:ping');
    assert.equal(announced, 0, 'it is known to have arrived');
  });
}

test('pages fit into a message of MessagePack, in which fractions are longer', async () => {
  const [writer, reader] = [await connected(), await connected({ codec: 'msgpack' })];
  for (const number of [1, 2]) await writer.request('kv:set', { key: `fractions:${number}`, value: Array(120_000).fill(0.1) });
  await writer.request('kv:set', { key: 'fractions:others', value: ['0.1,'.repeat(30_000), Array(20_000).fill(1 / 3)] });
  const { entries } = await reader.request('kv:scan', { prefix: 'fractions:' });
  assert.deepEqual(entries.map(({ valueOmitted }) => valueOmitted), [true, true, undefined]);
  for (let count = 0; count < 8; count += 1) await writer.publish('demo:fractions', Array(16_000).fill(0.1));
  assert.equal((await reader.request('topic:history', { topic: 'demo:fractions' })).more, true);
});

test('an existing client is told where its watch has ended if its replay buffer was full', async () => {
  const [{ line, client }, writer] = [await wired({ extensions: false }), new KeyValue(await connected())];
  const keys = [];
  client.on('kv:changes', ({ changes }) => keys.push(...changes.map(({ key }) => key)));
  client.on('kv:ended', ({ position }) => client.request('kv:watch', { prefix: 'full:', from: position }));
  await client.request('kv:watch', { prefix: 'full:' });
  line.lead(1);
  await line.cutAndWait();
  for (let number = 0; number < 4; number += 1) await writer.set(`full:${number}`, 'x'.repeat(400_000));
  line.lead(server.port);
  await until('it has all', () => keys.includes('full:3'));
  assert.deepEqual(keys, ['full:0', 'full:1', 'full:2', 'full:3']);
});

test('a watch that ends while its client is away is ended on the server when it is back', async () => {
  for (const options of [{ queue: 'fail' }, { reconnect: false }]) {
    const { line, client } = await wired(options);
    const watch = new KeyValue(client).watchKey('away');
    await watch.ready;
    line.cut();
    await client.events.once('disconnected');
    watch.end();
    await client.connect();
    await Promise.all(Array.from({ length: 99 }, () => client.request('kv:watch', { key: 'other' })));
    await until('there is room for the last one', () => client.request('kv:watch', { key: 'other' }).catch(() => false));
  }
});

test('a watch has the small values of a commit that is too large for a message, and values that are too large for a page', async () => {
  const kv = new KeyValue(await connected());
  await kv.set('big:page', 'x'.repeat(600_000));
  const watch = kv.watch('big:');
  await watch.ready;
  assert.equal(watch.get('big:page')?.length, 600_000);
  const blank = [];
  watch.on('change', ({ key, value }) => value === undefined && blank.push(key));
  // Each zero takes six bytes in JSON.
  const zeros = (key) => ({ op: 'set', key, value: Buffer.alloc(100_000).toString('base64'), encoding: 'base64' });
  const messages = [];
  watch.on('message', ({ value }) => messages.push(value));
  for (const value of [1, 2, 3]) {
    await kv.commit([{ op: 'set', key: 'big:small', value }, zeros('big:a'), zeros('big:b')]);
    await kv.commit([{ op: 'emit', key: 'big:bell', value }]);
  }
  await until('it has all commits', () => watch.get('big:small') === 3 && messages.length === 3);
  assert.deepEqual([watch.get('big:b')?.length, messages, blank], [100_000, [1, 2, 3], []]);
});
