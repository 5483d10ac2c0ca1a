// The declarations as an application's compiler sees them, in each way of finding modules.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { copyFile, mkdir, mkdtemp, readFile, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

for (const [module, resolution] of [['nodenext', 'nodenext'], ['esnext', 'bundler'], ['esnext', 'node10']]) {
  test(`an application compiles strictly (${resolution})`, async () => {
    const folder = await mkdtemp(join(tmpdir(), 'helios-types-'));
    try {
      await mkdir(join(folder, 'node_modules'));
      await symlink(root, join(folder, 'node_modules/helios-client'));
      await copyFile(join(root, 'test/types/usage.ts'), join(folder, 'usage.mts'));
      const tsc = join(root, 'node_modules/typescript/bin/tsc');
      const options = ['--strict', '--noEmit', '--target', 'es2022', '--module', module, '--moduleResolution', resolution];
      const ran = await promisify(execFile)(process.execPath, [tsc, ...options, 'usage.mts'], { cwd: folder }).catch((error) => error);
      assert.equal(ran.stdout, '');
    } finally {
      await rm(folder, { recursive: true });
    }
  });
}

test('the declarations need no types of Node', async () => {
  for (const name of await readdir(join(root, 'dist/types'))) assert.doesNotMatch(await readFile(join(root, 'dist/types', name), 'utf8'), /NodeJS\./, name);
});

/** Names that a snippet does not define: the page's own functions. */
const UNKNOWN_NAME = [2304, 2552, 2580, 18004];

// The tutorial is a page, and runs in one: chat.test.js.
test('the snippets of the documentation compile strictly', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'helios-snippets-'));
  try {
    await mkdir(join(folder, 'node_modules'));
    await symlink(root, join(folder, 'node_modules/helios-client'));
    await symlink(join(root, 'node_modules/socket.io-client'), join(folder, 'node_modules/socket.io-client'));
    const documents = ['README.md', 'client-js/README.md', ...(await readdir(join(root, '../docs'))).filter((name) => name.endsWith('.md') && name !== 'tutorial.md').map((name) => `docs/${name}`)];
    const names = [];
    for (const document of documents) {
      const text = await readFile(join(root, '..', document), 'utf8');
      for (const [at, [, code]] of [...text.matchAll(/```[jt]s\n(.*?)```/gs)].entries()) {
        const name = `${document.replaceAll(/[/.]/g, '_')}_${at}.mts`;
        names.push(name);
        await writeFile(join(folder, name), snippet(code));
      }
    }
    assert.ok(names.length > 10, `${names}`);
    const tsc = join(root, 'node_modules/typescript/bin/tsc');
    const options = ['--strict', '--noImplicitAny', 'false', '--noEmit', '--target', 'es2022', '--module', 'nodenext', '--lib', 'es2022,dom', '--skipLibCheck'];
    const ran = await promisify(execFile)(process.execPath, [tsc, ...options, ...names], { cwd: folder }).catch((error) => error);
    const errors = ran.stdout.split('\n').filter((line) => /error TS/.test(line) && !UNKNOWN_NAME.some((code) => line.includes(`TS${code}:`)));
    assert.deepEqual(errors, []);
  } finally {
    await rm(folder, { recursive: true });
  }
});

/** A snippet as a module: its imports, a client unless it makes one, and the rest in a function that may wait. */
function snippet(code) {
  const imports = code.match(/^import .*$/gm) ?? [];
  const rest = code.replaceAll(/^import .*$/gm, '').replaceAll(/^export /gm, '');
  const packages = imports.join('\n').replaceAll(/'(?:http:\/\/[^/']+)?\/helios(?:-([\w]+))?\.js'/g, (_, name) => `'helios-client${name ? `/${name}` : ''}'`);
  const own = /\b(?:const|let) client\b/.test(code) ? '' : 'declare const client: Client;';
  return `import type { Starling as Client } from 'helios-client';\n${packages}\n${own}\n(async () => {\n${rest}\n});\nexport {};\n`;
}
