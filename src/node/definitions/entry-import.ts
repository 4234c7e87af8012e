import { settingsIn } from '../../admin/definitions/changed-settings.ts';
import { isJobSettings } from '../../admin/definitions/definitions.ts';
import type { DefinitionsImporter } from '../../admin/definitions/import.ts';
import { PART_ENTRIES_MAX } from '../../admin/definitions/parts.ts';
import type { Management } from '../../admin/management.ts';
import { ADMINISTRATOR } from '../../admin/parameters/agreed-work.ts';
import { brokerErrorText } from '../../broker/port/broker-error.ts';
import type { ImportResult } from '../../http-api/settings.ts';
import type { Logger } from '../../lib/logger.ts';
import type { FileEntry } from './definitions-file.ts';

/** The results of entries, by their items. */
export type EntryResults = ReadonlyMap<string, ImportResult>;

export interface EntryImportDependencies {
  readonly management: Management;
  readonly nextTurn: () => Promise<void>;
}

type Logging = EntryImportDependencies & { readonly logger: Logger };

export const isImported = ({ outcome }: ImportResult): boolean =>
  ['created', 'updated', 'existed', 'ignored'].includes(outcome);

export const isUnchanged = ({ outcome }: ImportResult): boolean => outcome === 'existed' || outcome === 'ignored';

/** Returns what an import would do. */
export const checkEntries = (entries: readonly FileEntry[], deps: EntryImportDependencies): Promise<EntryResults> =>
  inParts(entries, deps.management.definitions.newCheck(), deps);

/** The author of the file consents to the shovels, links and schedules in it, so they run, unless they are among `paused`. */
export async function importEntries(
  entries: readonly FileEntry[],
  deps: Logging,
  paused: ReadonlySet<FileEntry> = new Set(),
): Promise<EntryResults> {
  const { definitions, parameters } = deps.management;
  const importer = definitions.newImport();
  const results = await inParts(entries, importer, deps);
  for (const warning of importer.warnings) deps.logger.warn({}, `in definitionsFile: ${warning}`);
  for (const entry of entries) {
    const { item, definition } = entry;
    if (definition.kind !== 'parameter' || paused.has(entry) || !parameters.isPaused(definition)) continue;
    const resumed = await parameters.resume(definition, ADMINISTRATOR);
    if (resumed?.ok === false) results.set(item, { item, outcome: 'failed', detail: brokerErrorText(resumed.error) });
  }
  return results;
}

/** Imports into a cluster that has messages and running work. Entries that would harm either are left out. */
export async function importHarmless(entries: readonly FileEntry[], deps: Logging): Promise<EntryResults> {
  const { parameters, jobQueues } = deps.management;
  const refusals = await deletingPolicies(entries, deps);
  const paused = new Set<FileEntry>();
  for (const entry of entries) {
    const { definition } = entry;
    if (definition.kind !== 'parameter') continue;
    if (parameters.isPaused(definition)) paused.add(entry);
    const [loss] = isJobSettings(definition) && !definition.isImplied ? jobQueues.lossesBy(definition) : [];
    if (loss !== undefined) refusals.set(entry, `it would delete data: ${loss}`);
    const refused = parameters.refusalOf(definition, ADMINISTRATOR);
    if (refused?.ok === false) refusals.set(entry, brokerErrorText(refused.error).replace(/\s+/g, ' '));
  }
  const harmless = entries.filter(entry => !refusals.has(entry));
  const results = new Map(await importEntries(harmless, deps, paused));
  for (const [{ item }, detail] of refusals) results.set(item, { item, outcome: 'failed', detail });
  return results;
}

/** Returns policies and job settings without which the others delete no data, each with what it would delete. */
async function deletingPolicies(
  entries: readonly FileEntry[],
  { management }: EntryImportDependencies,
): Promise<Map<FileEntry, string>> {
  // A rolling restart soon disconnects the consumers of the other nodes, and their messages return to the queues.
  const previews = management.policyPreviews.afterRequeue();
  const warningsOf = (some: readonly FileEntry[]) =>
    previews.warningsOfImport(settingsIn(some.map(({ definition }) => definition)));
  const policies = entries.filter(({ definition }) => settingsIn([definition]).length > 0);
  const deleting = new Map<FileEntry, string>();
  const harmless: FileEntry[] = [];
  // Few policies delete data, so halves are tried before single ones.
  const sort = async (some: readonly FileEntry[]): Promise<void> => {
    if (some.length === 0) return;
    const { deletesData, warnings } = await warningsOf([...harmless, ...some]);
    if (!deletesData) harmless.push(...some);
    else if (some.length === 1) deleting.set(some[0]!, `it would delete data: ${warnings[0]}`);
    else {
      await sort(some.slice(0, some.length >> 1));
      await sort(some.slice(some.length >> 1));
    }
  };
  await sort(policies);
  // A policy may be harmless together with a later one, as `max-length` is with `overflow`.
  const doubtful = [...deleting.keys()];
  deleting.clear();
  await sort(doubtful);
  return deleting;
}

/** Other work of the node runs between the parts (R10). */
async function inParts(
  entries: readonly FileEntry[],
  importer: DefinitionsImporter,
  { nextTurn }: EntryImportDependencies,
): Promise<Map<string, ImportResult>> {
  const all = entries.map(({ definition }) => definition);
  const lastParameter = all.findLastIndex(({ kind }) => kind === 'parameter');
  const results = new Map<string, ImportResult>();
  for (let at = 0; at < all.length; at += PART_ENTRIES_MAX) {
    const end = at + PART_ENTRIES_MAX;
    for (const result of await importer.import(all.slice(at, end), lastParameter >= end)) {
      const earlier = results.get(result.item);
      if (earlier === undefined || isUnchanged(earlier) || !isImported(result)) results.set(result.item, result);
    }
    await nextTurn();
  }
  return results;
}
