import type { PastCounts } from '../../../../src/http-api/messages.ts';
import { dateTime, plural } from '../../lib/format.ts';
import type { Kept, SearchFields } from './search-fields.ts';

interface TimeLineProps {
  readonly came: PastCounts | undefined;
  readonly kept: Kept;
  readonly onChoose: (times: Pick<SearchFields, 'since' | 'until'>) => void;
}

const PARTS = 60;

export const cameQuery = ({ since, until }: Kept): string =>
  [`parts=${PARTS}`, since === undefined ? '' : `&since=${since}`, until === undefined ? '' : `&until=${until}`].join(
    '',
  );

/** A chart of the messages by arrival time. Each bar is a link to its messages. */
export function TimeLine({ came, kept, onChoose }: TimeLineProps) {
  if (came === undefined || came.parts.length === 0) return null;
  const { parts, until } = came;
  const most = Math.max(1, ...parts.map(({ count }) => count));
  return (
    <figure class="time-line" aria-label="Time of arrival">
      <div>
        {parts.map(({ at, count }, i) => (
          <button
            key={at}
            type="button"
            tabIndex={-1}
            disabled={count === 0}
            title={`${plural(count, 'message')} from ${dateTime(at)} on`}
            style={{ '--share': count / most }}
            onClick={() => onChoose({ since: String(at), until: String(parts[i + 1]?.at ?? until) })}
          />
        ))}
      </div>
      <figcaption>
        <span>{dateTime(parts[0]!.at)}</span>
        {(kept.since !== undefined || kept.until !== undefined) && (
          <button type="button" class="quiet" onClick={() => onChoose({ since: '', until: '' })}>
            All times
          </button>
        )}
        <span>{dateTime(until)}</span>
      </figcaption>
    </figure>
  );
}
