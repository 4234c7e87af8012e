import type { Formation } from '../cluster/metadata/formation.ts';
import { lastEntries, newestMs } from '../cluster/recovery/last-entries.ts';
import { finishPromotion } from '../cluster/standby/promotion.ts';
import type { Clock } from '../lib/clock.ts';
import { Pulse } from '../lib/pulse.ts';
import { failed, type Result, succeeded } from '../lib/result.ts';
import { pulseOptions } from './cluster-options.ts';
import type { Config } from './config/config.ts';
import type { Directory } from './directory/directory.ts';
import { type ListenAddresses, listenAddresses } from './listeners/listen-addresses.ts';
import type { RootLogger } from './log/logging.ts';
import { DiskStore, type DiskStoreDependencies } from './store/disk-store.ts';
import { readStoredFormation, type StoredFormation } from './store/stored-formation.ts';
import { TlsIdentity } from './tls/identity.ts';
import { checkedHost } from './tls/peer-check.ts';
import type { TokenSource } from './tokens/token-source.ts';
import type { Tracing } from './tracing/tracing.ts';

/** The parts of a node that it needs before it connects to others. */
export interface NodeResources {
  /** The cluster of the data directory. Undefined if the directory is empty. */
  readonly formation: Formation | undefined;
  /** Undefined if the node has no certificate, and so no TLS. */
  readonly identity: TlsIdentity | undefined;
  /** Undefined if logins with tokens are disabled. */
  readonly tokens: TokenSource | undefined;
  /** Undefined if logins with LDAP are disabled. */
  readonly directory: Directory | undefined;
  /** Undefined if the node reports no spans. */
  readonly tracing: Tracing | undefined;
  readonly pulse: Pulse;
  readonly store: DiskStore;
  /** The shard time of the newest entry on the disk; 0 if there is none. */
  readonly newestEntryMs: number;
  readonly addresses: ListenAddresses;
}

export interface ResourceDependencies {
  readonly clock: Clock;
  readonly logger: RootLogger;
  /** Called with a reason when the disk can no longer be used. */
  readonly fatal: (sentence: string) => void;
}

/** Opens the resources of a node. First reads everything that may be invalid, without changes to the data directory. */
export async function openResources(
  config: Config,
  deps: ResourceDependencies,
): Promise<Result<NodeResources, string>> {
  const { clock, logger, fatal } = deps;
  const stored = readStoredFormation(config);
  if (!stored.ok) return stored;
  const hasTls = config.tls.certificateFile !== '';
  const identity = hasTls
    ? await TlsIdentity.read(config.tls, { clock, logger, peersHost: checkedHost(config) })
    : succeeded(undefined);
  if (!identity.ok) return identity;
  const tokens = config.authOrder.includes('oauth2')
    ? await openTokens(config, { clock, logger })
    : succeeded(undefined);
  if (!tokens.ok) return tokens;
  const directory = config.authOrder.includes('ldap')
    ? await openDirectory(config, { clock, logger })
    : succeeded(undefined);
  if (!directory.ok) return directory;
  const tracing = config.tracing.endpoint === '' ? succeeded(undefined) : await openTracing(config, { clock, logger });
  if (!tracing.ok) return tracing;
  const pulse = new Pulse(pulseOptions, clock);
  const opened = await openStore(config, stored, {
    clock: pulse,
    logger: logger.child({ component: 'store' }),
    failed: fatal,
  });
  if (!opened.ok) return opened;
  const addresses = await listenAddresses(config.listen, { logger }, config.pod);
  if (!addresses.ok) return addresses;
  const { formation, store } = opened.value;
  const newestEntryMs = newestMs(await lastEntries(store));
  return succeeded({
    formation,
    identity: identity.value,
    tokens: tokens.value,
    directory: directory.value,
    tracing: tracing.value,
    pulse,
    store,
    newestEntryMs,
    addresses: addresses.value,
  });
}

type OpenedStore = Result<{ readonly store: DiskStore; readonly formation: Formation | undefined }, string>;

/** Opens the data directory, and finishes the promotion that a standby has begun in it. */
async function openStore(config: Config, stored: StoredFormation, deps: DiskStoreDependencies): Promise<OpenedStore> {
  if (!stored.ok) return stored;
  const { logger } = deps;
  const { formation, directoryId } = stored.value;
  const self = formation?.members.find(member => member.directoryId === directoryId)?.id;
  const opened = await DiskStore.open(
    { directory: config.dataDir, id: directoryId, self, freeBytesMin: config.diskFreeBytesMin },
    deps,
  );
  if (!opened.ok) return opened;
  const mayBePromoted = formation?.isStandby === true || formation?.recoveries?.at(-1)?.by === config.nodeName;
  const finished = mayBePromoted ? await finishPromotion(opened.value) : succeeded(false);
  if (finished.ok && !finished.value) return succeeded({ store: opened.value, formation });
  await opened.value.close();
  if (!finished.ok)
    return failed(`the standby cannot be promoted with the data directory ${config.dataDir}: ${finished.error}`);
  logger.info({}, 'this standby is now the primary');
  return openStore(config, readStoredFormation(config), deps);
}

/** Loads the library for tokens only if it is used, because it takes 5 % of a node's start. */
async function openTokens(
  { oauth2 }: Config,
  { clock, logger }: Pick<ResourceDependencies, 'clock' | 'logger'>,
): Promise<Result<TokenSource, string>> {
  const { TokenSource } = await import('./tokens/token-source.ts');
  return TokenSource.open(oauth2, { clock, logger: logger.child({ component: 'oauth2' }) });
}

/** Loads the library for LDAP only if it is used. */
async function openDirectory(
  { ldap }: Config,
  { clock, logger }: Pick<ResourceDependencies, 'clock' | 'logger'>,
): Promise<Result<Directory, string>> {
  const { Directory } = await import('./directory/directory.ts');
  return Directory.open(ldap, { clock, logger: logger.child({ component: 'ldap' }) });
}

async function openTracing(
  config: Config,
  { clock, logger }: Pick<ResourceDependencies, 'clock' | 'logger'>,
): Promise<Result<Tracing, string>> {
  const { Tracing } = await import('./tracing/tracing.ts');
  return Tracing.open(config, clock, logger.child({ component: 'tracing' }));
}
