import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { AdminClient } from '../../src/cli/lib/admin-client.ts';
import { OwnNode } from '../../src/cli/rabbitmq/own-node.ts';
import { parseConfig } from '../../src/node/config/config.ts';
import { Certificates } from '../harness/nodes/certificates.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { valueOrError } from '../harness/results.ts';

const SECRET = 'the secret of this test';
const [company, clients] = [new Certificates(), new Certificates()];
/** The hardest case: only for servers, without the address that commands use, and of another authority than that of clients. */
const tls = {
  ...company.files('broker', { hosts: ['*.example.com'], purposes: ['server'] }),
  authorityFile: clients.tls.authorityFile,
};
let cluster: RunningCluster;

beforeAll(async () => {
  const listen = { grpcTlsPort: 0, managementTlsPort: 0 };
  cluster = await RunningCluster.start(1, { tls, listen, secret: SECRET });
});
afterEach(() => void vi.unstubAllEnvs());
afterAll(async () => {
  await cluster.stop();
  for (const certificates of [company, clients]) certificates.remove();
});

/** Returns the user of a command in the environment of a node, and whether it uses TLS. */
async function wayWith(
  more: Readonly<Record<string, string | undefined>> = {},
  flags: Readonly<Record<string, string>> = {},
): Promise<readonly [string, boolean]> {
  const { grpc, grpcTls } = cluster.ports[0]!;
  const variables = {
    ADDRESS: `127.0.0.1:${grpc}`,
    SECRET,
    LISTEN_GRPC_PORT: String(grpc),
    LISTEN_GRPC_TLS_PORT: String(grpcTls),
    TLS_CERTIFICATE_FILE: tls.certificateFile,
    TLS_KEY_FILE: tls.keyFile,
    TLS_AUTHORITY_FILE: tls.authorityFile,
    ...more,
  };
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(`WARREN_${name}`, value);
  const client = await AdminClient.connect(new Map(Object.entries(flags)));
  try {
    return [(await client.api('GET', 'whoami')).name, client.address.startsWith('tls://')];
  } finally {
    client.close();
  }
}

it('uses the secret and TLS, whatever the password of the first user is', async () => {
  expect(await wayWith({ DEFAULT_USER: 'admin', DEFAULT_PASSWORD: 'outdated' })).toEqual(['rabbitmqctl', true]);
});

it('uses the password if the cluster has another secret', async () => {
  expect(await wayWith({ SECRET: 'that of another cluster' })).toEqual(['guest', true]);
});

it('does not replace another user with the secret', async () => {
  await expect(wayWith({ USER: 'ada', PASSWORD: 'wrong' })).rejects.toMatchObject({ code: 16 });
});

it('sends no login with the secret to another machine that the command line names, which may be of another cluster', async () => {
  const { grpc } = cluster.ports[0]!;
  expect(await wayWith({}, { address: `localhost:${grpc}` })).toEqual(['rabbitmqctl', false]);
  // This address leads to the same node, but is not one of loopback.
  expect(await wayWith({}, { address: `0.0.0.0:${grpc}` })).toEqual(['guest', false]);
});

it('tries no port without TLS on its own machine if that port is off, because another program may have it', async () => {
  const off = { ADDRESS: undefined, LISTEN_GRPC_PORT: 'off' };
  expect(await wayWith(off)).toEqual(['rabbitmqctl', true]);
  const other = { TLS_CERTIFICATE_FILE: clients.tls.certificateFile, TLS_KEY_FILE: clients.tls.keyFile };
  await expect(wayWith({ ...off, ...other })).rejects.toThrow(/^no TLS with [^;]*unknown authority$/);
});

it('does not trust a node with another certificate, and does not fall back to the port without TLS', async () => {
  const other = { TLS_CERTIFICATE_FILE: clients.tls.certificateFile, TLS_KEY_FILE: clients.tls.keyFile };
  await expect(wayWith(other)).rejects.toThrow('unknown authority');
});

it('uses TLS also with a secret that is too short for a login', async () => {
  expect(await wayWith({ SECRET: 'short' })).toEqual(['guest', true]);
});

it('makes the nightly backup of kustomize without TLS only if the cluster has no certificate', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-backup-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = readFileSync(join(import.meta.dirname, '../../deploy/k8s/backup.yaml'), 'utf8');
  const [, job] = parseAllDocuments(file.replaceAll(/\/(etc\/warren-tls|backups)\b/g, directory));
  const { command, env: given } = job!.toJS().spec.jobTemplate.spec.template.spec.containers[0];
  const { grpc, grpcTls } = cluster.ports[0]!;
  const env = {
    ...Object.fromEntries(given.map(({ name, value = SECRET }: Record<string, string>) => [name, value])),
    PATH: `${directory}:${process.env.PATH}`,
    WARREN_ADDRESS: `127.0.0.1:${grpc}`,
    WARREN_LISTEN_GRPC_PORT: String(grpc),
    WARREN_LISTEN_GRPC_TLS_PORT: String(grpcTls),
    DAY: '1',
  };
  symlinkSync(PROGRAM, join(directory, 'warren'));
  const backUp = () => promisify(execFile)(command[0], command.slice(1), { env });

  await backUp();
  expect(readdirSync(directory)).toContain('warren-1.backup');

  const { certificateFile, keyFile, authorityFile } = clients.tls;
  for (const [name, path] of Object.entries({
    'tls.crt': certificateFile,
    'tls.key': keyFile,
    'ca.crt': authorityFile,
  }))
    symlinkSync(path, join(directory, name));
  await expect(backUp()).rejects.toThrow('unknown authority');
});

it('lets rabbitmqctl use TLS if the other port is off', async () => {
  const listen = { managementPort: 'off', managementTlsPort: cluster.ports[0]!.managementTls };
  const read = parseConfig({ tls, listen, secret: SECRET }, {});
  if (!read.ok) throw new Error(read.error);
  const node = valueOrError(OwnNode.of(read.value, {})) as OwnNode;
  await node.ask('PUT', '/vhosts/shop', { body: { description: 'ours' } });
  expect(await node.ask('GET', '/vhosts/shop')).toMatchObject({ description: 'ours' });
  await node.ask('DELETE', '/vhosts/shop');
});
