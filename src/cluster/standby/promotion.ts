import type { GroupId } from '../../lib/ids.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { RecoveredGroup } from '../../raft/log-store.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import { decodeFormation, isCopy } from '../metadata/formation.ts';
import type { MetadataMachine } from '../metadata/metadata-machine.ts';
import { lastEntries, newestMs } from '../recovery/last-entries.ts';
import { becomeSoleVoter, inspectSurvivor, type Survivor, truncatedAt } from '../recovery/sole-survivor.ts';
import { type BegunPromotion, loadDecision, saveDecision } from './decision.ts';
import { decodeRecoveryPoint, type RecoveryPoint } from './recovery-point.ts';

/** The state of the cluster with which a standby would continue. */
export interface Successor {
  readonly survivor: Survivor;
  readonly moment: RecoveryPoint;
  /** The earliest and the latest recovery point to which the standby can return. */
  readonly firstMs: number;
  readonly lastMs: number;
}

const timeText = (ms: number): string => new Date(ms).toISOString();

/**
 * Makes a standby that does not run the only node of its cluster; without `isForReal`, only returns what would happen. A promotion that was
 * interrupted is continued instead. Returns a sentence if it is impossible.
 */
export async function promoteStore(
  store: NodeStore,
  wanted: BegunPromotion,
  { isForReal }: { readonly isForReal: boolean },
): Promise<Result<Successor, string>> {
  const decision = await loadDecision(store);
  if (!decision.ok) return decision;
  const { clusterId, atMs, untilMs, asCopy = false } = decision.value.takeOver ?? wanted;
  if (asCopy !== (wanted.asCopy ?? false))
    return failed(
      `its failover ${asCopy ? 'with' : 'without'} --as-copy was interrupted, and cannot be changed: repeat that command`,
    );
  if (wanted.untilMs !== undefined && wanted.untilMs !== untilMs) {
    const state = untilMs === undefined ? 'the newest state' : `the state of ${timeText(untilMs)}`;
    return failed(`its failover to ${state} was interrupted, and cannot change its time: start the node to finish it`);
  }
  const found = await inspectStandby(store, untilMs);
  if (!found.ok || !isForReal) return found;
  const { survivor } = found.value;
  await saveDecision(store, { takeOver: { clusterId, atMs, untilMs, asCopy } });
  const by = survivor.formation.members.find(({ id }) => id === survivor.self)!.name;
  const recovery = { clusterId, atMs, newestMs: newestMs(await lastEntries(store)), by };
  await becomeSoleVoter(recovery, survivor, store, { isEarlier: untilMs !== undefined, asCopy });
  return found;
}

/**
 * Called at each start, before the node uses its store. Returns whether a promotion was begun and is finished now: the store must then be
 * opened again. Returns a sentence if it cannot be finished.
 */
export async function finishPromotion(store: NodeStore): Promise<Result<boolean, string>> {
  const decision = await loadDecision(store);
  if (!decision.ok) return decision;
  if (decision.value.takeOver === undefined) return succeeded(false);
  const done = await promoteStore(store, decision.value.takeOver, { isForReal: true });
  return done.ok ? succeeded(true) : done;
}

/** Returns the durable queues that a promotion deletes with their consumers, because the stored state has a version before 72. */
export const queuesAtRisk = ({ version, topology }: MetadataMachine): string[] =>
  (version < VERSIONS.v72 ? topology.queues() : [])
    .filter(({ autoDelete, home }) => autoDelete && home.kind === 'shard')
    .map(({ vhost, name }) => `${name} in ${vhost}`);

/** A promotion that is finished. */
export interface Promotion {
  readonly promotedAtMs: number;
  readonly asCopy: boolean;
}

/** Returns the promotion that has made this node the primary or a copy, if there is a finished one. */
export async function promotionOf(store: NodeStore, nodeName: string): Promise<Promotion | undefined> {
  const formation = decodeFormation(store.formation!)!;
  const last = formation.recoveries?.at(-1);
  if (formation.isStandby || last?.by !== nodeName || (await store.recoveryPoints.load()).length > 0) return undefined;
  return { promotedAtMs: last.atMs, asCopy: isCopy(formation) };
}

/** Finds the newest recovery point until `untilMs` to which a standby can return, without changing its disk. */
export async function inspectStandby(
  store: NodeStore,
  untilMs = Number.POSITIVE_INFINITY,
): Promise<Result<Successor, string>> {
  const recoveryPoints = (await store.recoveryPoints.load()).map(decodeRecoveryPoint);
  const last = recoveryPoints.at(-1);
  if (last === undefined) return failed('it is not a standby, or has never caught up');
  // A snapshot replaces the log that earlier recovery points need.
  const first = recoveryPoints.find(one => groupsAt(one, store) !== undefined) ?? last;
  const moment = recoveryPoints.findLast(({ atMs }) => first.atMs <= atMs && atMs <= untilMs);
  if (moment === undefined) return failed(`it can only return to ${timeText(first.atMs)} and later recovery points`);
  const recovered = groupsAt(moment, store);
  const survivor = recovered && (await inspectSurvivor(store, recovered));
  if (survivor?.ok && hasEverything(survivor.value))
    return succeeded({ survivor: survivor.value, moment, firstMs: first.atMs, lastMs: last.atMs });
  return failed(
    'it was catching up, and its shards are from different points in time: warren cluster recover continues with them as they are',
  );
}

/**
 * A shard that is marked as damaged may only lack entries after the recovery point, as in a copy of the directory of a crashed standby. Then
 * no entry has to be replaced or added.
 */
const hasEverything = ({ rests, damaged, absent }: Survivor): boolean =>
  damaged.length + absent.length === 0 && [...rests.values()].every(({ entries }) => entries.length === 0);

function groupsAt({ ends }: RecoveryPoint, { recovered }: NodeStore): Map<GroupId, RecoveredGroup> | undefined {
  const groups = new Map<GroupId, RecoveredGroup>();
  for (const [group, index, term] of ends) {
    const found = recovered.get(group);
    const cut = found && truncatedAt(found, { index, term });
    if (cut === undefined) return undefined;
    groups.set(group, cut);
  }
  return groups;
}
