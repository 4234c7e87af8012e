import { create } from '@bufbuild/protobuf';
import {
  JobAction,
  type JobAnswer,
  JobAnswerSchema,
  type JobQuestion,
  type JobState,
} from '../gen/warren/v1/broker_pb.ts';
import { WarrenError } from './errors.ts';
import { inPath, type Link } from './link.ts';

interface StateRow
  extends Pick<JobState, 'state' | 'attempts' | 'worker' | 'reason' | 'cancelled'>,
    Record<'at' | 'since' | 'until' | 'took_ms' | 'progress_percent' | 'progress_at', number> {
  readonly progress: string;
  readonly result: { readonly content_type?: string; readonly payload: string; readonly payload_encoding: string };
}

const big = (ms: number | undefined): bigint | undefined => (ms === undefined ? undefined : BigInt(Math.round(ms)));

/** Nodes before 0.7.0 have no stream for questions about jobs. This function asks their HTTP API, as a node without a place would answer. */
export async function askEarlierNode(link: Link, { number, action, queue, id }: JobQuestion): Promise<JobAnswer> {
  const path = `warren/messages/${inPath(link.vhost)}/${inPath(id)}?queue=${inPath(queue)}`;
  try {
    const answer = await link.api<{ states: Partial<StateRow>[]; tracked_since?: number }>(
      action === JobAction.CANCEL ? 'DELETE' : 'GET',
      path,
    );
    const { state: name = 'unknown', result, ...row } = answer.states[0] ?? {};
    const state = {
      ...row,
      state: name,
      timeMs: big(row.at ?? row.since ?? row.until),
      tookMs: big(row.took_ms),
      progress: row.progress_at && { text: row.progress, percent: row.progress_percent, timeMs: big(row.progress_at) },
      result: result && {
        body: Buffer.from(result.payload, result.payload_encoding === 'base64' ? 'base64' : 'utf8'),
        contentType: result.content_type,
      },
      // This is the time of the newest partition, so it does not tell whether a result was deleted.
      trackedSinceMs: action === JobAction.WAIT ? undefined : big(answer.tracked_since),
    };
    const isLiving = ['waiting', 'delayed', 'running'].includes(name);
    if (action === JobAction.WATCH && answer.tracked_since === undefined)
      throw new WarrenError('NO_QUEUE', `there is no queue '${queue}' that this user can read`);
    const askAgain =
      (action === JobAction.WAIT && isLiving) || (action === JobAction.WATCH && (isLiving || name === 'unknown'));
    return create(JobAnswerSchema, { number, state: state as unknown as JobState, askAgain });
  } catch (error) {
    const { code: errorReason, message: errorText } = error as WarrenError;
    return create(JobAnswerSchema, { number, errorReason, errorText });
  }
}
