import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { JsonObject } from '../../broker/policies/json-value.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import { checkNotStream } from '../../broker/topology/stream-requests.ts';
import { failed } from '../../lib/result.ts';
import { type ClearingKind, clearingRequest } from '../../service-definitions/requests/clearing-request.ts';
import type { TaskKey } from '../../service-definitions/task.ts';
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
  readonly #gateway: Pick<ClusterGateway, 'topology'>;
  readonly #tasks: TaskAdministration;

  constructor(gateway: Pick<ClusterGateway, 'topology'>, tasks: TaskAdministration) {
    this.#gateway = gateway;
    this.#tasks = tasks;
  }

  async start({ kind, vhost, queues: names, user }: ClearingOrder): Promise<Result<StartedClearing>> {
    const { topology } = this.#gateway;
    if (names.length > QUEUES_MAX)
      return invalid(`${names.length} queues are named; one bulk operation takes at most ${QUEUES_MAX}`);
    const queues = [...new Set(names)].flatMap(name => topology.queue(vhost, name) ?? []);
    const missing = [...new Set(names)].filter(name => topology.queue(vhost, name) === undefined);
    const [first] = queues;
    if (first === undefined)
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
    const request = clearingRequest(queues.map(({ id }) => id)) as unknown as JsonObject;
    const started = await this.#tasks.start(vhost, { kind, queue: first.name, user, total: queues.length, request });
    return started.ok ? { ok: true, value: { ...started.value, missing } } : started;
  }
}
