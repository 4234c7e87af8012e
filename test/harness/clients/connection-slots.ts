import { ConnectionSlots } from '../../../src/lib/connection-slots.ts';
import { ManualClock } from '../manual-clock.ts';

/** Room for this number of clients; `warned` gets the lines of its log. */
export function connectionSlots(connectionsMax = 1_000, warned: (text: string) => void = () => {}): ConnectionSlots {
  const logger = { info() {}, warn: (_fields: object, text: string) => warned(text), error() {} };
  return new ConnectionSlots({ connectionsMax, advice: 'make room' }, { clock: new ManualClock(), logger });
}
