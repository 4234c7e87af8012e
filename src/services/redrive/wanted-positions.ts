import type { Asked, AskLeader } from '../../broker/operators/leader-questions.ts';
import { searchIn } from '../../broker/operators/message-search.ts';
import type { MessagePosition } from '../../broker/operators/partition-positions.ts';
import type { FoundPage, SearchRequest } from '../../broker/operators/queued-message.ts';
import type { PlacedRequest } from '../../service-definitions/requests/redrive-request.ts';

export interface WantedPositionsDependencies {
  readonly ask: AskLeader;
  /** Repeats the request until there is an answer. Undefined: the worker must stop. */
  readonly answerTo: <Answer>(ask: () => Promise<Answer | undefined>) => Promise<Answer | undefined>;
}

/** The maximum number of positions in one answer. */
const FOUND_MAX = 200;

/** The places of selected or matching messages, in their order and in portions. */
export async function* wantedPositions(
  queue: Asked,
  { places, through, areReturned, ...wanted }: PlacedRequest & Pick<SearchRequest, 'areReturned'>,
  { ask, answerTo }: WantedPositionsDependencies,
): AsyncGenerator<readonly MessagePosition[]> {
  if (places !== undefined) {
    yield places;
    return;
  }
  const request = { search: searchIn(wanted), through, areReturned, countMax: FOUND_MAX, bytesMax: 0 };
  for (let from: FoundPage['next'], isFirst = true; isFirst || from !== undefined; isFirst = false) {
    const page = await answerTo(() => ask('found-messages', queue, { ...request, from }));
    if (page === undefined) return;
    if (page.rows.length > 0) yield page.rows.map(({ position, entry }) => ({ position, entry }));
    from = page.next;
  }
}
