import type { AccessAdministration } from '../broker/access/administration.ts';
import { GUEST } from '../broker/access/initial-access.ts';
import { DEFAULT_VHOST } from '../broker/port/names.ts';
import type { Config } from './config/config.ts';

/** Returns sentences about the settings for a new cluster that do not hold in this one, as in a container with an existing volume. */
export function firstAccessWarnings(
  { defaultUser: user, defaultPassword, defaultPasswordFile, defaultVhost, settings }: Config,
  administration: Pick<AccessAdministration, 'view' | 'hasPassword'>,
): string[] {
  const nameOf = (path: string): string => {
    const origin = settings.find(setting => setting.path === path)?.origin ?? 'file';
    return origin === 'file' ? `"${path}"` : origin;
  };
  const warnings: string[] = [];
  const exists = administration.view.user(user) !== undefined;
  if (!exists && (user !== GUEST || defaultPassword !== '')) {
    warnings.push(
      `the cluster has no user ${user}: ${nameOf('defaultUser')} is created with a new cluster only; create it with warren users add ${user} --tags administrator --preset all`,
    );
  }
  if (exists && defaultPassword !== '' && !administration.hasPassword(user, { clear: defaultPassword })) {
    const setting = nameOf(defaultPasswordFile === '' ? 'defaultPassword' : 'defaultPasswordFile');
    warnings.push(
      `${setting} is not the password of user ${user}: it applies to a new cluster only, and the stored password still logs in; change that with warren users change-password ${user}`,
    );
  }
  if (defaultVhost !== DEFAULT_VHOST && administration.view.vhost(defaultVhost) === undefined) {
    warnings.push(
      `the cluster has no virtual host ${defaultVhost}: ${nameOf('defaultVhost')} is created with a new cluster only; create it with warren vhosts add`,
    );
  }
  return warnings;
}
