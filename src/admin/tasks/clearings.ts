import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { boundOf, grown } from '../../broker/operators/shown-queues.ts';
import type { JsonObject } from '../../broker/policies/json-value.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { checkNotStream } from '../../broker/topology/stream-requests.ts';
import type { QueuesDryRun } from '../../http-api/services.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { VERSIONS } from '../../lib/versions.ts';
import {
  type ClearingKind,
  type ClearingRequest,
  clearingRequest,
} from '../../service-definitions/requests/clearing-request.ts';
import type { TaskKey } from '../../service-definitions/task.ts';
import type { Removals } from './removals.ts';
import type { TaskAdministration } from './task-administration.ts';

/** Queues to delete or purge. */
export interface ClearingOrder {
  readonly kind: ClearingKind;
  readonly vhost: string;
  readonly queues: readonly string[];
  readonly user: string;
}

/** The maximum number of queues in one task. All nodes store their ids as long as the task is listed. */
const QUEUES_MAX = 5_000;
/** The maximum number of names in an error. */
const NAMED_MAX = 20;

export interface StartedClearing extends TaskKey {
  /** Names of queues that do not exist. */
  readonly missing: string[];
}

/** Tasks that delete or purge many queues. */
export class Clearings {
  readonly #gateway: Pick<ClusterGateway, 'topology' | 'version'>;
  readonly #tasks: TaskAdministration;
  readonly #removals: Removals;

  constructor(gateway: Pick<ClusterGateway, 'topology' | 'version'>, tasks: TaskAdministration, removals: Removals) {
    this.#gateway = gateway;
    this.#tasks = tasks;
    this.#removals = removals;
  }

  async dryRun(order: ClearingOrder): Promise<Result<QueuesDryRun>> {
    const found = this.#find(order);
    if (!found.ok) return found;
    const counted = await this.#removals.ofQueues(order.kind, found.value.queues);
    return counted.ok ? succeeded({ ...counted.value, missing: found.value.missing }) : counted;
  }

  /** `given` is the `shown` of a dry run. */
  async start(order: ClearingOrder, given?: string): Promise<Result<StartedClearing>> {
    const { kind, vhost, user } = order;
    const found = this.#find(order);
    if (!found.ok) return found;
    const { queues, missing } = found.value;
    // This can wait for a leader, so the lineage of `given` is checked after it.
    const ends = await this.#removals.logEnds(given === undefined ? [] : queues);
    if (!ends.ok) return ends;
    const shown = this.#removals.parse(given);
    if (shown?.ok === false) return shown;
    const unshown = shown && queues.map(queue => boundOf(shown.value, queue)).find(bound => !bound.ok);
    if (unshown) return unshown;
    if (shown !== undefined && this.#gateway.version < VERSIONS.v2_0_0) {
      // A node of 1.1.0 may run the task, and ignores its bound.
      const now = await this.#removals.ofQueues(kind, queues);
      if (!now.ok) return now;
      for (const [i, { name, messages }] of now.value.queues.entries()) {
        const messagesMax = shown.value.counts[queues[i]!.id]!;
        if (messages > messagesMax) return grown(name, messages, { messagesMax });
      }
    }
    const ids = queues.map(({ id }) => id);
    const request: ClearingRequest = { ...clearingRequest(ids, shown?.value), logEnds: ends.value };
    const started = await this.#tasks.start(vhost, {
      kind,
      queue: queues[0]!.name,
      user,
      total: queues.length,
      request: request as unknown as JsonObject,
    });
    return started.ok ? succeeded({ ...started.value, missing }) : started;
  }

  /** Fails unless at least one of the queues exists. */
  #find({ kind, vhost, queues: names }: ClearingOrder): Result<{ queues: QueueRecord[]; missing: string[] }> {
    const { topology } = this.#gateway;
    if (names.length > QUEUES_MAX)
      return invalid(`${names.length} queues are named; one bulk operation takes at most ${QUEUES_MAX}`);
    const queues = [...new Set(names)].flatMap(name => topology.queue(vhost, name) ?? []);
    const missing = [...new Set(names)].filter(name => topology.queue(vhost, name) === undefined);
    if (queues.length === 0)
      return failed({
        code: 'invalid',
        text: `there is no queue ${names
          .slice(0, NAMED_MAX)
          .map(name => `'${name}'`)
          .join(', ')}`,
      });
    for (const queue of kind === 'purge-queues' ? queues : []) {
      const refused = checkNotStream(queue, 'purging');
      if (refused !== undefined) return failed(refused);
    }
    return succeeded({ queues, missing });
  }
}
