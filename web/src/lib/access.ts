import type { Access, VhostAccess } from '../../../src/http-api/access.ts';
import { at } from './api.ts';
import { usePolled } from './polled.ts';

/** The interval between requests for permissions. They change rarely, and the node checks each request. */
const EVERY_MS = 60_000;

const NOTHING: Access = { configure: false, write: false, read: false, look: false };

/** The user's permissions for a queue or an exchange. The web UI hides actions that they do not allow. */
export const useAccess = (vhost: string, name: string): Access =>
  usePolled(at('warren/access/:vhost/:name', vhost, name), EVERY_MS).data ?? NOTHING;

const usePlaces = (): VhostAccess | undefined => usePolled('warren/access', EVERY_MS).data;

/** Whether the user may declare objects in any virtual host. */
export const useMayDeclare = (): boolean => (usePlaces()?.declares_in.length ?? 0) > 0;

/** Whether the user may read from, or write to, any object of the virtual host. */
export function useMayReach(vhost: string, operation: 'read' | 'write'): boolean {
  const places = usePlaces();
  return (operation === 'read' ? places?.reads_in : places?.writes_in)?.includes(vhost) ?? false;
}
