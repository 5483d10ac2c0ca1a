// What the README tells people to type, typed. A new command line in it needs an entry here.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';

import { binary, root, startServer } from './helper.js';

const readme = readFileSync(join(root, 'README.md'), 'utf8');
const run = promisify(execFile);

let server;
let folder;
/** What a test that fails leaves running. */
const children = [];
before(async () => {
  folder = mkdtempSync(join(tmpdir(), 'helios-readme-'));
  server = await startServer([], { HELIOS__ATLAS__LISTEN: '127.0.0.1:0' });
});
after(async () => {
  children.forEach((child) => child.kill());
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Runs a command line with this build and this server. */
const shell = (line, env = {}) => run('sh', ['-c', line.replace('cargo run --release --', 'helios')], {
  cwd: folder,
  env: { ...process.env, PATH: `${dirname(binary)}:${process.env.PATH}`, HELIOS_URL: server.url, ...env },
});

/** Starts something that goes on until it is stopped, and returns its first lines up to one that fits. */
async function begin(line, fits, within = '.') {
  const child = spawn('sh', ['-c', `exec ${line.replace('cargo run --release --', 'helios')}`], { cwd: join(folder, within), env: { ...process.env, PATH: `${dirname(binary)}:${process.env.PATH}`, HELIOS_URL: server.url } });
  children.push(child);
  let told = '';
  await new Promise((resolve, reject) => {
    const read = (text) => fits.test((told += text)) && resolve();
    child.stderr.on('data', read);
    child.stdout.on('data', read);
    child.once('exit', () => reject(new Error(told)));
  });
  const stopped = new Promise((resolve) => child.removeAllListeners('exit').once('exit', resolve));
  return { told, stop: () => (child.kill(), stopped) };
}

const COMMANDS = {
  // The server of this test is the same, on another port.
  'cargo run --release': async () => assert.match(await (await fetch(server.http)).text(), /Helios console/),
  [`cargo run --release -- call demo:echo '{"hello":"world"}'`]: async (line) => assert.deepEqual(JSON.parse((await shell(line)).stdout), { hello: 'world' }),
  // What it installs is `binary`.
  'cargo install --path .': () => assert.match(readFileSync(join(root, 'Cargo.toml'), 'utf8'), /^name = "helios"$/m),
  'helios new chat && cd chat': (line) => shell(`${line} && ls helios.toml`),
  async 'helios serve --config helios.toml'(line) {
    const { told, stop } = await begin(`${line} --listen 127.0.0.1:0`, /Health/, 'chat');
    const page = await fetch(told.match(/Pages\s+(\S+)/)[1]);
    assert.match(await page.text(), /chat\.js/);
    await stop();
  },
  async 'cargo run --release -- atlas --data-dir store'(line) {
    const { told, stop } = await begin(`${line} --listen 127.0.0.1:0`, /Try\s+redis-cli/);
    const { host, port } = told.match(/Port\s+(?<host>\S+):(?<port>\d+)/).groups;
    const answer = await new Promise((resolve, reject) => {
      const socket = connect(Number(port), host, () => socket.write('SET hello world\r\n')).on('error', reject);
      socket.on('data', (data) => resolve(String(socket.end() && data)));
    });
    assert.equal(answer, '+OK\r\n');
    await stop();
  },
  async [`helios jobs enqueue echo '{"hello": "world"}' && helios worker`](line) {
    const [enqueue, worker] = line.split(' && ');
    const id = (await shell(enqueue)).stdout.match(/[\w-]{20,}/)[0];
    const { stop } = await begin(worker, /echo|ready|work/i);
    while (!(await shell(`helios jobs show ${id}`)).stdout.includes('DONE'));
    await stop();
  },
  async 'helios proxy --to 127.0.0.1:3000'(line) {
    const site = createServer((_, response) => response.end('behind the proxy')).unref();
    await new Promise((resolve) => site.listen(0, '127.0.0.1', resolve));
    const own = line.replace(':3000', `:${site.address().port}`);
    const { told, stop } = await begin(`${own} --listen 127.0.0.1:0 --admin 127.0.0.1:0 --data-dir proxy`, /Proxy\s+http\S+:\d+/);
    assert.equal(await (await fetch(told.match(/Proxy\s+(http\S+)/)[1])).text(), 'behind the proxy');
    await stop();
    site.closeAllConnections();
    site.close();
  },
  'helios research validate "Our cache always answers faster" --domain ml': async (line) => assert.match((await shell(`${line} || true`)).stdout, /always/),
  // It runs this.
  'make test': () => {},
};

test('each command line of the README works', async (t) => {
  const lines = [...readme.replaceAll(/```.*?```/gs, '').matchAll(/^ {4}(\S.*?)(?:\s{3,}#.*)?$/gm)].map(([, line]) => line);
  assert.deepEqual([...new Set(lines)].sort(), Object.keys(COMMANDS).sort());
  for (const line of lines) await t.test(line, () => COMMANDS[line](line));
});

test('the JavaScript of the README runs, from top to bottom', async () => {
  const blocks = [...readme.matchAll(/```js\n(.*?)```/gs)].map(([, code]) => code).join('\n');
  const source = (name) => `'${join(root, 'client-js/src', name === 'helios.js' ? 'node.js' : name.replace('helios-', ''))}'`;
  const code = blocks
    .replace(/'http:\/\/127\.0\.0\.1:8080\/(helios[\w-]*\.js)'/g, (_, name) => source(name))
    .replaceAll('ws://127.0.0.1:8080/ws', server.url);
  assert.ok(!code.includes(':8080'), code);
  writeFileSync(join(folder, 'readme.mjs'), `${code}\nclient.disconnect();\nrooms.end();\nconsole.log('all of it');\n`);
  const { stdout, stderr } = await run(process.execPath, [join(folder, 'readme.mjs')], { timeout: 20_000 });
  assert.equal(stderr, '');
  assert.match(stdout, /hello: 'world'[\s\S]*100 %[\s\S]*all of it/);
});
