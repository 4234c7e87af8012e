import { join } from 'node:path';
import { isObject } from '../../broker/records/json-arguments.ts';
import { utf8Decode } from '../../lib/bytes.ts';
import { readIfThere, writeDurably } from '../../storage/files/durable-file.ts';

const FILE = 'seen-definitions.json';
const FORMAT = 1;

/** The mark of an entry that needs no import. */
export const DONE = '';

/** The hashes of the entries that a node saw last. An entry that was left out has the hash of what the cluster had instead. */
export type SeenDefinitions = ReadonlyMap<string, string>;

/** Undefined if the node has seen no file. Throws if the hashes cannot be read. */
export function readSeen(dataDir: string): SeenDefinitions | undefined {
  const bytes = readIfThere(join(dataDir, FILE));
  if (bytes === undefined) return undefined;
  const stored: unknown = JSON.parse(utf8Decode(bytes));
  if (!isObject(stored) || stored.format !== FORMAT || !isObject(stored.entries))
    throw new Error(`${FILE} is of a later release, or damaged`);
  return new Map(Object.entries(stored.entries).map(([hash, mark]) => [hash, String(mark)]));
}

export function writeSeen(dataDir: string, seen: SeenDefinitions): void {
  writeDurably(dataDir, FILE, Buffer.from(JSON.stringify({ format: FORMAT, entries: Object.fromEntries(seen) })));
}
