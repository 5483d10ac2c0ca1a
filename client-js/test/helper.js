// Starts the real binary on a free port for a test file.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

export const root = join(dirname(fileURLToPath(import.meta.url)), '../..');
export const binary = process.env.HELIOS_BIN ?? join(root, 'target/debug/helios');

/** Gives a client time to answer the ping that defends its session against a takeover, even if this process stalls. */
export const SLOW_TAKEOVER = { HELIOS__SESSIONS__TAKEOVER_TIMEOUT: '30s' };

const temporary = [];
process.once('exit', () => temporary.forEach((dir) => rmSync(dir, { recursive: true, force: true, maxRetries: 3 })));

/** A new, empty directory that is deleted when the test file ends. */
export function temporaryDirectory() {
  temporary.push(mkdtempSync(join(tmpdir(), 'helios-js-')));
  return temporary.at(-1);
}

/**
 * @param {string[]} [args]
 * @param {Record<string, string>} [env]
 * @param {string} [cwd]
 */
export async function startServer(args = [], env = {}, cwd = undefined) {
  const dir = temporaryDirectory();
  const own = args.includes('--data-dir') ? [] : ['--data-dir', dir];
  const child = spawn(binary, [...args, '--listen', env.LISTEN ?? ':0', ...own], {
    cwd,
    env: { HELIOS__TELEMETRY__LOG_LEVEL: 'debug', ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const told = [];
  createInterface(child.stdout).on('line', (line) => SECRET.test(line) && told.push(line));
  const exited = new Promise((resolve) => child.once('exit', resolve));
  const { url, store, proxy, setup } = await new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code) => reject(new Error(`the server ended with ${code}`)));
    const found = {};
    createInterface(child.stderr).on('line', (line) => {
      // It is no terminal.
      if (line.includes('\x1b')) told.push(line);
      found.url ??= line.match(/WebSocket\s+(\S+)/)?.[1];
      found.store ??= line.match(/Store\s+redis:\/\/(\S+)/)?.[1];
      found.proxy ??= line.match(/Proxy\s+(http:\S+)/)?.[1];
      found.setup ??= line.match(/First admin\s+(\S+)/)?.[1];
      if (/Health\s/.test(line)) resolve(found);
    });
  });
  return {
    url,
    // Host and port of the store's port, if it has one.
    store,
    // The link that makes the first administrator.
    setup,
    // The address of the reverse proxy, if there is one.
    proxy,
    http: url.replace(/^ws/, 'http').replace(/\/ws$/, ''),
    port: Number(new URL(url).port),
    signal: (name) => child.kill(name),
    exited,
    async stop() {
      child.kill('SIGKILL');
      await exited;
      rmSync(dir, { recursive: true, force: true });
      assert.deepEqual(told, [], 'secrets or control characters were logged');
    },
  };
}

/** What no line of the log may have: passwords of tests, hashes, tokens, keys. */
const SECRET = /correct horse|root password|\$2[aby]\$\d\d\$[./\w]{50}|h(?:k|rt)_\w{32,36}_[\w-]{43}|eyJ[\w-]+\.[\w-]+\.[\w-]{43}/;

/** Waits until `holds`, never for a while. */
export async function until(what, holds, patience = 15_000) {
  const begin = performance.now();
  while (!(await holds())) {
    if (performance.now() - begin > patience) throw new Error(`waited in vain until ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}
