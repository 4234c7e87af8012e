import {
  addedCounts,
  type BulkOperation,
  type Counts,
  filterTexts,
  leftTexts,
  replayWarnings,
  STAYS,
  statesText,
  stayTexts,
} from '../../http-api/dry-runs.ts';
import { at, type PathTo } from '../../http-api/paths.ts';
import type { Task } from '../../http-api/services.ts';
import { assert } from '../../lib/assert.ts';
import type { AdminClient } from './admin-client.ts';
import type { Given } from './arguments.ts';
import { complain, EXIT_OK, inform, print } from './command.ts';
import { countDown, mayAsk } from './question.ts';
import type { Flags } from './request-fields.ts';
import { numbered, reportTask, startTask } from './task-end.ts';
import { localTimeText } from './time-flag.ts';
import { vhostIn } from './vhost-option.ts';

/** The options that control the preview of a bulk operation, such as `messages delete`. The preview shows how many jobs are affected. */

export const LOOK_FLAGS: Flags = [
  { name: 'dry-run', help: 'only show the filter as it is understood, and count the jobs by state' },
  { name: 'yes', help: 'in a terminal, start at once, without a countdown' },
];

const DID = { delete: 'deleted', redrive: 'moved', move: 'moved', retry: 'retried', replay: 'replayed' } as const;

type Fields = Readonly<Record<string, unknown>>;

export interface BulkCommand {
  readonly operation: BulkOperation;
  readonly path: PathTo<'POST', Task>;
  readonly request: Fields;
  /** The hint that is printed if the operation finds no matching message. */
  readonly ifNone?: string | undefined;
  /** Gets the result of the dry run, if there is one. Throws if the operation must not start. */
  readonly check?: (counts: Counts) => Promise<void>;
}

/** Runs a bulk operation, or only its dry run, on the queue that the first argument of the command names. Returns the exit code. */
export async function runBulk(client: AdminClient, given: Given, command: BulkCommand): Promise<number> {
  const { flags } = given;
  const { operation, path, ifNone } = command;
  const [isDry, isWatched] = [flags.has('dry-run'), mayAsk(flags)];
  // A replay always begins with a dry run, even in a script, so that the command can report which jobs it skips.
  const counts = isDry || isWatched || operation === 'replay' ? await lookAt(client, given, command) : undefined;
  const isShown = counts !== undefined && (isDry || (isWatched && counts.messages > 1));
  if (counts !== undefined && (isShown || operation === 'replay')) show(operation, counts, isShown);
  if (isDry) {
    const { messages, states } = counts!;
    print(
      flags.has('json') ? `${JSON.stringify({ messages, states })}\n` : `would ${operation} ${numbered(messages)}\n`,
    );
    return EXIT_OK;
  }
  if (counts !== undefined) await command.check?.(counts);
  if (isShown) await countDown(`${operation} ${numbered(counts.messages, 'job')}`);
  const task = await startTask(client, path, asShown(command.request, counts, operation));
  return reportTask(client, task, flags, DID[operation], { ifNone });
}

function show(operation: BulkOperation, counts: Counts, withFilter: boolean): void {
  const { filter, warnings = [] } = counts;
  const conditions = filter && filterTexts(filter, localTimeText, operation === 'delete');
  if (withFilter && conditions) inform(`filter: ${conditions.join('; ') || 'none'}`);
  if (statesText(counts) !== '') inform(`by state: ${statesText(counts)}`);
  // Skipped messages are listed only in the full preview (`withFilter`), because the operation itself reports them when it ends.
  // The exception are the jobs that a replay skips for their state.
  const left = withFilter
    ? leftTexts(operation, counts)
    : stayTexts({ [STAYS.risky]: counts.stays?.[STAYS.risky] ?? 0 });
  for (const text of [...warnings, ...(operation === 'replay' ? replayWarnings(counts) : []), ...left]) complain(text);
}

/** Runs the dry run page by page, and returns the totals. */
async function lookAt(client: AdminClient, given: Given, command: BulkCommand): Promise<Counts> {
  const { operation, request } = command;
  const vhostAndQueue = [vhostIn(given.flags), given.positionals[0]!] as const;
  let [counts, after]: [Counts, (string | number | undefined)?] = [{ messages: 0 }];
  do {
    const count = typeof request.count === 'number' ? request.count - counts.messages : undefined;
    const page: Fields = { ...withFixedTimes(request, counts), shown: counts.shown, after };
    const response =
      operation === 'replay'
        ? await client.api('POST', at('warren/queues/:vhost/:queue/replay', ...vhostAndQueue), {
            ...page,
            dry_run: true,
            details: true,
          })
        : await client.api('POST', at('warren/queues/:vhost/:queue/dry-run', ...vhostAndQueue), {
            ...page,
            operation,
            count,
          });
    assert('messages' in response, 'a dry run has started a replay');
    counts = addedCounts(counts, response);
    after = response.next;
  } while (after !== undefined);
  return counts;
}

/** Returns the request that takes no more than the dry run has counted. A replay is bounded by offsets, and has no count. */
function asShown(request: Fields, counts: Counts | undefined, operation: BulkOperation): Fields {
  if (counts?.shown === undefined) return withFixedTimes(request, counts);
  const count = operation === 'replay' ? undefined : counts.messages;
  return { ...withFixedTimes(request, counts), shown: counts.shown, count };
}

/**
 * Returns the request with relative ages, such as `older_than`, replaced by the absolute times that the dry run has used. Otherwise the
 * operation could match other messages than the preview has shown, because time has passed.
 */
function withFixedTimes(request: Fields, { filter }: Pick<Counts, 'filter'> = {}): Fields {
  if (filter === undefined) return request;
  // A very large age gives a negative time (before 1970), which the API refuses, so the time is raised to 0.
  const [since, until] = [filter.after, filter.before].map(ms => ms && Math.max(0, ms));
  return { ...request, older_than: undefined, newer_than: undefined, since, until };
}
