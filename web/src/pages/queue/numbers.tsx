import type { QueueNumber } from '../../../../src/http-api/queues.ts';
import { now } from '../../lib/clock.ts';
import type { QueueRow } from '../../lib/counts.ts';
import { bytes, count, duration } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { Figure } from '../../parts/small.tsx';

/** The interval between requests for the list of numbers, which changes only with a release. */
const EVERY_MS = 3_600_000;

/** Numbers of the queue by panel, except those that are 0 or unknown. */
export function Numbers({ queue }: { readonly queue: QueueRow }) {
  const { data = [] } = usePolled('warren/queue-numbers', EVERY_MS);
  const told = data.filter(number => number.panel !== null && Boolean(numberIn(queue, number)));
  return (
    <section class="columns">
      {[...new Set(told.map(({ panel }) => panel))].map(panel => (
        <section key={panel} class="panel">
          <h2>{panel}</h2>
          <div class="figures">
            {told
              .filter(number => number.panel === panel)
              .map(number => (
                <Figure
                  key={number.field}
                  label={number.title!}
                  value={textOf(number, numberIn(queue, number)!)}
                  meaning={number.meaning}
                />
              ))}
          </div>
        </section>
      ))}
    </section>
  );
}

const numberIn = (queue: QueueRow, { field }: QueueNumber) =>
  field.split('.').reduce<unknown>((value, name) => (value as Record<string, unknown> | undefined)?.[name], queue) as
    | number
    | string
    | undefined;

function textOf({ unit }: QueueNumber, value: number | string): string {
  if (unit === 'time') return duration(now() - Date.parse(String(value)));
  if (unit === 'share') return `${Math.round(Number(value) * 100)} %`;
  return unit === 'bytes' ? bytes(Number(value)) : count(Number(value));
}
