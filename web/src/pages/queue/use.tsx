import type { NameInVhost } from '../../../../src/http-api/common.ts';
import type { Usage } from '../../../../src/http-api/queues.ts';
import { api, at } from '../../lib/api.ts';
import { plural } from '../../lib/format.ts';
import { type Look, useLook } from '../../parts/bounded.tsx';
import { DryRunResult, EVERYTHING, useDryRuns, withRunning } from './dry-run.tsx';

/** The maximum number of queues in one request. */
const PART_QUEUES_MAX = 5_000;
/** The maximum number of queues whose jobs are listed by state, because each needs requests of its own. */
const DETAILED_MAX = 100;

export type ClearingKind = 'purge' | 'delete';

/** Queues of one virtual host, with their dry run. */
interface Part {
  readonly vhost: string;
  readonly queues: readonly string[];
  readonly shown: string;
  /** The queues that lose messages. */
  readonly filled: readonly string[];
  /** Undefined for a purge, which leaves consumers and the sources of dead letters alone. */
  readonly use: Usage | undefined;
}

/** What a purge or a deletion of queues takes. */
interface Cleared {
  readonly kind: ClearingKind;
  readonly messages: number;
  readonly parts: readonly Part[];
}

const sumOf = ({ parts }: Cleared, field: 'consumers' | 'dead_letter_source_count'): number =>
  parts.reduce((sum, { use }) => sum + (use?.[field] ?? 0), 0);

export const isInUse = (cleared: Cleared): boolean =>
  cleared.messages + sumOf(cleared, 'consumers') + sumOf(cleared, 'dead_letter_source_count') > 0;

export const clearingPath = (kind: ClearingKind, vhost: string) =>
  kind === 'purge' ? at('warren/purge-queues/:vhost', vhost) : at('warren/delete-queues/:vhost', vhost);

export const useClearing = (kind: ClearingKind, all: readonly NameInVhost[]): Look<Cleared> =>
  useLook(all, async signal => {
    const parts: Part[] = [];
    let messages = 0;
    for (const [vhost, own] of Map.groupBy(all, queue => queue.vhost)) {
      for (let first = 0; first < own.length; first += PART_QUEUES_MAX) {
        const queues = own.slice(first, first + PART_QUEUES_MAX).map(({ name }) => name);
        const [dry, use] = await Promise.all([
          api('POST', `${clearingPath(kind, vhost)}/dry-run`, { queues }, signal),
          kind === 'delete' ? api('POST', at('warren/queue-use/:vhost', vhost), { queues }, signal) : undefined,
        ]);
        messages += dry.messages;
        const filled = dry.queues.filter(queue => queue.messages > 0).map(({ name }) => name);
        parts.push({ vhost, queues, shown: dry.shown, filled, use });
      }
    }
    return { kind, messages, parts };
  });

/** Lists the messages that the dry run has counted by their states. */
function Details({ of: { kind, parts } }: { readonly of: Cleared }) {
  const filled = parts.flatMap(({ vhost, shown, filled }) =>
    filled.map(name => ({ vhost, name, order: { ...EVERYTHING, shown } })),
  );
  const asked = filled.slice(0, DETAILED_MAX);
  const dry = useDryRuns('delete', asked);
  // A stream or a queue that the user may not read has no details.
  if (dry.look.problem !== undefined) return null;
  const several = `${asked.length < filled.length ? 'the first ' : ''}${plural(asked.length, 'queue')}`;
  return (
    <DryRunResult of={kind === 'delete' ? withRunning(dry) : dry} from={asked.length > 1 ? several : asked[0]!.name} />
  );
}

export function Clearing({ of: { answer, problem } }: { readonly of: Look<Cleared> }) {
  if (answer === undefined) return problem === undefined ? <p class="waiting">Counting…</p> : null;
  const { kind, messages, parts } = answer;
  const consumers = sumOf(answer, 'consumers');
  const sources = parts.flatMap(({ use }) => use?.dead_letter_sources ?? []);
  const more = sumOf(answer, 'dead_letter_source_count') - sources.length;
  return (
    <>
      {!isInUse(answer) && <p>{kind === 'delete' ? 'No messages, no consumers.' : 'No messages.'}</p>}
      {messages > 0 && <Details of={answer} />}
      {messages > 0 && <p class="warning">{plural(messages, 'message')} will be deleted.</p>}
      {consumers > 0 && <p class="warning">{plural(consumers, 'consumer')} will be cancelled.</p>}
      {sources.length > 0 && (
        <p class="warning">
          This is the dead-letter queue of {sources.join(', ')}
          {more > 0 && ` and ${plural(more, 'more queue')}`}.
        </p>
      )}
    </>
  );
}
