import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual, parseArgs } from 'node:util';
import { parse } from 'yaml';
import { CHART, generatedManifests, objectsOf } from '../../scripts/generators/kustomize-base.ts';
import { parseConfig } from '../../src/node/config/config.ts';
import { samplesIn } from '../harness/documents/samples.ts';
import { withApiServer } from '../harness/kubernetes/api-server.ts';
import { useChartTools } from '../harness/kubernetes/chart-tools.ts';
import { environmentOf, nodeContainer, type StatefulSetSpec } from '../harness/kubernetes/pod-template.ts';
import { extract } from '../harness/kubernetes/real-cluster.ts';
import { danglingReferences } from '../harness/kubernetes/references.ts';
import { manifestsIn, render, renderWith } from '../harness/kubernetes/render.ts';
import type { Manifest } from '../harness/kubernetes/schemas.ts';
import { type Criterion, fact, runAcceptance } from '../harness/load/acceptance.ts';
import { PREVIOUS_RELEASE, RELEASE_0_5_0 } from '../harness/nodes/builds.ts';
import { plantedIn, plantedSettings } from '../harness/nodes/planted-secrets.ts';

/**
 * The Helm chart and the overlays of `deploy/k8s`, against the API server of Kubernetes with the Pod Security level `restricted`. It builds
 * no image, and runs no pod.
 *
 *   npm run long -- manifests [--install]
 *
 * `--install` fetches Helm, etcd, Kubernetes and ShellCheck from conda-forge first, with `micromamba`.
 */
const { values } = parseArgs({ options: { install: { type: 'boolean', default: false } } });
const ROOT = join(import.meta.dirname, '../..');
const SCRIPTS = 'test/harness/kubernetes';
/** The API server has no schemas for these. */
const OTHER_KINDS = /^(cert-manager\.io|monitoring\.coreos\.com)\//;

/** Helm reads YAML 1.1, in which `off` without quotes is this value. */
const OFF = false;

const FURTHER_CONTAINER = {
  resources: { limits: { cpu: 1 } },
  securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
};

const API_SERVER = { ipBlock: { cidr: '192.0.2.1/32' } };
const LDAP = { to: [{ ipBlock: { cidr: '192.0.2.9/32' } }], ports: [{ port: 636 }] };
const samples = samplesIn('sh', 'yaml');

const VALUES: Readonly<Record<string, object>> = {
  defaults: {},
  'one node with definitions': {
    replicas: 1,
    existingSecret: 'own',
    config: {
      loopbackUsers: '',
      diskFreeBytesMin: 1_073_741_824,
      listen: { mqttPort: 'off', stompPort: OFF },
      'listen.stompWebPort': OFF,
    },
    definitions: { queues: [{ name: 'jobs', vhost: '/', durable: true }], users: [{ name: 'admin', tags: [] }] },
    passwords: { admin: {} },
    secondSecret: 'own',
    importChangedDefinitions: true,
    networkPolicy: { enabled: false },
    image: { tag: 20_260_101, pullPolicy: 'Always', pullSecrets: ['registry'] },
  },
  production: {
    replicas: 5,
    stream: { enabled: true },
    storage: { size: '100Gi', className: 'fast-ssd' },
    tls: { enabled: true, nodes: 'required', dnsNames: ['broker.example.com'] },
    scheduling: {
      ownMachine: 'required',
      readZones: true,
      nodeSelector: { pool: 'brokers' },
      tolerations: [{ key: 'brokers', operator: 'Exists' }],
      priorityClassName: 'system-cluster-critical',
    },
    service: { type: 'LoadBalancer', annotations: { 'example.com/internal': 'true' } },
    podAnnotations: { 'example.com/team': 'payments', 'vault.hashicorp.com/agent-inject': 'true' },
    podLabels: { tier: '1', 'istio.io/dataplane-mode': 'ambient' },
    networkPolicy: {
      clientsFrom: [{ namespaceSelector: { matchLabels: { team: 'payments' } } }],
      metricsFrom: [{ namespaceSelector: { matchLabels: { team: 'monitoring' } } }],
      egress: { enabled: true, apiServerTo: [API_SERVER], extraRules: [LDAP] },
    },
    extraVolumes: [
      { name: 'bank', secret: { secretName: 'own' } },
      { name: 'keys', persistentVolumeClaim: { claimName: 'keys' } },
    ],
    extraVolumeMounts: [
      { name: 'bank', mountPath: '/etc/bank' },
      { name: 'keys', mountPath: '/etc/keys' },
    ],
    resources: { limits: { cpu: 2 } },
    env: [{ name: 'WARREN_TLS_AUTHORITY_FILE', value: '/etc/bank/ca.crt' }],
    extraContainers: [{ name: 'logs', image: 'logs', ...FURTHER_CONTAINER }],
    extraInitContainers: [{ name: 'keys', image: 'keys', ...FURTHER_CONTAINER }],
    serviceAccount: { annotations: { 'example.com/role': 'broker' } },
    backup: { enabled: true, className: 'cheap', suspend: true },
    podMonitor: { enabled: true, labels: { release: 'prometheus' } },
    prometheusRule: { enabled: true },
  },
  'an Ingress': parse(samples.get('docs/reference/helm-chart.md, Further objects')!),
  OpenShift: {
    fixedUid: false,
    mesh: 'linkerd',
    tls: { enabled: true, existingSecret: 'own-tls', nodes: OFF },
    backup: { enabled: true },
  },
  standby: {
    existingSecret: 'own',
    nodeServices: { enabled: true },
    networkPolicy: { nodesFrom: [{ ipBlock: { cidr: '203.0.113.0/24' } }], egress: { enabled: true } },
    standby: {
      enabled: true,
      address: '198.51.100.7:25672',
      peers: [{ name: 'main-0', address: '203.0.113.10:25672' }],
    },
  },
};

/** Returns the output of a program that fails, and an empty text otherwise. */
function failureOf(command: string, input = ''): string {
  const [program, ...words] = command.split(' ');
  const { status, stdout, stderr, error } = spawnSync(program!, words, { cwd: ROOT, input, encoding: 'utf8' });
  return status === 0 ? '' : (error?.message ?? `${stdout}${stderr}`.trim());
}

const without = (name: string, ...faults: readonly string[]): Criterion => {
  const found = faults.filter(fault => fault !== '');
  return fact(name, found.length === 0, found.join('\n') || 'yes');
};

const chartWith = (given: object): Manifest[] =>
  manifestsIn(
    execFileSync('helm', ['template', 'shop', CHART, '--namespace', 'warren', '--values', '-'], {
      cwd: ROOT,
      input: JSON.stringify(given),
      encoding: 'utf8',
    }),
  );

function refusalOf(manifests: readonly Manifest[]): string {
  const items = manifests.filter(({ apiVersion }) => !OTHER_KINDS.test(apiVersion));
  const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
  return failureOf('kubectl apply --server-side --dry-run=server --validate=strict --warnings-as-errors -f -', list);
}

/** Returns the reason why the first pod would refuse its configuration. */
function misconfigurationOf(manifests: readonly Manifest[]): string {
  const all = manifests as readonly (Manifest & { spec: StatefulSetSpec; data?: Record<string, string> })[];
  const { metadata, spec } = all.find(({ kind }) => kind === 'StatefulSet')!;
  const secret = { secret: 'sixteen characters', user: 'admin', password: 'a password' };
  const secrets = Object.fromEntries(
    [metadata.name, 'own', ...all.map(one => one.metadata.name)].map(name => [name, secret]),
  );
  const facts = { name: `${metadata.name}-0`, machine: 'machine-1', labels: {}, secrets };
  const file = all.flatMap(({ data }) => data?.['warren.yaml'] ?? [])[0]!;
  const taken = parseConfig(parse(file), environmentOf(nodeContainer(spec), facts));
  return taken.ok ? '' : taken.error;
}

function* sources(): Generator<Criterion> {
  const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
  yield without('helm lint', failureOf(`helm lint --strict ${CHART}`));
  const scripts = readdirSync(join(ROOT, SCRIPTS)).filter(name => name.endsWith('.sh'));
  yield without('shellcheck', failureOf(`shellcheck ${scripts.map(name => `${SCRIPTS}/${name}`).join(' ')}`));
  const stale = Object.entries(generatedManifests()).filter(([path, text]) => read(path) !== text);
  yield without(
    'generated files are current',
    ...stale.map(([path]) => `${path}: run node scripts/generators/make-manifests.ts`),
  );
  const config = parse(objectsOf('config.yaml')[0]!.getIn(['data', 'warren.yaml']) as string);
  yield fact(
    "the base has the chart's configuration",
    isDeepStrictEqual(parse(read('deploy/k8s/base/warren.yaml')), config),
  );
  const misspelt = failureOf(`helm template ${CHART} --set replica=5`);
  yield fact('the schema refuses a misspelt value', misspelt.includes('replica'));
  const refusalWith = (given: object): string => failureOf(`helm template ${CHART} --values -`, JSON.stringify(given));
  yield fact(
    'an empty section changes nothing',
    [{ config: null }, { config: { listen: null } }, { podLabels: null }].every(given =>
      isDeepStrictEqual(chartWith(given), chartWith({})),
    ),
  );
  const blank = { replicas: null, fixedUid: null, networkPolicy: { enabled: null } };
  yield fact(
    'a blank value does not remove its default',
    Object.entries(blank).every(([name, value]) =>
      /schema[\s\S]*(required|missing)/.test(refusalWith({ [name]: value })),
    ),
  );

  const testPod = JSON.stringify(chartWith({ config: { defaultVhost: 'orders' } }).find(({ kind }) => kind === 'Pod'));
  yield fact('helm test uses the first virtual host', testPod.includes('"orders"'));

  const rules = JSON.stringify(
    chartWith(VALUES.production!).filter(({ apiVersion }) => apiVersion.startsWith('monitoring')),
  );
  const jobs = new Set(
    [...rules.matchAll(/\bjob=\\?["']([^"'\\]+)|"replacement":"([^"]+)/g)].map(([, a, b]) => a ?? b),
  );
  yield fact('all alert rules select the job of the PodMonitor', [...jobs].join() === 'warren/shop-warren');

  yield fact('one rule watches the majority', rules.match(/"WarrenNoMajority"/g)?.length === 1);
  yield fact('an alert watches the backups', rules.includes('cronjob=\\"shop-warren-backup\\"'));

  const withPods = chartWith(VALUES.production!).filter(({ kind }) => /^(StatefulSet|CronJob|Job|Pod)$/.test(kind));
  const [nodes, hook] = ['shop-warren', 'shop-warren-check'].map(name =>
    JSON.stringify(withPods.find(({ metadata }) => metadata.name === name)),
  );
  yield fact(
    'all pods get podLabels and podAnnotations',
    withPods.length === 5 &&
      withPods.every(one => ['"tier":"1"', '"example.com/team"'].every(part => JSON.stringify(one).includes(part))),
  );
  yield fact(
    'the hook gets no sidecar',
    hook!.includes('"sidecar.istio.io/inject":"false"') && !hook!.includes('agent-inject'),
  );
  yield fact(
    'nodes and the hook mount further files',
    [nodes!, hook!].every(text => text.includes('"/etc/bank"')),
  );
  yield fact(
    'the hook waits for no secret or claim',
    hook!.includes('"optional":true,"secretName":"own"') &&
      !hook!.includes('claimName') &&
      !nodes!.includes('"optional":true,"secretName"'),
  );

  const standbyWith = (tls: object): string => refusalWith({ ...VALUES.standby, tls: { enabled: true, ...tls } });
  yield fact('a standby with an authority of its own is refused', standbyWith({}).includes('tls.existingSecret'));
  yield without(
    "a standby with the primary's authority, or with TLS only for clients",
    ...[{ existingSecret: 'own-tls' }, { nodes: 'secret' }, { nodes: 'off' }, { nodes: OFF }].map(standbyWith),
  );

  const keepsAddresses = (given: object): boolean =>
    JSON.stringify(chartWith(given)).includes('"externalTrafficPolicy":"Local"');
  yield fact('the network policy sees the addresses of the other site', keepsAddresses(VALUES.standby!));
  yield fact('the network policy sees the addresses of clients', keepsAddresses(VALUES.production!));

  const images = JSON.stringify(renderWith('zones', 'warren', 'registry.example.com/warren', '9.9.9')).match(
    /"image":"[^"]+/g,
  );
  yield fact(
    'all containers get the registry of the base and the tag of the overlay',
    [...new Set(images)].join() === '"image":"registry.example.com/warren:9.9.9',
  );

  const hasOwnRight = (namespace: string): boolean => {
    const all = renderWith('zones', namespace) as readonly (Manifest & { subjects?: unknown })[];
    const bindings = all.filter(({ kind }) => kind === 'ClusterRoleBinding');
    return isDeepStrictEqual(
      bindings.map(({ metadata, subjects }) => [metadata.name, subjects]),
      [[`warren-read-zone.${namespace}`, [{ kind: 'ServiceAccount', name: 'warren', namespace }]]],
    );
  };
  yield fact('each cluster has its own right to read zones', ['warren', 'second'].every(hasOwnRight));
}

function* ordinaryValues(): Generator<Criterion> {
  const has = (given: object, kind: string, ...parts: readonly string[]): boolean => {
    const text = JSON.stringify(chartWith(given).filter(one => one.kind === kind));
    return parts.every(part => text.includes(part));
  };
  const production = VALUES.production!;
  yield fact('sidecars and init containers', has(production, 'StatefulSet', '"image":"logs"', '"image":"keys"'));
  yield fact('annotations of the service account', has(production, 'ServiceAccount', 'example.com/role'));
  yield fact('backups can be suspended', has(production, 'CronJob', '"suspend":true'));
  const linkerd = { podAnnotations: { 'linkerd.io/inject': 'enabled', 'config.linkerd.io/opaque-ports': '9000' } };
  yield fact(
    'the mesh follows the pods, unless it is named',
    has(linkerd, 'NetworkPolicy', '{"ports":[{"port":4143}]}') &&
      has(linkerd, 'StatefulSet', '"9000,5672,1883,61613,25672"') &&
      has(production, 'NetworkPolicy', '{"port":15008}],"from"', '169.254.7.127') &&
      !has({ ...linkerd, mesh: 'none' }, 'NetworkPolicy', '4143'),
  );
  yield fact(
    "Vault's agent gets a token",
    has(production, 'StatefulSet', 'volume-name":"token-for-vault"', '"name":"token-for-vault"'),
  );
  const limits = JSON.stringify(chartWith(production)).match(/"limits":\{[^}]*\}/g)!;
  yield without('all containers have the limit for CPU', ...limits.filter(one => !one.includes('"cpu"')));

  const config = { listen: { amqpPort: OFF, mqttWebPort: 'off' }, 'listen.stompPort': OFF };
  const env = [{ name: 'WARREN_LISTEN_MQTT_PORT', value: 'off' }];
  const service = JSON.stringify(chartWith({ config, env }).find(({ kind }) => kind === 'Service'));
  const ports = Array.from(service.matchAll(/"targetPort":"([^"]+)/g), ([, name]) => name).join();
  yield fact('the service has no port that is off', ports === 'grpc,stomp-web,management', ports);

  yield fact('only the web UI is probed with HTTP', service.match(/"appProtocol":"http"/g)?.length === 1);

  const stopVariable = { name: 'WARREN_STOP_TIMEOUT_MS', value: '1.5min' };
  for (const [given, time, seconds] of [
    [{}, '30000', 652],
    [{ config: { stopTimeoutMs: '1m30s' } }, '1m30s', 712],
    [{ config: { stopTimeoutMs: 1_200_000 } }, '1200000', 1_822],
    [{ env: [stopVariable] }, '30000', 712],
    [{ terminationGracePeriodSeconds: 15 }, '10000', 15],
    [{ terminationGracePeriodSeconds: 900 }, '30000', 900],
  ] as const)
    yield fact(
      `${JSON.stringify(given)} gives stopTimeoutMs ${time}, and a grace period of ${seconds} s`,
      has(given, 'ConfigMap', `stopTimeoutMs: ${time}\\n`) &&
        has(given, 'StatefulSet', `"terminationGracePeriodSeconds":${seconds},`),
    );

  const variablesOf = (given: object): Record<string, string> => {
    const { spec } = chartWith(given).find(({ kind }) => kind === 'StatefulSet') as unknown as {
      spec: StatefulSetSpec;
    };
    const secrets = { 'shop-warren': { secret: '', user: '', password: '' } };
    return environmentOf(nodeContainer(spec), { name: 'pod', machine: 'm1', labels: {}, secrets });
  };
  const withEnv = (pairs: Record<string, string>) =>
    variablesOf({ env: Object.entries(pairs).map(([name, value]) => ({ name, value })) });
  const references = [
    withEnv({ SITE: 'eu', WARREN_ZONE: '$(SITE)$(WARREN_ZONE)' }).WARREN_ZONE,
    withEnv({ WARREN_NODE_NAME: 'eu-$(WARREN_NODE_NAME)' }).WARREN_NODE_NAME,
    withEnv({ ZONE: 'own' }).WARREN_ZONE,
    withEnv({ ZONE: 'own', PLACE: '$(ZONE) $(WARREN_ZONE)' }).PLACE,
  ].join();
  yield fact('a reference means the last variable before it', references === 'eu/m1,eu-pod,/m1,own /m1', references);
  const machines = [false, true].map(allowOneMachine => variablesOf({ scheduling: { allowOneMachine } }).POD_MACHINE);
  yield fact('a value silences the warning of a shared machine', machines.join() === 'm1,');

  const templateOf = (given: object): string => variablesOf(given).POD_TEMPLATE!;
  const usual = templateOf({});
  const restarts = (given: object): boolean => templateOf(given) !== usual;
  yield fact(
    'the hook knows the checksum of the pods, which changes only if they restart',
    has({}, 'Job', usual) &&
      [{ config: { connectionsMax: 9 } }, { resources: { limits: { memory: '4Gi' } } }].every(restarts) &&
      ![{ replicas: 5 }, { allowUnreadyPods: true }, { backup: { enabled: true } }].some(restarts),
  );
}

/** What GitOps tools and the network rules of a bank need. */
function* secondMonth(): Generator<Criterion> {
  const backup = manifestsIn(readFileSync(join(ROOT, 'deploy/k8s/backup.yaml'), 'utf8'));
  const overlays = ['', '/development', '/production'].flatMap(name => render(join(ROOT, `deploy/k8s${name}`)));
  const holders = [...overlays, ...backup, ...chartWith(VALUES.production!)]
    .filter(({ kind }) => kind === 'Namespace' || kind === 'PersistentVolumeClaim')
    .map(({ metadata }) => JSON.stringify(metadata));
  const marks = ['sync-options":"Prune=false,Delete=false"', '"kustomize.toolkit.fluxcd.io/prune":"disabled"'];
  yield fact(
    'Argo CD and Flux keep each object that holds data',
    holders.length === 5 && holders.every(one => marks.every(mark => one.includes(mark))),
  );
  const withVariables = [...overlays, ...backup, ...chartWith({ ...VALUES.production, backup: { enabled: true } })]
    .filter(one => JSON.stringify(one).includes('${'))
    .filter(
      ({ metadata }) => !JSON.stringify(metadata).includes('"kustomize.toolkit.fluxcd.io/substitute":"disabled"'),
    );
  yield without("Flux's variables change no object", ...withVariables.map(({ kind }) => kind));

  const getPassword = (given: object): string =>
    chartWith({ backup: { enabled: true }, ...given })
      .filter(one => /^(CronJob|Pod)$/.test(one.kind) && JSON.stringify(one).includes('"key":"password"'))
      .map(({ kind }) => kind)
      .join();
  yield without('backups and tests get no password', getPassword({}), getPassword({ secretFiles: true }));
  yield fact(
    'they get it if they cannot log in with the secret',
    [
      { env: [{ name: 'WARREN_SECRET_FILE', value: '/vault/secrets/s' }] },
      { replicas: 1, existingSecret: 'own' },
    ].every(given => getPassword(given) === 'CronJob,Pod'),
  );

  /** The rules of each policy for egress, after the one for DNS. */
  const rulesOf = (given: object) =>
    (chartWith(given) as (Manifest & { spec?: { egress?: object[] } })[])
      .filter(({ spec }) => spec?.egress !== undefined)
      .map(({ spec }) => spec!.egress!.slice(1));
  const nodes = { to: [{ podSelector: { matchLabels: { 'app.kubernetes.io/name': 'shop-warren' } } }] };
  const apiServer = { to: [API_SERVER], ports: [{ port: 443 }, { port: 6443 }] };
  const otherSite = { to: [{ ipBlock: { cidr: '203.0.113.0/24' } }], ports: [{ port: 25_672 }] };
  const rules = [{}, VALUES.production!, VALUES.standby!].map(rulesOf);
  yield fact(
    'egress is restricted only on request, and then to what each pod needs',
    isDeepStrictEqual(rules, [
      [],
      [
        [nodes, apiServer, LDAP],
        [nodes, LDAP],
      ],
      [[nodes, otherSite], [nodes]],
    ]),
  );
  const unreachable = failureOf(`helm template ${CHART} --set networkPolicy.egress.enabled=true`);
  yield fact('pods that could not create their secret are refused', unreachable.includes('needs apiServerTo'));

  const ingress = chartWith({ ...VALUES['an Ingress'], commonLabels: { team: 'payments' } }).find(
    ({ kind }) => kind === 'Ingress',
  );
  yield fact(
    'further objects get the namespace and the labels',
    /"team":"payments".*"namespace":"warren"/.test(JSON.stringify(ingress?.metadata)),
  );

  execFileSync('kubectl', ['create', 'namespace', 'rendered']);
  const command = samples
    .get('docs/operate/kubernetes.md, Argo CD and Flux')!
    .replace('--namespace warren', '--namespace rendered')
    .replace('values.yaml', '-');
  const applied = ['1.0.0', '1.0.1'].map(tag => {
    const input = JSON.stringify({ image: { tag }, backup: { enabled: true } });
    const { status, stderr } = spawnSync('bash', ['-o', 'pipefail', '-c', command], { cwd: ROOT, input });
    return status === 0 ? '' : `${stderr}`;
  });
  yield without('the rendered chart can be applied again after a change', ...applied);
}

/** The chart's part of `own-cluster/secrets.test.ts`, and the other demands of a security review. */
function* review(): Generator<Criterion> {
  const settings = plantedSettings('127.0.0.1:1');
  const nested = (path: string, value: unknown) =>
    path.split('.').reduceRight((inner, key) => ({ [key]: inner }), value);
  const all = { ...VALUES.production, definitions: { users: [{ name: 'shop' }] }, passwords: { shop: {} } };
  const openIn = (given: object): string[] =>
    plantedIn(JSON.stringify(chartWith({ ...all, ...given }).filter(({ kind }) => kind !== 'Secret')));
  const sections = Object.assign({}, ...Object.entries(settings).map(([path, value]) => nested(path, value)));
  yield without(
    'only Secrets have the secrets of the settings',
    ...[settings, sections].flatMap(config => [false, true].flatMap(secretFiles => openIn({ config, secretFiles }))),
  );
  const unfit = [
    { mqttAnonymousPassword: '"hunter2"' },
    { 'tls.keyPassword': 'hunter2\tand' },
    { stompAnonymousPassword: 123_456 },
    { tracing: { headers: { authorization: 'hunter2,and' } } },
  ].map(config => failureOf(`helm template ${CHART} --values -`, JSON.stringify({ config })));
  yield fact(
    'a secret that no variable can hold is refused, and not shown',
    unfit.every(text => /config\.[\w.]+ (reaches|must)/.test(text) && !/hunter2|123456/.test(text)),
  );

  const { data } = chartWith({ config: settings }).find(({ kind }) => kind === 'Secret') as unknown as { data: object };
  const variables = Object.entries(data).map(([name, value]) => [name, atob(value)]);
  // The chart's own Secret takes precedence over these two.
  const moved = Object.keys(settings).filter(path => !['secret', 'defaultPassword'].includes(path));
  const [fromSecret, fromFile] = [
    parseConfig({}, Object.fromEntries(variables), moved),
    parseConfig(settings, {}, moved),
  ].map(read => read.ok && { ...read.value, settings: [] });
  yield fact(
    'the nodes get the same settings from the Secret',
    fromFile !== false && isDeepStrictEqual(fromSecret, fromFile),
  );

  const strict = chartWith({ ...all, config: settings, secretFiles: true, commonLabels: { team: 'payments' } });
  yield fact('with secretFiles, no variable comes from a Secret', !JSON.stringify(strict).includes('secretKeyRef'));
  const unlabelled: string[] = [];
  JSON.stringify(strict, (key, value) => {
    if (key === 'metadata' && value.labels?.team !== 'payments') unlabelled.push(JSON.stringify(value));
    return value;
  });
  yield without('all objects and templates get commonLabels', ...unlabelled);
  yield without(
    'the API server accepts secretFiles and commonLabels',
    refusalOf(strict),
    ...danglingReferences(strict),
  );
}

function* installations(): Generator<Criterion> {
  const level = (mode: string): string => `pod-security.kubernetes.io/${mode}=restricted`;
  execFileSync('kubectl', ['create', 'namespace', 'warren']);
  execFileSync('kubectl', ['label', 'namespace', 'warren', level('enforce'), level('warn')]);
  const all = {
    'deploy/k8s': render(join(ROOT, 'deploy/k8s')),
    'deploy/k8s/development': render(join(ROOT, 'deploy/k8s/development')),
    'deploy/k8s/production': render(join(ROOT, 'deploy/k8s/production')),
    'deploy/k8s/production with TLS': renderWith('tls'),
    'deploy/k8s/production with zones': renderWith('zones'),
    ...Object.fromEntries(Object.entries(VALUES).map(([name, given]) => [`chart: ${name}`, chartWith(given)])),
  };
  for (const [name, manifests] of Object.entries(all))
    yield without(name, refusalOf(manifests), misconfigurationOf(manifests), ...danglingReferences(manifests));
  const backup = readFileSync(join(ROOT, 'deploy/k8s/backup.yaml'), 'utf8');
  yield without('deploy/k8s/backup.yaml', refusalOf(manifestsIn(backup)));
  const asRoot = manifestsIn(backup.replace('runAsNonRoot: true', 'runAsNonRoot: false'));
  yield fact('Pod Security refuses a pod that may be root', refusalOf(asRoot).includes('PodSecurity'));
}

/** Helm 3 applies on the client, and so does Helm 4 for the releases that Helm 3 has installed. */
function keepsReplacedVariable(commit: string): Criterion {
  const released = mkdtempSync(join(tmpdir(), 'warren-chart-'));
  try {
    extract(commit, released, CHART);
    const namespace = `from-${commit}`;
    const options = `--namespace ${namespace} --create-namespace --install --server-side=false --no-hooks --values -`;
    const given = JSON.stringify({ env: [{ name: 'WARREN_ZONE', value: 'own-zone' }] });
    const faults = [join(released, CHART), CHART].map(chart =>
      failureOf(`helm upgrade warren ${chart} ${options}`, given),
    );
    const path = 'jsonpath={.spec.template.spec.containers[0].env[?(@.name=="WARREN_ZONE")].value}';
    const zones = `${execFileSync('kubectl', ['-n', namespace, 'get', 'statefulset', 'warren', '-o', path])}`;
    return without(
      `an upgrade of the chart of ${commit} keeps a replaced variable`,
      ...faults,
      zones.endsWith('own-zone') ? '' : `"${zones}"`,
    );
  } finally {
    rmSync(released, { recursive: true });
  }
}

function* upgrades(): Generator<Criterion> {
  const release = `warren ${CHART} --namespace warren --set replicas=`;
  yield without('helm install', failureOf(`helm install ${release}5`));
  const labelled = `helm upgrade ${release}5,commonLabels.team=payments --no-hooks`;
  yield without('commonLabels can be added to an installation', failureOf(labelled));
  yield without('helm uninstall', failureOf('helm uninstall warren --namespace warren'));
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const items = [0, 1, 2, 3, 4].map(n => ({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: `data-warren-${n}` },
    spec,
  }));
  execFileSync('kubectl', ['-n', 'warren', 'create', '-f', '-'], {
    input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
  });
  const tooFew = failureOf(`helm install ${release}3`);
  yield fact('fewer replicas than kept volumes are refused', tooFew.includes('data-warren-3, data-warren-4'));
  yield without('as many replicas as kept volumes', failureOf(`helm install ${release}5`));
  yield without(
    'a namespace of digits',
    failureOf(`helm install warren ${CHART} --namespace 2024 --create-namespace --set scheduling.readZones=true`),
  );

  // The chart of 0.5.0 lists a replaced variable twice.
  yield* [RELEASE_0_5_0, PREVIOUS_RELEASE].map(keepsReplacedVariable);

  const application = mkdtempSync(join(tmpdir(), 'warren-chart-'));
  try {
    cpSync(join(ROOT, CHART), join(application, 'charts/warren'), { recursive: true });
    const dependencies = ['jobs', 'mail'].map(alias => ({ name: 'warren', version: '*', alias }));
    const chart = { apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies };
    writeFileSync(join(application, 'Chart.yaml'), JSON.stringify(chart));
    const options = '--namespace warren --set jobs.backup.enabled=true,mail.backup.enabled=true';
    yield without('twice as a dependency', failureOf(`helm install shop ${application} ${options}`));
    const selectors = execFileSync('kubectl', [
      '-n',
      'warren',
      'get',
      'statefulsets',
      '-o',
      'jsonpath={..selector.matchLabels.*}',
    ]);
    yield fact('each cluster selects its own pods', `${selectors}` === 'shop-jobs shop-mail warren', `${selectors}`);
  } finally {
    rmSync(application, { recursive: true });
  }
}

await runAcceptance('The chart and the overlays', async () => {
  useChartTools(['helm', 'etcd', 'kube-apiserver', 'kubectl', 'shellcheck'], values);
  return [
    ...sources(),
    ...ordinaryValues(),
    ...(await withApiServer(async () => [...installations(), ...review(), ...secondMonth(), ...upgrades()])),
  ];
});
