import { at } from '../../lib/api.ts';
import { usePolled } from '../../lib/polled.ts';
import { pagePath } from '../../parts/server-rows.ts';

const SUGGESTED_MAX = 20;
const EVERY_MS = 60_000;

/** The queues of the virtual host whose names contain the text. */
export function useQueueNames(vhost: string, part: string): readonly string[] {
  const query = { name: part, columns: 'name', order: { sort: 'name', isReverse: false } };
  const path = pagePath(at('queues/:vhost', vhost), query, 1, SUGGESTED_MAX);
  const { data } = usePolled(path, EVERY_MS);
  return data?.items.map(({ name }) => name) ?? [];
}
