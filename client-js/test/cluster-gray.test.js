// Gray failures: the network fails in part, and heartbeats still arrive. None of them is healed, and clients go on.
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

import { poll, spread, startLoad, startMachines } from './cluster-setup.js';
import { skipFirewall as skip } from './machines.js';

const bothWays = (match) => ({ inbound: match, outbound: match });

/** Waits until another node leads, and checks the work of the clients under it. */
async function assertReplaced(machines, leader, load) {
  const began = performance.now();
  const status = async () => JSON.parse(await machines.get(1 + (leader % 3), '/health')).cluster;
  await poll('another node leads', async () => ![undefined, `node-${leader}`].includes((await status()).leader?.name));
  console.log(`# another node leads after ${Math.round(performance.now() - began)} ms`);
  await load.settled();
  await load.finish();
  console.log(`# ${JSON.stringify(load.counts)}`);
}

test('a leader behind an MTU black hole is replaced', { skip }, async () => {
  const machines = await startMachines(3);
  const load = await startLoad(20, spread(machines));
  const leader = await machines.whole();
  machines.drop(leader, bothWays('meta length > 1200'));
  const large = load.inspector.request('kv:set', { key: 'large', value: 'x'.repeat(2_000) }).catch(() => {});
  await assertReplaced(machines, leader, load);
  await large;
  assert.match(machines.log(leader), /this leader resigns/);
});

test('a leader whose firewall admits no connections hands over', { skip }, async () => {
  const machines = await startMachines(3);
  const leader = await machines.whole();
  const load = await startLoad(20, (number) => spread(machines)(number).filter((url) => !url.includes(machines.address(leader))));
  machines.drop(leader, { inbound: 'tcp dport 7001' });
  await assertReplaced(machines, leader, load);
});

test('no client is disconnected when a firewall forgets the connections of a follower', { skip }, async () => {
  const machines = await startMachines(3);
  const load = await startLoad(20, spread(machines));
  const follower = 1 + ((await machines.whole()) % 3);
  machines.forgetConnections(follower);
  await load.settled();
  console.log(`# the longest request took ${load.counts.longestRequestMs} ms`);
  assert.deepEqual([load.counts.withoutSocket, load.counts.failures], [0, {}]);
  assert.match(machines.log(follower), /the link is resumed/);
});

test('a standby that loses packets is replaced', { skip }, async () => {
  const machines = await startMachines(3);
  const leader = await machines.whole();
  const standby = async () => [...machines.log(leader).matchAll(/have a standby.*node-(\d)/g)].at(-1)?.[1];
  await poll('there is a standby', standby);
  const lossy = await standby();
  machines.drop(Number(lossy), { inbound: 'tcp flags psh numgen inc mod 8 == 0' });
  await poll('the other follower is the standby', async () => (await standby()) !== lossy);
});

test('a leader is elected while DNS fails or hangs', { skip }, async () => {
  const machines = await startMachines(3, { dns: true });
  const load = await startLoad(20, spread(machines));
  const leader = await machines.whole();
  const [one, other] = machines.numbers.filter((node) => node !== leader);
  machines.hardware.get(one).set({ dns: 'fails' });
  machines.hardware.get(other).set({ dns: 'hangs' });
  await machines.end(leader, 'SIGKILL');
  await assertReplaced(machines, leader, load);
  for (const node of [one, other]) assert.equal((await fetch(`http://${machines.address(node)}/ready`)).status, 200);
  assert.match(machines.log(one), /its last addresses are used/);
});

test('a certificate that is not trusted is logged, and new files are used without a restart', { skip }, async () => {
  const machines = await startMachines(3);
  const leader = await machines.whole();
  const [follower, renewed] = [1 + (leader % 3), join(machines.home, 'renewed')];
  machines.issueCertificates(renewed);
  for (const file of [`node-${follower}.pem`, `node-${follower}-key.pem`]) cpSync(join(renewed, file), join(machines.home, file));
  await poll('its own log says so', async () => machines.log(follower).includes('the TLS handshake with a node has failed'));
  cpSync(renewed, machines.home, { recursive: true });
  // The command and the restarted node trust only the new authority.
  await poll('the cluster takes a command', () => machines.transfer(follower));
  await machines.end(leader, 'SIGKILL');
  machines.powerOn(leader);
  await machines.whole();
});

test('a handover needs no new connection between the nodes', { skip }, async () => {
  const machines = await startMachines(3);
  // The pools are emptied 2 to 4 s after the rule, which a busy machine may miss.
  await poll('leadership is transferred', async () => {
    const leader = await machines.whole();
    await poll('its server has started', async () => (await fetch(`http://${machines.address(leader)}/ready`)).ok);
    await poll('the pools are filled', async () => machines.fewestConnections() >= 4);
    for (const node of machines.numbers) machines.drop(node, { inbound: 'tcp flags == syn' });
    return machines.transfer(1 + (leader % 3)).finally(() => machines.dropNothing());
  });
});
