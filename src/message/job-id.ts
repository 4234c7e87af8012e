/**
 * Some frameworks retry a job by publishing a new message. Its id is that of the job with `#retry-N`, so it is no duplicate, and queues
 * track it under the id of the job. The worker then acknowledges the failed message with a reason that begins with `retried after `.
 * The last four digits of `N` count the retries. Digits before them tell the lives of a job apart, such as a submission and a replay.
 */

const RETRY = /(?<=.)#retry-\d+$/s;

/** The id of the job that a message with this id begins or continues. */
export const jobIdOf = (messageId: string): string =>
  messageId.includes('#') ? messageId.replace(RETRY, '') : messageId;

/** The number of the retry with this id. Undefined: the id is that of a job. */
export function retryNumberOf(messageId: string): number | undefined {
  const suffix = messageId.slice(jobIdOf(messageId).length);
  return suffix === '' ? undefined : Number(suffix.slice('#retry-'.length).slice(-4));
}

export const retryIdOf = (jobId: string, retry: number): string => `${jobId}#retry-${retry}`;

/** The id of the retry that follows the message with this id. */
export function nextRetryIdOf(messageId: string): string {
  const jobId = jobIdOf(messageId);
  return retryIdOf(jobId, Number(messageId.slice(`${jobId}#retry-`.length)) + 1);
}

/** Whether the reason of a failure says that the worker has published a retry. */
export const reportsRetry = (reason: string | undefined): boolean => reason?.startsWith('retried after ') === true;

/** The reason with which a worker acknowledges a job that it has not run, because its framework has cancelled it. */
export const REVOKED = 'the task was revoked';
