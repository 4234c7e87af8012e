import { type Checkout, filesIn } from './checkout.ts';
import { type Ledger, type Line, lineOf } from './ledger.ts';
import { CORE, type Form, type Row, wordsOf } from './row.ts';

export interface Choice {
  readonly row: Row;
  readonly form: Form;
  /** The form has not passed since the row's paths, or for a full form of the guarantee `CORE`, last changed. */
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
 * Without `wanted`, each row has the form that a release still needs, and also its other form if that has failed. That is the short form,
 * unless the row checks the guarantee and `CORE` has changed since the pass of its full form.
 */
export function choose(rows: readonly Row[], ledger: Ledger, checkout: Checkout, wanted?: Form): Choice[] {
  return rows
    .flatMap(row => {
      const failed = ledger.filter(line => line.row === row.name && line.result === 'failed').map(({ form }) => form);
      const standing = (form: Form): Standing =>
        standingOf(lineOf(ledger, row.name, form), checkout, 'its paths', files => checkout.distance(row, files));
      const ofCore = standingOf(lineOf(ledger, row.name, 'full'), checkout, 'the core', files =>
        wordsOf(CORE).some(path => filesIn(`${path}/*.ts`, files).length > 0) ? 0 : undefined,
      );
      const needsFull = wanted === undefined && row.release === 'full' && ofCore.urgency !== 'passed';
      const forms = new Set<Form>(wanted === undefined ? [...failed, needsFull ? 'full' : 'short'] : [wanted]);
      return [...forms].map(form => {
        if (needsFull && form === 'full') return { row, form, ...ofCore };
        // A pass of the full form also counts for the short one, but repairs no failure of it.
        const proofs: Form[] = failed.length === 0 ? [form, 'full'] : [form];
        return { row, form, ...proofs.map(standing).sort(byUrgency).at(-1)! };
      });
    })
    .sort(byUrgency)
    .map(({ row, form, urgency, reason }) => ({ row, form, isDue: urgency !== 'passed', reason }));
}

/** `distanceOf` returns undefined if none of the changed files is among those that `what` names. */
function standingOf(
  line: Line | undefined,
  checkout: Checkout,
  what: string,
  distanceOf: (changed: readonly string[]) => number | undefined,
): Standing {
  const ended = line?.ended ?? '';
  const edited = distanceOf(checkout.uncommitted);
  if (edited !== undefined)
    return { urgency: 'uncommitted', distance: edited, ended, reason: `there are uncommitted changes in ${what}` };
  const unproven = (reason: string): Standing => ({ urgency: 'unproven', distance: 0, ended, reason });
  if (line === undefined) return unproven('it has never run');
  if (line.result === 'failed') return unproven(`it failed on ${line.commit}`);
  if (line.commit.endsWith('+')) return unproven('it passed with uncommitted changes');
  const changed = checkout.changedSince(line.commit);
  if (changed === undefined) return unproven(`it passed on ${line.commit}, which this clone does not have`);
  const distance = distanceOf(changed);
  return distance === undefined
    ? { urgency: 'passed', distance: 0, ended, reason: `it passed at ${ended}` }
    : { urgency: 'changed', distance, ended, reason: `there are changes in ${what} since ${line.commit}` };
}
