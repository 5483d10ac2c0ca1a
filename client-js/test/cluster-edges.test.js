// Clients go on without a gap while the edge servers that they use are killed. HELIOS_EDGE_KILLS and
// HELIOS_EDGE_SESSIONS ask for more.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { Starling } from '../src/node.js';
import { startServer, until } from './helper.js';

const KILLS = Number(process.env.HELIOS_EDGE_KILLS ?? 6);
const SESSIONS = Number(process.env.HELIOS_EDGE_SESSIONS ?? 30);
const TOPICS = Array.from({ length: 10 }, (_, number) => `scores:game${number}`);
const skip = spawnSync('nats-server', ['-v']).error && !process.env.CI ? 'nats-server is not installed' : false;

async function startNats(t) {
  const nats = spawn('nats-server', ['-a', '127.0.0.1', '-p', '-1'], { stdio: ['ignore', 'ignore', 'pipe'] });
  t.after(() => nats.kill('SIGKILL'));
  let log = '';
  nats.stderr.on('data', (text) => (log += text));
  await until('NATS is ready', () => log.includes('Server is ready'));
  return log.match(/client connections on (\S+)/)[1];
}

test('clients get each publication once and in order while one edge after the other is replaced', { skip }, async (t) => {
  const [nats, home] = [await startNats(t), mkdtempSync(join(tmpdir(), 'helios-edges-'))];
  t.after(() => rmSync(home, { recursive: true }));
  const start = async (role, port = 0) => {
    const config = join(home, `${role}.toml`);
    writeFileSync(config, `store.in_memory = true
topics.namespaces.scores = { subscribe = "everyone", publish = "everyone", history_size = 1000 }
topics.nats = { servers = ["${nats}"], ${role} = ["scores"] }`);
    const server = await startServer(['serve', '--config', config], { LISTEN: `:${port}`, HELIOS__TELEMETRY__LOG_LEVEL: 'warn' });
    t.after(() => server.stop());
    return server;
  };
  const connect = async (urls) => {
    const client = new Starling(urls, { backoffMin: 50, backoffMax: 500 });
    t.after(() => client.disconnect());
    await client.connect();
    return client;
  };
  const publisher = await connect((await start('export')).url);
  const edges = [await start('mirror'), await start('mirror')];
  const [received, violations] = [Array(SESSIONS).fill(0), []];
  for (const at of received.keys()) {
    const client = await connect(edges.map((edge) => edge.url));
    const check = (number) => {
      if (number !== received[at] + 1) violations.push(`${number} after ${received[at]}`);
      received[at] = number;
    };
    await client.subscribe(TOPICS[at % TOPICS.length], check, { onGap: (gap) => violations.push(gap) }).ready;
  }

  let [published, isRunning] = [0, true];
  const publishing = (async () => {
    for (; isRunning; published += 1) await Promise.all([sleep(50), ...TOPICS.map((topic) => publisher.publish(topic, published + 1))]);
  })();
  for (let kill = 0; kill < KILLS && !violations.length; kill += 1) {
    await edges[kill % 2].stop();
    const next = published + 3;
    await until('all clients have moved', () => received.every((number) => number >= next), 60_000);
    edges[kill % 2] = await start('mirror', edges[kill % 2].port);
  }
  isRunning = false;
  await publishing;
  await until('all have the last publication', () => received.every((number) => number === published));
  assert.deepEqual(violations.slice(0, 10), []);
  console.log(`# ${KILLS * SESSIONS} moves, ${published * SESSIONS} deliveries`);
});
