/** MassTransit publishes a message that has failed for good to the queue `NAME_error`, with headers that describe the fault. */
import { type FieldTable, textOf } from './field-table.ts';

export const ERROR_SUFFIX = '_error';

/** The exchanges that announce a fault to subscribers, of which there are usually none. */
export const isFaultAnnouncement = (exchange: string): boolean => /^MassTransit:(Receive)?Fault(--|$)/.test(exchange);

/** The headers of a fault, and the count of delayed attempts before it. */
export const isFaultHeader = (name: string): boolean => /^MT-(Fault-|Reason$|Redelivery-Count$)/.test(name);

export const faultReasonIn = (headers: FieldTable | undefined): string | undefined =>
  textOf(headers?.get('MT-Fault-Message'))?.trim() || textOf(headers?.get('MT-Fault-ExceptionType'));

const UTC_TIME = /^(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d(?:\.\d{1,3})?)\d*Z$/;
/** From 1 March of the year 0, after which leap days end their years, to 1970. */
const DAYS_TO_1970 = 719_468;

/** The time of the fault, which MassTransit writes in UTC. */
export function faultMs(headers: FieldTable | undefined): number | undefined {
  const parts = UTC_TIME.exec(textOf(headers?.get('MT-Fault-Timestamp')) ?? '');
  if (parts === null) return undefined;
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = parts.slice(1).map(Number);
  const years = month > 2 ? year : year - 1;
  const leapDays = Math.floor(years / 4) - Math.floor(years / 100) + Math.floor(years / 400);
  const days = years * 365 + leapDays + Math.floor((153 * ((month + 9) % 12) + 2) / 5) + day - 1 - DAYS_TO_1970;
  return Math.round((((days * 24 + hour) * 60 + minute) * 60 + second) * 1_000);
}

/**
 * The queue in which a message has failed: the end of an address such as `rabbitmq://host/vhost/charges?durable=true`, or else the beginning
 * of `errorQueue`, the name of the queue or exchange that has the message now. Undefined: it has no fault.
 */
export function faultQueueOf(headers: FieldTable | undefined, errorQueue: string): string | undefined {
  const address = textOf(headers?.get('MT-Fault-InputAddress'));
  if (address !== undefined)
    return (
      address
        .split('?', 1)[0]!
        .replace(/^queue:/, '')
        .split('/')
        .at(-1) || undefined
    );
  const isFault = errorQueue.endsWith(ERROR_SUFFIX) && faultReasonIn(headers) !== undefined;
  return isFault ? errorQueue.slice(0, -ERROR_SUFFIX.length) : undefined;
}
