import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { deadLetterQueues } from '../../broker/operators/dead-letter-queues.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { Clock } from '../../lib/clock.ts';
import type { QueueId } from '../../lib/ids.ts';
import { ERROR_SUFFIX } from '../../message/masstransit.ts';
import { CachedResponse } from '../lists/cached-response.ts';

export interface DeadLetterRoutesDependencies {
  readonly gateway: Pick<ClusterGateway, 'topology' | 'settings' | 'router'>;
  readonly nextTurn: () => Promise<void>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

type DeadLetterTarget = NonNullable<
  ReturnType<DeadLetterRoutesDependencies['gateway']['settings']['of']>['deadLetter']
>;

interface Routes {
  /** For each queue, the queues that send their dead letters to it. Several queues may share a list. */
  readonly sources: ReadonlyMap<QueueRecord, readonly (readonly QueueRecord[])[]>;
  /** Queues that send dead letters to others. */
  readonly givesOn: ReadonlySet<QueueId>;
}

/** The number of steps between two pauses for other work of the event loop (R10). */
const STEPS_PER_TURN = 500;

/** Finds the queues to which other queues send their dead letters. */
export class DeadLetterRoutes {
  readonly #deps: DeadLetterRoutesDependencies;
  readonly #routes: CachedResponse<Routes>;

  constructor(deps: DeadLetterRoutesDependencies) {
    this.#deps = deps;
    this.#routes = new CachedResponse(deps.clock, () => this.#find());
  }

  ways(): Promise<Routes> {
    return this.#routes.get();
  }

  /** Returns at most `max` names of other queues that send their dead letters to one of these, and their total number. */
  async sourcesOf(
    queues: readonly QueueRecord[],
    max: number,
  ): Promise<{ readonly names: readonly string[]; readonly count: number }> {
    const { sources } = await this.ways();
    const own = new Set(queues.map(({ id }) => id));
    const found = new Map<QueueId, string>();
    for (const queue of queues) {
      for (const { id, name } of (sources.get(queue) ?? []).flat()) if (!own.has(id)) found.set(id, name);
    }
    return { names: [...found.values()].slice(0, max), count: found.size };
  }

  async #find(): Promise<Routes> {
    const { nextTurn } = this.#deps;
    const sources = new Map<QueueRecord, (readonly QueueRecord[])[]>();
    const givesOn = new Set<QueueId>();
    let steps = 0;
    for (const { queues, target } of await this.#givingQueues()) {
      if (++steps % STEPS_PER_TURN === 0) await nextTurn();
      const ends = deadLetterQueues(this.#deps.gateway, queues[0]!.vhost, target);
      for (const end of ends) sources.getOrInsertComputed(end, () => []).push(queues);
      for (const queue of queues) if (ends.some(({ id }) => id !== queue.id)) givesOn.add(queue.id);
    }
    const { topology } = this.#deps.gateway;
    for (const end of topology.queues()) {
      if (++steps % STEPS_PER_TURN === 0) await nextTurn();
      // MassTransit sends failed messages itself, through an exchange with the name of its error queue.
      if (!end.name.endsWith(ERROR_SUFFIX) || topology.exchange(end.vhost, end.name) === undefined) continue;
      const source = topology.queue(end.vhost, end.name.slice(0, -ERROR_SUFFIX.length));
      sources.getOrInsertComputed(end, () => []).push(source === undefined ? [] : [source]);
    }
    return { sources, givesOn };
  }

  /** Groups the queues with the same dead-letter target, because there may be thousands of them. */
  async #givingQueues(): Promise<Iterable<{ readonly queues: QueueRecord[]; readonly target: DeadLetterTarget }>> {
    const { gateway, nextTurn } = this.#deps;
    const found = new Map<string, { readonly queues: QueueRecord[]; readonly target: DeadLetterTarget }>();
    let steps = 0;
    for (const queue of gateway.topology.queues()) {
      if (++steps % STEPS_PER_TURN === 0) await nextTurn();
      const { deadLetter: target } = gateway.settings.of(queue);
      if (target === undefined) continue;
      const route = JSON.stringify([queue.vhost, target.exchange, target.routingKey]);
      found.getOrInsertComputed(route, () => ({ queues: [], target })).queues.push(queue);
    }
    return found.values();
  }
}
