import { create } from '@bufbuild/protobuf';
import type { Management } from '../../../admin/management.ts';
import { ReadCursor } from '../../../admin/messages/read-cursor.ts';
import type { BackupReader } from '../../../admin/messages/stored-messages.ts';
import type { OperatorCounts, SetByOperator, StoredPiece } from '../../../admin/messages/stored-piece.ts';
import { setAgain } from '../../../admin/set-by-operator.ts';
import { invalid } from '../../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../../broker/records/topology-records.ts';
import {
  type ReadDeadLettersRequest,
  type ReadMessagesRequest,
  type StoreMessagesRequest,
  StoreMessagesResponseSchema,
} from '../../../gen/warren/v1/admin_pb.ts';
import { fromBrokerError, RefusedCall } from '../status.ts';
import type { Ended } from './call.ts';
import { withExactNames } from './exact-names.ts';

/** A running cluster, or the data directory of a stopped node. */
export interface BackupSource extends Pick<Management, 'topology'> {
  readonly stored: BackupReader;
  queueRows(
    records: readonly QueueRecord[],
  ): Promise<(record: QueueRecord) => { readonly counts: OperatorCounts | undefined }>;
}

export async function* readMessages(source: BackupSource, request: ReadMessagesRequest) {
  const { withoutMessages, onlyMessages } = request;
  const { stored, topology } = source;
  const { vhost, queue, exchange } = withExactNames(topology, request);
  const record = exchange === undefined && !onlyMessages ? topology.queue(vhost, queue) : undefined;
  const set = record && (await stored.setByOperator(record, (await source.queueRows([record]))(record).counts));
  if (set?.ok === false) throw new RefusedCall(fromBrokerError(set.error));
  if (set?.value !== undefined) yield { setByOperator: withoutAbsent(set.value) };
  for await (const ids of exchange === undefined && !onlyMessages ? stored.readIds({ vhost, queue, exchange }) : []) {
    if (!ids.ok) throw new RefusedCall(fromBrokerError(ids.error));
    yield { knownIds: ids.value };
  }
  if (withoutMessages) return;
  const cursor = request.cursor && ReadCursor.decode(request.cursor);
  if (request.cursor && !cursor) throw new RefusedCall(fromBrokerError(invalid('the cursor is not valid').error));
  // Checked before the first page, because the upgrade can be finished meanwhile.
  const isContinued = cursor !== undefined && (stored.hasCursors || !cursor.isFirst);
  for await (const page of stored.read({ vhost, queue, exchange }, isContinued ? cursor : undefined)) {
    // Fails the call, because an incomplete backup must not look complete.
    if (!page.ok) throw new RefusedCall(fromBrokerError(page.error));
    yield { messages: page.value.map(storedMessage) };
  }
  if (isContinued) yield { cursor: cursor.encode() };
}

export async function* readDeadLetters(
  { stored }: BackupSource,
  { withJobStates, withoutDeadLetters }: ReadDeadLettersRequest,
) {
  for await (const letters of withoutDeadLetters ? [] : stored.readDeadLetters()) {
    if (!letters.ok) throw new RefusedCall(fromBrokerError(letters.error));
    const { location, pieces } = letters.value;
    const { vhost, exchange, deadLetters } = location;
    yield {
      vhost,
      ...(exchange === undefined ? {} : { exchange }),
      ...(deadLetters === undefined ? {} : { deadLetters }),
      messages: pieces.map(storedMessage),
    };
  }
  if (!withJobStates) return;
  yield { jobStates: new Uint8Array(0) };
  for await (const states of stored.readJobStates()) {
    if (!states.ok) throw new RefusedCall(fromBrokerError(states.error));
    const { queue, page } = states.value;
    yield { vhost: queue.vhost, queue: queue.name, jobStates: page };
  }
}

const withoutAbsent = ({ paused, rate, parts, stoppedReleases }: SetByOperator) => ({
  paused,
  stoppedReleases: [...stoppedReleases],
  ...(rate !== undefined && { rate }),
  ...(parts !== undefined && { parts }),
});

const storedMessage = ({
  expiresAtMs,
  notBeforeMs,
  arrivedAtMs,
  needsRelease,
  position,
  streamOffsets,
  ...piece
}: StoredPiece) => ({
  ...piece,
  ...(streamOffsets && { streamOffsets }),
  ...(position !== undefined && { position: BigInt(position) }),
  ...(needsRelease !== undefined && { needsRelease }),
  ...(expiresAtMs === undefined ? {} : { expiresAtMs: BigInt(Math.round(expiresAtMs)) }),
  ...(notBeforeMs === undefined ? {} : { notBeforeMs: BigInt(Math.ceil(notBeforeMs)) }),
  ...(arrivedAtMs === undefined ? {} : { arrivedAtMs: BigInt(Math.ceil(arrivedAtMs)) }),
});

/** Returns the handler of one call. It stores the messages of each request, and answers when they are stored. */
export function storeMessages(management: Management) {
  const storer = management.stored.storer();
  const stateStorer = management.stored.jobStateStorer();
  return async (request: StoreMessagesRequest): Promise<Ended> => {
    const { vhost, queue, exchange } = withExactNames(management.topology, request);
    const { messages, knownIds, jobStates, setByOperator: set } = request;
    const deadLetters = request.deadLetters && withExactNames(management.topology, { ...request.deadLetters, vhost });
    const hasJobStates = jobStates !== undefined;
    if (hasJobStates) {
      const states = await stateStorer.store(vhost, queue, jobStates);
      if (!states.ok) return { ok: false, error: fromBrokerError(states.error) };
    }
    const record = set && management.topology.queue(vhost, queue);
    const done = record && (await setAgain(management, record, set));
    if (done?.ok === false) return { ok: false, error: fromBrokerError(done.error) };
    if (knownIds.length > 0) {
      const known = await storer.storeIds({ vhost, queue, exchange }, knownIds);
      if (!known.ok) return { ok: false, error: fromBrokerError(known.error) };
    }
    const offsets = messages.at(-1)?.streamOffsets;
    const placed = offsets && (await management.stored.storeOffsets(vhost, queue, offsets));
    if (placed?.ok === false) return { ok: false, error: fromBrokerError(placed.error) };
    const result = await storer.store(
      { vhost, queue, exchange, deadLetters },
      messages.map(({ block, continues, gone, expiresAtMs, notBeforeMs, arrivedAtMs, needsRelease }) => ({
        block,
        needsRelease,
        continues,
        gone,
        expiresAtMs: expiresAtMs === undefined ? undefined : Number(expiresAtMs),
        notBeforeMs: notBeforeMs === undefined ? undefined : Number(notBeforeMs),
        arrivedAtMs: arrivedAtMs === undefined ? undefined : Number(arrivedAtMs),
      })),
      request.singleQueue && { ...request.singleQueue, backedUpAtMs: Number(request.singleQueue.backedUpAtMs) },
    );
    if (!result.ok) return { ok: false, error: fromBrokerError(result.error) };
    const { stored, refused, skipped, leftOut } = result.value;
    const answer = {
      messageCount: BigInt(stored),
      refused: BigInt(refused),
      hasJobStates,
      ...(skipped !== undefined && { skipped: BigInt(skipped) }),
      ...(leftOut !== undefined && { leftOut: BigInt(leftOut) }),
    };
    return { ok: true, value: create(StoreMessagesResponseSchema, answer) };
  };
}
