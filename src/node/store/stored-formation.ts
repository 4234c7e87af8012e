import {
  decodeFormation,
  encodeFormation,
  FORMATION_FORMAT_MAX,
  type Formation,
} from '../../cluster/metadata/formation.ts';
import { TruncatedError } from '../../lib/bytes.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { NEWEST_VERSION } from '../../lib/versions.ts';
import { DataDirectory } from '../../storage/files/data-directory.ts';
import type { Config } from '../config/config.ts';

/** The cluster of a data directory, if any, or an error text why this node cannot use it. */
export type StoredFormation = Result<
  {
    readonly formation: Formation | undefined;
    /** The id by which the cluster knows the directory; undefined without a formation. */
    readonly directoryId: string | undefined;
  },
  string
>;

/** Without a `nodeName`, the directory may be that of any node. */
export type DirectoryUser = Pick<Config, 'dataDir'> & Partial<Pick<Config, 'nodeName' | 'standby' | 'peers'>>;

/** systemd sets the variable for a unit with `StateDirectory`. Warren's unit makes all other directories read-only, or hides them. */
function unitAdvice(): string {
  const { STATE_DIRECTORY: own } = process.env;
  return own === undefined
    ? ''
    : `; outside ${own}, the systemd unit needs ReadWritePaths: see docs/operate/install.md`;
}

export const unusableDirectory = (dataDir: string, { message }: Error): string =>
  `the data directory ${dataDir} cannot be used: ${message}${unitAdvice()}`;

/**
 * Reads the cluster of the data directory without changes. Opening the journal or the key-value store would change them, even if they
 * belong to a later release or another node. `asCopy`: the data will not meet its cluster again, so it may be superseded.
 */
export function readStoredFormation(config: DirectoryUser, { asCopy = false } = {}): StoredFormation {
  const refused = (why: string): StoredFormation => failed(`the data directory ${config.dataDir} ${why}`);
  let stored: ReturnType<typeof DataDirectory.read>;
  try {
    stored = DataDirectory.read(config.dataDir);
  } catch (error) {
    return refused(`cannot be read: ${(error as Error).message}${unitAdvice()}`);
  }
  if (stored.superseded !== undefined && !asCopy) return refused(`must not be used again: ${stored.superseded}`);
  if (stored.formation === undefined && config.standby && config.peers?.every(({ name }) => name === config.nodeName))
    return refused(
      'is empty, and "standby" is set: set "peers" to the nodes of the cluster that this node must follow',
    );
  if (stored.formation === undefined) return succeeded({ formation: undefined, directoryId: undefined });
  const formation = decoded(stored.formation);
  if (formation === 'damaged') {
    return refused(
      'has a damaged file "formation"; nodes that formed the cluster together have the same: copy it from one of them',
    );
  }
  const isLater = formation === undefined || formation.version > NEWEST_VERSION;
  if (isLater) return refused(`needs a later release: ${laterThan(stored.formation, formation)}; run that release`);
  const { owner } = stored;
  const self =
    formation.members.find(({ directoryId }) => directoryId === stored.id) ??
    formation.members.find(
      ({ name, directoryId }) => name === (config.nodeName ?? name) && isIdOf(stored, directoryId),
    );
  if (self === undefined) return refused('is not complete: its id is not among the members of its cluster');
  if (config.nodeName !== undefined && self.name !== config.nodeName) {
    return refused(`belongs to node ${self.name}, not to ${config.nodeName}; set dataDir to this node's own directory`);
  }
  if (owner !== undefined && owner.id !== self.directoryId) {
    const whose = formation.members.find(({ directoryId }) => directoryId === owner.id)?.name ?? 'another node';
    return refused(
      `contains the journal of ${whose}; put back its own journal, or start this node with an empty data directory`,
    );
  }
  return succeeded({ formation, directoryId: self.directoryId });
}

/** Whether a directory has lost only the file with its id. Its journal names it; those of earlier releases do not. */
const isIdOf = ({ id, owner }: ReturnType<typeof DataDirectory.read>, known: string): boolean =>
  owner === undefined ? !id : owner.id === known;

function decoded(bytes: Uint8Array): Formation | undefined | 'damaged' {
  try {
    const formation = decodeFormation(bytes);
    return formation === undefined || isAsFormed(formation, bytes) ? formation : 'damaged';
  } catch (error) {
    if (error instanceof TruncatedError) return 'damaged';
    throw error;
  }
}

/**
 * Whether the stored member ids are intact. A flipped bit could give a node the votes of another one. Ids of founders have no checksum,
 * but are numbered in order. Later formats end with a checksum.
 */
function isAsFormed(formation: Formation, bytes: Uint8Array): boolean {
  const encoded = encodeFormation(formation);
  if (formation.hasJoined || formation.recoveries !== undefined || formation.isStandby)
    return encoded.length === bytes.length && encoded.every((byte, i) => byte === bytes[i]);
  return formation.members.every(({ id }, i) => id === i + 1) && encoded.length === bytes.length;
}

const laterThan = ([format]: Uint8Array, formation: Formation | undefined): string =>
  formation === undefined
    ? `its "formation" has format ${format}, this release knows ${FORMATION_FORMAT_MAX}`
    : `the cluster uses version ${formation.version}, this release knows ${NEWEST_VERSION}`;
