import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { IStatefulSet } from 'kubernetes-models/apps/v1/StatefulSet';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { parseConfig } from '../../../src/node/config/config.ts';
import { environmentOf, nodeContainer, portOf } from '../../harness/kubernetes/pod-template.ts';
import { type Manifest, schemaFaults } from '../../harness/kubernetes/schemas.ts';

const directory = join(import.meta.dirname, '../../../deploy/k8s');
const read = (file: string): string => readFileSync(join(directory, file), 'utf8');

const manifests = readdirSync(join(directory, 'base'))
  .filter(file => file.endsWith('.yaml') && !['kustomization.yaml', 'warren.yaml'].includes(file))
  .flatMap(file => parseAllDocuments(read(`base/${file}`), { merge: true }).map(one => one.toJS() as Manifest));

const { spec } = manifests.find(({ kind }) => kind === 'StatefulSet') as unknown as Required<IStatefulSet>;
const container = nodeContainer(spec);

/** What `warren server` makes of it in the pod of this number. */
function configuration(file: string, pod: number, labels: Readonly<Record<string, string>> = {}) {
  const secrets = { warren: { secret: 'sixteen characters', user: 'admin', password: 'a password' } };
  const taken = parseConfig(
    parse(read(file)),
    environmentOf(container, { name: `warren-${pod}`, machine: `Machine-${pod}`, labels, secrets }),
  );
  if (!taken.ok) throw new Error(taken.error);
  return taken.value;
}

describe('the manifests for Kubernetes', () => {
  it('are as its API wants them, which refuses misspelt fields', async () => {
    const wrong = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'wrong' }, spec: { clusterIp: 'None' } };
    const late = { ...wrong, spec: { ports: [{ port: 'amqp' }] } };
    expect(await schemaFaults(manifests)).toEqual([]);
    expect(await schemaFaults([wrong, late])).toEqual([
      expect.stringContaining('Service wrong: data/spec/ports/0/port must be integer'),
      expect.stringContaining(`'"clusterIp"' does not exist`),
      expect.stringContaining("Type 'string' is not assignable to type 'number'"),
    ]);
  });

  it('give each node a configuration that it takes, and its peers the names of the pods', () => {
    const clusterPort = portOf(container, 'cluster');
    const pods = Array.from({ length: spec.replicas! }, (_, i) => `warren-${i}`);
    const peers = pods.map(name => ({ name, address: `${name}.${spec.serviceName}:${clusterPort}` }));
    for (const [i, nodeName] of pods.entries()) {
      const { listen, ...config } = configuration('base/warren.yaml', i);
      expect(config).toMatchObject({ nodeName, peers, defaultUser: 'admin', defaultPassword: 'a password' });
      const { amqpPort: amqp, grpcPort: grpc, mqttPort: mqtt, stompPort: stomp } = listen;
      const { managementPort: management, metricsPort: metrics, clusterPort: cluster } = listen;
      const web = { 'mqtt-web': listen.mqttWebPort, 'stomp-web': listen.stompWebPort };
      const ports = { amqp, grpc, mqtt, stomp, management, metrics, cluster, ...web };
      expect(Object.fromEntries(container.ports!.map(port => [port.name, port.containerPort]))).toEqual(ports);
    }
    expect(configuration('development/warren.yaml', 0).peers).toEqual([]);
  });

  it('keep the fields that Kubernetes does not change in a released installation', () => {
    const { selector, serviceName, podManagementPolicy, volumeClaimTemplates } = spec;
    expect({ selector, serviceName, podManagementPolicy, volumeClaimTemplates }).toEqual({
      selector: { matchLabels: { 'app.kubernetes.io/name': 'warren' } },
      serviceName: 'warren-nodes',
      podManagementPolicy: 'Parallel',
      volumeClaimTemplates: [
        {
          metadata: { name: 'data' },
          spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '10Gi' } } },
        },
      ],
    });
  });

  it('tell each node where it is, as far as Kubernetes says so', () => {
    expect(configuration('base/warren.yaml', 1).zone).toBe('machine-1');
    const labels = { 'topology.kubernetes.io/zone': 'eu-west-1a' };
    expect(configuration('base/warren.yaml', 1, labels).zone).toBe('eu-west-1a/machine-1');
  });

  it('let a node start whose zone cannot be read, with a warning', async () => {
    const own = mkdtempSync(join(tmpdir(), 'warren-zone-'));
    let status = 403;
    const answer = JSON.stringify({ metadata: { labels: { 'topology.kubernetes.io/zone': 'eu-1' } } });
    const api = createServer((_, response) => response.writeHead(status).end(answer)).listen(0, '127.0.0.1');
    try {
      await once(api, 'listening');
      writeFileSync(join(own, 'token'), 'x');
      const script = read('zones/read-zone.mjs')
        .replace('https://kubernetes.default.svc', `http://127.0.0.1:${(api.address() as AddressInfo).port}`)
        .replace('/kubernetes/token', join(own, 'token'))
        .replace('/zone/zone', join(own, 'zone'));
      const run = async () => {
        const env = { ...process.env, MACHINE: 'machine-1' };
        const { stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], { env });
        return [readFileSync(join(own, 'zone'), 'utf8'), stderr];
      };
      expect(await run()).toEqual(['/machine-1', expect.stringContaining('warning: the node starts without its zone')]);
      status = 200;
      expect(await run()).toEqual(['eu-1/machine-1', '']);
    } finally {
      api.close();
      rmSync(own, { recursive: true });
    }
  });

  it('let a node stop in its own time', () => {
    const { path, port } = container.lifecycle!.preStop!.httpGet!;
    const query = new URL(path!, 'http://pod').searchParams;
    const hookSeconds = Number(query.get('wait')) + Number(query.get('pause'));
    expect(portOf(container, port)).toBe(15_692);
    expect(hookSeconds).toBeGreaterThan(0);
    expect(spec.template.spec!.terminationGracePeriodSeconds! - hookSeconds).toBeGreaterThan(
      Number(/^stopTimeoutMs: (\d+)$/m.exec(read('base/warren.yaml'))![1]) / 1_000 + 7,
    );
  });
});
