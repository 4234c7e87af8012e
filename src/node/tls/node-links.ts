import { asserted } from '../../lib/assert.ts';
import type { Logger } from '../../lib/logger.ts';
import type { LinkSecurity } from '../../replication/transport/link-encryption.ts';
import type { LinkCertificates } from '../../replication/transport/link-security.ts';
import { needsCertificates, type TlsConfig } from '../config/tls-options.ts';
import { TlsAcceptor } from './acceptor.ts';
import { tlsReason } from './error-reasons.ts';
import { domainsIn, searchDomains } from './full-names.ts';
import type { TlsIdentity } from './identity.ts';

/** Returns the TLS settings for links between nodes. `ownHost` is the host at which others reach this node. */
export function linkSecurity(
  identity: TlsIdentity | undefined,
  logger: Logger,
  { nodes: mode }: Pick<TlsConfig, 'nodes'>,
  clusterVersion: () => number,
  ownHost = '',
): LinkSecurity {
  if (!needsCertificates(mode)) return { mode, clusterVersion };
  const certificates = linkCertificates(asserted(identity, 'the mode needs a certificate'), logger, ownHost);
  return { mode, clusterVersion, certificates };
}

function linkCertificates(identity: TlsIdentity, logger: Logger, ownHost: string): LinkCertificates {
  const acceptor = new TlsAcceptor({ certificates: 'required', applicationProtocols: ['h2'] }, { identity, logger });
  const searched = searchDomains();
  return {
    get context() {
      return identity.context;
    },
    get domains() {
      return [...domainsIn(identity.certificate, ownHost), ...searched];
    },
    admit: (socket, secured) => acceptor.admit(socket, secured),
    explain: tlsReason,
  };
}

/** The command line connects to nodes in the same way. */
export {
  type CallSecurity,
  PLAIN_CALLS,
  probeSecurely,
  secureCalls,
} from '../../replication/transport/link-security.ts';
export { parseAddress, type SocketAddress } from '../../replication/transport/peer-address.ts';
export { tlsReason } from './error-reasons.ts';
