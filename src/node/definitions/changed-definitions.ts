/**
 * Follows edits of the definitions file. An import of the whole file at each start would bring back deleted users, and a node with an old
 * file would undo a newer one. So each node keeps the hashes of the entries that it saw last, and imports only the others, before it serves
 * clients. The hashes are written after the import, so a crash repeats it.
 *
 * An entry that is left out stays due, and is reported. It stops being due when the cluster gets another value for it, because that value
 * is newer than the entry. A due entry is tried again at each start, and when an upgrade of the cluster is finished.
 *
 * A node also keeps the names of the users and permissions that it saw last, and removes those that its file has lost, after the import. A
 * node that restarts with its old file has never seen the newer users, so it removes none. What cannot be removed stays due, too. The cluster
 * records each removal, so that only one node makes it (`removals.ts`).
 *
 * Other queues, exchanges and bindings of the file that the cluster lacks are only reported, because an operator may have deleted them.
 */
import { resolve } from 'node:path';
import { type Definition, isJobSettings, itemName } from '../../admin/definitions/definitions.ts';
import type { Management } from '../../admin/management.ts';
import type { ConfigurationProblem } from '../../broker/operators/node-facts.ts';
import { formatCount, shellQuote } from '../../broker/operators/problem.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { isSetByMove } from '../../service-definitions/shovel/move.ts';
import type { Config } from '../config/config.ts';
import { type DefinitionsFile, type FileEntry, hashOfJson } from './definitions-file.ts';
import { checkEntries, type EntryImportDependencies, importHarmless, isImported, isUnchanged } from './entry-import.ts';
import { findMissing, isMissing } from './missing-definitions.ts';
import { Removals, type RemovalsGateway } from './removals.ts';
import { type Access, accessIn, isInCluster, type KeptAccess, lackingIn, removeAccess } from './removed-access.ts';
import { DONE, readSeen, type SeenDefinitions, writeSeen } from './seen-definitions.ts';

/** How often a node compares the cluster with its file. A large file has longer pauses. */
const REVIEW_MS = 5_000;
const REVIEW_MS_PER_ENTRY = 2;
/** The maximum number of entries that are named. Further ones are only counted. */
const NAMED_MAX = 5;

type Settings = Pick<Config, 'nodeName' | 'dataDir' | 'definitionsFile' | 'importChangedDefinitions'>;

export interface ChangedDefinitionsDependencies {
  readonly clock: Pick<Clock, 'after'>;
  readonly logger: Logger;
  readonly nextTurn: () => Promise<void>;
  /** Undefined while the node has no session in the cluster. The same applies to `gateway`. */
  readonly management: () => Management | undefined;
  readonly gateway: () => (RemovalsGateway & { readonly version: number }) | undefined;
}

interface LeftOut {
  readonly entry: FileEntry;
  readonly reason: string;
  /** The hash of what the cluster has instead. */
  readonly fingerprint: string;
}

export class ChangedDefinitions {
  readonly #config: Settings;
  #file: DefinitionsFile | undefined;
  readonly #deps: ChangedDefinitionsDependencies;
  #state: 'due' | 'importing' | 'done' | 'closed';
  #leftOut: readonly LeftOut[] = [];
  #kept: readonly KeptAccess[] = [];
  /** The version of the cluster before the last import. */
  #triedVersion = 0;
  #missing: readonly FileEntry[] = [];
  /** Why the hashes could not be read or written. */
  #storeFault: string | undefined;
  #cancelReview = (): void => {};

  /** `file` is undefined if the configuration names none. */
  constructor(config: Settings, file: DefinitionsFile | undefined, deps: ChangedDefinitionsDependencies) {
    this.#config = config;
    this.#file = file;
    this.#deps = deps;
    this.#state = file === undefined ? 'done' : 'due';
  }

  /** Whether the node must not serve clients yet. */
  get areAwaited(): boolean {
    return this.#state !== 'done';
  }

  get isImporting(): boolean {
    return this.#state === 'importing';
  }

  /** Must be called again while the definitions are awaited, because the node may lose its place in the cluster during the import. */
  import(): void {
    const { logger, nextTurn } = this.#deps;
    const management = this.#deps.management();
    const removals = this.#removals();
    if (this.#state !== 'due' || management === undefined || removals === undefined) return;
    this.#state = 'importing';
    this.#triedVersion = this.#version;
    const seen = this.#file?.ok === true ? this.#readSeen() : undefined;
    void this.#import(seen, { management, nextTurn }).then(async leftOut => {
      this.#kept = await this.#remove(seen, management, removals);
      await this.#findMissing(leftOut, { management, nextTurn });
      if (this.#state === 'closed') return;
      this.#state = management === this.#deps.management() ? 'done' : 'due';
      if (this.#state === 'due') return;
      this.#record(leftOut);
      this.#reviewLater();
      for (const { text, next } of this.problems()) logger.warn({}, `this node ${text}; ${next}`);
    });
  }

  close(): void {
    this.#state = 'closed';
    this.#cancelReview();
  }

  problems(): ConfigurationProblem[] {
    const { definitionsFile: path, importChangedDefinitions } = this.#config;
    const problems: ConfigurationProblem[] = [];
    if (this.#file?.ok === false) {
      const next = 'correct the file, and restart the node; the cluster keeps its definitions';
      problems.push({ text: `cannot use its definitions: ${this.#file.error}`, next });
    }
    if (this.#leftOut.length > 0 && importChangedDefinitions) {
      const reasons = this.#leftOut.map(({ entry, reason }) => `${entry.item} (${reason})`);
      const next = `change the file or remove the cause, and restart the node; to delete data on purpose, use warren definitions import`;
      problems.push({ text: `has left out definitions of ${path}: ${listText(reasons)}`, next });
    } else if (this.#leftOut.length > 0) {
      const items = this.#leftOut.map(({ entry }) => entry.item);
      const next = 'set importChangedDefinitions and restart the node, or use warren definitions import';
      problems.push({ text: `has not imported the changed definitions of ${path}: ${listText(items)}`, next });
    }
    if (this.#kept.length > 0) {
      const reasons = this.#kept.map(({ access, reason }) => `${itemName(access)} (${reason})`);
      const next =
        'put them back into the file or remove the cause, and restart the node; or delete them with a command';
      problems.push({ text: `has not removed what ${path} no longer has: ${listText(reasons)}`, next });
    }
    const management = this.#deps.management();
    if (management !== undefined && this.#missing.some(({ definition }) => isMissing(definition, management))) {
      const items = this.#missing.map(({ item }) => item);
      const next = `remove them from the file and restart the node, or create them on its machine: warren definitions import --only-missing ${shellQuote(resolve(path))}`;
      problems.push({ text: `has definitions in ${path} that the cluster lacks: ${listText(items)}`, next });
    }
    if (this.#storeFault !== undefined) {
      const next = `check the data directory, and compare the cluster with the file: warren definitions import --dry-run ${path}`;
      problems.push({ text: `cannot tell which definitions have changed: ${this.#storeFault}`, next });
    }
    return problems;
  }

  async #import(seen: SeenDefinitions | undefined, deps: EntryImportDependencies): Promise<LeftOut[]> {
    if (this.#file?.ok !== true) return [];
    const { entries: given, isEmptyDirectory } = this.#file.value;
    // A file that was exported during a migration would begin it again, or change its direction.
    const all = given.filter(({ definition }) => definition.kind !== 'parameter' || !isSetByMove(definition));
    const { logger } = this.#deps;
    const { definitionsFile: path, importChangedDefinitions } = this.#config;
    const { management } = deps;
    const leave = (entry: FileEntry, reason: string): LeftOut => ({
      entry,
      reason,
      fingerprint: fingerprintOf(entry, management),
    });
    if (seen === undefined) {
      const results = await checkEntries(all, deps);
      const items = [...results.values()]
        .filter(result => isImported(result) && !isUnchanged(result))
        .map(({ item }) => item);
      const text = `this node sees the definitions of ${path} for the first time, and an existing cluster gets only later changes`;
      if (items.length > 0) logger.warn({}, `${text}; to import ${listText(items)}, use warren definitions import`);
      // A new cluster has left these out, such as the binding of a queue that a client declares later.
      return all.flatMap(entry => {
        const { outcome, detail } = results.get(entry.item)!;
        return importChangedDefinitions && (outcome === 'dangling' || outcome === 'failed') ? leave(entry, detail) : [];
      });
    }
    // Docker mounts an empty directory in place of a missing file. Without the hashes, each entry would be new when the file is back.
    if (isEmptyDirectory && seen.fingerprints.size > 0) {
      this.#file = { ok: false, error: `"definitionsFile" ${path} is an empty directory` };
      return [];
    }
    const isDue = (entry: FileEntry): boolean => {
      const fingerprint = seen.fingerprints.get(entry.hash);
      return fingerprint === undefined || (fingerprint !== DONE && fingerprint === fingerprintOf(entry, management));
    };
    const changed = all.filter(isDue);
    if (!importChangedDefinitions) {
      const supported = changed.filter(({ definition }) => definition.kind !== 'unsupported');
      return stillLeftOut(
        supported.map(entry => leave(entry, '')),
        deps,
      );
    }
    return this.#importEntries(await withMissing(changed, all, deps), deps);
  }

  async #importEntries(entries: readonly FileEntry[], deps: EntryImportDependencies): Promise<LeftOut[]> {
    const { logger } = this.#deps;
    const { definitionsFile: path } = this.#config;
    const results = await importHarmless(entries, { ...deps, logger });
    const count = [...results.values()].filter(result => isImported(result) && !isUnchanged(result)).length;
    if (count > 0) logger.info({}, `imported ${formatCount(count)} changed definitions from ${path}`);
    return entries.flatMap(entry => {
      const result = results.get(entry.item)!;
      return isImported(result)
        ? []
        : { entry, reason: result.detail, fingerprint: fingerprintOf(entry, deps.management) };
    });
  }

  async #remove(seen: SeenDefinitions | undefined, management: Management, removals: Removals): Promise<KeptAccess[]> {
    if (this.#file?.ok !== true) return [];
    const { logger } = this.#deps;
    const changed = this.#entries.filter(({ hash }) => seen?.fingerprints.has(hash) === false);
    await removals.end({ changed: accessIn(changed), all: accessIn(this.#entries) });
    const isThere = (access: Access): boolean => isInCluster(access, management);
    const lost = lackingIn(this.#entries, seen?.access ?? []);
    const due = removals.dueAmong(lost);
    const madeAgain = [...new Set(lost).difference(new Set(due))].filter(isThere).map(itemName);
    if (madeAgain.length > 0)
      logger.info({}, `keeps what was made again after the definitions had removed it: ${listText(madeAgain)}`);
    const kept = this.#config.importChangedDefinitions
      ? await removeAccess(due, management, logger)
      : due.filter(isThere).map(access => ({ access, reason: 'importChangedDefinitions is off' }));
    // After the removal, so that a crash in between leaves no user who should be gone.
    await removals.add([...new Set(due).difference(new Set(kept.map(({ access }) => access)))]);
    return kept;
  }

  #removals(): Removals | undefined {
    const gateway = this.#deps.gateway();
    return gateway && new Removals(gateway, this.#config.nodeName, this.#deps.logger);
  }

  get #version(): number {
    return this.#deps.gateway()?.version ?? 0;
  }

  #readSeen(): SeenDefinitions | undefined {
    try {
      return readSeen(this.#config.dataDir);
    } catch (error) {
      this.#storeFault = (error as Error).message;
      return undefined;
    }
  }

  #record(leftOut: readonly LeftOut[]): void {
    if (this.#file?.ok !== true) return;
    this.#leftOut = leftOut;
    const fingerprints = new Map(this.#file.value.entries.map(({ hash }) => [hash, DONE]));
    for (const { entry, fingerprint } of leftOut) fingerprints.set(entry.hash, fingerprint);
    const access = [...accessIn(this.#entries), ...this.#kept.map(kept => kept.access)];
    try {
      writeSeen(this.#config.dataDir, { fingerprints, access });
    } catch (error) {
      this.#storeFault = (error as Error).message;
    }
  }

  get #entries(): readonly FileEntry[] {
    return this.#file?.ok === true ? this.#file.value.entries : [];
  }

  async #findMissing(leftOut: readonly LeftOut[], deps: EntryImportDependencies): Promise<void> {
    const reported = new Set(leftOut.map(({ entry }) => entry));
    this.#missing = (await findMissing(this.#entries, deps)).filter(entry => !reported.has(entry));
  }

  #reviewLater(): void {
    const length = this.#entries.length + this.#kept.length;
    if (length === 0) return;
    this.#cancelReview = this.#deps.clock.after(
      Math.max(REVIEW_MS, length * REVIEW_MS_PER_ENTRY),
      () => void this.#review(),
    );
  }

  async #review(): Promise<void> {
    const { nextTurn } = this.#deps;
    const management = this.#deps.management();
    const rest = management ? await this.#reviewLeftOut({ management, nextTurn }) : this.#leftOut;
    if (management) await this.#findMissing(rest, { management, nextTurn });
    const deleted = new Set(this.#kept.filter(({ access }) => management && !isInCluster(access, management)));
    if (deleted.size > 0) await this.#removals()?.add([...deleted].map(({ access }) => access));
    if (this.#state === 'closed') return;
    this.#kept = this.#kept.filter(kept => !deleted.has(kept));
    if (rest.length < this.#leftOut.length || deleted.size > 0) this.#record(rest);
    this.#leftOut = rest;
    this.#reviewLater();
  }

  /** Returns the entries that stay left out. */
  async #reviewLeftOut(deps: EntryImportDependencies): Promise<LeftOut[]> {
    const due = await stillLeftOut(this.#leftOut, deps);
    const version = this.#version;
    if (version <= this.#triedVersion || !this.#config.importChangedDefinitions || this.#state === 'closed') return due;
    const entries = due.map(({ entry }) => entry);
    const rest = await this.#importEntries(entries, deps);
    if (deps.management === this.#deps.management()) this.#triedVersion = version;
    return rest;
  }
}

async function stillLeftOut(leftOut: readonly LeftOut[], deps: EntryImportDependencies): Promise<LeftOut[]> {
  const results = await checkEntries(
    leftOut.map(({ entry }) => entry),
    deps,
  );
  return leftOut.filter(
    ({ entry, fingerprint }) =>
      !isUnchanged(results.get(entry.item)!) && fingerprint === fingerprintOf(entry, deps.management),
  );
}

const fingerprintOf = ({ definition }: FileEntry, management: Management): string =>
  hashOfJson(valueInCluster(definition, management) ?? null);

/** The value that an import would replace. Queues, exchanges and bindings are never replaced. */
function valueInCluster(definition: Definition, { parameters, administration: { view } }: Management): unknown {
  switch (definition.kind) {
    case 'parameter':
      return parameters.get(definition)?.value;
    case 'vhost':
    case 'vhost-limits':
      return view.vhost(definition.vhost);
    case 'user':
      return view.user(definition.user);
    case 'permission':
      return view.permission(definition.user, definition.vhost);
    case 'topic-permission':
      return view.topicPermission(definition.user, definition.vhost, definition.exchange);
    default:
      return undefined;
  }
}

/**
 * Adds the queues that have ended with their node because they are not durable, and the entries that belong to the objects that the import
 * creates: a deleted queue has lost its bindings, a user its permissions.
 */
async function withMissing(
  changed: readonly FileEntry[],
  all: readonly FileEntry[],
  deps: EntryImportDependencies,
): Promise<readonly FileEntry[]> {
  const inMemory = all.filter(({ definition }) => definition.kind === 'queue' && !definition.durable);
  const results = await checkEntries([...changed, ...inMemory], deps);
  const isCreated = (item: string): boolean => results.get(item)?.outcome === 'created';
  const due = new Set([...changed, ...inMemory.filter(({ item }) => isCreated(item))]);
  return all.filter(entry => due.has(entry) || ownersOf(entry.definition).some(isCreated));
}

/** The items of the objects whose deletion removes this one, too. */
function ownersOf(definition: Definition): string[] {
  const vhost = 'vhost' in definition ? definition.vhost : undefined;
  if (vhost === undefined) return [];
  const owners = [itemName({ kind: 'vhost', vhost })];
  if ('user' in definition) owners.push(itemName({ kind: 'user', user: definition.user }));
  if (isJobSettings(definition)) owners.push(itemName({ kind: 'queue', vhost, name: definition.name }));
  if (definition.kind !== 'binding') return owners;
  const { source, destination } = definition;
  return [...owners, itemName({ kind: 'exchange', vhost, name: source }), itemName({ ...destination, vhost })];
}

function listText(texts: readonly string[]): string {
  const more = texts.length > NAMED_MAX ? [`and ${formatCount(texts.length - NAMED_MAX)} more`] : [];
  return [...texts.slice(0, NAMED_MAX), ...more].join(', ');
}
