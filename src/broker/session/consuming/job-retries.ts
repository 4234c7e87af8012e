import type { ConsumerId } from '../../../lib/ids.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { deathsByClients, failedIn } from '../../../message/death-headers.ts';
import { queueOfFailed } from '../../../message/failed-queue.ts';
import { encodedName, mayHaveHeader } from '../../../message/header-scan.ts';
import { decodeMessageBlock, propertiesStart } from '../../../message/message-block.ts';
import {
  hasUsedOwnAttempts,
  isSingleAttempt,
  type OwnRetries,
  ownRetriesOf,
  RETRY_HEADERS,
} from '../../../message/own-retries.ts';
import { decodeProperties } from '../../../message/properties.ts';
import { writeCommand } from '../../../queue/commands/command-table.ts';
import { failuresIn, isProbeIn } from '../../../queue/commands/limits.ts';
import type { QueueConfig } from '../../../queue/commands/queue-config.ts';
import { countsAsAttempt, hasFailed, pauseMsOf } from '../../../queue/rules/failing/retry-pause.ts';
import type { ClusterGateway, Home } from '../../gateway/gateway.ts';
import { type AskedEnd, type FailedJob, withSafeDefaults } from './safe-defaults.ts';
import { SETTLEMENTS } from './settlements.ts';

/**
 * A job can ask for its own attempts and delays in its headers, and a shard reads no headers. So the consumer's node reads them at each
 * delivery, and sends them to the shard before the client gets the job. That covers each path by which the job has come into its queue, and
 * jobs that earlier releases have stored. The shard then decides about each failure, also about a crash or an expired lease.
 *
 * If the node is lost before the shard has the values, the job can return with no attempt left. No node passes such a job to a client.
 */

const ATTEMPTS = encodedName(RETRY_HEADERS.attempts);
/** The beginning of the names of both headers for delays, without their lengths. */
const DELAYS = encodedName('x-warren-retry-').slice(1);

/** The attempts and delays of a job that this queue delivers. Undefined: it has none, or is a dead letter of another queue, which they were meant for. */
export function ownRetriesIn(content: Uint8Array, queue: string): OwnRetries | undefined {
  const start = propertiesStart(content);
  if (!mayHaveHeader(content, ATTEMPTS, start) && !mayHaveHeader(content, DELAYS, start)) return undefined;
  const headers = decodeProperties(decodeMessageBlock(content).properties)?.headers;
  const hasFailedElsewhere = deathsByClients(headers) > 0 && !failedIn(headers).includes(queue);
  if (hasFailedElsewhere || queueOfFailed(queue) !== undefined) return undefined;
  const own = ownRetriesOf(headers);
  return Object.values(own).some(value => value !== undefined) ? own : undefined;
}

/** Sends the values of a delivery to its shard. Returns false if the shard cannot take them before the upgrade is finished. */
export function sendOwnRetries(
  gateway: Pick<ClusterGateway, 'version'>,
  { home, consumer }: { readonly home: Home; readonly consumer: ConsumerId },
  number: number,
  retries: OwnRetries,
): boolean {
  if (gateway.version < VERSIONS.v2_0_0) return false;
  home.request(out => writeCommand(out, { kind: 'set-own-retries', consumer, number, retries }), undefined);
  return true;
}

/** Whether a delivery with this count is a probe whose failure costs no attempt. */
export const isFreeProbe = (count: number, own: OwnRetries | undefined): boolean =>
  isProbeIn(count) && !isSingleAttempt(own);

interface HeldJob extends FailedJob {
  readonly failures: number;
  readonly isProbe: boolean;
  readonly isKnownToShard: boolean;
}

const FIRST_ATTEMPT: HeldJob = { failures: 0, own: undefined, isProbe: false, isKnownToShard: true };

/** The unsettled deliveries of one consumer that have failed before, or have their own attempts or delays. */
export class HeldJobs {
  readonly #jobs = new Map<number, HeldJob>();

  add(number: number, count: number, own: OwnRetries | undefined, isKnownToShard: boolean): void {
    const failures = failuresIn(count);
    if (failures > 0 || own !== undefined)
      this.#jobs.set(number, { failures, own, isProbe: isFreeProbe(count, own), isKnownToShard });
  }

  /** Whether the shard can be sent the client's settlement as it is. If not, `endOf` decides for each delivery. */
  isPlain(first: number, last: number, { how, failure }: AskedEnd): boolean {
    if (how !== 'discard' && !hasFailed(SETTLEMENTS[how])) return true;
    return !failure?.safeDefaults && this.#between(first, last).every(number => this.#jobs.get(number)!.isKnownToShard);
  }

  endOf(config: QueueConfig, number: number, asked: AskedEnd, version: number): AskedEnd {
    const job = this.#jobs.get(number) ?? FIRST_ATTEMPT;
    const end = job.isKnownToShard ? asked : withOwnRetries(config, asked, job, number);
    return withSafeDefaults(config, end, job, number, version);
  }

  ended(first: number, last: number): void {
    if (this.#jobs.size > 0) for (const number of this.#between(first, last)) this.#jobs.delete(number);
  }

  #between(first: number, last: number): number[] {
    const candidates =
      last - first < this.#jobs.size
        ? Array.from({ length: last - first + 1 }, (_, i) => first + i)
        : this.#jobs.keys();
    return [...candidates].filter(number => number >= first && number <= last && this.#jobs.has(number));
  }
}

/** Until the upgrade from 1.1.0 is finished, the node applies the job's values itself, and sends the shard a rejection or a delay. */
function withOwnRetries(config: QueueConfig, asked: AskedEnd, { failures, own, isProbe }: HeldJob, seed: number) {
  const { how, failure } = asked;
  if (how === 'discard') return asked;
  const counts = countsAsAttempt(config, SETTLEMENTS[how]);
  const isLast = counts && !isProbe && hasUsedOwnAttempts(own, failures + 1);
  if (isLast && config.deadLetter !== undefined) return { how: 'discard', failure } satisfies AskedEnd;
  if (failure?.pauseMs || (own?.retryAfterMs ?? own?.retryMultiplier) === undefined) return asked;
  // A delay of 0 would stand for that of the queue.
  const pauseMs = Math.max(1, pauseMsOf(config, SETTLEMENTS[how], failures + Number(counts), seed, own));
  return { how: counts ? 'fail' : 'release', failure: { ...failure, pauseMs } } satisfies AskedEnd;
}
