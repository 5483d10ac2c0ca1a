// What NATS adds to a publication: the delay to a subscriber on the origin and to one on an edge, in the same run, and the
// processor time of both servers when publications come as fast as they can. Needs nats-server and Linux.
//
//   cargo build --release && node benches/load/nats.mjs [import]
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { Starling } from '../../client-js/src/node.js';

const binary = process.env.HELIOS_BIN ?? 'target/release/helios';
const home = mkdtempSync(join(tmpdir(), 'helios-nats-'));
const children = { nats: spawn('nats-server', ['-a', '127.0.0.1', '-p', '9310'], { stdio: 'ignore' }) };
process.on('exit', () => {
  Object.values(children).forEach((child) => child.kill('SIGKILL'));
  rmSync(home, { recursive: true, force: true });
});

/** Starts a server, and returns what a subscriber on it has received. */
async function server(name, port, direction) {
  const [config, url] = [join(home, `${name}.toml`), `ws://127.0.0.1:${port}/ws`];
  writeFileSync(config, `topics.namespaces.fan = { subscribe = "everyone", publish = "everyone" }
topics.nats = { servers = ["127.0.0.1:9310"], ${direction} = ["fan"] }`);
  children[name] = spawn(binary, ['serve', '--listen', `127.0.0.1:${port}`, '--data-dir', join(home, name), '--config', config], { stdio: 'ignore' });
  const [client, delays] = [new Starling(url, { session: false, backoffMin: 50 }), []];
  await client.connect();
  await client.subscribe('fan:out', ({ number, at }) => {
    assert.equal(number, delays.length, 'each once, in order');
    delays.push(performance.now() - at);
  }).ready;
  return { url, delays };
}

const [origin, edge] = [await server('origin', 9311, 'export'), await server('edge', 9312, process.argv[2] ?? 'mirror')];
const publisher = new Starling(origin.url, { session: false });
await publisher.connect();
let published = 0;
const publish = () => publisher.publish('fan:out', { number: published++, at: performance.now(), pad: 'x'.repeat(20) });
const arrived = async () => {
  while (origin.delays.length < published || edge.delays.length < published) await sleep(10);
};
const cpuUs = (child) => readFileSync(`/proc/${child.pid}/stat`, 'utf8').split(' ').slice(13, 15).reduce((sum, ticks) => sum + ticks * 10_000, 0);

while (published < 7_000) await Promise.all([publish(), sleep(1)]);
await arrived();
for (const [name, { delays }] of Object.entries({ origin, edge })) {
  const sorted = delays.slice(2_000).sort((a, b) => a - b);
  console.log(`${name}: p50 ${sorted[2_500].toFixed(2)} ms, p99 ${sorted[4_950].toFixed(2)} ms`);
}

const [before, first, began] = [Object.values(children).map(cpuUs), published, performance.now()];
await Promise.all(Array.from({ length: 64 }, async () => {
  while (performance.now() - began < 5_000) await publish();
}));
await arrived();
const costs = Object.entries(children).map(([name, child], at) => `${name} ${((cpuUs(child) - before[at]) / (published - first)).toFixed(1)} µs`);
console.log(`${Math.round((published - first) / 5)} publications a second, 64 in flight; each costs ${costs.join(', ')}`);
process.exit();
