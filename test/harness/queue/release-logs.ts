import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import type { ShardMachine } from '../../../src/queue/shard-machine.ts';
import type { Page } from '../../../src/raft/checkpoint.ts';
import { dump } from './shard-driver.ts';

/** One file for each release, written by `scripts/fixtures/record-log.ts`. A file never changes. */
const FOLDER = join(import.meta.dirname, '../../fixtures/logs/releases');

/** The payload is in hexadecimal digits. */
export type RecordedEntry = readonly [term: number, index: number, payload: string];

/** The entries of a shard, from its first one. */
export interface Load {
  /** The test that wrote the entries. */
  readonly name: string;
  readonly entries: readonly RecordedEntry[];
}

/** The pages of a checkpoint in hexadecimal digits, by `space/kind/number`. */
export type RecordedPages = Readonly<Record<string, string>>;

/** Checkpoints by the index of their last entry. */
export type Checkpoints = Readonly<Record<number, RecordedPages>>;

export interface ReleaseLog extends Load {
  /** Cut by the machine of the release. */
  readonly checkpoints: Checkpoints;
}

export const recordedCommits = (): string[] => readdirSync(FOLDER).map(name => basename(name, '.json.br'));

export function readReleaseLogs(commit: string): ReleaseLog[] {
  return JSON.parse(brotliDecompressSync(readFileSync(join(FOLDER, `${commit}.json.br`))).toString());
}

export function writeReleaseLogs(commit: string, logs: readonly ReleaseLog[]): void {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
  writeFileSync(join(FOLDER, `${commit}.json.br`), brotliCompressSync(JSON.stringify(logs), { params }));
}

/** Applies the entries, and cuts a checkpoint after each whose index is in `cuts`. */
export function replay(machine: ShardMachine, entries: readonly RecordedEntry[], cuts: readonly number[]): Checkpoints {
  const checkpoints: Record<number, RecordedPages> = {};
  for (const [term, index, payload] of entries) {
    machine.apply({ term, index }, Buffer.from(payload, 'hex'));
    if (cuts.includes(index)) checkpoints[index] = checkpointOf(machine, index);
  }
  return checkpoints;
}

export const checkpointOf = (machine: ShardMachine, index: number): RecordedPages =>
  Object.fromEntries(
    dump(machine, index).map(({ key, bytes }) => [
      `${key.space}/${key.kind}/${key.number}`,
      Buffer.from(bytes!).toString('hex'),
    ]),
  );

export const decodePages = (pages: RecordedPages): Page[] =>
  Object.entries(pages).map(([name, digits]) => {
    const [space, kind, number] = name.split('/').map(Number) as [number, number, number];
    return { key: { space, kind, number }, bytes: Buffer.from(digits, 'hex') };
  });
