import { mibText } from './node-memory.ts';
import { durationText, formatCount } from './problem.ts';

/** What becomes of the deduplication ids of a queue if new ones keep arriving at the present rate. */
export interface IdForecast {
  readonly vhost: string;
  readonly queue: string;
  readonly perSecond: number;
  /** The time for which the queue remembers an id, and the memory that this takes on each replica. */
  readonly wantedMs: number;
  readonly neededBytes: number;
  /** Undefined: the ids fit into the budget for records. */
  readonly shortage?: IdShortage | undefined;
}

export interface IdShortage {
  /** The time until the queue refuses new ids; 0: it does so now. */
  readonly inMs: number;
  /** The time for which ids would fit. */
  readonly fitsMs: number;
}

export function idForecastText({ vhost, queue, perSecond, wantedMs, neededBytes, shortage }: IdForecast): string {
  const named = `queue ${queue}${vhost === '/' ? '' : ` in virtual host ${vhost}`}`;
  if (shortage?.inMs === 0) return `${named} refuses jobs with new ids, because a node's budget for records is full`;
  const need =
    perSecond === 0
      ? `${named} gets few new ids, and needs ${mibText(neededBytes)} for them`
      : `at the present rate of ${formatCount(Math.ceil(perSecond))} per second, ${named} needs ${mibText(neededBytes)} for the ids of ${durationText(wantedMs)}`;
  return shortage === undefined
    ? `${need}, which fits`
    : `${need}: in about ${durationText(shortage.inMs)}, a node's budget for records is full, and the queue refuses jobs with new ids`;
}

/** `where` says where the queue's `cache-ttl` is set. */
export const idShortageAdvice = ({ fitsMs }: IdShortage, where = ''): string =>
  `give the nodes more memory, or set cache-ttl to ${Math.max(1, Math.floor(fitsMs / 1_000)) * 1_000}${where}, after which a job with an older id runs again; see docs/operate/capacity.md`;
