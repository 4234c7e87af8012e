import { delayQueueId } from '../../broker/topology/delay-queues.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ReplicatedShard } from '../../cluster/shard/replicated-shard.ts';
import { utf8Decode } from '../../lib/bytes.ts';
import { jobNameOf } from '../../message/job-name.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { decodeProperties } from '../../message/properties.ts';
import type { QueuedMessage } from '../../queue/views/browse.ts';
import type { DelayedCursor, DelayedPage, DelayedRow } from '../rows/delayed-messages.ts';

/** The maximum size of one page. Its messages are read from the disk. */
const PAGE_MAX = { countMax: 200, bytesMax: 1024 * 1024 };

interface Call extends Omit<DelayedCursor, 'node'> {
  readonly exchange: number;
}

interface NodePage {
  readonly rows: readonly DelayedRow[];
  /** Undefined if this node has no more. */
  readonly next: Omit<DelayedCursor, 'node'> | undefined;
}

/** The delayed messages of exchanges, in pages. */
export class DelayedLists {
  readonly #node: ClusterNode;

  constructor(node: ClusterNode) {
    this.#node = node;
    node.calls.handle('delayed', (call: Call) => this.#respond(call));
  }

  async page(exchange: number, from: DelayedCursor = { node: 0, shard: 0, position: 0 }): Promise<DelayedPage> {
    const members = this.#node.replicas.metadata.machine.members.list().sort((a, b) => a.id - b.id);
    const [member, after] = members.filter(({ id }) => id >= from.node);
    if (member === undefined) return { rows: [], silentNode: undefined, next: undefined };
    const place = member.id === from.node ? from : { shard: 0, position: 0 };
    const call: Call = { exchange, shard: place.shard, position: place.position };
    const answer = (await this.#node.calls.call(member.id, 'delayed', call)) as NodePage | undefined;
    const next = answer?.next === undefined ? after && { node: after.id, shard: 0, position: 0 } : answer.next;
    return {
      rows: answer?.rows ?? [],
      silentNode: answer === undefined ? member.name : undefined,
      next: next && { node: member.id, ...next },
    };
  }

  async #respond({ exchange, shard, position }: Call): Promise<NodePage> {
    const led = [...this.#node.replicas.shards()].filter(
      ({ leaderRole, group }) => leaderRole.isServing && group >= shard,
    );
    const [first, second] = led.sort((a, b) => a.group - b.group);
    if (first === undefined) return { rows: [], next: undefined };
    const from = { priority: 0, position: first.group === shard ? position : 0 };
    const { messages, next } = first.machine.browser.messages(delayQueueId(exchange, first.group), from, PAGE_MAX);
    const rows = await rowsOf(first, messages);
    if (next !== undefined) return { rows, next: { shard: first.group, position: next.position } };
    return { rows, next: second && { shard: second.group, position: 0 } };
  }
}

async function rowsOf(shard: ReplicatedShard, messages: readonly QueuedMessage[]): Promise<DelayedRow[]> {
  // The first piece of a large message contains its routing key and properties.
  const blocks = await shard.leaderRole.bodies.readEach(messages.map(({ body }) => body.pieces?.[0] ?? body));
  return messages.flatMap(({ position, timeMs, length }, i) => {
    const block = blocks[i];
    if (block === undefined) return [];
    const { routingKey, properties, body } = decodeMessageBlock(block);
    const known = decodeProperties(properties) ?? {};
    const names = {
      routingKey: utf8Decode(routingKey),
      messageId: known.messageId,
      jobName: jobNameOf(known, body)?.name,
    };
    return [{ shard: shard.group, position, dueMs: shard.machine.dayTimes.dayMs(timeMs), ...names, bytes: length }];
  });
}
