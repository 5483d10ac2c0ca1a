// GraphQL: the methods, topics and keys of the server for clients that have GraphQL already.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import test from 'node:test';
import { getIntrospectionQuery } from 'graphql';
import { serverAudits } from 'graphql-http';
import { createClient as createSseClient } from 'graphql-sse';
import { createClient } from 'graphql-ws';
import { chromium } from 'playwright-core';
import WebSocket from 'ws';
import { chromiumPath } from './chromium.js';
import { startServer, until } from './helper.js';

/** Asks by POST, and returns the whole response. */
const ask = async (server, body, headers = {}) => {
  const options = { method: 'POST', headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) };
  return (await fetch(`${server.http}/graphql`, options)).json();
};

/** A client over WebSocket, which does not come back. */
const socket = (t, server, connectionParams = {}) => {
  const client = createClient({ url: server.url.replace(/ws$/, 'graphql'), webSocketImpl: WebSocket, retryAttempts: 0, connectionParams });
  t.after(() => client.dispose());
  return client;
};

test('GraphQL', async (t) => {
  const server = await startServer();
  t.after(() => server.stop());

  await t.test('calls methods, and says what was wrong', async () => {
    const value = { words: ['ぼ', null], number: 9007199254740991 };
    const set = 'mutation ($value: JSON) { kvSet(key: "a", value: $value) { version } }';
    const { version } = (await ask(server, { query: set, variables: { value } })).data.kvSet;
    const both = await ask(server, { query: '{ kvGet(key: "a") { value version ttlMs } other: kvGet(key: "b") { value } }' });
    assert.deepEqual(both.data, { kvGet: { value, version, ttlMs: null }, other: null });
    const failed = await ask(server, { query: 'mutation { demoFail(code: "APP_NO", message: "No") }' });
    assert.deepEqual([failed.errors[0].message, failed.errors[0].extensions.code, failed.data], ['No', 'APP_NO', { demoFail: null }]);
    assert.match((await ask(server, { query: '{ kvGet { value } }' })).errors[0].message, /argument "key".*required/);
  });

  await t.test('keeps numbers that a double would write in another way', async () => {
    const numbers = '[19.90,1e-05]';
    const body = `{"query":"query ($v: JSON) { demoEcho(payload: $v) }","variables":{"v":${numbers}}}`;
    const echoed = await fetch(`${server.http}/graphql`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
    assert.deepEqual(await echoed.json(), { data: { demoEcho: JSON.parse(numbers) } });
  });

  await t.test('resumes two subscriptions to a topic from one position', async (t) => {
    const publish = (data) => ask(server, { query: `mutation { topicPublish(topic: "demo:twins", data: ${data}) { position } }` });
    const { position } = (await publish(1)).data.topicPublish;
    const [client, query] = [socket(t, server), `subscription { topic(name: "demo:twins", since: "${position}") { data } }`];
    const twins = [client.iterate({ query }).next(), client.iterate({ query }).next()];
    await client.iterate({ query: '{ demoEcho }' }).next();
    await publish('100000000000000000000');
    assert.deepEqual((await Promise.all(twins)).map(({ value }) => value), Array(2).fill({ data: { topic: { data: 1e20 } } }));
  });

  await t.test('passes the audits of GraphQL over HTTP', async () => {
    const audits = serverAudits({ url: `${server.http}/graphql`, fetchFn: fetch });
    const results = await Promise.all(audits.map((audit) => audit.fn()));
    assert.deepEqual(results.filter((result) => result.status !== 'ok').map((result) => result.name), []);
  });

  await t.test('takes several requests at once, and queries by their hash', async () => {
    const query = '{ demoEcho(payload: 1) }';
    assert.deepEqual(await ask(server, [{ query }, { query }]), Array(2).fill({ data: { demoEcho: 1 } }));
    assert.match((await ask(server, Array(11).fill({ query }))).errors[0].message, /at most 10/);
    const extensions = { persistedQuery: { version: 1, sha256Hash: createHash('sha256').update(query).digest('hex') } };
    assert.equal((await ask(server, { extensions })).errors[0].message, 'PersistedQueryNotFound');
    for (const body of [{ query, extensions }, { extensions }]) assert.deepEqual((await ask(server, body)).data, { demoEcho: 1 });
  });

  await t.test('runs no mutation by its hash, which a link could have', async () => {
    const query = 'mutation { kvDelete(key: "a") { deleted } }';
    const extensions = { persistedQuery: { version: 1, sha256Hash: createHash('sha256').update(query).digest('hex') } };
    assert.ok((await ask(server, { query, extensions })).data);
    assert.equal((await ask(server, { extensions })).errors[0].message, 'PersistedQueryNotFound');
  });

  await t.test('refuses what is too deep or too much, and changes by a link', async () => {
    const deep = `{ __schema { types { ${'fields { type { '.repeat(12)} name ${'} } '.repeat(12)} } } }`;
    assert.match((await ask(server, { query: deep })).errors[0].message, /too deep/);
    const many = `{ ${Array.from({ length: 1_001 }, (_, i) => `f${i}: demoEcho`).join(' ')} }`;
    assert.match((await ask(server, { query: many })).errors[0].message, /too complex/);
    const link = await fetch(`${server.http}/graphql?query=${encodeURIComponent('mutation { demoFail }')}`);
    assert.deepEqual([link.status, link.headers.get('allow')], [405, 'POST']);
    const form = await fetch(`${server.http}/graphql`, { method: 'POST', body: '{"query":"{ demoEcho }"}' });
    assert.equal(form.status, 415);
  });

  await t.test('survives short queries that would take the stack, the memory or a thread', async (t) => {
    const times = (count, part) => Array.from({ length: count }, (_, i) => part(i)).join(' ');
    const nested = (inner) => `${'['.repeat(3_000)}${inner}${']'.repeat(3_000)}`;
    const wide = (field) => `{ __schema { types { fields { ${times(900, (i) => `a${i}: ${field}`)} } } } }`;
    const bombs = [
      [`{ kvGet(key: ${nested('')}) { key } }`, /too deep/],
      [`{ kvGet(key: [""" " ${nested('')}]) { key } }`, /too deep/],
      [`query ($v: ${nested('String')}) { __typename }`, /too deep/],
      [`{ __typename } ${times(2_500, (i) => `fragment F${i} on Query { ...F${i + 1} }`)}`, /too deep|too complex/],
      [`{ ...F0 } ${times(30, (i) => `fragment F${i} on Query { ${`...F${i + 1} `.repeat(4)}}`)} fragment F30 on Query { __typename }`, /too complex/],
      [`query ($v: String!) { kvGet(key: [${'$v '.repeat(2_000)}]) { key } }`, /arguments are too large/],
      [`{ x(${'a: 1 '.repeat(3_000)}) }`, /100 arguments/],
      [`{ x(${'a: 1 '.repeat(100)}) ${'x '.repeat(900)}}`, /fragments expanded/],
      [`{ x ... on Query { x(${'a: 1 '.repeat(100)}) ${'x '.repeat(900)}} }`, /fragments expanded/],
      [`${times(100, (i) => `query q${i} { ...F }`)} fragment F on Query @d(a: [${times(1_000, (i) => `$v${i}`)}]) { __typename }`, /fragments expanded/],
      [`query (${times(1_001, (i) => `$v${i}: ID`)}) { __typename }`, /1,000 variables/],
      [`{ a(b: ["""${'\\"""""'.repeat(1_000)}x"]) }`, /block string/],
      [`{ ${times(101, (i) => `a${i}: __schema { __typename }`)} }`, /100 fields __schema/],
      [`{ __schema { types { fields { ${'a'.repeat(80_000)}: name } } } }`, /200 characters/],
      [wide('name'), /response is too large/],
      [wide('__typename'), /response is too large/],
      ['subscription { topic(name: "demo:a") { data } }', /too large for a subscription/],
      ['query ($v: String, $m: Boolean = true) { __schema { types { fields { args(includeDeprecated: [$v, $m]) { name } } } } }', /true or false/],
      ['query ($a: [Nope] = 1) { __typename }', /Unknown type/],
    ];
    for (const [query, error] of bombs) {
      assert.match((await ask(server, { query, variables: { v: 'x'.repeat(800_000) } })).errors[0].message, error, query.slice(0, 50));
    }
    const ballast = `subscription A { topic(name: "demo:a") { data } } mutation B { call(method: "a:b", payload: [${'{a:0}'.repeat(5_000)}]) }`;
    assert.match((await ask(server, { query: ballast, operationName: 'A' })).errors[0].message, /too large for a subscription/);
    assert.equal((await fetch(`${server.http}/graphql?query=${bombs[0][0]}`)).status, 400);
    const { value } = await socket(t, server).iterate({ query: wide('__typename') }).next();
    assert.equal(value.errors[0].extensions.code, 'RESPONSE_TOO_LARGE');
    const batch = await ask(server, Array(10).fill({ query: `{ __schema { types { fields { ${times(30, (i) => `a${i}: name`)} } } } }` }));
    assert.deepEqual([batch[0].errors, batch[9].errors[0].extensions.code], [undefined, 'RESPONSE_TOO_LARGE']);
    assert.equal((await ask(server, { query: wide('__typename') })).data, null, 'it was executed in part');
    const padded = { query: `mutation ($v: JSON) { call(method: "x", payload: [${'$v '.repeat(400)}]) }`, variables: { pad: Array(300_000).fill(0), v: Array(1_000).fill(0) } };
    assert.match((await ask(server, padded)).errors[0].message, /arguments are too large/);
    const { errors } = await ask(server, { query: `{ ${times(500, (i) => `kvGet${i}`)} }` });
    assert.deepEqual([errors.length, errors[0].message], [100, 'Unknown field "kvGet0" on type "Query".']);
    const both = 'query Echo { __typename } subscription Watch { topic(name: "a:b") { data } }';
    assert.equal((await ask(server, { query: both, operationName: 'Echo', variables: { v: 'x'.repeat(800_000) } })).errors, undefined);
    assert.ok((await ask(server, { query: getIntrospectionQuery() })).data.__schema.types.length > 100);
  });

  await t.test('gives long answers to who reads them, within limits', async (t) => {
    const value = 'x'.repeat(900_000);
    await ask(server, { query: 'mutation ($value: JSON) { kvSet(key: "long", value: $value) { version } }', variables: { value } });
    const times = (count) => `{ ${Array.from({ length: count }, (_, i) => `f${i}: kvGet(key: "long") { value }`).join(' ')} }`;
    const client = socket(t, server);
    const read = async () => {
      for await (const { data } of client.iterate({ query: times(2) })) return Object.values(data).every((it) => it.value === value);
    };
    assert.deepEqual(await Promise.all([read(), read(), read()]), [true, true, true]);
    const { data, errors } = await ask(server, { query: times(30) });
    assert.deepEqual([Object.values(data).filter(Boolean).length, errors.length, errors[0].extensions.code], [18, 12, 'RESPONSE_TOO_LARGE']);
    await ask(server, { query: 'mutation ($value: JSON) { kvSet(key: "long", value: $value) { version } }', variables: { value: Array(30_000).fill({ a: 0 }) } });
    const versions = await ask(server, { query: times(30).replaceAll('value', 'version') });
    assert.equal(Object.values(versions.data).filter(Boolean).length, 6, 'small objects count by their memory');
    assert.match((await ask(server, { query: `{ demoEcho } #${'x'.repeat(100_000)}` })).errors[0].message, /at most 100000 bytes/);
  });

  await t.test('follows topics and keys over a WebSocket', async (t) => {
    const client = socket(t, server);
    const heard = [];
    const follow = (query) => client.subscribe({ query }, { next: ({ data, errors }) => heard.push(errors ?? data), error: (error) => heard.push(error), complete: () => {} });
    const end = follow('subscription { topic(name: "demo:*") { topic data at } }');
    follow('subscription { keyChanges(prefix: "watched:") }');
    const subscribers = async () => (await ask(server, { query: '{ topicStats }' })).data.topicStats.subscribers;
    await until('it is subscribed', async () => (await subscribers()) === 1);
    const publish = (data) => ask(server, { query: 'mutation ($data: JSON) { topicPublish(topic: "demo:x", data: $data) { delivered } }', variables: { data } });
    assert.equal((await publish('first')).data.topicPublish.delivered, 1);
    await until('it has come', () => heard.length === 1);
    assert.deepEqual([heard[0].topic.topic, heard[0].topic.data, typeof heard[0].topic.at], ['demo:x', 'first', 'number']);
    follow('subscription { topic(name: "demo:*", filter: {room: "a"}) { data } }');
    await until('two that want different things are told', () => heard.some((it) => it[0]?.extensions.code === 'CONFLICT'));
    end();
    await until('nobody hears', async () => (await publish('later')).data.topicPublish.delivered === 0);
    await until('the change has come', async () => {
      await ask(server, { query: 'mutation { kvSet(key: "watched:a", value: 1) { version } }' });
      return heard.some((data) => data.keyChanges?.changes[0].key === 'watched:a');
    });
  });

  await t.test('tells who subscribes again what has happened to a job and to keys', async (t) => {
    const client = socket(t, server);
    const first = async (field) => {
      for await (const { data, errors } of client.iterate({ query: `subscription { it: ${field} }` })) return errors?.[0].extensions.code ?? data.it;
    };
    const mutate = async (field) => (await ask(server, { query: `mutation { it: ${field} }` })).data.it;
    const { id } = await mutate('jobsEnqueue(type: "a") { id }');
    await mutate(`call(method: "jobs:cancel", payload: {id: "${id}"})`);
    const { data } = await first(`job(id: "${id}")`);
    assert.deepEqual([data.event, data.id, data.status], ['current', id, 'CANCELLED']);
    assert.match(await first(`job(id: "j${'0'.repeat(32)}")`), /NOT_FOUND/);

    const { value } = await client.iterate({ query: 'mutation { call(method: "kv:watch", payload: {prefix: "missed:"}) }' }).next();
    for (const key of ['a', 'b']) await mutate(`kvSet(key: "missed:${key}", value: 1) { version }`);
    const after = ({ position }) => first(`keyChanges(prefix: "missed:", since: "${position}")`);
    const one = await after(value.data.call);
    assert.deepEqual([one.changes[0].key, (await after(one)).changes[0].key], ['missed:a', 'missed:b']);
  });

  await t.test('streams subscriptions as events', async () => {
    const abort = new AbortController();
    const body = JSON.stringify({ query: 'subscription { topic(name: "demo:events") { data } }' });
    const headers = { 'content-type': 'application/json', accept: 'text/event-stream' };
    const { body: stream } = await fetch(`${server.http}/graphql`, { method: 'POST', headers, body, signal: abort.signal });
    const reading = (async () => {
      let text = '';
      for await (const part of stream.pipeThrough(new TextDecoderStream())) if ((text += part).includes('\n\n')) return text;
    })();
    await until('it is delivered', async () => {
      const query = 'mutation { topicPublish(topic: "demo:events", data: "ぼ") { delivered } }';
      return (await ask(server, { query })).data.topicPublish.delivered === 1;
    });
    assert.equal(await reading, 'event: next\ndata: {"data":{"topic":{"data":"ぼ"}}}\n\n');
    abort.abort();
    const left = Date.now();
    const topics = async () => (await ask(server, { query: '{ topicStats }' })).data.topicStats.subscribers;
    await until('its session has ended', async () => (await topics()) === 0);
    assert.ok(Date.now() - left < 5_000);
  });

  const options = { skip: !chromiumPath && !process.env.CI && 'no Chromium found: set CHROMIUM to its path' };
  await t.test('can be tried in a browser, without other servers', options, async () => {
    const browser = await chromium.launch({ executablePath: chromiumPath, args: ['--no-sandbox', '--disable-gpu', '--no-first-run'] });
    try {
      const page = await browser.newPage();
      const problems = [];
      page.on('pageerror', (error) => problems.push(error.message));
      page.on('request', (request) => /^(data|blob):/.test(request.url()) || request.url().startsWith(server.http) || problems.push(request.url()));
      await page.goto(`${server.http}/graphql`);
      await page.locator('.graphiql-query-editor .CodeMirror').click();
      await page.keyboard.press('Control+A');
      await page.keyboard.insertText('{ demoEcho(payload: "tried") }');
      await page.locator('.graphiql-execute-button').click();
      await page.locator('.result-window', { hasText: 'tried' }).waitFor();
      assert.deepEqual(problems, []);
    } finally {
      await browser.close();
    }
  });
});

test('logins', async (t) => {
  const server = await startServer(['serve'], { HELIOS_ADMIN_USER: 'root', HELIOS_ADMIN_PASSWORD: 'root password' });
  t.after(() => server.stop());
  const query = '{ authMe { username } }';
  assert.equal((await ask(server, { query })).errors[0].extensions.code, 'UNAUTHENTICATED');
  const login = 'mutation { authLogin(username: "root", password: "root password") { accessToken } }';
  const token = (await ask(server, { query: login })).data.authLogin.accessToken;
  assert.equal((await ask(server, { query }, { authorization: `Bearer ${token}` })).data.authMe.username, 'root');
  const once = async (client) => {
    for await (const result of client.iterate({ query })) return result;
  };
  assert.equal((await once(socket(t, server, { token }))).data.authMe.username, 'root');
  const client = socket(t, server, { token });
  const { id } = (await ask(server, { query: 'mutation { jobsEnqueue(type: "a") { id } }' }, { authorization: `Bearer ${token}` })).data.jobsEnqueue;
  const events = client.iterate({ query: `subscription { job(id: "${id}") }` });
  await events.next();
  for await (const { errors } of client.iterate({ query: 'mutation { authLogout { __typename } }' })) assert.equal(errors, undefined);
  assert.equal((await events.next()).value.errors[0].extensions.code, 'PERMISSION_DENIED');
  await assert.rejects(once(socket(t, server, { token: 'forged' })), ({ code }) => code === 4403);
});

const pause = () => new Promise((resolve) => setTimeout(resolve, 20));

const RECONNECTING = {
  WebSocket: ({ url }) => createClient({ url: url.replace(/ws$/, 'graphql'), webSocketImpl: WebSocket, shouldRetry: () => true, retryAttempts: 1_000, retryWait: pause }),
  'server-sent events': ({ http }) => createSseClient({ url: `${http}/graphql`, retryAttempts: 1_000, retry: pause }),
};

for (const [transport, connect] of Object.entries(RECONNECTING)) {
  test(`a subscription goes on after a server that was killed or stopped: ${transport}`, async (t) => {
    let server = await startServer();
    const client = connect(server);
    t.after(async () => {
      await client.dispose();
      await server.stop();
    });
    const heard = [];
    client.subscribe({ query: 'subscription { topic(name: "demo:kept") { data } }' }, { next: ({ data, errors }) => heard.push(errors ?? data.topic.data), error: (error) => heard.push(error), complete: () => {} });
    for (const [round, signal] of ['SIGKILL', 'SIGTERM', null].entries()) {
      const query = `mutation { topicPublish(topic: "demo:kept", data: ${round}) { delivered } }`;
      await until(`it hears round ${round}`, async () => (await ask(server, { query })).data.topicPublish.delivered === 1);
      await until('it has come', () => heard.at(-1) === round);
      if (!signal) break;
      server.signal(signal);
      await server.exited;
      server = await startServer([], { LISTEN: `127.0.0.1:${server.port}` });
    }
    assert.deepEqual(heard, [0, 1, 2]);
  });
}
