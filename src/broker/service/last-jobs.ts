/**
 * A connection that ends returns its unacknowledged messages, so each running job would run again. Therefore a node that stops delivers no
 * more jobs, and closes a worker's connection when its last job has ended. The worker then continues at another node.
 *
 * - A worker is a connection that takes messages from a queue for which `isAwaited` holds, and acknowledges them.
 * - Jobs with a gRPC lease survive their connection, so the node does not wait for them while other nodes can renew the lease.
 * - A job may wait for a reply, so its connection still gets the messages of the `ReplyQueues` of the node's clients. At the only node, all
 *   connections get them, because the consumer of the replies cannot go elsewhere.
 * - Workers stay connected if one could lose a non-durable queue by leaving early (`local-queues.ts`). A webhook stops by itself.
 * - Other connections stay until the end, because a job may publish through them.
 */

import type { RunningJobs } from '../session/consuming/awaited-jobs.ts';
import { connectionName } from '../session/listing/client-listing.ts';
import type { AwaitedWorker } from '../session/listing/node-stop.ts';
import type { Connection } from './connection.ts';

/** The time for which a worker stays after its last job, because it may publish right after the acknowledgement. */
export const AFTER_LAST_JOB_MS = 100;

/** The time for which a result of `mustStay` is used. */
const STAY_CHECK_MS = 500;

/** The workers of a node that stops. */
export class LastJobs {
  readonly #connections: () => Iterable<Connection>;
  /** `jobs`: the most that the worker had. `idleSinceMs` is undefined while it has one. */
  readonly #workers = new WeakMap<Connection, { readonly jobs: number; readonly idleSinceMs: number | undefined }>();
  readonly #mustStay: () => Promise<boolean>;
  #stay: { readonly result: Promise<boolean>; readonly untilMs: number } | undefined;

  constructor(connections: () => Iterable<Connection>, mustStay: () => Promise<boolean>) {
    this.#connections = connections;
    this.#mustStay = mustStay;
  }

  /** Must be called regularly. Returns the workers with jobs, the most jobs first. With `mayClose`, the others are sent to other nodes. */
  check(nowMs: number, mayClose: boolean): AwaitedWorker[] {
    const all = new Map(Array.from(this.#connections(), connection => [connection, connection.runningJobs()]));
    holdBackJobs(all, mayClose);
    const awaited: AwaitedWorker[] = [];
    for (const [connection, running] of all) {
      if (running.length === 0 && !this.#workers.has(connection)) continue;
      const jobs = running.reduce((sum, { count }) => sum + count, 0);
      const before = this.#workers.get(connection);
      const most = Math.max(jobs, before?.jobs ?? 0);
      const idleSinceMs = jobs > 0 ? undefined : (before?.idleSinceMs ?? nowMs);
      this.#workers.set(connection, { jobs: most, idleSinceMs });
      if (idleSinceMs === undefined) {
        const row = connection.row();
        const { clientName, user } = row;
        const own = connection.isInternal && { kind: 'webhook' as const };
        const queue = running.find(({ count }) => count > 0)!.queue.name;
        awaited.push({ connection: connectionName(row), clientName, user, queue, jobs, ended: most - jobs, ...own });
      } else if (mayClose && nowMs >= idleSinceMs + AFTER_LAST_JOB_MS) void this.#sendAway(connection, nowMs);
    }
    return awaited.sort((a, b) => b.jobs - a.jobs);
  }

  async #sendAway(worker: Connection, nowMs: number): Promise<void> {
    if (this.#stay === undefined || nowMs >= this.#stay.untilMs)
      this.#stay = { result: this.#mustStay(), untilMs: nowMs + STAY_CHECK_MS };
    if (!(await this.#stay.result)) await worker.sendAway();
  }
}

/** Replies stop with the last job that is no reply itself, or a steady flow of them would keep the node until its deadline. */
function holdBackJobs(all: ReadonlyMap<Connection, readonly RunningJobs[]>, mayClose: boolean): void {
  const byVhost = new Map<string, Set<string>>();
  for (const { request, replyQueues } of all.keys())
    for (const name of replyQueues.names())
      byVhost.getOrInsertComputed(request.vhost, () => new Set<string>()).add(name);
  const mayAsk = ({ queue, count }: RunningJobs): boolean => count > 0 && !byVhost.get(queue.vhost)?.has(queue.name);
  const areForAll = !mayClose && [...all.values()].some(running => running.some(mayAsk));
  for (const [connection, running] of all)
    connection.holdBackJobs(areForAll || running.some(mayAsk) ? byVhost.get(connection.request.vhost) : undefined);
}
