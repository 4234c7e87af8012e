import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, afterEach, expect, it } from 'vitest';
import { NEWEST_VERSION } from '../../src/lib/versions.ts';
import { Certificates } from '../harness/nodes/certificates.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';

const SCRIPT = readFileSync(join(import.meta.dirname, '../../deploy/helm/warren/files/check-upgrade.mjs'), 'utf8');
const [SECRET, OTHER_SECRET] = ['a secret of tests', 'another secret of tests'];
const TLS_NAMES = ['amqp', 'grpc', 'mqtt', 'mqttWeb', 'stomp', 'stompWeb', 'management', 'metrics'];
const TLS_PORTS = Object.fromEntries(TLS_NAMES.map(name => [`${name}TlsPort`, 0]));

const folder = mkdtempSync(join(tmpdir(), 'warren-upgrade-check-'));
symlinkSync(PROGRAM, join(folder, 'warren'));
const [own, other] = [new Certificates(), new Certificates()];
let cluster: RunningCluster;
afterEach(() => cluster.stop());
afterAll(() => {
  for (const certificates of [own, other]) certificates.remove();
  rmSync(folder, { recursive: true });
});

type UpgradeFields = { podCount?: number; [field: string]: unknown };

/** Runs the chart's check against the first node, which stands for the last of `podCount` pods. Returns the output if it refuses. */
function refusalOf(settings: object, variables: object = {}, upgradeFields: UpgradeFields = {}): Promise<string> {
  const { podCount = 1, ...more } = upgradeFields;
  const file = join(folder, 'warren.yaml');
  writeFileSync(file, JSON.stringify({ dataDir: join(folder, 'data'), ...settings }));
  const { grpcTls = 1, managementTls = 1, grpc = 1, management = 1, metrics } = cluster.ports[0]!;
  const ports = { 7671: grpcTls, '15_671': managementTls, 7672: grpc, '15_672': management, 15692: metrics };
  const script = SCRIPT.replace('/etc/warren/warren.yaml', file)
    .replace('/sys/fs/cgroup', folder)
    .replace(/\b(767[12]|15_67[12]|15692)\b/g, port => `${ports[port as keyof typeof ports]}`);
  // No node listens at the second address.
  const pods = Array.from({ length: podCount }, (_, n) => ({
    name: `warren-${n}`,
    host: n === podCount - 1 ? '127.0.0.1' : '127.0.0.2',
  }));
  const checkedPods = [{ name: 'warren-0', address: 'localhost:1' }];
  const upgrade = {
    name: 'warren',
    replicas: 3,
    checkedPods,
    pods,
    template: 'new',
    variables: [],
    mounts: [],
    containers: [{ name: 'warren', isInit: false }],
    limitRules: [],
    ...more,
  };
  const env = {
    PATH: [folder, process.env.PATH].join(delimiter),
    UPGRADE: JSON.stringify(upgrade),
    WARREN_LISTEN_CLUSTER_ADDRESS: 'localhost:1',
    WARREN_SECRET: SECRET,
    ...variables,
  };
  return new Promise(done => {
    execFile(process.execPath, ['--input-type=module', '--eval', script], { env }, (error, output, errors) =>
      done(error === null ? output : `refused: ${errors}`),
    );
  });
}

it('refuses a secret or a cluster name that the running nodes reject, and a restart ahead of an unready pod', async () => {
  cluster = await RunningCluster.start(3);
  expect(await refusalOf({})).toBe('');
  expect(await refusalOf({}, { WARREN_SECOND_SECRET: OTHER_SECRET })).toBe('');
  expect(await refusalOf({}, { WARREN_SECRET: OTHER_SECRET })).toMatch(/^refused: .*it refuses this secret/);
  expect(await refusalOf({ clusterName: 'bank' })).toMatch(/^refused: .*its clusterName is warren, not bank/);
  expect(await refusalOf({}, { WARREN_SECRET: undefined })).toMatch(/^The secret does not exist yet/);
  const created = { podCount: 1, createsSecret: true };
  expect(await refusalOf({}, { WARREN_SECRET: undefined }, created)).toMatch(/^refused: .*this secret/);
  expect(await refusalOf({ tls: { ...own.tls, nodes: 'offered' } })).toBe('');

  expect(await refusalOf({}, {}, { podCount: 3 })).toMatch(/^refused: .*kubectl delete pod warren-0 warren-1/);
  const allowed = { podCount: 3, allowsUnreadyPods: true };
  expect(await refusalOf({}, {}, allowed)).toBe('');
  expect(await refusalOf({}, { WARREN_SECRET: OTHER_SECRET }, allowed)).toMatch(/^refused: .*this secret/);

  const withoutMetrics = createServer(({ url, socket }, answer) =>
    url === '/readyz' ? answer.end() : socket.destroy(),
  );
  await once(withoutMetrics.listen(cluster.ports[0]!.metrics, '127.0.0.2'), 'listening');
  expect(await refusalOf({}, {}, { podCount: 3 }).finally(() => withoutMetrics.close())).toBe('');

  await cluster.restart(0, { secondSecret: OTHER_SECRET });
  expect(await refusalOf({}, { WARREN_SECRET: OTHER_SECRET })).toBe('');
}, 120_000);

it('refuses an image that cannot open the data, and reads the secret from its file', async () => {
  cluster = await RunningCluster.start(3);
  const imageWith = (version: string): object => {
    const bin = mkdtempSync(join(folder, 'image-'));
    const script = `#!/bin/sh\n[ "$1" = version ] && echo ${version} || exec "${PROGRAM}" "$@"\n`;
    writeFileSync(join(bin, 'warren'), script, { mode: 0o755 });
    return { PATH: [bin, process.env.PATH].join(delimiter) };
  };
  expect(await refusalOf({}, imageWith(`${NEWEST_VERSION - 1}`))).toMatch(
    /^refused: A rollback to this image cannot work/,
  );
  expect(await refusalOf({}, imageWith(`${NEWEST_VERSION + 1}`))).toBe('');

  const inFile = (secret: string): object => {
    writeFileSync(join(folder, 'secret'), secret);
    return { WARREN_SECRET: undefined, WARREN_SECRET_FILE: join(folder, 'secret') };
  };
  expect(await refusalOf({}, inFile(SECRET))).toBe('');
  expect(await refusalOf({}, inFile(OTHER_SECRET))).toMatch(/^refused: .*it refuses this secret/);
  const missing = { WARREN_SECRET: undefined, WARREN_SECRET_FILE: '/etc/warren-secrets/WARREN_SECRET/secret' };
  expect(await refusalOf({}, missing)).toMatch(/^The secret does not exist yet/);
}, 120_000);

it('takes a pod with an outdated address for ready while its node is linked', async () => {
  cluster = await RunningCluster.start(3);
  const pods = [
    { name: 'node-1', host: '127.0.0.2' },
    { name: 'node-0', host: '127.0.0.1' },
  ];
  const refusal = () => refusalOf({}, {}, { pods });
  expect(await refusal()).toBe('');

  const unready = createServer((_, answer) => answer.writeHead(503).end());
  await once(unready.listen(cluster.ports[0]!.metrics, '127.0.0.2'), 'listening');
  expect(await refusal().finally(() => unready.close())).toMatch(/^refused: .*kubectl delete pod node-1/);

  await cluster.nodes[1]!.end();
  await expect.poll(refusal).toMatch(/^refused: .*kubectl delete pod node-1/);
}, 120_000);

it('checks over the HTTP API without gRPC, and refuses nothing without an answer', async () => {
  cluster = await RunningCluster.start(3, { listen: { grpcPort: 'off' } });
  expect(await refusalOf({})).toBe('');
  expect(await refusalOf({}, { WARREN_SECRET: OTHER_SECRET })).toMatch(/^refused: .*this secret/);
  await cluster.stop();
  cluster = await RunningCluster.start(3, { listen: { grpcPort: 'off', managementPort: 'off' } });
  expect(await refusalOf({}, { WARREN_SECRET: OTHER_SECRET })).toMatch(/^warren-0 does not answer a login/);
}, 120_000);

it('refuses invalid definitions and empty passwords, but no agent that an init container brings', async () => {
  cluster = await RunningCluster.start(1, { secret: SECRET });
  const definitionsFile = join(folder, 'definitions.json');
  const settings = { definitionsFile, passwordVariables: { shop: 'SHOP' } };
  expect(await refusalOf(settings)).toMatch(/^The definitions were not checked/);
  const users = [{ name: 'shop', tags: [] }];
  writeFileSync(definitionsFile, JSON.stringify({ users }));
  expect(await refusalOf(settings, { SHOP: 'secret' })).toBe('');
  expect(await refusalOf(settings, { SHOP: '' })).toMatch(/^refused: .*needs the password/s);
  writeFileSync(definitionsFile, JSON.stringify({ users, permissions: [{ user: 'shop', vhost: '/' }] }));
  expect(await refusalOf(settings, { SHOP: 'secret' })).toMatch(/^refused: .*permissions\[0\]/s);

  const mounts = [mkdtempSync(join(folder, 'agent-'))];
  const awaiting = { ...settings, defaultPasswordFile: `${mounts[0]}/password` };
  expect(await refusalOf(awaiting, { SHOP: 'secret' }, { mounts })).toMatch(/^refused: .*permissions\[0\]/s);
  expect(await refusalOf({}, { NODE_OPTIONS_OF_NODES: `--require ${mounts[0]}/start.cjs` }, { mounts })).toBe('');
  expect(await refusalOf({}, { NODE_OPTIONS_OF_NODES: '--misspelt' }, { mounts })).toMatch(/^refused/);
}, 120_000);

it('lets a single node change its secret', async () => {
  cluster = await RunningCluster.start(1, { secret: SECRET });
  expect(await refusalOf({}, { WARREN_SECRET: OTHER_SECRET })).toBe('');
}, 120_000);

it('refuses an authority that one side does not trust, if the nodes use TLS with each other', async () => {
  const bundled = (certificates: Certificates, more: Certificates) => {
    const files = certificates.files('bundled');
    appendFileSync(files.authorityFile, more.authority);
    return files;
  };
  const listen = { ...TLS_PORTS, grpcPort: 'off', managementPort: 'off' };
  const withTls = (files: object, nodes = 'required', variables = {}) =>
    refusalOf({ tls: { ...files, nodes } }, variables);
  cluster = await RunningCluster.start(3, { listen, tls: { ...own.tls, nodes: 'required' } });
  expect(await withTls(own.files('renewed'))).toBe('');
  expect(await withTls(bundled(own, other))).toBe('');
  expect(await withTls(own.tls, 'required', { WARREN_SECRET: OTHER_SECRET })).toMatch(/^refused: .*this secret/);
  for (const nodes of ['offered', 'required']) {
    expect(await withTls(other.tls, nodes)).toMatch(/^refused: .*the new authority has not signed its certificate/);
    expect(await withTls(bundled(other, own), nodes)).toMatch(/^refused: .*it refuses the new certificate/);
  }
  for (const nodes of ['off', 'secret'])
    expect(await withTls(own.tls, nodes)).toMatch(new RegExp(`^refused: .*it has tls.nodes required, not ${nodes}`));
  await cluster.stop();

  cluster = await RunningCluster.start(3, { listen, tls: own.tls });
  for (const nodes of ['off', 'secret', 'offered']) expect(await withTls(other.tls, nodes)).toBe('');
  expect(await withTls(own.tls)).toMatch(/^refused: .*it has tls.nodes unset, not required/);
}, 120_000);

it('refuses pods that a LimitRange forbids', async () => {
  cluster = await RunningCluster.start(1);
  const containers = [
    { name: 'init', isInit: true, resources: { requests: { cpu: '50m' }, limits: { memory: '128Mi' } } },
    { name: 'warren', isInit: false, resources: { requests: { cpu: 0.5 }, limits: { memory: '2Gi' } } },
    { name: 'sidecar', isInit: false, resources: { limits: { cpu: '100m', memory: '1Gi' } } },
  ];
  const under = (rule: object, more = {}) =>
    refusalOf({}, {}, { containers, limitRules: [{ type: 'Container', ...rule }], ...more });
  const exact = { default: { cpu: '500m' }, min: { cpu: '50m' }, max: { memory: '2048Mi' } };
  expect(await under({ ...exact, maxLimitRequestRatio: { cpu: '10', memory: '1' } })).toBe('');
  expect(await under({ ...exact, maxLimitRequestRatio: { cpu: '9500m' } })).toMatch(/^refused: .*init .* 9.5 times/);
  expect(await under({ min: { cpu: '100m' }, max: { memory: '2G' } })).toMatch(/^refused: .*init must .*warren needs/);
  expect(await under({ type: 'Pod', max: { memory: '3Gi' } })).toBe('');
  expect(await under({ type: 'Pod', max: { memory: '3071Mi' } })).toMatch(/^refused: .*the pod needs/);
  // The node has no template either, so it would not restart.
  expect(await under({ max: { memory: '1Gi' } }, { template: undefined })).toMatch(/^A LimitRange/);

  writeFileSync(join(folder, 'cpu.max'), '25000 100000\n');
  const given = (what: string) =>
    refusalOf({}, { SET_BY_LIMIT_RANGE: `LimitRanger plugin set: ${what} for container warren` }, { containers });
  expect(await given('cpu limit')).toMatch(/^refused: .*container warren requests more cpu .* 250m/);
  expect(await given('ephemeral-storage limit')).toBe('');
}, 120_000);
