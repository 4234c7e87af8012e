import { failed, succeeded } from '../../lib/result.ts';
import { PORT_NAMES } from './client-ports.ts';
import { type Config, type ConfigResult, hasSecret } from './config.ts';
import { parseZone } from './zone-option.ts';

/** The maximum number of nodes on one machine. Further ones would use each other's ports. */
export const INSTANCES_MAX = 16;
const PORT_STEP = 100;

/**
 * Returns the configuration of one of several nodes that share a file on one machine. The first node keeps its name, directory and ports,
 * so an existing single node continues. The others have their own. The zones of all of them end with the name of the machine.
 */
export function configOfInstance(config: Config, instance: number, machine: string): ConfigResult {
  const host = machine.toLowerCase().replaceAll(/[^a-z0-9._-]/g, '-');
  const zone = config.zone.split('/').at(-1) === host ? config.zone : parseZone(`${config.zone}/${host}`);
  if (zone === undefined) return failed(`"zone" ${config.zone} has no room for the name of this machine, ${host}`);
  if (instance === 1) return succeeded({ ...config, zone });
  const { nodeName: first, listen, peers } = config;
  if (peers.length === 0)
    return failed('"peers" must list the nodes that form the cluster: a machine has several nodes');
  if (!hasSecret(config)) return failed('"secret" must have at least 16 characters: a machine has several nodes');
  const moved = (port: number): number => (port === 0 ? 0 : port + PORT_STEP * (instance - 1));
  const ports = PORT_NAMES.flatMap(name => {
    const port = listen[`${name}Port`];
    return port === undefined ? [] : [[`${name}Port`, moved(port)] as const];
  });
  const places = Object.fromEntries(
    Object.entries(listen.places).map(([name, all]) => [name, all.map(one => ({ ...one, port: moved(one.port) }))]),
  );
  const clusterPort = moved(listen.clusterPort);
  const highest = Math.max(clusterPort, ...ports.map(([, port]) => port));
  if (highest > 65_535) return failed(`instance ${instance} would listen on port ${highest}; choose lower ports`);
  const addressOfFirst = listen.clusterAddress || (peers.find(({ name }) => name === first)?.address ?? '');
  const clusterAddress = addressOfFirst.replace(/\d+$/, port => String(moved(Number(port))));
  return succeeded({
    ...config,
    nodeName: `${first}-${instance}`,
    dataDir: `${config.dataDir.replace(/(?<=.)\/+$/, '')}-${instance}`,
    listen: { ...listen, ...Object.fromEntries(ports), places, clusterPort, clusterAddress },
    zone,
  });
}
