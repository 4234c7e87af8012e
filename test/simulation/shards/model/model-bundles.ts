import type { CommandOf } from '../../../../src/queue/commands/command-table.ts';
import { OPEN_BUNDLES } from '../../../../src/queue/commands/limits.ts';
import type { BodyPiece } from '../../../../src/raft/bodies.ts';
import type { ModelListener, ModelMessage, ModelQueue, ModelRow } from './model-state.ts';

/** The model keeps each message of a stream as it is, and only notes which bundle has its body. */

/** `body`: the address of the command's bytes. */
export function addBundle(
  queue: ModelQueue,
  { first, count }: CommandOf<'bundle'>,
  body: BodyPiece,
  listener: ModelListener,
): void {
  const loose = queue.ready.filter(({ row }) => row === undefined);
  const messages = loose.filter(({ place }) => place < first + count);
  if (messages.length === 0 || messages.length === loose.length) return;
  if (loose[0]!.place < first || (loose[0]!.place > first && loose[0] !== queue.ready[0])) return;
  if (queue.consumers.some(({ held }) => [...held.values()].some(one => messages.includes(one)))) return;
  const row: ModelRow = { body, last: messages.at(-1)!, isOpen: false };
  let end = body.position + body.length;
  for (const message of messages.toReversed()) {
    message.row = body.length === 0 ? { body: undefined, last: message, isOpen: true } : row;
    end -= message.bytes;
    if (body.length > 0) listener.copied?.(message, end);
  }
  openBundle(queue, body);
}

/** The rows whose tables the shard keeps. */
export const firstRows = ({ ready }: ModelQueue): ModelRow[] =>
  [...new Set(ready.flatMap(({ row }) => row ?? []))].slice(0, OPEN_BUNDLES);

export function openBundle(queue: ModelQueue, { entry, position }: Omit<BodyPiece, 'length'>): void {
  for (const row of firstRows(queue)) row.isOpen ||= row.body?.entry === entry && row.body.position === position;
}

/** The messages at the front of a stream that are dropped together. */
export function oldestOf({ ready }: ModelQueue): ModelMessage[] {
  const row = ready[0]?.row;
  return row?.isOpen === false ? ready.filter(one => one.row === row) : ready.slice(0, 1);
}
