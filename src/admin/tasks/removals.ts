import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { LogEnd } from '../../broker/operators/log-ends.ts';
import type { QueueStatistics } from '../../broker/operators/queue-statistics.ts';
import {
  boundOf,
  NOT_SHOWN,
  parseShown,
  type QueueToClear,
  type ShownQueues,
  shownText,
} from '../../broker/operators/shown-queues.ts';
import type { Result } from '../../broker/port/broker.ts';
import { moreThanShown } from '../../broker/port/broker-error.ts';
import { type ExchangeRecord, homeKey, locationsOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import { delayQueue } from '../../broker/topology/delay-queues.ts';
import type { ContentsDryRun, QueuesDryRun } from '../../http-api/services.ts';
import type { QueueId } from '../../lib/ids.ts';
import { failed, succeeded } from '../../lib/result.ts';
import type { ClearingKind } from '../../service-definitions/requests/clearing-request.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { definitionIn, ownQueuesIn, type RemoteQueues } from '../../service-definitions/shovel/own-queue.ts';
import type { LeftDeadLetters } from '../messages/left-dead-letters.ts';
import { type AskingDependencies, queryLeader } from '../messages/query-leader.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';
import { readLogEnds } from './log-ends.ts';

export interface RemovalsDependencies extends AskingDependencies {
  readonly gateway: Pick<ClusterGateway, 'topology' | 'parameters' | 'version'>;
  readonly queries: Pick<ClusterQueries, 'ask' | 'shards' | 'lineage'>;
  readonly count: (queues: readonly QueueId[]) => Promise<ReadonlyMap<QueueId, QueueStatistics>>;
  readonly remoteQueues: Pick<RemoteQueues, 'count'>;
  readonly leftDeadLetters: Pick<LeftDeadLetters, 'count'>;
}

/** A virtual host, or one of its exchanges or shovels. */
export interface Container {
  readonly vhost: string;
  readonly exchange?: ExchangeRecord;
  /** The name of a shovel, whose messages are in the queue that it has created for its source exchange. */
  readonly shovel?: string;
  /** Only the dead letters that the deleted queues of the virtual host have left. */
  readonly isLeft?: true;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

/** Counts the messages that a purge or the deletion of an object would remove, and holds the request to that; see `shown-queues.ts`. */
export class Removals {
  readonly #deps: RemovalsDependencies;

  constructor(deps: RemovalsDependencies) {
    this.#deps = deps;
  }

  async ofQueues(kind: ClearingKind, queues: readonly QueueRecord[]): Promise<Result<Omit<QueuesDryRun, 'missing'>>> {
    const lineage = this.#deps.queries.lineage();
    // The entries are read before the counts, so each message that they cover is counted.
    const entries: Record<string, number> = {};
    for (const [key, location] of new Map(queues.flatMap(locationsOf).map(location => [homeKey(location), location]))) {
      const summary = await queryLeader(this.#deps, 'queue-mark', { ...location, isPart: true }, {});
      if (!summary.ok) return summary;
      entries[key] = summary.value.entry;
    }
    const counted = await this.#count(queues);
    if (!counted.ok) return counted;
    const rows = counted.value.map(({ ready, resting, unacked }, i) => ({
      name: queues[i]!.name,
      messages: ready + resting + (kind === 'delete-queues' ? unacked : 0),
      running: unacked,
    }));
    const counts = Object.fromEntries(rows.map(({ messages }, i) => [queues[i]!.id, messages]));
    const shown = shownText({ entries, counts }, lineage);
    return succeeded({ messages: sum(Object.values(counts)), queues: rows, shown });
  }

  logEnds(queues: readonly QueueRecord[]): Promise<Result<LogEnd[]>> {
    return readLogEnds(this.#deps, queues);
  }

  parse(shown: string | undefined): Result<ShownQueues> | undefined {
    return shown === undefined ? undefined : parseShown(shown, this.#deps.queries.lineage());
  }

  /** Returns what `purgeAsShown` and `deleteAsShown` need besides a session. */
  toClear(queue: QueueRecord, shown: string | undefined): Result<Omit<QueueToClear, 'session'>> {
    const parsed = this.parse(shown);
    const bound = parsed?.ok ? boundOf(parsed.value, queue) : parsed;
    if (bound?.ok === false) return bound;
    const summarize = () => queryLeader(this.#deps, 'queue-mark', queue, {});
    return succeeded({ name: queue.name, bound: bound?.value, version: this.#deps.gateway.version, summarize });
  }

  /** Counts the messages of the queues, their waiting dead letters, and the messages that exchanges delay. */
  async ofContainer(container: Container): Promise<Result<ContentsDryRun>> {
    const { gateway, queries } = this.#deps;
    const { topology } = gateway;
    const { vhost } = container;
    const { queues, exchanges } = this.#contentsOf(container);
    const counted = await this.#count(queues);
    if (!counted.ok) return counted;
    let messages = sum(counted.value.map(one => one.ready + one.resting + one.unacked + one.deadLetters));
    for (const record of exchanges) {
      if (!topology.exchange(vhost, record.name)?.delays) continue;
      for (const shard of queries.shards()) {
        const summary = await queryLeader(this.#deps, 'queue-mark', { ...delayQueue(record, shard), isPart: true }, {});
        if (!summary.ok) return summary;
        messages += summary.value.ready + summary.value.delayed + (summary.value.deadLetters ?? 0);
      }
    }
    const others = await this.#outsideOfQueues(container);
    if (!others.ok) return others;
    messages += others.value;
    return succeeded({ messages, shown: String(messages) });
  }

  /** Counts the dead letters of a virtual host's deleted queues, or the messages in a shovel's queue on another broker. */
  async #outsideOfQueues({ vhost, exchange, shovel: name }: Container): Promise<Result<number>> {
    const { gateway, leftDeadLetters, remoteQueues } = this.#deps;
    if (exchange !== undefined) return succeeded(0);
    if (name === undefined) return leftDeadLetters.count(vhost);
    const stored = gateway.parameters.get({ vhost, component: SHOVEL, name });
    const definition = stored && definitionIn(stored.value);
    return succeeded(definition === undefined ? 0 : await remoteQueues.count({ vhost, name }, definition));
  }

  /** Fails if the container has more messages than its dry run has shown. */
  async checkContainer(container: Container, shown: string | undefined): Promise<Result<void>> {
    if (shown === undefined) return succeeded(undefined);
    if (!/^\d{1,15}$/.test(shown)) return NOT_SHOWN;
    const now = await this.ofContainer(container);
    if (!now.ok) return now;
    const { messages } = now.value;
    if (messages <= Number(shown)) return succeeded(undefined);
    const { what } = this.#contentsOf(container);
    return failed(moreThanShown(`${what} now has ${messages} to delete instead of ${shown}`));
  }

  #contentsOf({ vhost, exchange, shovel: name, isLeft }: Container) {
    const { topology, parameters } = this.#deps.gateway;
    if (exchange !== undefined) return { what: `exchange '${exchange.name}'`, queues: [], exchanges: [exchange] };
    if (isLeft) return { what: 'the list of dead letters', queues: [], exchanges: [] };
    if (name === undefined)
      return { what: `virtual host '${vhost}'`, queues: topology.queues(vhost), exchanges: topology.exchanges(vhost) };
    const stored = parameters.get({ vhost, component: SHOVEL, name });
    const own = stored ? ownQueuesIn({ vhost, name }, stored.value) : [];
    return {
      what: `shovel '${name}'`,
      queues: [...new Set(own.flatMap(one => topology.queue(one.vhost, one.name) ?? []))],
      exchanges: [],
    };
  }

  /** Returns the numbers in the order of the queues. A queue that was deleted meanwhile has no messages. */
  async #count(queues: readonly QueueRecord[]): Promise<Result<Counted[]>> {
    const counts = await this.#deps.count(queues.map(({ id }) => id));
    const silent = queues.find(({ id }) => !counts.has(id) && this.#deps.gateway.topology.queueById(id) !== undefined);
    if (silent === undefined) return succeeded(queues.map(({ id }) => counts.get(id) ?? NOTHING));
    return failed({ code: 'unavailable', text: `no answer from the leader of '${silent.name}'` });
  }
}

const NOTHING = { ready: 0, resting: 0, unacked: 0, deadLetters: 0 };
type Counted = typeof NOTHING;
