// Writes the library, its types, the command and the offline page to dist/. Like the lab's player, it uses the system's
// esbuild. The libraries are bundled, so the package installs without a registry.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';

process.chdir(import.meta.dirname);
const run = (program, ...args) =>
  execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
const bundle = (...args) => run('esbuild', '--bundle', '--format=esm', '--log-level=error', ...args);
const read = (path) => readFileSync(path, 'utf8');
const source = (text) => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;

rmSync('dist', { recursive: true, force: true });
bundle('src/index.ts', 'src/command.ts', '--platform=node', '--target=node26', '--outdir=dist');
run(
  'node_modules/.bin/tsc',
  '--noEmit',
  'false',
  '--noCheck',
  '--declaration',
  '--emitDeclarationOnly',
  '--outDir',
  'dist/all',
);
renameSync('dist/all/src', 'dist/types');
rmSync('dist/all', { recursive: true });

const notices = ['@noble/curves', '@noble/hashes', 'smol-toml']
  .map(
    (name) =>
      `${name} ${JSON.parse(read(`node_modules/${name}/package.json`)).version}\n\n${read(`node_modules/${name}/LICENSE`)}`,
  )
  .join('\n\n');
writeFileSync('dist/THIRD-PARTY-NOTICES.txt', notices);

const [script, style] = [bundle('page/main.ts', '--target=es2022'), read('page/page.css')];
if (/<\/script|<!--/i.test(script)) throw new Error('the script cannot be inlined in HTML');
const parts = {
  '@policy@': `default-src 'none'; script-src ${source(script)}; style-src ${source(style)}; base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'`,
  '@notices@': notices.replaceAll('&', '&amp;').replaceAll('<', '&lt;'),
  '<!--style-->': `<style>${style}</style>`,
  '<!--script-->': `<script type="module">${script}</script>`,
};
writeFileSync(
  'dist/verify.html',
  read('page/page.html').replace(/@\w+@|<!--\w+-->/g, (name) => parts[name]),
);
