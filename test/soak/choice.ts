import type { Checkout } from './checkout.ts';
import { type Ledger, type Line, lineOf } from './ledger.ts';
import type { Form, Row } from './row.ts';

export interface Choice {
  readonly row: Row;
  readonly form: Form;
  /** The form has not passed since the row's paths last changed. */
  readonly isDue: boolean;
  readonly reason: string;
}

/** Why a row runs, with the most urgent reason first. */
const URGENCY = ['uncommitted', 'unproven', 'changed', 'passed'] as const;

interface Standing {
  readonly urgency: (typeof URGENCY)[number];
  readonly distance: number;
  readonly ended: string;
  readonly reason: string;
}

const byUrgency = (a: Standing, b: Standing): number =>
  URGENCY.indexOf(a.urgency) - URGENCY.indexOf(b.urgency) || a.distance - b.distance || a.ended.localeCompare(b.ended);

/**
 * All rows in the order in which the soak runs them: those that concern uncommitted changes, those without a pass on a known commit, those
 * whose paths have changed since their pass, and the others. Within each of these, the row with the narrowest changed path comes first,
 * and then the one that ran longest ago.
 *
 * Without `wanted`, each row has the form that a release needs, and also its other form if that has failed.
 */
export function choose(rows: readonly Row[], ledger: Ledger, checkout: Checkout, wanted?: Form): Choice[] {
  return rows
    .flatMap(row => {
      const failed = ledger.filter(line => line.row === row.name && line.result === 'failed').map(({ form }) => form);
      const standing = (form: Form): Standing => standingOf(row, lineOf(ledger, row.name, form), checkout);
      const forms = new Set<Form>(wanted === undefined ? [...failed, row.release ?? 'short'] : [wanted]);
      return [...forms].map(form => {
        // A pass of the full form also counts for the short one, but repairs no failure of it.
        const proofs: Form[] = failed.length === 0 ? [form, 'full'] : [form];
        return { row, form, ...proofs.map(standing).sort(byUrgency).at(-1)! };
      });
    })
    .sort(byUrgency)
    .map(({ row, form, urgency, reason }) => ({ row, form, isDue: urgency !== 'passed', reason }));
}

function standingOf(row: Row, line: Line | undefined, checkout: Checkout): Standing {
  const ended = line?.ended ?? '';
  const edited = checkout.distance(row, checkout.uncommitted);
  if (edited !== undefined)
    return { urgency: 'uncommitted', distance: edited, ended, reason: 'its paths have uncommitted changes' };
  const unproven = (reason: string): Standing => ({ urgency: 'unproven', distance: 0, ended, reason });
  if (line === undefined) return unproven('it has never run');
  if (line.result === 'failed') return unproven(`it failed on ${line.commit}`);
  if (line.commit.endsWith('+')) return unproven('it passed with uncommitted changes');
  const changed = checkout.changedSince(line.commit);
  if (changed === undefined) return unproven(`it passed on ${line.commit}, which this clone does not have`);
  const distance = checkout.distance(row, changed);
  return distance === undefined
    ? { urgency: 'passed', distance: 0, ended, reason: `it passed at ${ended}` }
    : { urgency: 'changed', distance, ended, reason: `its paths have changed since ${line.commit}` };
}
