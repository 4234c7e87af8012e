/**
 * Removes the users and permissions that a node's definitions had, and no longer have. Other objects stay, because they may hold messages.
 * Topic permissions stay with their user, because a user without one may use every routing key.
 */
import { itemName } from '../../admin/definitions/definitions.ts';
import type { Management } from '../../admin/management.ts';
import { brokerErrorText } from '../../broker/port/broker-error.ts';
import type { Logger } from '../../lib/logger.ts';
import type { FileEntry } from './definitions-file.ts';

/** A user, or the permission of a user in a virtual host. */
export type Access =
  | { readonly kind: 'user'; readonly user: string }
  | { readonly kind: 'permission'; readonly user: string; readonly vhost: string };

/** A user or permission that the file no longer has, but the cluster still has. */
export interface KeptAccess {
  readonly access: Access;
  readonly reason: string;
}

export function accessIn(entries: readonly FileEntry[]): Access[] {
  return entries.flatMap<Access>(({ definition: one }) => {
    if (one.kind === 'user') return { kind: one.kind, user: one.user };
    return one.kind === 'permission' ? { kind: one.kind, user: one.user, vhost: one.vhost } : [];
  });
}

export const isInCluster = (access: Access, { administration: { view } }: Management): boolean =>
  (access.kind === 'user' ? view.user(access.user) : view.permission(access.user, access.vhost)) !== undefined;

/** Returns those of `seen` that have no entry. An entry that cannot be imported counts, because it is still in the file. */
export function lackingIn(entries: readonly FileEntry[], seen: readonly Access[]): Access[] {
  const items = new Set(entries.map(({ item }) => item));
  return seen.filter(access => !items.has(itemName(access)));
}

/** Returns what stays. Nodes that start together remove the users in the same order, so they keep the same administrator. */
export async function removeAccess(
  removed: readonly Access[],
  management: Management,
  logger: Logger,
): Promise<KeptAccess[]> {
  const { administration } = management;
  const users = removed.filter(({ kind }) => kind === 'user').sort((a, b) => (a.user < b.user ? -1 : 1));
  const kept: KeptAccess[] = [];
  let lastAdministrator: string | undefined;
  for (const access of [...users, ...removed.filter(({ kind }) => kind !== 'user')]) {
    if (!isInCluster(access, management)) continue;
    const { user } = access;
    if (access.kind === 'user' && isLastAdministrator(user, management)) lastAdministrator = user;
    if (user === lastAdministrator) {
      kept.push({ access, reason: 'the user is the last administrator' });
      continue;
    }
    const result = await (access.kind === 'user'
      ? administration.deleteUser(user)
      : administration.clearPermissions({ user, vhost: access.vhost }));
    if (result.ok) logger.info({}, `removed ${itemName(access)}, which the definitions no longer have`);
    else if (isInCluster(access, management)) kept.push({ access, reason: brokerErrorText(result.error) });
  }
  return kept;
}

function isLastAdministrator(user: string, { administration: { view } }: Management): boolean {
  const isAdministrator = (record?: { readonly tags: readonly string[] }) => record?.tags.includes('administrator');
  return isAdministrator(view.user(user)) === true && view.users().filter(isAdministrator).length === 1;
}
