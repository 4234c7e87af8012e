import type { NameInVhost } from '../../../../src/http-api/common.ts';
import { addedCounts, type BulkOperation, type Counts, leftTexts, STAYS } from '../../../../src/http-api/dry-runs.ts';
import type { TakenJob } from '../../../../src/http-api/services.ts';
import { api, at } from '../../lib/api.ts';
import { count } from '../../lib/format.ts';
import { type Look, useLook } from '../../parts/bounded.tsx';
import { Warnings } from '../../parts/small.tsx';

/** The maximum number of jobs that a dry run lists. A bulk operation accepts at most this many queue positions in one request. */
const POSITIONS_MAX = 1_000;
export const EXAMPLES = 3;

/** The result of a dry run so far. The broker answers in pages, and `isAll` is true once the last page has arrived. */
export interface DryRun {
  readonly operation: Exclude<BulkOperation, 'replay'>;
  readonly counts: Counts;
  /** The first jobs that the operation would affect, at most `POSITIONS_MAX`. */
  readonly jobs: readonly TakenJob[];
  readonly isAll: boolean;
  /** The `shown` of the last queue. */
  readonly shown: string;
}

/** A queue, and the fields of the request that choose among its jobs. */
export interface Asked extends NameInVhost {
  readonly order: object;
}

/** A filter that every message matches. The node refuses a deletion without a filter. */
export const EVERYTHING = { key: '#' };

/** A dry run as far as it has come, with the means to repeat it. */
export type Tried = DryRun & { readonly look: Look<DryRun> };

/**
 * Asks the broker which jobs a bulk operation would affect, without changing any. `order` is the operation's request body, such as its
 * filter. No request is sent while `order` is undefined.
 */
export const useDryRun = ({ vhost, name }: NameInVhost, operation: DryRun['operation'], order: object | undefined) =>
  useDryRuns(operation, order && [{ vhost, name, order }]);

/** Like `useDryRun`, for several queues together. */
export function useDryRuns(operation: DryRun['operation'], queues: readonly Asked[] | undefined): Tried {
  const nothing: DryRun = { operation, counts: { messages: 0 }, jobs: [], isAll: false, shown: '' };
  const isTyped = queues?.some(({ order }) => Object(order).to !== undefined);
  const look = useLook<DryRun>(
    queues,
    async (signal, tell) => {
      let run = nothing;
      for (const { vhost, name, order } of queues!) {
        const path = at('warren/queues/:vhost/:queue/dry-run', vhost, name);
        let next: { readonly after?: string | undefined; readonly shown?: string } = {};
        do {
          const list = POSITIONS_MAX - run.jobs.length;
          const page = await api('POST', path, { ...order, operation, list, ...next }, signal);
          const { shown = page.shown } = next;
          next = { after: page.next, shown };
          run = { ...run, counts: addedCounts(run.counts, page), jobs: [...run.jobs, ...(page.jobs ?? [])], shown };
          tell(run);
        } while (next.after !== undefined);
      }
      return { ...run, isAll: true };
    },
    isTyped,
  );
  return { ...(look.answer ?? look.soFar ?? nothing), look };
}

/** Turns the dry run of a deletion into that of an action which also takes running jobs: a cancellation, or the deletion of a queue. */
export function withRunning(run: Tried): Tried {
  const { messages, states, stays: { [STAYS.running]: running, ...stays } = {} } = run.counts;
  if (!running) return run;
  return { ...run, counts: { ...run.counts, messages: messages + running, states: { running, ...states }, stays } };
}

/** The fields with which a task takes at most `wanted` jobs, and none that has arrived since the dry run. */
export const boundOf = ({ counts, shown }: DryRun, wanted = counts.messages) => ({
  shown,
  count: Math.min(counts.messages, wanted),
});

/**
 * Returns the queue positions of the jobs that a dry run has found, or undefined if the dry run has not listed all of them. An operation
 * that is given these positions affects exactly the previewed jobs, and no job that has arrived since.
 */
export const positionsOf = ({ counts, jobs, isAll }: DryRun): readonly string[] | undefined =>
  isAll && jobs.length === counts.messages ? jobs.map(({ position }) => position) : undefined;

/** A `<dt>` and `<dd>` pair that lists the first few jobs as examples. `total` is the number of all affected jobs. */
export const Examples = ({ of, total }: { readonly of: readonly Omit<TakenJob, 'state'>[]; readonly total: number }) =>
  of.length === 0 ? null : (
    <>
      <dt>{total > Math.min(of.length, EXAMPLES) ? 'Such as' : 'Namely'}</dt>
      <dd>
        <ul class="examples">
          {of.slice(0, EXAMPLES).map(({ position, id, name }, i) => (
            <li key={i}>
              {name !== undefined && <bdi>{name} </bdi>}
              <code>{id ?? `at position ${position}`}</code>
            </li>
          ))}
        </ul>
      </dd>
    </>
  );

/** Replaces the advice that is meant for the command line. */
const withoutCommand = (text: string): string => text.replace(STAYS.running, 'with a consumer');

interface ResultProps {
  readonly of: Tried;
  readonly from: string;
  /** A description of the operation's filter, to show to the user. */
  readonly matching?: string | undefined;
}

/** Shows the result of a dry run: how many jobs the operation would affect, by state, and how many it would skip. */
export function DryRunResult({ of: { operation, counts, jobs, isAll, look }, from, matching }: ResultProps) {
  const states = Object.entries(counts.states ?? {}).map(([state, number]) => `${count(number)} ${state}`);
  const isCounting = !isAll && look.problem === undefined;
  return (
    <>
      <dl class="source" aria-live="polite">
        <dt>From</dt>
        <dd>{from}</dd>
        {matching && (
          <>
            <dt>Matching</dt>
            <dd>{matching}</dd>
          </>
        )}
        <dt>Dry run</dt>
        <dd>
          <b>{states.join(', ') || (isAll ? 'none' : '')}</b>
          {isCounting && (states.length > 0 ? ' so far…' : 'counting…')}
        </dd>
        <Examples of={jobs} total={counts.messages} />
      </dl>
      <Warnings of={[...(counts.warnings ?? []), ...leftTexts(operation, counts).map(withoutCommand)]} />
    </>
  );
}
