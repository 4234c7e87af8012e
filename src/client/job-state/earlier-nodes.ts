import { create, type MessageInitShape } from '@bufbuild/protobuf';
import {
  JobAction,
  type JobAnswer,
  JobAnswerSchema,
  type JobQuestion,
  type JobStateSchema,
} from '../../gen/warren/v1/broker_pb.ts';
import type { JobStatus } from '../../http-api/jobs.ts';
import { type Link, pathOf } from '../link/link.ts';
import { WarrenError } from '../values/errors.ts';

const big = (ms: number): bigint => BigInt(Math.round(ms));

function stateOf(row: JobStatus, trackedSinceMs: number | undefined): MessageInitShape<typeof JobStateSchema> {
  const { progress: text = '', progress_percent: percent, progress_at: savedMs, result, ...same } = row;
  const timeMs = row.at ?? row.since ?? row.until;
  return {
    ...same,
    ...(timeMs !== undefined && { timeMs: big(timeMs) }),
    ...(row.took_ms !== undefined && { tookMs: big(row.took_ms) }),
    ...(trackedSinceMs !== undefined && { trackedSinceMs: big(trackedSinceMs) }),
    ...(savedMs !== undefined && {
      progress: { text, timeMs: big(savedMs), ...(percent !== undefined && { percent }) },
    }),
    ...(result && {
      result: {
        body: Buffer.from(result.payload, result.payload_encoding === 'base64' ? 'base64' : 'utf8'),
        ...(result.content_type !== undefined && { contentType: result.content_type }),
      },
    }),
  };
}

/** Nodes before 0.7.0 have no stream for questions about jobs. This function asks their HTTP API, as a node without a place would answer. */
export async function askEarlierNode(link: Link, { number, action, queue, id }: JobQuestion): Promise<JobAnswer> {
  const path = pathOf('warren/messages/:vhost/:id', link.vhost, id);
  try {
    const answer = await link.api(
      action === JobAction.CANCEL ? 'DELETE' : 'GET',
      `${path}?${pathOf('queue=:queue', queue)}`,
    );
    const row = answer.states[0] ?? { state: 'unknown', attempts: 0 };
    const name = row.state;
    // This is the time of the newest partition, so it does not tell whether a result was deleted.
    const state = stateOf(row, action === JobAction.WAIT ? undefined : answer.tracked_since);
    const isLiving = ['waiting', 'delayed', 'running'].includes(name);
    if (action === JobAction.WATCH && answer.tracked_since === undefined)
      throw new WarrenError('NO_QUEUE', `there is no queue '${queue}' that this user can read`);
    const askAgain =
      (action === JobAction.WAIT && isLiving) || (action === JobAction.WATCH && (isLiving || name === 'unknown'));
    return create(JobAnswerSchema, { number, state, askAgain });
  } catch (error) {
    const { code: errorReason, message: errorText } = error as WarrenError;
    return create(JobAnswerSchema, { number, errorReason, errorText });
  }
}
