import { at } from '../../lib/api.ts';
import { usePolled } from '../../lib/polled.ts';

/** The effective settings of a queue by the names of their arguments. Undefined before the first answer, and without a queue. */
export function useSettingValues(vhost: string, queue: string | undefined): ReadonlyMap<string, unknown> | undefined {
  const path = queue === undefined ? undefined : at('warren/queues/:vhost/:queue/settings', vhost, queue);
  const { data } = usePolled(path);
  return data && new Map(data.filter(one => !one.no_effect).map(({ setting, value }) => [setting, value]));
}
