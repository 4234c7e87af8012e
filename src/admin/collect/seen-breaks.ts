import { type CountedBreak, keyOfBreak } from '../../broker/gateway/seen-breaks.ts';
import { type FoundProblem, formatCount, listText } from '../../broker/operators/problem.ts';
import { mergeByKey } from '../../lib/maps.ts';

/** A user, or the queues of one virtual host. */
interface JoinedBreak extends CountedBreak {
  readonly names: readonly string[];
}

/** Joins the reports of all nodes. */
export const joinedBreaks = (found: readonly CountedBreak[]): JoinedBreak[] =>
  mergeByKey(
    found.map((one): JoinedBreak => ({ ...one, names: [one.name] })),
    one => keyOfBreak(one.vhost === undefined ? one : { ...one, name: '' }),
    (a, b) => ({ ...a, count: a.count + b.count, names: [...new Set([...a.names, ...b.names])] }),
  );

export function seenBreakProblem({ kind, name, names, vhost, reason, count }: JoinedBreak): FoundProblem {
  const refused = (what: string) =>
    `upgraded nodes have refused ${formatCount(count)} ${what}${count === 1 ? '' : 's'} of user ${name}`;
  const ofUser = { level: 'warning', about: { kind: 'user', name } } as const;
  switch (kind) {
    case 'remote-login':
      return {
        ...ofUser,
        text: `${refused('login')} through a proxy or from a page of another site, which are no longer local`,
        next: 'give these clients a user of their own; see docs/operate/access.md#the-first-administrator',
      };
    case 'strict-request':
      return {
        ...ofUser,
        text: `${refused('HTTP request')} with input that release 1.1.0 ignored or replaced; last reason: ${reason}`,
        next: 'correct the program that sends these requests',
      };
    case 'keyed-job':
      return {
        level: 'note',
        text: `${listText('queue', names, vhost!)}: when the upgrade is finished, a job with a key gets an id of its own`,
        next: 'if a handler takes the key from the id, let it read job.key, the HTTP header webhook-key or the header x-warren-key first',
        about: { kind: 'queue', vhost: vhost!, name },
      };
  }
}
