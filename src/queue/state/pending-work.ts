import { assert, unreachable } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type Incarnation, incarnation, type NodeId, nodeId, type QueueId, queueId } from '../../lib/ids.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import type { Settlement } from '../commands/commands.ts';
import { flaggedSettlement, readTerms, type SettleTerms, settlementOf, writeTerms } from '../commands/settle-terms.ts';
import { PageKind, StatePage } from '../pages/checkpoint-pages.ts';
import type { ClientSession } from './client-sessions.ts';
import type { QueueConsumer } from './consumers.ts';
import type { QueueState } from './queue-state.ts';

/** Left-over work on messages that consumers hold, in one order: the closing of consumers does not overtake their acknowledgements. */
export type ReturnWork =
  | {
      readonly kind: 'settle';
      readonly consumer: QueueConsumer;
      how: Settlement;
      next: number;
      last: number;
      readonly terms: SettleTerms;
    }
  | { readonly kind: 'close'; readonly consumer: QueueConsumer }
  | { readonly kind: 'fence'; readonly session: ClientSession };

/** The references of purged or deleted messages, already counted as gone, whose bodies must still be released. */
export type DropWork = { readonly kind: 'purge' | 'delete'; readonly queue: QueueState };

/** The `ReturnWork` of a page. */
export type DecodedReturnWork =
  | {
      readonly kind: 'settle';
      readonly serial: number;
      readonly how: Settlement;
      next: number;
      last: number;
      readonly terms: SettleTerms;
    }
  | { readonly kind: 'close'; readonly serial: number }
  | { readonly kind: 'fence'; readonly node: NodeId; readonly incarnation: Incarnation };

export interface DecodedPendingWork {
  readonly returns: readonly DecodedReturnWork[];
  readonly drops: readonly { readonly kind: DropWork['kind']; readonly queue: QueueId }[];
  readonly touched: readonly QueueId[];
  readonly regroups: readonly { readonly queue: QueueId; readonly from: number }[];
}

const RETURN_KINDS = ['settle', 'close', 'fence'] as const satisfies readonly ReturnWork['kind'][];
const DROP_KINDS = ['purge', 'delete'] as const satisfies readonly DropWork['kind'][];

/** The work that is left over when an `apply` has reached its limits (R21). One page of the checkpoint. */
export class PendingWork extends StatePage {
  readonly pageKey: PageKey = { space: 0, kind: PageKind.pending, number: 0 };
  /** First in, first out. */
  readonly returns: ReturnWork[] = [];
  /** The queues of the unseen messages in `returns`. Each entry computes them again, so the page does not have them. */
  readonly unseen = new Set<QueueState>();
  readonly drops: DropWork[] = [];
  /** Queues that may have ready messages and consumers with credit, in the order in which they are checked. */
  touched: QueueState[] = [];
  /** Queues that line up their messages again, one after the other. */
  readonly regroups = new Set<QueueState>();

  get isEmpty(): boolean {
    return (
      this.returns.length === 0 && this.drops.length === 0 && this.touched.length === 0 && this.regroups.size === 0
    );
  }

  touch(queue: QueueState): void {
    if (queue.isTouched) return;
    queue.isTouched = true;
    this.touched.push(queue);
  }

  deletedQueues(): QueueState[] {
    return this.drops.filter(work => work.kind === 'delete').map(work => work.queue);
  }

  encode(out: ByteWriter): void {
    out.u32(this.returns.length);
    for (const work of this.returns) encodeReturn(out, work);
    out.u32(this.drops.length);
    for (const work of this.drops) {
      out.u8(DROP_KINDS.indexOf(work.kind));
      out.u48(work.queue.id);
    }
    const touched = this.touched.filter(queue => !queue.isDeleted);
    out.u32(touched.length);
    for (const queue of touched) out.u48(queue.id);
    for (const { id, grouped } of this.regroups) {
      out.u48(id);
      out.u48(grouped!.regroupFrom);
    }
  }
}

function encodeReturn(out: ByteWriter, work: ReturnWork): void {
  out.u8(RETURN_KINDS.indexOf(work.kind));
  switch (work.kind) {
    case 'settle':
      out.u48(work.consumer.serial);
      out.u8(flaggedSettlement(work.how, work.terms));
      out.u48(work.next);
      out.u48(work.last);
      writeTerms(out, work.how, work.terms);
      return;
    case 'close':
      out.u48(work.consumer.serial);
      return;
    case 'fence':
      out.u32(work.session.node);
      out.u32(work.session.incarnation);
      return;
    default:
      unreachable(work);
  }
}

export function decodePendingWork(from: ByteReader): DecodedPendingWork {
  const returns = Array.from({ length: from.u32() }, () => decodeReturn(from));
  const drops = Array.from({ length: from.u32() }, () => {
    const kind = DROP_KINDS[from.u8()];
    assert(kind !== undefined, 'kind of pending work is unknown');
    return { kind, queue: queueId(from.u48()) };
  });
  const touched = Array.from({ length: from.u32() }, () => queueId(from.u48()));
  const regroups = [];
  while (from.remaining > 0) regroups.push({ queue: queueId(from.u48()), from: from.u48() });
  return { returns, drops, touched, regroups };
}

function decodeReturn(from: ByteReader): DecodedReturnWork {
  const kind = RETURN_KINDS[from.u8()];
  assert(kind !== undefined, 'kind of pending work is unknown');
  switch (kind) {
    case 'settle': {
      const [serial, flagged, next, last] = [from.u48(), from.u8(), from.u48(), from.u48()];
      return { kind, serial, how: settlementOf(flagged), next, last, terms: readTerms(from, flagged) };
    }
    case 'close':
      return { kind, serial: from.u48() };
    case 'fence':
      return { kind, node: nodeId(from.u32()), incarnation: incarnation(from.u32()) };
    default:
      return unreachable(kind);
  }
}
