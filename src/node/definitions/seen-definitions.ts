import { join } from 'node:path';
import { isObject } from '../../broker/records/json-arguments.ts';
import { utf8Decode } from '../../lib/bytes.ts';
import { readIfThere, writeDurably } from '../../storage/files/durable-file.ts';
import type { Access } from './removed-access.ts';

const FILE = 'seen-definitions.json';
const FORMAT = 1;

/** The fingerprint of an entry that needs no import. */
export const DONE = '';

export interface SeenDefinitions {
  /** The hashes of the entries that a node saw last. An entry that was left out has the hash of what the cluster had instead. */
  readonly fingerprints: ReadonlyMap<string, string>;
  /** The users and permissions of these entries, and earlier ones that are not removed yet. Release 1.1.0 does not store them. */
  readonly access: readonly Access[];
}

const isAccess = (value: unknown): value is Access =>
  isObject(value) &&
  typeof value.user === 'string' &&
  (value.kind === 'user' || (value.kind === 'permission' && typeof value.vhost === 'string'));

/** Undefined if the node has seen no file. Throws if the hashes cannot be read. */
export function readSeen(dataDir: string): SeenDefinitions | undefined {
  const bytes = readIfThere(join(dataDir, FILE));
  if (bytes === undefined) return undefined;
  const stored: unknown = JSON.parse(utf8Decode(bytes));
  const { format, entries, access = [] } = isObject(stored) ? stored : {};
  if (format !== FORMAT || !isObject(entries) || !Array.isArray(access) || !access.every(isAccess))
    throw new Error(`${FILE} is of a later release, or damaged`);
  return {
    fingerprints: new Map(Object.entries(entries).map(([hash, fingerprint]) => [hash, String(fingerprint)])),
    access,
  };
}

export function writeSeen(dataDir: string, { fingerprints, access }: SeenDefinitions): void {
  const stored = { format: FORMAT, entries: Object.fromEntries(fingerprints), access };
  writeDurably(dataDir, FILE, Buffer.from(JSON.stringify(stored)));
}
