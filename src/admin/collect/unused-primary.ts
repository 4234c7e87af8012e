import { durationText, type FoundProblem, timeText } from '../../broker/operators/problem.ts';
import { type Formation, isCopy } from '../../cluster/metadata/formation.ts';

/** A new primary without clients for this time is reported, because its clients may still use the former primary. */
const UNUSED_MS = 2 * 60_000;
/** A primary is new for this time after its promotion. */
const NEW_MS = 24 * 60 * 60_000;

/** The report of one node. */
export interface NodeUse {
  /** 0 while a client is connected. */
  readonly withoutClientsMs: number;
  /** Only if the cluster is a new primary. */
  readonly promotedAtMs?: number | undefined;
}

type UnusedPrimary = NodeUse & { readonly promotedAtMs: number };

export function nodeUse(formation: Formation, withoutClientsMs: number, nowMs: number): NodeUse {
  const last = formation.recoveries?.at(-1);
  const isNew = last?.by !== undefined && !isCopy(formation) && nowMs - last.atMs < NEW_MS;
  return { withoutClientsMs, promotedAtMs: isNew ? last.atMs : undefined };
}

export function unusedPrimary(nodes: readonly NodeUse[]): UnusedPrimary[] {
  const promotedAtMs = nodes.find(node => node.promotedAtMs !== undefined)?.promotedAtMs;
  const withoutClientsMs = Math.min(...nodes.map(node => node.withoutClientsMs));
  return promotedAtMs === undefined || withoutClientsMs < UNUSED_MS ? [] : [{ promotedAtMs, withoutClientsMs }];
}

export const unusedPrimaryProblem = ({ promotedAtMs, withoutClientsMs }: UnusedPrimary): FoundProblem => ({
  level: 'warning',
  text: `this cluster became the primary at ${timeText(promotedAtMs)}, and has had no client for ${durationText(withoutClientsMs)}`,
  next: 'clients may still use the former primary, where their messages are lost (split brain): stop its nodes, and point the clients to this cluster; see docs/operate/standby.md#failover',
});
