import type { JsonObject } from '../../../src/broker/policies/json-value.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import type { QueueRecord } from '../../../src/broker/records/topology-records.ts';
import { assert } from '../../../src/lib/assert.ts';
import type { FieldTable } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import type { RedriveRequest } from '../../../src/service-definitions/requests/redrive-request.ts';
import { orderTask, stopTask, type TaskEnd } from '../../../src/service-definitions/task.ts';
import type { TaskController } from '../../../src/services/task-controller.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { askAt, bodiesIn, endOfTask, PLACE, taskControllers } from './task-controllers.ts';

export const MESSAGES = 400;
export const BODIES = Array.from({ length: MESSAGES }, (_, i) => `${i}`);
/** Each has died in the queue `target`. */
const DIED = { 'x-first-death-queue': text('target') };

interface Options {
  readonly request?: Partial<RedriveRequest>;
  readonly settings?: FieldTable;
  /** Whether the queue has moved with half of the messages, so that it has two partitions. */
  readonly hasMoved?: boolean;
  /** Whether the second half of the messages arrives after the start of the task. All are delayed then. */
  readonly hasLateHalf?: boolean;
}

/** Moves the queue to another shard, without its messages (R33). */
async function leaveMessages(cluster: ShellCluster, { gateway }: ShellClient): Promise<void> {
  const queue = (): QueueRecord => gateway.topology.queue(DEFAULT_VHOST, 'parked')!;
  const { members } = cluster.leaderOf()!.cluster!;
  const refusal = await cluster.world.answer('the queue moves', members.queueMoves.relocate(queue().id));
  assert(refusal === undefined && queue().previous !== undefined, () => `the queue has not moved: ${refusal}`);
}

async function lastEntry(cluster: ShellCluster, client: ShellClient): Promise<number> {
  await cluster.world.until('all are parked', () => client.unanswered === 0);
  const queue = client.gateway.topology.queue(DEFAULT_VHOST, 'parked')!;
  return (await client.answer('the mark', askAt(cluster, 'node-0')('queue-mark', queue, {})))!.entry;
}

/** A queue has messages in two shards, and the node that moves them to another queue is lost. Returns the fault, if there was one. */
export async function loseRedriver(seed: number): Promise<string | undefined> {
  try {
    const redriven = await Redriven.begin(seed, { hasMoved: true });
    const { moved, left } = await redriven.loseWorker(seed % 2 === 0);
    const found = new Set([...moved, ...left]);
    const [lost, doubled] = [MESSAGES - found.size, moved.length + left.length - found.size];
    return lost + doubled === 0 ? undefined : `${lost} messages are lost, and ${doubled} are in two queues`;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Three nodes that work on tasks, as `node.ts` has it, and a queue whose messages go to another one. */
export class Redriven {
  readonly cluster: ShellCluster;
  readonly controllers: ReadonlyMap<string, TaskController>;

  private constructor(cluster: ShellCluster) {
    this.cluster = cluster;
    this.controllers = taskControllers(cluster);
  }

  static async begin(seed: number, options: Options = {}): Promise<Redriven> {
    const { request = {}, settings = table({}), hasMoved, hasLateHalf } = options;
    const cluster = await ShellCluster.formed({ seed });
    const client = await cluster.client('node-0');
    for (const name of ['parked', 'target']) await client.declare(name, { arguments: settings });
    const later = {
      type: 'int64',
      value: BigInt(Math.round(cluster.node('node-0').clock.wallMs()) + 3_600_000),
    } as const;
    const headers = table({ ...DIED, ...(hasLateHalf && { 'x-opt-delivery-time': later }) });
    const properties = encodeProperties({ headers });
    let through = Number.MAX_SAFE_INTEGER;
    for (const [i, body] of BODIES.entries()) {
      if (hasLateHalf && i === MESSAGES / 2) through = await lastEntry(cluster, client);
      if (hasMoved && i === MESSAGES / 2) await leaveMessages(cluster, client);
      await cluster.world.until('it may publish', () => client.connection.mayPublish);
      client.publish('parked', body, '', { properties });
      // Each message has an entry of its own, so the logs of both shards have messages at the same places.
      if (hasMoved) await cluster.world.until('it is parked', () => client.unanswered === 0);
    }
    await cluster.world.until('all are parked', () => client.unanswered === 0);
    const redriven = new Redriven(cluster);
    const { gateway } = client;
    const from = gateway.topology.queue(DEFAULT_VHOST, 'parked')!.id;
    const order = {
      kind: 'redrive',
      queue: 'parked',
      user: 'guest',
      startedMs: 0,
      firstNode: cluster.idOf('node-2'),
      total: MESSAGES,
      request: {
        from,
        asTheyAre: false,
        through,
        leftBefore: 0,
        ...request,
      } as unknown as JsonObject,
    };
    await client.answer('the task is ordered', orderTask(gateway, PLACE, order));
    await cluster.world.until('node-2 works on it', () => redriven.controllers.get('node-2')!.works().length > 0);
    return redriven;
  }

  get ended(): TaskEnd | undefined {
    return endOfTask(this.cluster);
  }

  /** The node that moves the messages is lost when some are moved. An operator may stop the task then. */
  async loseWorker(isStopped: boolean): Promise<{ readonly moved: string[]; readonly left: string[] }> {
    const { cluster, controllers } = this;
    const killedAt = cluster.random.integer(1, MESSAGES - 1);
    const done = (): number => controllers.get('node-2')!.works()[0]?.row.done ?? 0;
    await cluster.world.until('a part is done', () => done() >= killedAt);
    cluster.kill('node-2', 'process');
    const client = await cluster.client('node-0');
    if (isStopped) await client.answer('the task is stopped', stopTask(client.gateway, PLACE));
    await cluster.world.until('the bulk operation ends', () => this.ended !== undefined);
    return { moved: await bodiesIn(cluster, 'target'), left: await bodiesIn(cluster, 'parked') };
  }
}
