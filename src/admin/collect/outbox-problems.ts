import { type FoundProblem, formatCount, timeText } from '../../broker/operators/problem.ts';
import type { ShovelRow } from '../../broker/operators/shovel-row.ts';

/** Rows that wait for a shorter time are no problem: tables are counted every 30 seconds. */
const WAIT_MS = 60_000;

/** A problem with a table whose rows are published. */
export interface OutboxProblem extends Pick<ShovelRow, 'vhost' | 'name' | 'reason'> {
  readonly table: string;
  readonly kind: 'waiting' | 'aside' | 'ignored';
  /** The number of rows. */
  readonly count: number;
  readonly sinceMs: number;
}

/** Returns at most `max` problems of the shovels of this node. */
export function outboxProblems(shovels: readonly ShovelRow[], nowMs: number, max: number): OutboxProblem[] {
  const found = shovels.flatMap(({ vhost, name, reason, sinceMs, table, ignored, outbox }): OutboxProblem[] => {
    if (table === undefined) return [];
    const about = { vhost, name, table, reason, sinceMs, count: 0 };
    const { waiting = 0, aside = 0, oldestMs = nowMs } = outbox ?? {};
    return [
      ...(nowMs - oldestMs > WAIT_MS
        ? [{ ...about, kind: 'waiting' as const, count: waiting, sinceMs: oldestMs }]
        : []),
      ...(aside > 0 ? [{ ...about, kind: 'aside' as const, count: aside }] : []),
      ...(ignored === undefined ? [] : [{ ...about, kind: 'ignored' as const, reason: ignored }]),
    ];
  });
  return found.slice(0, max);
}

export function outboxProblem({ vhost, name, table, kind, count, reason, sinceMs }: OutboxProblem): FoundProblem {
  const about = { kind: 'shovel', vhost, name } as const;
  const because = reason === undefined ? '' : `: ${reason}`;
  if (kind === 'ignored') {
    const next = 'define the shovel again with the right parameters; it continues meanwhile';
    return { level: 'warning', text: `shovel ${name}${because}`, next, about };
  }
  const rows = count === 1 ? '1 row' : `${formatCount(count)} rows`;
  if (kind === 'aside') {
    const text = `shovel ${name}: ${rows} of table ${table} cannot be published`;
    const next = "their column 'error' has the reasons; correct the rows and set it to null, or delete them";
    return { level: 'warning', text, next, about };
  }
  const text = `shovel ${name}: ${rows} of table ${table} ${count === 1 ? 'waits' : 'wait'} to be published, the oldest since ${timeText(sinceMs)}${because}`;
  const next =
    reason === undefined
      ? 'rows are inserted faster than they are published: check the load of the database and of the cluster'
      : 'create the missing queue, correct the rows, or make room in the full queue; the shovel resumes automatically';
  return { level: 'warning', text, next, about, atMs: sinceMs };
}
