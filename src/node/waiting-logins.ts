import type { AccessView } from '../broker/access/access-control.ts';
import type { IdentitySource } from '../broker/access/identity-source.ts';
import { StoredUsers } from '../broker/access/stored-users.ts';
import { Logins } from '../broker/service/logins.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { isLoopback } from '../protocols/socket/local-clients.ts';
import type { Config } from './config/config.ts';
import { SystemPasswordHasher } from './password-hasher.ts';
import { SecretLogin } from './secret-login.ts';

export interface WaitingLoginsDependencies {
  /** For `SecretLogin`. */
  readonly secret: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The users in the node's replica. Undefined until the cluster is formed. */
  readonly access: () => AccessView | undefined;
}

/** The logins to a standby, or to a node that waits for its cluster. Its users may be outdated, so they get only its status. */
export function waitingLogins(config: Config, { secret, clock, logger, access }: WaitingLoginsDependencies): Logins {
  const passwords = new SystemPasswordHasher();
  const stored: IdentitySource = {
    identify: async credentials => {
      const users = config.authOrder.includes('internal') ? access() : undefined;
      return users && new StoredUsers(users, passwords).identify(credentials);
    },
  };
  return new Logins(config.loopbackUsers, {
    isLoopback,
    sources: [new SecretLogin([secret, config.secondSecret], clock), stored],
    loginRefused: (connection, reason) => logger.warn({ connection }, `login refused: ${reason}`),
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, callback) => clock.after(delayMs, callback),
  });
}
