import type {
  LongMessageGroupRow,
  LongMessageGroups,
  MessageGroupHolder,
} from '../../broker/operators/long-message-groups.ts';
import { messageGroupNameIn } from '../../broker/session/publishing/publish-ids.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ShardLeaderRole } from '../../cluster/shard/shard-leader-role.ts';
import type { Clock } from '../../lib/clock.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { decodeProperties } from '../../message/properties.ts';
import type { LongMessageGroup, MessageGroupLengths } from '../../queue/views/longest-message-groups.ts';
import type { Received } from './ask-leader.ts';
import type { Holders } from './holders.ts';
import { readBlocks } from './message-blocks.ts';

type Request = Received<'long-groups'>;

export interface MessageGroupCounterDependencies {
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs' | 'after'>;
  readonly nextTurn: () => Promise<void>;
  readonly holders: Holders;
}

/** After this time, the answer says that counting continues, because other nodes wait at most a second for it. */
const ANSWER_MS = 250;
/** The maximum time between two turns of the event loop (R10). */
const SLICE_MS = 2;
/** A result is kept for this multiple of the time that counting took. */
const KEEP_FACTOR = 5;
const NAME_LENGTH_MAX = 250;

/** Counts the longest message groups of the queues that this node leads. */
export class MessageGroupCounter {
  readonly #node: Pick<ClusterNode, 'replicas'>;
  readonly #deps: MessageGroupCounterDependencies;
  /** Current counts, and recent results. */
  readonly #counts = new Map<string, Promise<LongMessageGroups>>();

  constructor(node: Pick<ClusterNode, 'replicas'>, deps: MessageGroupCounterDependencies) {
    this.#node = node;
    this.#deps = deps;
  }

  async longest(leader: ShardLeaderRole, request: Request): Promise<{ readonly found: LongMessageGroups | undefined }> {
    const counted = this.#count(leader, request);
    const late = new Promise<undefined>(resolve => this.#deps.clock.after(ANSWER_MS, () => resolve(undefined)));
    return { found: await Promise.race([counted, late]) };
  }

  #count(leader: ShardLeaderRole, request: Request): Promise<LongMessageGroups> {
    const key = JSON.stringify([request.queue, request.count, request.isPart]);
    const known = this.#counts.get(key);
    if (known !== undefined) return known;
    const { clock } = this.#deps;
    const beganMs = clock.monotonicMs();
    const counted = this.#find(leader, request);
    this.#counts.set(key, counted);
    void counted.finally(() =>
      clock.after((clock.monotonicMs() - beganMs) * KEEP_FACTOR, () => void this.#counts.delete(key)),
    );
    return counted;
  }

  async #find(leader: ShardLeaderRole, { queue, count }: Request): Promise<LongMessageGroups> {
    const { topology, settings } = this.#node.replicas.metadata.machine;
    const record = topology.queueById(queue);
    const header = record && settings.of(record).groupHeader;
    const lengths = await this.#inSlices(leader.machine.longestGroups(queue, count));
    if (lengths === undefined || header === undefined) return { groups: 0, rows: [] };
    const { groups, longest } = lengths;
    const connectionOf = await this.#deps.holders.of(longest.flatMap(({ holder }) => holder ?? []));
    const rows: LongMessageGroupRow[] = [];
    const nowMs = leader.machine.dayTimes.dueMs(this.#deps.clock.wallMs());
    for (const messageGroup of longest) {
      // One by one, because a whole entry of the log is read for each message.
      const [block] = await readBlocks(leader.bodies, [messageGroup.body], 0, 0);
      // The message has left the queue meanwhile.
      if (block === undefined) continue;
      const { headers } = decodeProperties(decodeMessageBlock(block).properties)!;
      const name = messageGroupNameIn(header, headers).slice(0, NAME_LENGTH_MAX);
      rows.push({ name, ...this.#row(messageGroup, connectionOf, nowMs) });
    }
    return { groups, rows };
  }

  async #inSlices(steps: Generator<void, MessageGroupLengths | undefined>): Promise<MessageGroupLengths | undefined> {
    const { clock, nextTurn } = this.#deps;
    for (let sinceMs = clock.monotonicMs(); ;) {
      const { done, value } = steps.next();
      if (done) return value;
      if (clock.monotonicMs() - sinceMs < SLICE_MS) continue;
      await nextTurn();
      sinceMs = clock.monotonicMs();
    }
  }

  #row(
    { messages, out, first, atMs, readySinceMs, holder }: LongMessageGroup,
    connectionOf: Awaited<ReturnType<Holders['of']>>,
    nowMs: number,
  ): Omit<LongMessageGroupRow, 'name'> {
    const fromNowMs = atMs === undefined ? 0 : Math.round(atMs - nowMs);
    const readyMs = readySinceMs === undefined ? undefined : Math.max(0, Math.round(nowMs - readySinceMs));
    const row = { messages, out, first, readyMs };
    if (first === 'ready') return row;
    if (first !== 'held') return { ...row, waitsMs: Math.max(0, fromNowMs) };
    const held: MessageGroupHolder | undefined = holder && {
      tag: holder.tag,
      connection: connectionOf(holder),
    };
    return { ...row, heldMs: Math.max(0, -fromNowMs), holder: held };
  }
}
