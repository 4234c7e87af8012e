/** Finds the batch of a job (`message/batch.ts`), counts its parts, and cancels it. */
import type { SessionAccess } from '../../broker/access/session-access.ts';
import type { Actor } from '../../broker/audit/audit-trail.ts';
import { caughtUp } from '../../broker/gateway/ask-home.ts';
import { type Cancel, messageStatus } from '../../broker/operators/message-status.ts';
import type { FoundPage, QueuePosition } from '../../broker/operators/queued-message.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { JobBatch } from '../../http-api/job-queues.ts';
import { attempt } from '../../lib/attempt.ts';
import { digestOf } from '../../lib/digest.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { VERSIONS } from '../../lib/versions.ts';
import {
  BATCH_HEADER,
  type BatchRecord,
  isBatchRecord,
  PARENT_QUEUE_HEADER,
  PARTS_HEADER,
  partIdOf,
  type RecordKind,
  recordIdOf,
} from '../../message/batch.ts';
import { quantityOf, textOf } from '../../message/field-table.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { decodeProperties } from '../../message/properties.ts';
import { FAILED_PARTS_MAX, PARTS_ASKED_MAX, type PartStates } from '../../queue/views/part-states.ts';
import { type MessageStates, noResponse, type StatesGateway } from './message-states.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';
import { decodedResult } from './result-pieces.ts';

type Dependencies = AskingDependencies & { readonly gateway: StatesGateway; readonly by?: Actor | undefined };

interface Batch extends Omit<BatchRecord, 'queue'> {
  readonly queue: QueueRecord;
}

/** The number of final jobs in one response to a search. */
const FINALS_MAX = 100;

/** Returns how far the batch of a job with these states has come. Undefined: it has none that the cluster knows. */
export async function batchProgress(
  deps: Dependencies,
  access: SessionAccess,
  parent: string,
  states: MessageStates,
): Promise<Result<JobBatch | undefined>> {
  const batches = await batchesOf(deps, access, parent, states, ['whole']);
  if (!batches.ok) return batches;
  const batch = batches.value.at(-1);
  if (batch === undefined) return succeeded(undefined);
  const { queue, id, total } = batch;
  const home = deps.gateway.home(queue.home);
  if (home === undefined || !(await caughtUp(home))) return noResponse(queue.name);
  const progress = { queue: queue.name, id, done: 0, failed: 0, total };
  const failedParts: JobBatch['failed_parts'][number][] = [];
  for await (const page of partsOf(deps, batch)) {
    if (!page.ok) return page;
    progress.done += page.value.done;
    progress.failed += page.value.failed;
    for (const { reason, ...part } of page.value.failedParts.slice(0, FAILED_PARTS_MAX - failedParts.length))
      failedParts.push({ ...part, ...(reason !== undefined && { reason }) });
  }
  return succeeded({ ...progress, failed_parts: failedParts });
}

/** Cancels the batches of a job that was just cancelled, and has these states. It can be repeated. */
export async function cancelBatches(
  deps: Dependencies,
  access: SessionAccess,
  parent: string,
  states: MessageStates,
  number: number,
): Promise<Result<void>> {
  const batches = await batchesOf(deps, access, parent, states, ['whole', 'partial']);
  if (!batches.ok) return batches;
  for (const batch of batches.value) {
    const { queue, id } = batch;
    const cancel = async (jobId: string, how: Cancel) =>
      (await messageStatus(deps.gateway, queue, jobId, how)) !== undefined;
    // The final job would run when its parts are gone. The record of its cancellation also stops it if the parent is about to publish it.
    const revocation = { number, isRevoked: true, isSpared: false, freesIdIn: () => false, isRecordedIn: () => true };
    if (!(await cancel(id, revocation))) return noResponse(queue.name);
    for await (const page of partsOf(deps, batch)) {
      if (!page.ok) return page;
      const confirmations = await Promise.all(page.value.living.map(index => cancel(partIdOf(id, index), true)));
      if (confirmations.includes(false)) return noResponse(queue.name);
      const messages = confirmations.length;
      if (messages > 0) deps.by?.did({ event: 'messages.deleted', vhost: queue.vhost, object: queue.name, messages });
    }
  }
  return succeeded(undefined);
}

async function* partsOf(deps: Dependencies, { queue, id, total }: Batch): AsyncGenerator<Result<PartStates>> {
  for (let first = 0; first < total; first += PARTS_ASKED_MAX)
    yield await queryLeader(deps, 'part-states', queue, { batch: id, first, end: total });
}

/** A queue keeps the record of a batch about as long as the state of its parent. After that, only the final job shows that the batch exists. */
async function batchesOf(
  deps: Dependencies,
  access: SessionAccess,
  parent: string,
  { found, asked }: MessageStates,
  kinds: readonly RecordKind[],
): Promise<Result<readonly Batch[]>> {
  const { version, topology } = deps.gateway;
  if (version < VERSIONS.v2_0_0 || asked.length === 0) return succeeded([]);
  const { vhost } = asked[0]!;
  const records = await (found.length === 0
    ? waitingBatches(deps, access, parent, asked)
    : storedRecords(
        deps,
        kinds.map(kind => recordIdOf(parent, kind)),
        asked.filter(({ name }) => found.some(({ queue }) => queue === name)),
      ));
  if (!records.ok) return records;
  const batches: Batch[] = [];
  for (const record of records.value) {
    const refused = access.queue('read', record.queue);
    if (refused !== undefined) return failed(refused);
    const queue = topology.queue(vhost, record.queue);
    if (queue !== undefined) batches.push({ ...record, queue });
  }
  return succeeded(batches);
}

/** Returns the first record of each batch. */
async function storedRecords(
  deps: Dependencies,
  ids: readonly string[],
  queues: readonly QueueRecord[],
): Promise<Result<readonly BatchRecord[]>> {
  const records: BatchRecord[] = [];
  for (const queue of queues) {
    const page = await queryLeader(deps, 'results', queue, { ids: ids.map(id => digestOf(id)) });
    if (!page.ok) return page;
    for (const result of page.value.found) {
      const record: unknown = attempt(() => JSON.parse(decodedResult(result).body.toString()));
      if (isBatchRecord(record) && !records.some(({ id }) => id === record.id)) records.push(record);
    }
  }
  return succeeded(records);
}

/** Searches the final jobs in all queues with batches that the user may read. */
async function waitingBatches(
  deps: Dependencies,
  access: SessionAccess,
  parent: string,
  parentQueues: readonly QueueRecord[],
): Promise<Result<readonly BatchRecord[]>> {
  const { topology, settings } = deps.gateway;
  const request = { search: { where: { parent_id: parent } }, areBarriers: true, countMax: FINALS_MAX, bytesMax: 0 };
  const records: BatchRecord[] = [];
  for (const queue of topology.shownQueues(parentQueues[0]!.vhost)) {
    if (settings.of(queue).groupHeader !== BATCH_HEADER || access.queue('read', queue.name) !== undefined) continue;
    let from: QueuePosition | undefined;
    do {
      const page: Result<FoundPage> = await queryLeader(deps, 'found-messages', queue, { ...request, from });
      if (!page.ok) return page;
      for (const { block } of page.value.rows) {
        const headers = decodeProperties(decodeMessageBlock(block).properties)?.headers;
        const [id, total] = [textOf(headers?.get(BATCH_HEADER)), quantityOf(headers?.get(PARTS_HEADER))];
        const record = { queue: queue.name, id, total };
        const source = textOf(headers?.get(PARENT_QUEUE_HEADER));
        if (isBatchRecord(record) && parentQueues.some(({ name }) => name === source)) records.push(record);
      }
      from = page.value.next;
    } while (from !== undefined);
  }
  return succeeded(records);
}
