// Builds the bundles that the server hands out at /helios.js and /helios-core.js, and the declarations.
// `node build.js --check` writes nothing and fails if they are not fresh.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { build, transformSync } from 'esbuild';
import { minify } from 'terser';

const root = dirname(fileURLToPath(import.meta.url));
const check = process.argv.includes('--check');
const out = check ? mkdtempSync(join(tmpdir(), 'helios-client-')) : join(root, 'dist');
mkdirSync(out, { recursive: true });

// The client, a smaller one without sessions, and modules that not every page needs.
const bundles = {
  'helios.js': 'src/index.js',
  'helios-core.js': 'src/core.js',
  'helios-worker.js': 'src/worker.js',
  'helios-kv.js': 'src/kv.js',
  'helios-service.js': 'src/service.js',
  'helios-presence.js': 'src/presence.js',
  'helios-stores.js': 'src/stores.js',
  'helios-universes.js': 'src/universes.js',
  'helios-research.js': 'src/research.js',
  'helios-optimistic.js': 'src/optimistic.js',
  'helios-tabs.js': 'src/tabs.js',
  'helios-devtools.js': 'src/devtools.js',
  'helios-polling.js': 'src/polling.js',
};
// Members that are marked as private get short names. The compiler checks that nothing else uses them. So do
// internal ones, which only code in the same bundle as the client may use.
const sources = readdirSync(join(root, 'src')).map((name) => readFileSync(join(root, 'src', name), 'utf8'));
const privates = [...sources.join('').matchAll(/@(?:private|internal)\s*\*\/\s*(?:async |this\.)?(\w+)/g)].map(([, name]) => name);
// Modules reuse the same short names for their own members, which compresses better. Not one with a subclass that
// has members: its objects have those of another module too.
const LETTERS = 'tesinrohacludpfmgyvwbkxjqz';
const modules = sources.map((source) => transformSync(source, { loader: 'ts', minifyWhitespace: true }).code);
const mentions = (code, name) => new RegExp(`\\b${name}\\b`).test(code);
const mangleCache = {};
for (const code of modules.filter((code) => !/\bextends\b(?! \w+\{\})/.test(code))) {
  const own = [...new Set(privates)].filter((name) => modules.every((other) => mentions(other, name) === (other === code)));
  own.slice(0, LETTERS.length).forEach((name, at) => (mangleCache[name] = LETTERS[at]));
}
for (const [bundle, entry] of Object.entries(bundles)) {
  const { outputFiles: [{ text }] } = await build({
    entryPoints: [join(root, entry)],
    write: false,
    bundle: true,
    minify: true,
    mangleProps: new RegExp(`^(${privates.join('|')})$`),
    mangleCache,
    format: 'esm',
    target: 'es2022',
  });
  // A second minifier saves 3 % after compression. Rewritten comparisons would compress worse.
  const compress = { passes: 2, comparisons: false };
  const { code } = await minify(text, { module: true, ecma: 2020, compress, format: { ascii_only: true } });
  writeFileSync(join(out, bundle), `/* Helios client, MIT */\n${code}\n`);
}
const tsc = join(root, 'node_modules/typescript/bin/tsc');
if (!check) rmSync(join(out, 'types'), { recursive: true, force: true });
execFileSync(process.execPath, [tsc, '-p', join(root, 'tsconfig.json'), '--outDir', join(out, 'types')], {
  stdio: 'inherit',
});
copyFileSync(join(root, 'src/builtin.d.ts'), join(out, 'types/builtin.d.ts'));

if (check) {
  const files = (dir) => [...Object.keys(bundles), ...readdirSync(join(dir, 'types')).map((name) => join('types', name))].sort();
  const read = (dir) => files(dir).map((name) => [name, readFileSync(join(dir, name), 'utf8')]);
  const fresh = JSON.stringify(read(out)) === JSON.stringify(read(join(root, 'dist')));
  rmSync(out, { recursive: true });
  if (!fresh) {
    console.error('client-js/dist is not fresh: run `make client` and commit what it writes');
    process.exit(1);
  }
}
