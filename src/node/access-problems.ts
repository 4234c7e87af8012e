import type { ConfigurationProblem } from '../broker/operators/node-facts.ts';
import { type Config, hasSecret } from './config/config.ts';
import type { TlsIdentity } from './tls/identity.ts';

const SECOND_SECRET: ConfigurationProblem = {
  text: 'accepts a second secret, and both secrets give all permissions',
  next: 'when all nodes and standbys accept the new secret, make it their only one; see docs/operate/security.md',
};

/** Returns the problems with the certificate and the secrets of a node or a standby. */
export const accessProblems = ({ secondSecret }: Config, identity: TlsIdentity | undefined): ConfigurationProblem[] => [
  ...(identity?.problems() ?? []),
  ...(secondSecret === '' ? [] : [SECOND_SECRET]),
];

/** Release 1.1.0 let a single node admit others without a secret. `members` has the names of all nodes and standbys. */
export function unlinkedProblems(config: Config, members: readonly string[]): ConfigurationProblem[] {
  const others = members.filter(name => name !== config.nodeName);
  if (hasSecret(config) || others.length === 0) return [];
  const text = `has no "secret" of at least 16 characters, and therefore no link to ${others.join(', ')}`;
  return [{ level: 'error', text, next: 'give all nodes and standbys the same secret, and restart them' }];
}
