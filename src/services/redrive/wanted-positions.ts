import type { Asked } from '../../broker/operators/leader-questions.ts';
import { searchIn } from '../../broker/operators/message-search.ts';
import type { MessagePosition } from '../../broker/operators/partition-positions.ts';
import type { FoundPage, SearchRequest } from '../../broker/operators/queued-message.ts';
import type { PlacedRequest } from '../../service-definitions/requests/redrive-request.ts';
import type { LeaderRequests } from '../task/task-run.ts';

/** The maximum number of positions in one answer. */
const FOUND_MAX = 200;

/** The places of selected or matching messages, in their order and in portions. */
export async function* wantedPositions(
  queue: Asked,
  { places, through, areReturned, ...wanted }: PlacedRequest & Pick<SearchRequest, 'areReturned'>,
  { ask, answerTo }: LeaderRequests,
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
