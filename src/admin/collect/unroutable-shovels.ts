import { type FoundProblem, formatCount } from '../../broker/operators/problem.ts';
import type { ShovelRow } from '../../broker/operators/shovel-row.ts';
import { UNROUTABLE_FIELD } from '../../service-definitions/shovel/definition.ts';

/** A shovel that holds messages which no queue takes. */
type UnroutableShovel = Pick<ShovelRow, 'vhost' | 'name'> & NonNullable<ShovelRow['unroutable']>;

export const unroutableShovels = (shovels: readonly ShovelRow[]): UnroutableShovel[] =>
  shovels.flatMap(({ vhost, name, unroutable }) => (unroutable === undefined ? [] : [{ vhost, name, ...unroutable }]));

/** It is a warning, because other messages may still pass. When none do, the shovel is also reported as stalled work. */
export function unroutableProblem({ vhost, name, keys, keyCount }: UnroutableShovel): FoundProblem {
  const more = keyCount > keys.length ? ` and ${formatCount(keyCount - keys.length)} more` : '';
  const named = `routing ${keyCount === 1 ? 'key' : 'keys'} '${keys.join("', '")}'${more}`;
  return {
    level: 'warning',
    text: `shovel ${name} is blocked by unroutable messages with ${named}; it stops when they fill its prefetch`,
    next: `bind a queue for them at the destination, or set "${UNROUTABLE_FIELD}": "drop" in the shovel to drop them`,
    about: { kind: 'shovel', vhost, name },
  };
}
