import type { Loss, TotalLoss } from '../../../../src/http-api/settings.ts';
import { plural } from '../../lib/format.ts';
import { timeText } from './setting-text.ts';

const TEXTS = {
  deleted: (of: TotalLoss) =>
    `${plural(of.queues, 'queue')} with ${plural(of.messages, 'message')} would be deleted after ${timeOf(of)} without use.`,
  'deleted-after-use': (of: TotalLoss) =>
    `${plural(of.queues, 'queue')} in use would be deleted, with all messages, ${timeOf(of)} after the last consumer has gone.`,
  dropped: ({ messages }: TotalLoss) => `${plural(messages, 'message')} would be deleted now.`,
  'waiting-letters': ({ queues }: TotalLoss) =>
    `Waiting dead letters of ${plural(queues, 'queue')} would be deleted now if they cannot be sent.`,
  'dead-lettered': ({ messages }: TotalLoss) => `${plural(messages, 'message')} would be dead-lettered now.`,
  'too-old': (of: TotalLoss) =>
    `Messages older than ${timeOf(of)} would be deleted now from ${plural(of.queues, 'stream')}.`,
  history: ({ queues }: TotalLoss) => `${plural(queues, 'queue')} would have a shorter history, or none.`,
  'job-states': ({ queues }: TotalLoss) => `Job states of ${plural(queues, 'queue')} would be deleted.`,
  ids: ({ queues }: TotalLoss) => `Deduplication ids of ${plural(queues, 'queue')} would be deleted.`,
  'no-dead-letters': ({ queues }: TotalLoss) => `Dead letters of ${plural(queues, 'queue')} would be lost from now on.`,
  'message-ttl': (of: TotalLoss) =>
    `New messages would expire after ${timeOf(of)}; existing messages keep their expiry time.`,
  'delivery-limit': () => 'Messages at the new delivery limit would be removed after their next failure.',
  refuses: ({ queues }: TotalLoss) => `${plural(queues, 'queue')} would be full and refuse new messages.`,
};

const QUIET: ReadonlySet<Loss['kind']> = new Set(['message-ttl', 'delivery-limit']);

const timeOf = ({ ms = 0 }: Loss): string => timeText(ms);

export const lossText = (loss: TotalLoss): string => TEXTS[loss.kind](loss);

/** Whether messages are lost now, or later without notice. */
export const isDanger = ({ kind }: Loss): boolean => !QUIET.has(kind);

/** The text behind the settings of one queue. */
export function ownLossText({ kind, messages, to }: Loss): string {
  if (kind === 'deleted') return ` · would be deleted with ${plural(messages, 'message')}`;
  if (kind === 'dropped') return ` · ${plural(messages, 'message')} would be deleted`;
  return kind === 'dead-lettered'
    ? ` · ${plural(messages, 'message')} would be sent to ${to || 'the default exchange'}`
    : '';
}
