import { expressionOf } from '../../lib/name-filter.ts';
import { href } from '../../lib/route.ts';
import { mayWritePolicies, useUser } from '../../lib/user.ts';

/** The filter of a list as the pattern of a policy. */
const patternOf = (filter: string): string => expressionOf(filter) ?? escaped(filter);

/** Operators read the pattern, and `RegExp.escape` would write `jobs` as `\x6aobs`. */
const escaped = (name: string): string => name.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');

/** The pattern that only these names match. */
export const patternOfNames = (names: readonly string[]): string => `^(${names.map(escaped).join('|')})$`;

interface LimitProps {
  readonly filter: string;
  /** A policy applies to one virtual host. */
  readonly vhost: string | undefined;
}

/** Opens a new policy that limits the length of all filtered queues. */
export function LimitLink({ filter, vhost }: LimitProps) {
  if (!mayWritePolicies(useUser()) || filter === '') return null;
  return (
    <a class="button" href={href(['policies'], { limit: patternOf(filter), limit_in: vhost })}>
      Limit these…
    </a>
  );
}
