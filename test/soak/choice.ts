import type { Checkout } from './checkout.ts';
import { covers, type Ledger, type Line } from './ledger.ts';
import type { Form, Row } from './row.ts';

export interface Choice {
  readonly row: Row;
  /** The row has not passed in the wanted form since its paths last changed. */
  readonly isDue: boolean;
  readonly reason: string;
}

/** Why a row runs, with the most urgent reason first. */
const URGENCY = ['uncommitted', 'unproven', 'changed', 'short', 'passed'] as const;

interface Standing {
  readonly urgency: (typeof URGENCY)[number];
  readonly distance: number;
  readonly reason: string;
}

/**
 * All rows in the order in which the soak runs them: those that concern uncommitted changes, those without a pass on a known commit, those
 * whose paths have changed since their pass, and the others. Within each of these, the row with the narrowest changed path comes first,
 * and then the one that ran longest ago.
 */
export function choose(rows: readonly Row[], ledger: Ledger, checkout: Checkout, form: Form): Choice[] {
  const endOf = (row: Row): string => ledger.get(row.name)?.ended ?? '';
  return rows
    .map(row => ({ row, ...standingOf(row, ledger.get(row.name), checkout, form) }))
    .sort(
      (a, b) =>
        URGENCY.indexOf(a.urgency) - URGENCY.indexOf(b.urgency) ||
        a.distance - b.distance ||
        endOf(a.row).localeCompare(endOf(b.row)),
    )
    .map(({ row, urgency, reason }) => ({ row, isDue: urgency !== 'passed', reason }));
}

function standingOf(row: Row, line: Line | undefined, checkout: Checkout, form: Form): Standing {
  const edited = checkout.distance(row, checkout.uncommitted);
  if (edited !== undefined)
    return { urgency: 'uncommitted', distance: edited, reason: 'its paths have uncommitted changes' };
  const unproven = (reason: string): Standing => ({ urgency: 'unproven', distance: 0, reason });
  if (line === undefined) return unproven('it has never run');
  if (line.result === 'failed') return unproven(`its ${line.form} form failed on ${line.commit}`);
  if (line.commit.endsWith('+')) return unproven('it passed with uncommitted changes');
  const changed = checkout.changedSince(line.commit);
  if (changed === undefined) return unproven(`it passed on ${line.commit}, which this clone does not have`);
  const distance = checkout.distance(row, changed);
  if (distance !== undefined)
    return { urgency: 'changed', distance, reason: `its paths have changed since ${line.commit}` };
  return covers(line.form, form)
    ? { urgency: 'passed', distance: 0, reason: `it passed at ${line.ended}` }
    : { urgency: 'short', distance: 0, reason: 'its last pass was in the short form' };
}
