import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { utf8Decode } from '../../lib/bytes.ts';
import { readIfThere, syncDirectory, writeDurably } from './durable-file.ts';
import { type JournalOwner, readOwner, writeOwner } from './journal-owner.ts';

const ID_FILE = 'directory-id';
const FORMATION_FILE = 'formation';
/** The reason why no node may use the directory again. */
const SUPERSEDED_FILE = 'superseded';

/** The mode of new directories. */
export const PRIVATE_DIRECTORY = 0o700;

export const journalOf = (path: string): string => join(path, 'journal');
export const levelOf = (path: string): string => join(path, 'level');
export const lockOf = (path: string): string => join(path, 'lock');

interface StoredDirectory {
  readonly id: string | undefined;
  readonly formation: Uint8Array | undefined;
  readonly superseded: string | undefined;
  readonly owner: JournalOwner | undefined;
}

/**
 * The layout of a node's data directory (docs/develop/data-layout.md): `directory-id`, `formation`, `journal/`, `level/`, `lock/`.
 */
export class DataDirectory {
  readonly path: string;
  /** Random, created at the first start. Together with the node's name, it identifies the participant (R9). */
  readonly id: string;
  /** Whether the directory has just got its id. Data in it belongs to a former one. */
  readonly isNew: boolean;
  /** Whether the journal is a copy that was made while the node ran. */
  readonly isOutdated: boolean;

  private constructor(path: string, id: string, { isNew = false, isOutdated = false } = {}) {
    this.path = path;
    this.id = id;
    this.isNew = isNew;
    this.isOutdated = isOutdated;
  }

  /**
   * Creates missing files and directories, except for the journal of a directory that had one: operators must restore that. `id` is the one
   * by which the cluster knows the directory, if it belongs to one. Throws the system's error if the directory cannot be created or read.
   */
  static open(path: string, id?: string): DataDirectory {
    const stored = DataDirectory.read(path);
    if (stored.formation === undefined) mkdirSync(journalOf(path), { recursive: true, mode: PRIVATE_DIRECTORY });
    const former = id ?? keptId(path, stored);
    const present = former ?? randomBytes(16).toString('hex');
    if (present !== stored.id) writeDurably(path, ID_FILE, Buffer.from(present));
    const { isOutdated } = stored.owner ?? {};
    return new DataDirectory(path, present, { isNew: former === undefined, isOutdated });
  }

  /** Returns an existing directory without creating or changing a file. */
  static at(path: string): DataDirectory {
    return new DataDirectory(path, DataDirectory.read(path).id ?? '');
  }

  /** Reads the id and the formation of a directory, if they exist. Changes nothing. Throws the system's error. */
  static read(path: string): StoredDirectory {
    const id = readIfThere(join(path, ID_FILE));
    const superseded = readIfThere(join(path, SUPERSEDED_FILE));
    return {
      id: id && utf8Decode(id).trim(),
      formation: readIfThere(join(path, FORMATION_FILE)),
      superseded: superseded && utf8Decode(superseded).trim(),
      owner: readOwner(journalOf(path)),
    };
  }

  get journal(): string {
    return journalOf(this.path);
  }
  get level(): string {
    return levelOf(this.path);
  }

  readFormation(): Uint8Array | undefined {
    return readIfThere(join(this.path, FORMATION_FILE));
  }

  saveFormation(bytes: Uint8Array): void {
    writeDurably(this.path, FORMATION_FILE, bytes);
  }

  supersede(reason: string): void {
    writeDurably(this.path, SUPERSEDED_FILE, Buffer.from(`${reason}\n`));
  }

  /** Lets a node use a superseded directory again. */
  reinstate(): void {
    rmSync(join(this.path, SUPERSEDED_FILE), { force: true });
    syncDirectory(this.path);
  }

  /** Notes in the journal whose it is, and whether its node is running. A full disk must not keep the node down, so it does without the note. */
  noteOwner(state: 'running' | 'stopped'): void {
    try {
      writeOwner(this.journal, { id: this.id, state, isNew: this.isOutdated && state === 'running' });
    } catch (error) {
      if (!['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
  }
}

/**
 * The id of a directory without a formation. Its votes are in the journal. So without a journal it is a new directory, whatever is left of
 * the former one: another node would count on forgotten votes (R9).
 */
function keptId(path: string, { id, formation, owner }: StoredDirectory): string | undefined {
  // In a cluster, other nodes may know this directory by the empty name.
  if (formation !== undefined) return id;
  if (owner !== undefined) return owner.id;
  const hasJournal = readdirSync(journalOf(path)).some(name => name.endsWith('.segment'));
  return (hasJournal && id) || undefined;
}
