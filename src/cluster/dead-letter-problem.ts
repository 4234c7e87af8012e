import type { DeadLetterProblem } from '../broker/service/dead-letter-publisher.ts';
import type { Logger } from '../lib/logger.ts';
import type { DeadLetterBox } from '../queue/state/dead-letters.ts';

const PROBLEM_TEXTS: Readonly<Record<DeadLetterProblem, string>> = {
  'no-exchange': 'their exchange does not exist',
  'no-route': 'no queue is bound for them',
  refused: 'a target queue is full',
  interrupted: 'a target queue is not available',
};

const subjectOf = ({ config }: DeadLetterBox): string =>
  config.delays === true ? 'delayed messages of an exchange' : 'dead letters of a queue';

/** Explains why dead letters cannot be sent, for the log and `warren status`. */
export const problemText = (problem: DeadLetterProblem): string => PROBLEM_TEXTS[problem];

/** Called once for each change. */
export function logProblem(logger: Logger, box: DeadLetterBox, problem: DeadLetterProblem | undefined): void {
  const { config, target } = box;
  const queue = config.delays === true ? undefined : config.name;
  const fields = { vhost: config.vhost, queue, exchange: target.exchange };
  if (problem === undefined) logger.info(fields, `${subjectOf(box)} are sent again`);
  else logger.warn({ ...fields, reason: problem }, `${subjectOf(box)} cannot be sent: ${problemText(problem)}`);
}
