import type { Asked } from '../../broker/operators/leader-queries.ts';
import { type Doubt, searchIn } from '../../broker/operators/message-search.ts';
import type { MessagePosition } from '../../broker/operators/partition-positions.ts';
import type { FoundPage, SearchRequest } from '../../broker/operators/queued-message.ts';
import type { Doubts } from '../../http-api/doubts.ts';
import { type PlacedRequest, WANTED_MAX } from '../../service-definitions/requests/redrive-request.ts';
import type { LeaderRequests } from '../task/task-run.ts';

export type WantedPosition = MessagePosition & { readonly doubt?: Doubt | undefined };

/** The places of selected or matching messages, in their order and in portions. `doubted` is called for each answer of the leader. */
export async function* wantedPositions(
  queue: Asked,
  {
    places,
    through,
    areReturned,
    areBarriers,
    ...wanted
  }: PlacedRequest & Pick<SearchRequest, 'areReturned' | 'areBarriers'>,
  { ask, responseTo }: LeaderRequests,
  doubted: (doubts: Doubts | undefined) => void = () => {},
): AsyncGenerator<readonly WantedPosition[]> {
  if (places !== undefined) {
    yield places;
    return;
  }
  const request = { search: searchIn(wanted), through, areReturned, areBarriers, countMax: WANTED_MAX, bytesMax: 0 };
  for (let from: FoundPage['next'], isFirst = true; isFirst || from !== undefined; isFirst = false) {
    const page: FoundPage | undefined = await responseTo(() => ask('found-messages', queue, { ...request, from }));
    if (page === undefined) return;
    doubted(page.doubts);
    if (page.rows.length > 0) yield page.rows.map(({ position, entry, doubt }) => ({ position, entry, doubt }));
    from = page.next;
  }
}
