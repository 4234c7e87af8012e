import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import {
  ARCHIVE_HASHES,
  componentOf,
  findRuntimes,
  NODE_VERSION,
  PROCESSORS,
  type Processor,
  RefusedRuntime,
  type RuntimeSources,
  sha256Of,
} from '../../scripts/packaging/node-runtime.ts';

const OWN = process.arch as Processor;
const OTHER = OWN === 'x64' ? 'arm64' : 'x64';
const FOLDER = `node-v${NODE_VERSION}-linux-${OTHER}`;
/** The search is synchronous, so the server needs a process of its own. */
const SERVER = `const server = require('http').createServer(({ url }, answer) =>
  require('fs').readFile('.' + url, (error, bytes) => answer.writeHead(error ? 404 : 200).end(bytes)));
server.listen(0, '127.0.0.1', () => console.log(server.address().port));`;

const work = mkdtempSync(join(tmpdir(), 'warren-runtime-'));
const archive = join(work, `v${NODE_VERSION}/${FOLDER}.tar.gz`);
const server = spawn(process.execPath, ['--eval', SERVER], { cwd: work });
const listening = once(server.stdout, 'data');
let mirror: string;

beforeAll(async () => {
  // curl would ask the proxy of the environment for the mirror.
  vi.stubEnv('no_proxy', '127.0.0.1');
  for (const folder of [`${FOLDER}/bin`, `v${NODE_VERSION}`]) mkdirSync(join(work, folder), { recursive: true });
  for (const file of ['bin/node', 'LICENSE']) writeFileSync(join(work, FOLDER, file), `the file ${file}`);
  execFileSync('tar', ['-czf', archive, FOLDER], { cwd: work });
  mirror = `http://127.0.0.1:${Number(String(await listening))}`;
});

afterAll(() => {
  vi.unstubAllEnvs();
  server.kill();
  rmSync(work, { recursive: true });
});

function find(processor: Processor, given: Partial<RuntimeSources> = {}) {
  const said: string[] = [];
  const hashes = { [`${FOLDER}.tar.gz`]: sha256Of(archive) };
  const sources = { named: [], mirror, hashes, running: process.execPath, work, say: said.push.bind(said), ...given };
  return { runtimes: findRuntimes([processor], sources), said: said.join('\n') };
}

it("pins a hash for each archive of the image's Node.js", () => {
  const names = Object.keys(PROCESSORS).flatMap(processor =>
    ['gz', 'xz'].map(ending => `node-v${NODE_VERSION}-linux-${processor}.tar.${ending}`),
  );
  expect(Object.keys(ARCHIVE_HASHES).sort()).toEqual(names.sort());
});

it.each([
  ['downloaded', () => ({})],
  ['named', () => ({ named: [archive], mirror: `${mirror}/missing` })],
])('takes a %s archive only with its pinned hash', (_, given) => {
  const [runtime] = find(OTHER, given()).runtimes;
  expect(readFileSync(runtime!.program, 'utf8')).toBe('the file bin/node');
  expect(componentOf(runtime!)).toMatchObject({
    version: NODE_VERSION,
    hashes: [{ content: sha256Of(join(work, FOLDER, 'bin/node')) }],
    externalReferences: [{ hashes: [{ content: sha256Of(archive) }] }],
  });
  expect(() => find(OTHER, { ...given(), hashes: ARCHIVE_HASHES })).toThrow(`has the SHA-256 ${sha256Of(archive)}`);
});

it('leaves out another processor whose archive cannot be downloaded', () => {
  const { runtimes, said } = find(OTHER, { mirror: `${mirror}/missing` });
  expect(runtimes).toEqual([]);
  expect(said).toContain(`no Debian package for ${OTHER}. To get them, name ${FOLDER}.tar.gz with --node.`);
});

it('packs the Node.js of the build unless it needs further libraries, and says which', () => {
  const { runtimes, said } = find(OWN);
  // Distributions and conda-forge link Node.js to libuv and others; the official programs contain them.
  const isShared = /libuv|libnode/.test(execFileSync('ldd', [process.execPath], { encoding: 'utf8' }));
  expect(runtimes.map(({ version }) => version)).toEqual(isShared ? [] : [process.versions.node]);
  expect(said).toContain(isShared ? 'it needs the libraries' : `the Node.js ${process.versions.node} of this build`);
});

it.each(['/bin/true', '/no/such/file', '/'])('refuses to pack %s', file => {
  expect(() => find(OWN, { named: [file] })).toThrow(RefusedRuntime);
});
