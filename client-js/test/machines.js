// Nodes of a cluster on machines of their own, as far as they can tell: network namespaces, with a cable each to one switch.
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { Hardware } from './hardware.js';
import { binary, until } from './helper.js';

const ID = process.pid % 10_000;
const NET = `10.78.${ID % 250}`;
const ip = (words) => execFileSync('ip', words.split(' '), { stdio: 'pipe' });

export const REDIS_PASSWORD = 'the password of the tests';

/** Why there can be no machines here, or false. */
export const skip = (() => {
  try {
    ip(`netns add j${ID}`);
    ip(`netns del j${ID}`);
    return false;
  } catch {
    return 'this user may not make network namespaces';
  }
})();

/** Why packets cannot be filtered here, or false. */
export const skipFirewall = skip || (spawnSync('nft', ['--version']).status !== 0 && 'it needs nftables');

/** Why cables can have no latency here, or false. */
export const skipLatency = skip || ((!existsSync('/dev/net/tun') || spawnSync('python3', ['--version']).status !== 0) && 'it needs /dev/net/tun and Python');

export class Machines {
  /** The processes that delay the packets of the cables. */
  delayLines = [];

  /**
   * @param {number} count @param {string} config the text of the configuration file
   * @param {object} [options] `named`: nodes tell clients their URLs; `dns`: they know each other by host names;
   *   `envOf`: returns more variables for a node; `roundTripMs`: between two nodes, and half of it to a client
   */
  constructor(count, config, { named = false, dns = false, envOf = () => ({}), roundTripMs = Number(process.env.HELIOS_ROUND_TRIP_MS ?? 0) } = {}) {
    this.envOf = envOf;
    this.named = named;
    this.domain = dns ? '.test' : '';
    this.numbers = Array.from({ length: count }, (_, at) => at + 1);
    this.home = mkdtempSync(join(tmpdir(), 'helios-machines-'));
    this.children = new Map();
    this.hardware = new Map(this.numbers.map((node) => [node, new Hardware(join(this.home, `${node}`))]));
    writeFileSync(join(this.home, 'helios.toml'), config);
    this.issueCertificates(this.home);
    ip(`link add jb${ID} type bridge`);
    ip(`addr add ${NET}.254/24 dev jb${ID}`);
    ip(`link set jb${ID} up`);
    for (const node of this.numbers) {
      ip(`netns add j${ID}-${node}`);
      this.addCable(node, roundTripMs / 4);
      ip(`link set jc${ID}-${node} master jb${ID} up`);
      ip(`-n j${ID}-${node} addr add ${NET}.${node}/24 dev eth0`);
      ip(`-n j${ID}-${node} link set eth0 up`);
      this.powerOn(node);
    }
  }

  /** Gives a machine its network interface, whose packets take `delayMs` in each direction. */
  addCable(node, delayMs) {
    const [outer, inner, machine] = [`jc${ID}-${node}`, `jd${ID}-${node}`, `j${ID}-${node}`];
    if (!delayMs) return void ip(`link add ${outer} type veth peer name eth0 netns ${machine}`);
    const program = fileURLToPath(new URL('delay-line.py', import.meta.url));
    this.delayLines.push(spawn('python3', [program, delayMs, outer, inner], { stdio: ['pipe', 'inherit', 'inherit'] }));
    execFileSync('timeout', ['30', 'sh', '-c', `until ip link set ${inner} netns ${machine} name eth0; do sleep 0.02; done`], { stdio: 'ignore' });
  }

  /** Writes the certificates of all nodes to a directory. A new one gets an authority of its own. */
  issueCertificates(directory) {
    execFileSync(binary, ['cluster', 'certs', '--out', directory, '--nodes', this.numbers.map((node) => `node-${node}`).join()], { stdio: 'pipe' });
  }

  /** Host and port for clients. */
  address(node) {
    return `${NET}.${node}:8080`;
  }

  /** Host and port for follower reads. */
  readAddress(node) {
    return `${NET}.${node}:8090`;
  }

  /** Host and port for Redis clients. */
  redisAddress(node) {
    return `${NET}.${node}:6379`;
  }

  powerOn(node) {
    const file = (name) => join(this.home, name);
    const peers = this.numbers.map((other) => `node-${other}:${NET}.${other}${this.domain}:7001`).join();
    const args = ['serve', '--raft', '--raft-node-id', `node-${node}`, '--raft-addr', `${NET}.${node}:7001`, '--raft-peers', peers];
    args.push('--listen', this.address(node), '--data-dir', file(`${node}`), '--config', file('helios.toml'));
    const env = {
      ...process.env,
      ...this.hardware.get(node).env,
      ...this.envOf(node),
      HELIOS__ATLAS__LISTEN: this.redisAddress(node),
      HELIOS__ATLAS__PASSWORD: REDIS_PASSWORD,
      HELIOS__TELEMETRY__LISTEN: `${NET}.${node}:9100`,
      HELIOS__CLUSTER__READ_LISTEN: this.readAddress(node),
      HELIOS__CLUSTER__CLIENT_URL: this.named ? `ws://${this.address(node)}/ws` : '',
      HELIOS__CLUSTER__TLS__CA: file('ca.pem'),
      HELIOS__CLUSTER__TLS__CERT: file(`node-${node}.pem`),
      HELIOS__CLUSTER__TLS__KEY: file(`node-${node}-key.pem`),
    };
    const log = openSync(file(`${node}.log`), 'a');
    this.children.set(node, spawn('ip', ['netns', 'exec', `j${ID}-${node}`, binary, ...args], { env, stdio: ['ignore', log, log] }));
  }

  /** Gives a node that does not run an empty disk. */
  wipe(node) {
    rmSync(join(this.home, `${node}`), { recursive: true });
  }

  /** Makes a machine silent. Its cable stays, so packets to it are dropped without an error. */
  powerOff(node) {
    ip(`-n j${ID}-${node} route add blackhole ${NET}.0/25`);
    ip(`-n j${ID}-${node} route add blackhole ${NET}.128/25`);
    this.signal(node, 'SIGSTOP');
  }

  /** Ends a node by a signal. Throws if it has ended by itself. */
  async end(node, signal) {
    const child = this.children.get(node);
    if (child.exitCode !== null || child.signalCode) throw new Error(`node ${node} has ended by itself: see ${this.home}`);
    child.kill(signal);
    return (await once(child, 'exit'))[0];
  }

  signal(node, signal) {
    this.children.get(node).kill(signal);
  }

  /** Lets another node lead, as an operator does. */
  transfer(node, attempts = 20) {
    const args = ['cluster', '--address', `${NET}.1:7001`, '--certs', this.home, 'transfer', ...(node ? [`node-${node}`] : [])];
    // The leader refuses a successor with replication lag, so the transfer is retried until that has caught up.
    const repeat = (error) => (attempts > 1 && error.stderr?.includes("behind the leader's log") ? this.transfer(node, attempts - 1) : Promise.reject(error));
    return promisify(execFile)(binary, args).catch(repeat);
  }

  /** @param {number} node @param {'up' | 'down'} state */
  plug(node, state) {
    ip(`link set jc${ID}-${node} ${state}`);
  }

  /**
   * Drops the packets between a node and others. Clients still reach all of them.
   * @param {number} node @param {'add' | 'del'} change
   */
  partition(node, change, others = this.numbers.filter((other) => other !== node)) {
    for (const other of others) ip(`-n j${ID}-${node} route ${change} blackhole ${NET}.${other}`);
  }

  /**
   * Drops some of the packets between a node and the others. Only receivers drop them, so no sender is told.
   * @param {number} node @param {{ inbound?: string, outbound?: string }} matches expressions of nftables
   */
  drop(node, { inbound, outbound }) {
    for (const receiver of this.numbers) {
      const [senders, match] = receiver === node ? [`${NET}.0/25`, inbound] : [`${NET}.${node}`, outbound];
      const chain = 'add table faults; add chain faults input { type filter hook input priority 0; }';
      if (match) ip(`netns exec j${ID}-${receiver} nft ${chain}; add rule faults input ip saddr ${senders} ${match} drop`);
    }
  }

  /** The fewest connections that any node has opened to any other. */
  fewestConnections() {
    const count = (node, other) => String(ip(`netns exec j${ID}-${node} ss -Htn state established dst ${NET}.${other}:7001`)).split('\n').length - 1;
    return Math.min(...this.numbers.flatMap((node) => this.numbers.filter((other) => other !== node).map((other) => count(node, other))));
  }

  /** Undoes `drop`. */
  dropNothing() {
    for (const node of this.numbers) ip(`netns exec j${ID}-${node} nft flush ruleset`);
  }

  /** Drops all packets of the connections that a node has to the others now, like a firewall that has lost its state. */
  forgetConnections(node) {
    const ports = new Set(String(ip(`netns exec j${ID}-${node} ss -Htn dst ${NET}.0/25`)).match(/(?<=:)\d{5}/g));
    for (const match of ['sport', 'dport'].map((side) => `tcp ${side} { ${[...ports]} }`)) this.drop(node, { inbound: match, outbound: match });
  }

  /** Returns a page of the port that a node has for itself. */
  async get(node, path) {
    return (await fetch(`http://${NET}.${node}:9100${path}`, { signal: AbortSignal.timeout(2_000) })).text();
  }

  /** Waits until all nodes vote and follow one leader, and returns it. */
  async whole() {
    const status = async (node) => JSON.parse(await this.get(node, '/health')).cluster;
    let leaders = [];
    await until('the cluster is whole', async () => {
      const all = await Promise.all(this.numbers.map((node) => status(node).catch(() => null)));
      // Until a replacement votes, the node before it is a member too.
      const allVote = ({ node, peers }) => peers.length === all.length && peers.every((peer) => peer.votes) && peers.some((peer) => peer.id === node.id);
      leaders = all.map((it) => it?.majority && allVote(it) && it.leader?.name);
      return leaders.every((name) => name && name === leaders[0]) || new Promise((resolve) => setTimeout(resolve, 100));
    }, 120_000);
    return Number(leaders[0].slice('node-'.length));
  }

  /** What a node has logged. */
  log(node) {
    return readFileSync(join(this.home, `${node}.log`), 'utf8');
  }

  /** The end of the log of each node. */
  lastLogLines() {
    const linesOf = (node) => this.log(node).trimEnd().split('\n').slice(-30);
    return this.numbers.flatMap((node) => linesOf(node).map((line) => `node ${node}: ${line}`));
  }

  /** HELIOS_KEEP=1 keeps the logs and the data. */
  async remove() {
    await Promise.allSettled(this.numbers.map((node) => this.end(node, 'SIGKILL')));
    // Connections that are not closed yet keep a namespace alive, and its cable with it.
    if (!this.delayLines.length) for (const node of this.numbers) ip(`link del jc${ID}-${node}`);
    await Promise.all(this.delayLines.map((line) => line.exitCode ?? line.signalCode ?? (line.stdin.end(), once(line, 'exit'))));
    for (const node of this.numbers) ip(`netns del j${ID}-${node}`);
    ip(`link del jb${ID}`);
    if (!process.env.HELIOS_KEEP) rmSync(this.home, { recursive: true, force: true });
  }
}
