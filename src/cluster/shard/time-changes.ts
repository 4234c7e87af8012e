import { durationText } from '../../broker/operators/problem.ts';
import type { Logger } from '../../lib/logger.ts';
import type { TimeChange } from './shard-time.ts';

const TEXTS: Record<TimeChange, (size: string) => string> = {
  'caught-up': size => `shard time jumps forward by ${size} to catch up with the system clocks`,
  jumped: size =>
    `the system clocks have jumped forward: shard time jumps by ${size}, and delays and TTLs within that time end now`,
  lags: size => `the system clocks have gained ${size} on shard time; delays and TTLs keep their length`,
  slows: size =>
    `the system clocks have jumped back by ${size}: delays and TTLs run 10 % slow until shard time is back in step`,
};

/** Logs a change of the offset between a shard's time and the time of day (R28). The queues in the memory of a node have no group. */
export function logTimeChange(logger: Logger, change: TimeChange, ms: number, group?: number): void {
  const byMs = Math.round(ms);
  logger[change === 'jumped' || change === 'slows' ? 'warn' : 'info'](
    { group, byMs },
    TEXTS[change](durationText(byMs)),
  );
}
