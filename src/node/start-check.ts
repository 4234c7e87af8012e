import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, resolve } from 'node:path';
import type { Formation } from '../cluster/metadata/formation.ts';
import type { Logger } from '../lib/logger.ts';
import { failed, type Result, succeeded } from '../lib/result.ts';
import { VERSIONS } from '../lib/versions.ts';
import { PORT_NAMES, socketsOf } from './config/client-ports.ts';
import { type Config, hasSecret } from './config/config.ts';
import { givenDefinitions } from './definitions/definitions-file.ts';
import { type ListenAddresses, listenAddresses } from './listeners/listen-addresses.ts';
import { readStoredFormation, unusableDirectory } from './store/stored-formation.ts';
import { readTlsFiles, understandTls } from './tls/files.ts';
import { checkedHost } from './tls/peer-check.ts';
import { readAuthorities } from './tls/pem.ts';

/** Whether a node would start with this configuration. The check changes nothing, and contacts no other machine. */
export async function checkStart(config: Config, logger: Logger): Promise<Result<readonly string[], string>> {
  const stored = readStoredFormation(config);
  if (!stored.ok) return stored;
  const definitions = givenDefinitions(config);
  const definitionsFault = definitions?.ok === false ? definitions.error : undefined;
  // Without a secret, the node cannot belong to an existing cluster.
  const isFounder = stored.value.formation === undefined && !hasSecret(config);
  const { standby, peers, nodeName } = config;
  const onlyJoins = standby || (peers.length > 0 && !peers.some(({ name }) => name === nodeName));
  const fault =
    (stored.value.formation === undefined && !onlyJoins ? definitionsFault : undefined) ??
    (isFounder ? config.foundingFault : undefined) ??
    directoryFault(config.dataDir) ??
    (await tlsFault(config)) ??
    (await loginFault(config)) ??
    (await authorityFault('tracing.authorityFile', config.tracing.authorityFile));
  if (fault !== undefined) return failed(fault);
  const addresses = await listenAddresses(config.listen, { logger }, config.pod);
  if (!addresses.ok) return addresses;
  const checked = await checkPorts(config, addresses.value);
  if (!checked.ok) return checked;
  return succeeded([definitionsFault ?? [], upgradeSteps(config, stored.value.formation), checked.value].flat());
}

/** The steps that a node with data of an earlier release needs, although it would start. */
function upgradeSteps(config: Config, formation: Formation | undefined): string[] {
  if (formation === undefined || formation.version >= VERSIONS.v2_0_0) return [];
  if (hasSecret(config)) {
    return config.tls.nodes === 'off'
      ? ['"tls.nodes" is off, so the links between nodes stay unencrypted; remove the setting after the upgrade']
      : [];
  }
  const others = formation.members.map(({ name }) => name).filter(name => name !== config.nodeName);
  const step =
    'if its cluster still has other nodes, give all of them the same secret, and restart them before the upgrade';
  return others.length === 0
    ? []
    : [`without a "secret", this node will have no link to ${others.join(', ')}; ${step}`];
}

/** Returns an error if the directory cannot be used. The start creates it, so its parent must be writable. */
function directoryFault(dataDir: string): string | undefined {
  let path = resolve(dataDir);
  while (!existsSync(path)) path = dirname(path);
  try {
    if (!statSync(path).isDirectory()) return `the data directory ${dataDir} cannot be used: ${path} is a file`;
    accessSync(path, constants.W_OK | constants.X_OK);
    return undefined;
  } catch (error) {
    return unusableDirectory(dataDir, error as Error);
  }
}

async function tlsFault(config: Config): Promise<string | undefined> {
  const { tls } = config;
  if (tls.certificateFile === '') return undefined;
  const contents = await readTlsFiles(tls);
  const material = contents.ok ? await understandTls(tls, contents.value, checkedHost(config)) : contents;
  return material.ok ? undefined : material.error;
}

async function loginFault({ authOrder, oauth2, ldap }: Config): Promise<string | undefined> {
  if (authOrder.includes('oauth2')) {
    const { readTokenFiles } = await import('./tokens/token-files.ts');
    const files = await readTokenFiles(oauth2);
    if (!files.ok) return files.error;
  }
  return authOrder.includes('ldap') ? authorityFault('ldap.authorityFile', ldap.authorityFile) : undefined;
}

async function authorityFault(option: string, path: string): Promise<string | undefined> {
  const read = path === '' ? succeeded([]) : await readAuthorities(option, path);
  return read.ok ? undefined : read.error;
}

/** A port in use is only a warning, because the node with this configuration may be running. */
async function checkPorts(
  config: Config,
  { all, amqp, cluster }: ListenAddresses,
): Promise<Result<readonly string[], string>> {
  const { listen, tls } = config;
  const names = PORT_NAMES.filter(name => tls.certificateFile !== '' || !name.endsWith('Tls'));
  const addresses = [
    ...(hasSecret(config) ? cluster : []).map(host => ({ host, port: listen.clusterPort })),
    ...names.flatMap(name => socketsOf(listen, name, name.startsWith('amqp') ? amqp : all)),
  ];
  const used = new Map<string, Set<number>>();
  for (const { host, port } of addresses) {
    const code = port === 0 ? undefined : await listenFault(host, port);
    if (code === 'EADDRINUSE') used.set(host, (used.get(host) ?? new Set()).add(port));
    else if (code !== undefined) return failed(`the node cannot listen on port ${port} of ${host}: ${code}`);
  }
  const warnings = Array.from(used, ([host, ports]) => {
    const named =
      ports.size === 1 ? `port ${[...ports][0]} of ${host} is` : `ports ${[...ports].join(', ')} of ${host} are`;
    return `${named} in use, by this node or another program`;
  });
  return succeeded(warnings);
}

function listenFault(host: string, port: number): Promise<string | undefined> {
  const server = createServer();
  return new Promise(done => {
    server.once('error', (error: NodeJS.ErrnoException) => done(error.code ?? error.message));
    server.listen({ host, port, exclusive: true }, () => server.close(() => done(undefined)));
  });
}
