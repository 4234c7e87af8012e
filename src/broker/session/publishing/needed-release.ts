import { failedIn } from '../../../message/death-headers.ts';
import { textOf } from '../../../message/field-table.ts';
import { encodedName, mayHaveHeader } from '../../../message/header-scan.ts';
import type { MessageFields } from '../../../message/message-block.ts';
import { isReleaseNumber } from '../../../message/worker-release.ts';
import type { BrokerError } from '../../port/broker-error.ts';
import type { Routable } from '../../port/routable.ts';
import type { Target } from './targets.ts';

type WithHeaders = Pick<Routable, 'headers'>;

/** The header with the release that a worker must have for the message. */
const NEEDED_RELEASE = 'x-needs-release';
const NAME = encodedName(NEEDED_RELEASE);
/** The queue to which a dead letter was published. */
const FIRST_QUEUE = 'x-first-death-queue';
const LAST_REASON = 'x-last-death-reason';

/** A number would be wrong: 1.10 would become 1.1. */
const FAULTY: BrokerError = {
  code: 'invalid',
  text: `the header ${NEEDED_RELEASE} must be a string with a number, such as "1.43"`,
};

/** The release that a message needs according to its header. Undefined: none. */
export function neededReleaseIn(message: WithHeaders): string | undefined {
  const field = message.headers()?.get(NEEDED_RELEASE);
  return field?.type === 'string' && isReleaseNumber(field.value) ? field.value : undefined;
}

/** The release that a message from a client needs, or why the broker does not accept the message. */
export function askedRelease(message: WithHeaders, properties: Uint8Array): string | BrokerError | undefined {
  if (!seemsToNeedRelease(properties) || message.headers()?.has(NEEDED_RELEASE) !== true) return undefined;
  return neededReleaseIn(message) ?? FAULTY;
}

/**
 * The message with the release that it needs in the queues of the target. A dead letter needs it only in the queues where it has been, so that
 * every client can read a queue with failed messages. `isKept`: it needs the release everywhere; by default, if it was only delayed until it
 * expired.
 */
export function withNeededRelease(
  fields: MessageFields,
  { queues, configs, delays }: Pick<Target, 'queues' | 'configs' | 'delays'>,
  release: string | undefined,
  message: WithHeaders,
  isKept?: boolean,
): MessageFields {
  if (release === undefined || delays) return fields;
  const headers = message.headers();
  const first = textOf(headers?.get(FIRST_QUEUE));
  if (first === undefined || (isKept ?? textOf(headers?.get(LAST_REASON)) === 'expired'))
    return { ...fields, needs: { release, queue: 0 } };
  const before = new Set([first, ...failedIn(headers)]);
  const at = configs.findIndex(({ name }) => before.has(name));
  return at === -1 ? fields : { ...fields, needs: { release, queue: queues[at]! } };
}

/** Whether the properties may contain the header. */
export const seemsToNeedRelease = (properties: Uint8Array): boolean => mayHaveHeader(properties, NAME);
