import type { ConfigurationProblem } from '../broker/operators/node-facts.ts';
import type { Config } from './config/config.ts';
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
