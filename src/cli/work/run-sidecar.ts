import { hostname } from 'node:os';
import { setFlagsFromString } from 'node:v8';
import { CONNECT, type ConnectOptions, linkOptions } from '../../client/link/connect-options.ts';
import { Link } from '../../client/link/link.ts';
import { Broker } from '../../client/queues/broker.ts';
import { checked } from '../../client/values/checks.ts';
import { WarrenError } from '../../client/values/errors.ts';
import { SystemClock } from '../../lib/clock.ts';
import { addressesOf, credentialsFor } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import { splitOnce } from '../lib/arguments.ts';
import { complain, EXIT_OK } from '../lib/command.ts';
import { serverNameIn, TLS_SCHEME, tlsFilesOf } from '../lib/node-address.ts';
import { vhostIn } from '../lib/vhost-option.ts';
import { Sidecar, type SidecarOptions } from './sidecar.ts';

/** Runs the process of `warren work`, and resolves with its exit code. */
export async function runSidecar(options: SidecarOptions, flags: ReadonlyMap<string, string>): Promise<number> {
  // Limit the growth of the heap. Under load, V8 would otherwise double the memory of the process for short-lived objects.
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString('--heap-growing-percent=50');
  // Ignore the proxy variables, which are meant for the application, or gRPC would use them to reach the nodes. A user who wants a proxy
  // for the nodes can set `grpc_proxy`.
  delete process.env.http_proxy;
  delete process.env.https_proxy;
  try {
    const sidecar = new Sidecar(new Broker(await linkFor(flags)), options);
    for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => sidecar.interrupt());
    await sidecar.run();
    return EXIT_OK;
  } catch (error) {
    if (error instanceof WarrenError) return complain(error.message);
    throw error;
  }
}

async function linkFor(flags: ReadonlyMap<string, string>): Promise<Link> {
  const addresses = addressesOf(flags);
  const secured = addresses.filter(address => address.startsWith(TLS_SCHEME));
  if (secured.length > 0 && secured.length < addresses.length)
    throw new AdminError(`either all addresses or none must begin with ${TLS_SCHEME}`);
  const credentials = await credentialsFor(addresses, flags);
  const [user, password] = credentials === undefined ? [] : splitOnce(credentials, ':');
  const given = {
    user,
    password,
    vhost: vhostIn(flags),
    name: `warren work on ${hostname()}`,
    tls: secured.length > 0 && { ...tlsFilesOf(flags), serverName: serverNameIn(flags) },
    onError: ({ message }: WarrenError) => complain(message),
  };
  const hosts = addresses.map(address => address.replace(TLS_SCHEME, ''));
  const options = linkOptions(hosts, checked<ConnectOptions>('work', given, CONNECT));
  return new Link(options, new SystemClock());
}
