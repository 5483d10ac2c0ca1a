// Methods that clients provide for everybody: who gets a call, and what becomes of it when a provider dies.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { RequestError } from '../src/index.js';
import { Starling } from '../src/node.js';
import { serve } from '../src/service.js';
import { clients } from './clients.js';
import { startServer, until } from './helper.js';
import { memory } from './tabs.js';

let server;
const { open, connected, wired, crashing } = clients(() => server);
before(async () => {
  server = await startServer();
});
after(() => server.stop());

const failsWith = (code) => (error) => error instanceof RequestError && error.code === code;

test('a call reaches the provider, and its progress and answer come back', async () => {
  const [provider, caller] = [await connected(), await connected({ codec: 'msgpack' })];
  const greet = serve(provider, 'greet:hello', async ({ name }, { caller: by, progress, notify }) => {
    progress(50, 'half');
    notify('greet:word', { word: 'hello' });
    return { text: `Hello, ${name}!`, by: by.session };
  }, { schema: { type: 'object', required: ['name'] }, description: 'Greets.' });
  await greet.ready;
  const seen = [];
  const answer = await caller.request('greet:hello', { name: 'ann' }, { onProgress: ({ progress, status }) => seen.push([progress, status]) });
  assert.deepEqual(answer, { text: 'Hello, ann!', by: caller.hello.session });
  assert.deepEqual(seen, [[50, 'half']]);
  await assert.rejects(caller.request('greet:hello', {}), failsWith('VALIDATION_ERROR'));
  const { methods } = await caller.request('system:methods');
  assert.equal(methods.find(({ name }) => name === 'greet:hello').description, 'Greets.');
  const http = await fetch(`${server.http}/api/v1/rpc/greet:hello`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"name":"bob"}' });
  assert.equal((await http.json()).data.text, 'Hello, bob!');
  await greet.stop();
  await assert.rejects(caller.request('greet:hello', { name: 'ann' }), failsWith('METHOD_NOT_FOUND'));
});

test('progress and an answer that come too late cause no error', async () => {
  const [provider, caller, errors] = [await connected(), await connected(), []];
  provider.events.on('error', ({ code }) => errors.push(code));
  let finish;
  const late = (_, { progress }) => new Promise((resolve) => (finish = () => resolve(progress(100))));
  await serve(provider, 'late:answer', late, { timeoutMs: 300 }).ready;
  await assert.rejects(caller.request('late:answer'), RequestError);
  await until('the call has arrived', () => finish);
  finish();
  // The second one is sent after the answer.
  for (const echo of [1, 2]) await provider.request('demo:echo', echo);
  assert.deepEqual(errors, []);
});

test('calls are spread over providers, and wait when all are busy', async () => {
  const caller = await connected();
  const running = [0, 0];
  let most = 0;
  const work = (index) => async () => {
    running[index] += 1;
    most = Math.max(most, running[index]);
    await new Promise((resolve) => setTimeout(resolve, 20));
    running[index] -= 1;
    return index;
  };
  const services = [];
  for (const index of [0, 1]) services.push(serve(await connected(), 'spread:work', work(index), { concurrency: 2 }));
  await Promise.all(services.map(({ ready }) => ready));
  const answers = await Promise.all(Array.from({ length: 20 }, () => caller.request('spread:work')));
  assert.equal(most, 2);
  assert.ok(answers.filter((index) => index === 0).length >= 5 && answers.includes(1), String(answers));
});

test('when a provider dies, idempotent calls go to another and others are reported', async () => {
  const caller = await connected();
  const { line, client: dying } = await wired({ session: false });
  let begun = 0;
  const hang = () => {
    begun += 1;
    return new Promise(() => {});
  };
  const both = [serve(dying, 'fragile:read', hang, { idempotent: true }), serve(dying, 'fragile:write', hang)];
  await Promise.all(both.map(({ ready }) => ready));
  const [read, write] = [caller.request('fragile:read'), caller.request('fragile:write')];
  write.catch(() => {});
  await until('both have begun', () => begun === 2);
  const other = serve(await connected(), 'fragile:read', () => 'from the other', { idempotent: true });
  await other.ready;
  dying.options.reconnect = false;
  line.cut();
  assert.equal(await read, 'from the other');
  await assert.rejects(write, failsWith('REQUEST_INTERRUPTED'));
});

/** The next page of a provider: it resumes the session from the storage, and has the same handlers. */
async function reloaded(client, provide) {
  const items = new Map(client.options.storage.items);
  client.disconnect();
  const next = new Starling(server.url, { storage: memory(items) });
  open.push(next);
  const services = provide(next);
  await next.connect();
  await Promise.all(services.map(({ ready }) => ready));
  assert.equal(next.session.id, client.session.id);
}

test('the next page of a provider runs only unanswered calls again, and only idempotent ones', async () => {
  const [caller, provider] = [await connected(), await connected({ storage: memory() })];
  const runs = [];
  const provide = (client) => ['read', 'write', 'done'].map((name) => serve(client, `paged:${name}`, () => {
    runs.push(name);
    return client === provider && name !== 'done' ? new Promise(() => {}) : name;
  }, { idempotent: name === 'read' }));
  await Promise.all(provide(provider).map(({ ready }) => ready));
  const calls = Promise.allSettled([caller.request('paged:read'), caller.request('paged:write')]);
  await until('both have begun', () => runs.length === 2);
  await caller.request('paged:done');
  await reloaded(provider, provide);
  const [read, write] = await calls;
  assert.deepEqual([read.value, write.reason?.code], ['read', 'REQUEST_INTERRUPTED']);
  assert.deepEqual(runs.sort(), ['done', 'read', 'read', 'write']);
});

test('a call that has waited long for a slot outlasts a short absence of the provider', async () => {
  const caller = await connected();
  const { line, client } = await wired({ backoffMin: 150, backoffMax: 150, random: () => 1 });
  let finish;
  const finished = new Promise((resolve) => { finish = resolve; });
  await serve(client, 'narrow:work', (number) => finished.then(() => number), { concurrency: 1 }).ready;
  const calls = Promise.all([1, 2].map((number) => caller.request('narrow:work', number)));
  // Longer than the grace of a provider.
  await assert.rejects(caller.request('narrow:work', 3, { timeout: 2_200 }));
  const back = client.events.once('connected');
  line.cut();
  await back;
  finish();
  assert.deepEqual(await calls, [1, 2]);
});

test('a provider provides again after a reconnect', async () => {
  const caller = await connected();
  const { line, client } = await wired();
  const service = serve(client, 'steady:ping', () => 'pong');
  await service.ready;
  line.cut();
  await until('it is back', async () => (await caller.request('steady:ping').catch(() => null)) === 'pong');
});

test('a busy provider does not keep calls from one with free slots', async () => {
  const caller = await connected();
  let begun = 0;
  const never = () => {
    begun += 1;
    return new Promise(() => {});
  };
  const [small, large] = [serve(await connected(), 'uneven:work', never, { concurrency: 1 }), serve(await connected(), 'uneven:work', never, { concurrency: 50 })];
  await Promise.all([small.ready, large.ready]);
  for (let call = 0; call < 20; call += 1) caller.request('uneven:work').catch(() => {});
  await until('all have begun', () => begun === 20);
});

test('the last provider describes a method for all', async () => {
  const caller = await connected();
  await serve(await connected(), 'rolling:work', () => 'old').ready;
  assert.equal(await caller.request('rolling:work', {}), 'old');
  await serve(await connected(), 'rolling:work', () => 'new', { schema: { type: 'object', required: ['id'] } }).ready;
  await assert.rejects(caller.request('rolling:work', {}), failsWith('VALIDATION_ERROR'));
});

test('a provider that stops without a connection gets no more calls', async () => {
  const caller = await connected();
  const { line, client } = await wired();
  const leaving = serve(client, 'leaving:work', () => 'from the one that leaves');
  await leaving.ready;
  // Nobody listens there: it stays away until it has withdrawn its method.
  line.lead(1);
  line.cut();
  await until('it has noticed', () => client.state !== 'connected');
  await leaving.stop();
  line.lead(server.port);
  await serve(await connected(), 'leaving:work', () => 'from the other').ready;
  await until('it is connected again', () => client.state === 'connected');
  // Answered after what was sent before.
  await client.request('system:ping');
  assert.equal(await caller.request('leaving:work'), 'from the other');
});

test('the signal of a running call is aborted when the server has crashed, and not by a reconnect', async (t) => {
  const { url, client, line, crash } = await crashing(t);
  const signals = [];
  await serve(client, 'long:work', (_, { signal }) => (signals.push(signal), new Promise(() => {}))).ready;
  const call = async (url) => void (await connected({ reconnect: false }, url)).request('long:work').catch(() => {});
  await call(url);
  await until('it runs', () => signals.length === 1);
  line.cut();
  await client.request('system:ping');
  assert.equal(signals[0].aborted, false);
  await call(await crash());
  await until('the next one runs', () => signals.length === 2);
  assert.deepEqual(signals.map(({ aborted }) => aborted), [true, false]);
  await client.end();
  assert.equal(signals[1].aborted, true);
});

test('a method that is withdrawn during a restart is not kept for the return of its provider', async (t) => {
  const { client, line, crash } = await crashing(t);
  const [withdrawn, kept] = ['gone:one', 'away:one'].map((name) => serve(client, name, () => 1));
  await Promise.all([withdrawn.ready, kept.ready]);
  // An answered write takes their descriptions to the disk.
  await client.request('kv:set', { key: 'flushed', value: 1 });
  line.lead(1);
  line.cut();
  await until('it is noticed', () => client.state !== 'connected');
  await withdrawn.stop();
  const url = await crash();
  const caller = await connected({}, url);
  const names = async () => (await caller.request('system:methods', {})).methods.map(({ name }) => name);
  assert.ok((await names()).includes('gone:one'), 'another provider may still return');
  await assert.rejects(caller.request('gone:one'), ({ code }) => ['METHOD_BUSY', 'METHOD_NOT_FOUND'].includes(code));
  await until('it is removed', async () => !(await names()).includes('gone:one'));
  assert.equal(await caller.request('away:one'), 1);
});

test('namespaces of the server and more than a hundred methods are refused', async () => {
  const client = await connected();
  await assert.rejects(serve(client, 'hooks:subscribe', () => true).ready, failsWith('VALIDATION_ERROR'));
  const methods = (from) => Array.from({ length: 60 }, (_, index) => ({ name: `many:m${from + index}` }));
  await client.request('services:provide', { methods: methods(0) });
  await assert.rejects(client.request('services:provide', { methods: methods(60) }), failsWith('CONFLICT'));
  assert.deepEqual(await client.request('services:provide', { methods: methods(0) }), { provided: 60 });
});

test('a provider that hangs does not attract the calls', async () => {
  const caller = await connected();
  const options = { timeoutMs: 2_000 };
  await serve(await connected(), 'hanging:work', () => new Promise(() => {}), options).ready;
  await serve(await connected(), 'hanging:work', () => 'fine', options).ready;
  await assert.rejects(caller.request('hanging:work'), failsWith('REQUEST_TIMEOUT'));
  for (let call = 0; call < 5; call += 1) assert.equal(await caller.request('hanging:work'), 'fine');
});

test('who logs out provides nothing any more', async () => {
  const strict = await startServer(['serve'], { HELIOS__AUTH__BCRYPT_COST: '4', HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password' });
  try {
    const [provider, caller] = [await connected({}, strict.url), await connected({}, strict.url)];
    await assert.rejects(serve(provider, 'secret:early', () => 1).ready, failsWith('PERMISSION_DENIED'));
    await provider.request('auth:login', { username: 'root', password: 'root password' });
    await serve(provider, 'secret:work', () => 'from root').ready;
    assert.equal(await caller.request('secret:work'), 'from root');
    await provider.request('auth:logout');
    await assert.rejects(caller.request('secret:work'), failsWith('METHOD_NOT_FOUND'));
  } finally {
    await strict.stop();
  }
});

test('what a provider could not read is refused, and keeps no place', async () => {
  const provider = await connected({ codec: 'msgpack' });
  const service = serve(provider, 'odd:echo', (payload) => payload, { concurrency: 1 });
  await service.ready;
  const caller = await connected({ codec: 'msgpack' });
  // [0, id, "odd:echo", {[1]: 1}]: a key that is no text, and an extension type.
  for (const payload of [[0x81, 0x91, 0x01, 0x01], [0xd4, 0x01, 0x02]]) {
    const id = crypto.randomUUID();
    const refused = new Promise((resolve) => caller.events.on('frame', ({ direction, data }) => direction === 'in' && Buffer.from(data).includes('VALIDATION_ERROR') && resolve()));
    const bytes = id.replaceAll('-', '').match(/../g).map((byte) => parseInt(byte, 16));
    caller.send(Uint8Array.from([0x94, 0x00, 0xc4, 16, ...bytes, 0xa8, ...Buffer.from('odd:echo'), ...payload]));
    await refused;
  }
  assert.deepEqual(await caller.request('odd:echo', new Uint8Array([1, 2])), new Uint8Array([1, 2]));
  await service.stop();
});

test('a caller that fills the queue of a method does not shut out the others', async () => {
  const [provider, greedy, other] = [await connected(), await connected(), await connected()];
  let open;
  const opened = new Promise((resolve) => (open = resolve));
  await serve(provider, 'queue:full', () => opened, { concurrency: 1 }).ready;
  const calls = Array.from({ length: 1_002 }, () => greedy.request('queue:full'));
  assert.equal(await Promise.any(calls.map((call) => call.catch(({ code }) => code))), 'METHOD_BUSY');
  const answer = other.request('queue:full').catch(({ code }) => code);
  await other.request('demo:echo');
  open('done');
  assert.equal(await answer, 'done');
});
