import type { Shovel } from '../../../../src/http-api/services.ts';
import { at } from '../../lib/api.ts';
import { type Polled, usePolled } from '../../lib/polled.ts';
import { href } from '../../lib/route.ts';
import { useChosenVhost } from '../../parts/vhosts.tsx';

export type Place = Pick<Shovel, 'vhost' | 'name'>;

export const isWebhook = ({ dest_protocol: protocol }: Shovel): boolean => protocol === 'http';

export const webhookHref = ({ vhost, name }: Place): string => href(['webhooks', vhost, name]);

export const definitionPath = ({ vhost, name }: Place) =>
  at('parameters/:component/:vhost/:name', 'shovel', vhost, name);

/** The shovels of the chosen virtual host, including webhooks. */
export function useShovels(): Polled<readonly Shovel[]> {
  const vhost = useChosenVhost();
  return usePolled(vhost === '' ? 'shovels' : at('shovels/:vhost', vhost));
}
