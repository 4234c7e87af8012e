import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { parse, stringify } from 'yaml';
import { ThrowAwayAuthority } from '../../src/cli/server/throw-away-authority.ts';
import { SystemClock } from '../../src/lib/clock.ts';
import { VERSION } from '../../src/node/config/version.ts';
import { SECRET_HOLDER, secretPassword } from '../../src/node/secret-login.ts';
import { samplesIn } from '../harness/documents/samples.ts';
import { Load } from '../harness/kubernetes/load.ts';
import * as cluster from '../harness/kubernetes/real-cluster.ts';
import { buildWorkersImage, Workers } from '../harness/kubernetes/workers.ts';
import { below, type Criterion, fact, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { PREVIOUS_RELEASE as RELEASE } from '../harness/nodes/builds.ts';
import { eventually, nowMs } from '../harness/waiting.ts';

/**
 * The commands of docs/operate/kubernetes.md and security.md, as printed, on a real Kubernetes with three machines, under load with a checker.
 *
 *   npm run long -- kubernetes [--install] [--running] [PART ...]
 *
 * `--install` fetches Kubernetes, Helm and buildah first. `--running` uses the cluster and the images of `test/harness/kubernetes/kube.sh up`,
 * and leaves it running. The parts are `first`, `company`, `jobs`, `workers`, `limits`, `install`, `operate`, `secure`, `rotate`, `released`, `compose`, `standby` and `kustomize`.
 */
const { values, positionals } = parseArgs({
  options: { install: { type: 'boolean', default: false }, running: { type: 'boolean', default: false } },
  allowPositionals: true,
});
const { apply, kube, podsOf, ready, sh, until, warren, WORK } = cluster;
const REPOSITORY = 'registry.example.com/warren';
const HELM_UPGRADE = 'helm upgrade warren deploy/helm/warren --namespace warren --reset-then-reuse-values';
const RESTRICTED_NAMESPACE =
  'kubectl create namespace warren; kubectl label namespace warren pod-security.kubernetes.io/enforce=restricted';
const MANUAL = 'docs/operate/kubernetes.md';
const samples = samplesIn('sh', 'yaml');
const criteria: Criterion[] = [];

function printed(heading: string, manual = MANUAL): string {
  const code = samples.get(`${manual}, ${heading}`);
  if (code === undefined) throw new Error(`${manual} has no sample "${heading}"`);
  return code.trimEnd();
}

const whole = async (count = 3): Promise<void> => {
  await ready(count);
  await warren('cluster members --wait');
};
const failureOf = (code: string): Promise<string> =>
  sh(code).then(
    () => '',
    ({ message }: Error) => message.slice(code.length),
  );

/** Returns the log of the hook if Helm fails. */
const refusalOf = async (code: string): Promise<string> =>
  (await failureOf(code)) && sh('kubectl -n warren logs job/warren-check');

/** Writes a backup now, and returns the log of its job. */
const backUp = (): Promise<string> =>
  sh(`kubectl -n warren delete job backup-now --ignore-not-found
    ${printed('Back up and restore').replace(/^helm .*\n/, '')}
    kubectl -n warren logs job/backup-now`);

/** Replaces the cluster with an empty one, and restores the last backup. */
async function restore(): Promise<void> {
  await sh(`kubectl -n warren delete pvc data-warren-{0,1,2} --wait=false
    kubectl -n warren delete statefulset warren --cascade=foreground\n${HELM_UPGRADE}`);
  await whole();
  await sh(printed('Back up and restore 2'));
}

function check(name: string, holds: boolean): void {
  progress(`${name}: ${holds ? 'yes' : 'NO'}`);
  criteria.push(fact(name, holds));
}

const startLoad = (login?: string, authority?: string): Promise<Load> =>
  new Load(criteria, `${REPOSITORY}:${VERSION}`).start(login, authority);

function edit(path: string, change: (text: string) => string): void {
  writeFileSync(join(WORK, path), change(readFileSync(join(WORK, path), 'utf8')));
}

/** Kubernetes looks at a namespace with pods again only after half of their grace period, so the pods go first. */
async function clearAway(namespace = 'warren'): Promise<void> {
  await sh(`kubectl -n ${namespace} delete statefulset --all --cascade=orphan
    kubectl -n ${namespace} delete pods --all --grace-period 1
    kubectl delete namespace ${namespace} --ignore-not-found`);
}

async function install(): Promise<void> {
  // Two machines have other work, and room for one node each.
  await sh('kubectl create namespace busy; kubectl -n busy wait --for create serviceaccount/default');
  for (const n of [2, 3]) {
    const containers = [{ name: 'it', image: 'localhost/pause:1', resources: { requests: { cpu: '1400m' } } }];
    const metadata = { name: `other-${n}`, namespace: 'busy' };
    await apply({ apiVersion: 'v1', kind: 'Pod', metadata, spec: { nodeName: `machine-${n}`, containers } });
  }
  await sh(printed('2. Install with Helm'));
  check('three pods are on three machines', new Set((await podsOf()).map(({ spec }) => spec.nodeName)).size === 3);
  await clearAway('busy');
  await warren("messages publish hello 'Still there' --create");
  const startMs = nowMs();
  await sh(`${printed('Remove')}\nkubectl -n warren wait --for delete pods --all --timeout 15m`);
  check('all pods stop within two minutes of the removal', nowMs() - startMs < 120_000);
  await sh(printed('2. Install with Helm'));
  check('a new installation has the data', (await warren('messages get hello')).includes('Still there'));

  await sh('kubectl cordon -l kubernetes.io/os; kubectl -n warren delete pod warren-2');
  const waits = await failureOf('kubectl -n warren delete pod warren-1 --timeout 20s');
  check('a pod that the cluster needs does not stop', waits.includes('timed out'));
  const manual = readFileSync(join(import.meta.dirname, '../..', MANUAL), 'utf8');
  await sh(/To stop a pod sooner, use `([^`]+)`/.exec(manual)![1]!);
  await eventually('the pod to stop sooner', async () =>
    (await podsOf()).every(({ metadata }) => metadata.deletionTimestamp === undefined),
  );
  await sh('kubectl uncordon -l kubernetes.io/os');
  await whole();
  await sh(
    `${printed('Remove')}\nkubectl -n warren wait --for delete pods --all --timeout 15m\n${printed('Remove 2')}`,
  );

  // As OpenShift would run it, but without a volume and without `fsGroup`.
  const securityContext = { runAsUser: 1_000_680_001, runAsGroup: 1_000_680_001 };
  const readinessProbe = { httpGet: { path: '/readyz', port: 15_692 }, periodSeconds: 2 };
  const containers = [{ name: 'warren', image: `${REPOSITORY}:${VERSION}`, readinessProbe }];
  await apply({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'other-uid' },
    spec: { securityContext, containers },
  });
  const started = await failureOf('kubectl wait --for condition=Ready pod/other-uid --timeout 3m');
  check('the image starts under another uid', started === '');
  await sh('kubectl delete pod other-uid');
}

async function operate(): Promise<void> {
  await sh(`${printed('Values')}\nkubectl label namespace warren pod-security.kubernetes.io/enforce=restricted`);
  const [installation] = printed('2. Install with Helm').split('\n');
  await sh(`${installation} --set existingSecret=warren,image.tag=${RELEASE}`);
  await whole();
  const load = await startLoad();
  const step = (name: string, code: string, count = 3): Promise<void> =>
    load.during(name, () => sh(code).then(() => whole(count)));

  await step(`rolling update from ${RELEASE}`, printed('Upgrade'));
  await warren('cluster finish-upgrade');
  await step('a lost volume', printed('Restart and replace pods'));
  await load.during('two pods at once', async () => {
    await sh('kubectl -n warren delete pod warren-1 warren-2 --wait=false');
    let runningMin = 3;
    await until('both pods to be replaced', async () => {
      const pods = await podsOf();
      runningMin = Math.min(
        runningMin,
        pods.filter(({ status }) => status.containerStatuses?.[0]?.state.running).length,
      );
      return pods.every(({ metadata }) => metadata.deletionTimestamp === undefined);
    });
    check('two pods that are deleted together stop one after the other', runningMin === 2);
    await whole();
  });
  await step('three nodes become five', printed('Scale'), 5);
  await step('a changed setting with five nodes', `${HELM_UPGRADE} --set config.connectionsMax=5000`, 5);
  for (const [name, code] of Object.entries({
    upgrade: `${HELM_UPGRADE} --set replicas=3`,
    rollback: 'helm rollback warren 2 --namespace warren',
  })) {
    const refusal = await refusalOf(code);
    check(`${name}: fewer replicas are refused before the nodes are removed`, refusal.includes('warren-3, warren-4'));
  }
  await step('a rollback to the revision that runs', 'helm rollback warren 4 --namespace warren', 5);
  await step('five nodes become three', printed('Scale 2'));
  await step('all pods at once', 'kubectl -n warren delete pods --all --timeout 2m');
  // The volumes of this cluster cannot grow, so the first command is left out.
  await step('a larger size for new volumes', printed('Enlarge volumes').replace(/^.*\n/, ''));
  await step('a backup', printed('Back up and restore'));

  // A recovery and a restore lose what is published meanwhile, by design.
  await load.pause();
  await warren('cluster members --wait');
  check('recover shows what would be lost', (await sh(printed('Recover'))).includes('--accept-loss'));
  await sh(printed('Recover 2'));
  await whole();
  await backUp();
  await restore();
  await load.end('Helm, up to the recovery and the restore');
  await clearAway();
}

/** Runs `act`, and checks each number of ready pods that Kubernetes reports meanwhile. */
async function withTwoReady(name: string, act: () => Promise<void>): Promise<void> {
  const watch = `kubectl -n warren get statefulset warren --watch -o jsonpath='{.status.readyReplicas}{"\\n"}'`;
  const pid = await sh(`${watch} >~/ready.log 2>&1 &\necho $!`);
  await act().finally(() => sh(`kill ${pid}`));
  const counts = readFileSync(join(WORK, '../ready.log'), 'utf8').split('\n').slice(0, -1).map(Number);
  check(`${name}: at most one pod is unready at a time`, Math.min(...counts) === 2);
}

const anHourAgo = (): number => new SystemClock().wallMs() - 3_600_000;
const newAuthority = (name: string): ThrowAwayAuthority => new ThrowAwayAuthority(name, anHourAgo(), 365);

function writeCertificate(authority: ThrowAwayAuthority, pods: readonly number[], days = 30): void {
  const hosts = ['broker.example.com', ...pods.map(n => `warren-${n}.warren-nodes`)];
  const { certificate, key } = authority.issue({ subject: { CN: 'broker' }, hosts, fromMs: anHourAgo(), days });
  const files = { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': authority.certificate };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(WORK, name), text);
}

/** A change of a pod makes the kubelet update its files at once. */
const renew = (): Promise<string> =>
  sh(`${printed('Renew the certificate')}
    kubectl -n warren annotate pods -l app.kubernetes.io/name=warren --overwrite renewed=$RANDOM`);

/** The checklist of security.md. Neither certificate has the name of the service. */
async function secure(): Promise<void> {
  const line = (ending = ''): string => printed(`In Kubernetes${ending}`, 'docs/operate/security.md');
  const authority = newAuthority('company');
  const issue = (...pods: readonly number[]): void => writeCertificate(authority, pods);

  const [installation] = printed('2. Install with Helm').split('\n');
  await sh(`${installation} --set backup.enabled=true --wait --timeout 10m`);
  await whole();
  const users = await sh(`PASSWORD=of-the-shop\n${line()}`);
  check(
    'there is no guest, and one administrator',
    !users.includes('guest') && users.match(/administrator/g)?.length === 1,
  );
  await warren('users change-password admin not-that-of-the-secret');
  const load = await startLoad('shop:of-the-shop', authority.certificate);
  const step = (name: string, code: string): Promise<void> => load.during(name, () => sh(code).then(() => whole()));

  await withTwoReady('security.md', async () => {
    issue(0, 1);
    check('a certificate that lacks a pod is refused', (await refusalOf(line(' 2'))).includes('not for warren-2'));
    const invalid = await refusalOf(`${HELM_UPGRADE} --set tls.enabled=false,config.log.level=warning`);
    check('an invalid setting is refused', invalid.includes('"log.level"'));
    await load.during('a bad certificate without the hook', async () => {
      await sh(`${line(' 2').split('\n')[1]} --no-hooks`);
      await until('the first pod to refuse it', async () =>
        (await sh('kubectl -n warren describe pod warren-2 || true')).includes('set "tls.nodes" to secret'),
      );
    });
    issue(0, 1, 2);
    await step('TLS is turned on', `kubectl -n warren delete secret company\n${line(' 2')}`);
    await step('the ports without TLS are turned off', line(' 3'));
    const plain = await failureOf('kubectl -n warren exec warren-0 -c warren -- curl -sS http://127.0.0.1:5672');
    check('the port for AMQP without TLS is closed', plain.includes('Failed to connect'));
    await step('limits', line(' 4'));
    await step(
      'helm test and rabbitmqctl with TLS',
      `helm test warren --namespace warren
      kubectl -n warren exec warren-0 -c warren -- sh -c 'rabbitmqctl list_users && rabbitmqadmin list queues'`,
    );
    await load.during('a bad renewal', async () => {
      issue();
      await renew();
      await until('the renewal to be refused', async () =>
        (await sh('kubectl -n warren logs warren-0 -c warren')).includes('the previous certificate stays in use'),
      );
      issue(0, 1, 2);
      await renew();
    });
  });
  await load.pause();
  await backUp();
  await restore();
  await load.end('security.md, up to the restore');
  await clearAway();
}

/** The changes of an ordinary year: a policy, the administrator's password, the secret and the certificate. Then a pod needs a repair. */
async function rotate(): Promise<void> {
  const PODS = [0, 1, 2];
  const createTls = (name: string): string =>
    `kubectl -n warren create secret generic ${name} --from-file tls.crt --from-file tls.key --from-file ca.crt`;
  const stored = (key: string, secret = 'warren'): Promise<string> =>
    sh(`kubectl -n warren get secret ${secret} -o jsonpath='{.data.${key}}' | base64 -d`);
  const curl = (pod: number, words: string): Promise<string> =>
    sh(`kubectl -n warren exec warren-${pod} -c warren -- curl -sS ${words}`);
  /** Returns the status of a login at each pod. */
  const answers = async (login: () => string): Promise<string> => {
    const ask = (pod: number) => curl(pod, `-o /dev/null -w '%{http_code}' -u '${login()}' localhost:15672/api/whoami`);
    return (await Promise.all(PODS.map(ask))).join();
  };
  const holder = (secret: string) => () => `${SECRET_HOLDER}:${secretPassword(secret, new SystemClock().wallMs())}`;
  const [ADMITTED, REFUSED] = ['200,200,200', '401,401,401'];

  const authority = newAuthority('company');
  writeCertificate(authority, PODS);
  writeFileSync(join(WORK, 'topology.yaml'), printed('Definitions in Git'));
  const [installation] = printed('2. Install with Helm').split('\n');
  await sh(`kubectl create namespace warren\n${createTls('company')}
    kubectl -n warren create secret generic shop-login --from-literal=password=of-the-shop
    ${installation} --values topology.yaml --set backup.enabled=true,tls.enabled=true,tls.existingSecret=company,tls.nodes=required`);
  await whole();
  const load = await startLoad('shop:of-the-shop');
  const step = (name: string, code: string): Promise<void> => load.during(name, () => sh(code).then(() => whole()));

  await withTwoReady('a year of changes', async () => {
    edit('topology.yaml', text => text.replace('delivery-limit: 20', 'delivery-limit: 777'));
    await step('a job setting', printed('Definitions in Git 2'));
    check('the changed setting is in force', (await warren('queues settings shop.jobs')).includes('777'));

    const oldPassword = await stored('password');
    await step("the administrator's password", printed('Change a password'));
    const newPassword = await stored('password');
    check('the new password logs in', (await answers(() => `admin:${newPassword}`)) === ADMITTED);
    check('the old password is refused', (await answers(() => `admin:${oldPassword}`)) === REFUSED);

    const oldSecret = await stored('secret');
    await sh('kubectl -n warren create secret generic other --from-literal=secret="$(openssl rand -hex 32)"');
    const sudden = await refusalOf(`${HELM_UPGRADE} --set existingSecret=other`);
    check('another secret in one step is refused', sudden.includes('it refuses this secret'));
    await step('a second secret', printed('Change the secret'));
    check('the status warns of it', (await warren('status')).match(/accepts a second secret/g)?.length === 3);
    await step('the new secret alone', printed('Change the secret 2'));
    check('the new secret logs in', (await answers(holder(await stored('secret', 'warren-2')))) === ADMITTED);
    check('the old secret is refused', (await answers(holder(oldSecret))) === REFUSED);

    writeCertificate(newAuthority('other'), PODS);
    const foreign = await refusalOf(`${createTls('foreign')}\n${HELM_UPGRADE} --set tls.existingSecret=foreign`);
    check('another authority in one step is refused', foreign.includes('To change the authority'));
    await load.during('the certificate', async () => {
      writeCertificate(authority, PODS, 90);
      await renew();
      const laterSeconds = anHourAgo() / 1_000 + 89 * 86_400;
      for (const pod of PODS) {
        await until(`warren-${pod} to use the new certificate`, async () => {
          const metrics = await curl(pod, 'localhost:15692/metrics');
          return Number(/^warren_certificate_expiry_timestamp_seconds (.*)/m.exec(metrics)?.[1]) > laterSeconds;
        });
      }
    });
    check('the status has no word of secrets or certificates', !/secret|certificate/.test(await warren('status')));
    await load.during('the next backup', backUp);
  });

  await load.during('a repair of warren-0', async () => {
    await sh(`kubectl -n warren set image pod/warren-0 warren=${REPOSITORY}:missing
      kubectl -n warren wait --for condition=Ready=false pod/warren-0 --timeout 5m`);
    check('an upgrade that restarts no pod passes', (await refusalOf(HELM_UPGRADE)) === '');
    const early = await refusalOf(`${HELM_UPGRADE} --set resources.limits.memory=4Gi`);
    check('a restart ahead of an unready pod is refused', early.includes('kubectl delete pod warren-0'));
    await sh(printed('Upgrade 2'));
    await whole();
  });
  await load.end('a year of changes');
  await clearAway();
}

/** The chart of the release, with its values: first the chart is upgraded, then the image, and then both are rolled back. */
async function released(): Promise<void> {
  cluster.extract(RELEASE, join(WORK, 'released'), 'deploy/helm');
  const definitions = (field: string): string =>
    `--set-json 'definitions={"queues":[{"vhost":"/","name":"jobs",${field}}]}'`;
  const [installation] = printed('2. Install with Helm').split('\n');
  await sh(
    `cd released\n${installation} --set image.tag=${RELEASE},backup.enabled=true,removedNodes={warren-3},config.connectionsMax=5000 ${definitions('"arguments":{}')}`,
  );
  await whole();
  const load = await startLoad();
  const upgrade = HELM_UPGRADE.replace('--reset-then-reuse-values', '--reuse-values');
  const steps = {
    [`this chart with the image of ${RELEASE}`]: upgrade,
    'this chart with this image': `${upgrade} --set image.tag=${VERSION}`,
    [`rollback to the chart of ${RELEASE}`]: 'helm rollback warren 1 --namespace warren',
  };
  await withTwoReady(`the chart of ${RELEASE}`, async () => {
    for (const [name, code] of Object.entries(steps))
      await load.during(`${name}, and a backup`, () =>
        sh(code)
          .then(() => whole())
          .then(backUp),
      );
  });
  const refusal = await refusalOf(`${upgrade} --set image.tag=${VERSION} ${definitions('"durable":7')}`);
  check('invalid definitions are refused', refusal.includes('queues[0]'));
  await load.end(`the chart of ${RELEASE}`);
  await clearAway();
}

/** The image for compose files, with a volume that RabbitMQ's user keeps to itself. A restart of the container replaces its other files. */
async function compose(): Promise<void> {
  const path = '/var/lib/rabbitmq';
  const base = { image: `${REPOSITORY}:compose`, volumeMounts: [{ name: 'data', mountPath: path }] };
  const spec = {
    initContainers: [{ ...base, name: 'rabbitmq', args: ['sh', '-c', `chown 999:999 ${path} && chmod 700 ${path}`] }],
    containers: [{ ...base, name: 'warren' }],
    volumes: [{ name: 'data', emptyDir: {} }],
  };
  await apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'compose' }, spec });
  const inside = (code: string): Promise<string> => sh(`kubectl exec compose -c warren -- sh -ec '${code}'`);
  const started = () =>
    until('the node to start', () => inside('rabbitmq-diagnostics check_running').catch(() => false as const));
  await started();
  await inside('warren messages publish hello Hello! --create; rabbitmqctl export_definitions /tmp/exported');
  const owners = await inside(`stat -c %u /proc/1 /tmp/exported ${path}/warren/formation ${path}`);
  check(
    'the node and its tools run as user 1000, and the volume keeps its owner',
    owners === '1000\n1000\n1000\n999\n',
  );
  await sh(`kubectl exec compose -c warren -- rabbitmqctl stop || true
    kubectl wait pod/compose --for 'jsonpath={.status.containerStatuses[0].restartCount}=1' --timeout 3m`);
  await started();
  check('the next container has the message', (await inside('warren messages get hello')).includes('Hello!'));
  await sh('kubectl delete pod compose');
}

/** Another namespace stands for the other site, and the services of the pods for its load balancers. */
async function standby(): Promise<void> {
  const [installation] = printed('2. Install with Helm').split('\n');
  await sh(`${installation} --set nodeServices.enabled=true,nodeServices.type=ClusterIP`);
  await whole();
  await warren("messages publish hello 'From the primary' --create");
  const given = parse(printed('A standby in another Kubernetes cluster'));
  given.nodeServices.type = 'ClusterIP';
  given.standby.address = 'madrid-0.madrid:25672';
  for (const peer of given.standby.peers) peer.address = `${peer.name}.warren:25672`;
  writeFileSync(join(WORK, 'madrid.yaml'), stringify({ ...given, image: { repository: REPOSITORY } }));
  await sh(`kubectl create namespace madrid
    kubectl -n warren get secret warren -o yaml | sed 's/namespace: warren/namespace: madrid/' | kubectl create -f -
    helm install madrid deploy/helm/warren --namespace madrid -f madrid.yaml`);
  await until('the standby to follow', async () => /\bready\b/.test(await warren('cluster standby')));
  await clearAway();
  const inMadrid = (code: string): string =>
    code
      .replace(/(?<=-n |--namespace |statefulset |upgrade |name=)warren|warren(?=-0)/g, 'madrid')
      .replaceAll('cluster recover', 'cluster failover');
  await sh(inMadrid(printed('Recover')));
  await sh(`${inMadrid(printed('Recover 2').replace(/^.*pvc.*\n/m, ''))} --set standby.enabled=false`);
  await ready(3, 'madrid', 'madrid');
  const message = await warren('messages get hello', 'madrid-1', 'madrid');
  check('the standby takes over, and gets two more nodes', message.includes('From the primary'));
  await clearAway('madrid');
}

async function kustomize(): Promise<void> {
  const setImage = (tag: string) => (text: string) =>
    text.replace(/newTag: .*/, `newTag: ${tag}\n    newName: ${REPOSITORY}`);
  cluster.extract(RELEASE, join(WORK, 'released'), 'deploy/k8s');
  edit('released/deploy/k8s/base/kustomization.yaml', setImage(RELEASE));
  edit('deploy/k8s/base/kustomization.yaml', setImage(VERSION));
  await sh(`cd released\n${printed('Install with kustomize')}`);
  await whole();
  const load = await startLoad();
  const step = (name: string, count: number): Promise<void> =>
    load.during(name, () => sh(printed('Install with kustomize')).then(() => whole(count)));
  await step(`kustomize: upgrade of an installation of ${RELEASE}`, 3);
  edit('deploy/k8s/kustomization.yaml', text => `${text}replicas: [{ name: warren, count: 5 }]\n`);
  await step('kustomize: three nodes become five', 5);
  await step('kustomize: applied again', 5);
  await sh(`kubectl apply -f deploy/k8s/backup.yaml
    ${printed('Back up and restore')
      .replace(/^helm .*\n/, '')
      .replace('warren-backup', 'backup')}`);
  await load.end('kustomize');
  await clearAway();
}

const machineOf = (pod: string): Promise<string> =>
  sh(`kubectl -n warren get pod ${pod} -o jsonpath='{.spec.nodeName}'`);
const status = (pod?: string): Promise<string> => warren('status || true', pod);

async function podApartFrom(...machines: readonly string[]): Promise<string> {
  return (await podsOf()).findLast(({ spec }) => !machines.includes(spec.nodeName!))!.metadata.name;
}

async function cutPower(machine: string): Promise<void> {
  kube('off', machine.slice(-1));
  await sh(`kubectl wait --for condition=Ready=Unknown node/${machine} --timeout 5m`);
}

async function switchOn(machine: string): Promise<void> {
  kube('boot', machine.slice(-1));
  await sh(`kubectl wait --for condition=Ready node/${machine} --timeout 5m`);
}

/** Follows the advice for a pod that has left its machine. */
async function moveBack(pod: string): Promise<void> {
  await until('the advice to move a pod', async () => (await status()).includes('#two-pods-on-one-machine'));
  await sh(printed('Two pods on one machine').replace('warren-1', pod));
  await whole();
  check(
    'the deleted pod moves to the free machine',
    new Set((await podsOf()).map(({ spec }) => spec.nodeName)).size === 3,
  );
}

/** Steps 3 and 4, and step 5 up to the crash. The drill goes on. */
async function runJobAndCrash(): Promise<void> {
  // The files of the image stand for a checkout after `npm ci`.
  const jobs = await sh(`mkdir -p ~/laptop; cd ~/laptop; PATH=${dirname(process.execPath)}:$PATH
    kubectl -n warren exec warren-0 -c warren -- tar -cC /opt/warren package.json dist node_modules | tar -x
    trap 'kill $!' EXIT
    ${['3. Add a user', '4. Run a job', '4. Run a job 2', '4. Run a job 3', 'The administrator and other clients'].map(heading => printed(heading)).join('\n')}
    curl -sS http://localhost:15672/`);
  check(
    'the job runs from a pod and from a laptop',
    jobs.match(/^sent to ada@example.com in attempt 2$/gm)?.length === 2,
  );
  check('the first message arrives, and the web UI opens', /Hello![\s\S]*<html/.test(jobs));

  progress(await sh(printed('5. Test a failover')));
  await sh(printed('5. Test a failover 2'));
  check('the node was killed', /Exit Code: +137/.test(await sh('kubectl -n warren describe pod warren-1')));
}

/** Closes the plain ports, and runs the job, the drill and the load test from a pod. Another shell crashes a node during the drill. */
async function withTlsOnly(): Promise<void> {
  await sh(printed('In Kubernetes 3', 'docs/operate/security.md'));
  await whole();
  const crash = async (): Promise<void> => {
    await until('the drill to consume', async () => /warren-drill-/.test(await warren('consumers list')));
    await sh(printed('5. Test a failover 2'));
  };
  const [output] = await Promise.all([sh(`cd ~/laptop\n${printed('With TLS only')}`), crash()]);
  progress(output);
  check('the job runs with TLS only', output.includes('sent to ada@example.com in attempt 2'));
  check('the drill passes a crash with TLS only', /pause at.*The drill has passed/s.test(output));
  check('the load test runs with TLS only', /The drill has passed.*confirmed/s.test(output));
}

/** The five steps with a certificate from an issuing authority that signs only full names, and with secrets as files. Then TLS only, and a late rollback. */
async function company(): Promise<void> {
  const root = newAuthority('root');
  const issuing = new ThrowAwayAuthority('issuing', anHourAgo(), 365, root);
  const service = 'warren.warren.svc.cluster.local';
  const hosts = [service, '*.warren-nodes.warren.svc.cluster.local'];
  const { certificate, key } = issuing.issue({ subject: { CN: 'broker' }, hosts, fromMs: anHourAgo(), days: 90 });
  const files = { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': issuing.certificate + root.certificate };
  for (const [name, text] of Object.entries({ ...files, 'issuing.crt': issuing.certificate }))
    writeFileSync(join(WORK, name), text);
  const [createSecret] = printed('In Kubernetes 2', 'docs/operate/security.md').split('\n');
  const given =
    'tls.enabled=true,tls.existingSecret=company,tls.nodes=required,secretFiles=true,commonLabels.team=payments,config.mqttAnonymousPassword=of-mqtt';
  await sh(
    `${RESTRICTED_NAMESPACE}\n${createSecret}\n${printed('2. Install with Helm').replace('\n', ` --set ${given}\n`)}`,
  );
  await runJobAndCrash();
  check(
    'the drill passes with TLS between the nodes',
    /The drill has passed/.test(await sh(printed('5. Test a failover 3'))),
  );
  await withTlsOnly();

  const options = `--address tls://127.0.0.1:7671 --authority /etc/warren-tls/ca.crt --server-name ${service}`;
  check('the command line expects the name of the Service', (await warren(`users list ${options}`)).includes('mailer'));
  const objects = 'statefulsets,pods,services,configmaps,persistentvolumeclaims,serviceaccounts,roles,secrets';
  const unlabelled = await sh(`kubectl -n warren get ${objects} -l '!team' -o name`);
  check('all objects of the chart have the label', !/\/(data-)?warren/.test(unlabelled));
  const open = await sh('kubectl -n warren get statefulsets,pods,configmaps -o yaml');
  check('no variable comes from a Secret, and no password is open', !/secretKeyRef|of-mqtt/.test(open));

  const identities = (): Promise<string> =>
    sh(`kubectl -n warren get pods -l app.kubernetes.io/name=warren -o jsonpath='{..uid}{..deletionTimestamp}'`);
  const before = await identities();
  check('the check passes with secrets as files', (await refusalOf(HELM_UPGRADE)) === '');
  const rootless = createSecret!.replace('company', 'rootless').replace('ca.crt', 'ca.crt=issuing.crt');
  const missing = await refusalOf(`${rootless}\n${HELM_UPGRADE} --set tls.existingSecret=rootless`);
  check('a missing root is called that', missing.includes('root certificate of its chain is missing'));
  const late = await refusalOf(`${HELM_UPGRADE} --set tls.existingSecret=company,image.tag=${RELEASE}`);
  check(`a late rollback to ${RELEASE} is refused`, late.includes('A rollback to this image cannot work'));
  check('the refusals have deleted no pod', (await identities()) === before);
  await clearAway();
}

/** The five steps, after a first try with a mistyped image. `buildImages` stands for the first step. */
async function first(): Promise<void> {
  const [installation, ...tests] = printed('2. Install with Helm').split('\n');
  const [correction, remedy, wait] = printed('2. Install with Helm 2').split('\n');
  await sh(`${RESTRICTED_NAMESPACE}\n${installation!.replace(REPOSITORY, `${REPOSITORY}n`)}`);
  await until('the pull to fail', async () => /ImagePull/.test(await sh('kubectl -n warren get pods')));
  const output = await sh(`${correction} 2>&1`);
  const command = remedy!.replace(' -n warren', '');
  check(
    'the notes name the remedy and the gRPC address',
    [remedy!, 'warren.warren:7672', 'service/warren 7672'].every(text => output.includes(text)),
  );
  check('the check names the remedy', output.includes(command));
  await until('the waiting pod to name the remedy', async () =>
    (await sh('kubectl -n warren logs warren-2 -c warren || true')).includes(command),
  );
  await sh([remedy, wait, ...tests].join('\n'));

  await runJobAndCrash();
  check(
    'the crashed node has not handed over',
    !(await sh('kubectl -n warren logs warren-1 -c warren --previous')).includes('"stopping"'),
  );
  await whole();

  const pod = await podApartFrom(await machineOf('drill'), await machineOf('warren-1'));
  const machine = await machineOf(pod);
  const volume = (): Promise<string> => sh(`kubectl -n warren get pvc data-${pod} -o jsonpath='{.spec.volumeName}'`);
  const before = await volume();
  await cutPower(machine);
  check(
    'the status names the recipe for a dead machine',
    (await status(await podApartFrom(machine))).includes('#a-dead-machine'),
  );
  await sh(printed('A dead machine').replace('warren-1', pod));
  await whole();
  check(
    'the pod runs on another machine with its volume',
    (await machineOf(pod)) !== machine && (await volume()) === before,
  );
  const result = await sh(printed('5. Test a failover 3'));
  progress(result);
  check(
    'the drill loses its consumers, lists its pauses, and passes',
    /pause at.*:\d\dZ.*repeated [1-9].*The drill has passed/s.test(result),
  );
  await switchOn(machine);
  await sh(`machine=${machine}\n${printed('A dead machine 2')}`);
  await moveBack(pod);
  await clearAway();
}

/** Running jobs, while nodes stop and fail. */
async function jobs(): Promise<void> {
  await sh(printed('2. Install with Helm').split('\n')[0]!);
  await whole();
  const load = await startLoad();
  const step = (name: string, code: string, isPlanned = true) =>
    load.withJobs(name, () => sh(code).then(() => whole()), isPlanned);
  const orderly = printed('In Kubernetes', 'docs/operate/test-a-failover.md').split('\n');
  await step('a killed node', printed('5. Test a failover 2'), false);
  await step('a deleted pod', orderly.slice(0, 2).join('\n'));
  await step('a rollout', orderly.slice(2).join('\n'));

  const pod = await podApartFrom('machine-1');
  const machine = await machineOf(pod);
  const longestMs = await load.withJobs('a machine without power', () => cutPower(machine));
  criteria.push(speed(below('a machine without power: longest publish of a job', longestMs, 12_000, 'ms')));
  await switchOn(machine);
  await whole();

  await step('a drained machine', `kubectl drain ${machine} --ignore-daemonsets`);
  await sh(`kubectl uncordon ${machine}`);
  await moveBack(pod);
  await load.end('AMQP during the jobs');
  await clearAway();
}

/** Jobs that outlast the wait of a stopping node. Helm's `--wait` fails after five minutes. */
async function workers(): Promise<void> {
  cluster.extract(RELEASE, join(WORK, 'released'), 'deploy/helm');
  await sh(`cd released\n${printed('2. Install with Helm').split('\n')[0]} --set image.tag=${RELEASE}`);
  await whole();
  const load = await startLoad();
  const leased = await new Workers(criteria).start();
  const upgrade = (name: string, given: string) => (): Promise<unknown> =>
    load.withJobs(
      name,
      async () => {
        const startMs = nowMs();
        await sh(`${HELM_UPGRADE} --wait --set ${given}`);
        criteria.push(note(`${name}: helm upgrade --wait`, `${Math.round((nowMs() - startMs) / 1_000)} s`));
        await whole();
      },
      true,
    );
  const fromRelease = `an upgrade from the chart of ${RELEASE}`;
  await leased.during(fromRelease, upgrade(fromRelease, `image.tag=${VERSION}`));
  await warren('cluster finish-upgrade');
  await leased.during('a rollout of the nodes', upgrade('a rollout of the nodes', 'config.connectionsMax=5000'));
  await load.end('AMQP beside the workers');

  const machine = await machineOf(await podApartFrom('machine-1'));
  check('the machine to drain has workers of both kinds', await leased.areOn(machine));
  await leased.during('a drain', () => sh(`kubectl drain ${machine} --ignore-daemonsets`).then(() => whole()));
  await sh(`kubectl uncordon ${machine}`);
  await leased.during('a rollout of the workers', () => leased.restart());
  await leased.end();
  await clearAway();
}

/** Each LimitRange admits the check before an upgrade, but no node. */
async function limits(): Promise<void> {
  await sh(`${printed('2. Install with Helm').split('\n')[0]} --set replicas=1`);
  await ready(1);
  const identity = (): Promise<string> =>
    sh(`kubectl -n warren get pod warren-0 -o jsonpath='{.metadata.uid}{.metadata.deletionTimestamp}'`);
  const before = await identity();
  for (const [name, rule, given] of [
    ['cpu', { default: { cpu: '250m' } }, 'config.connectionsMax=5000'],
    ['memory', { max: { memory: '1536Mi' } }, 'resources.limits.cpu=1,readLimitRanges=true'],
  ] as const) {
    const spec = { limits: [{ type: 'Container', ...rule }] };
    await apply({ apiVersion: 'v1', kind: 'LimitRange', metadata: { name, namespace: 'warren' }, spec });
    const refusal = await refusalOf(`${HELM_UPGRADE} --set ${given}`);
    check(`a LimitRange for ${name} stops the upgrade`, new RegExp(`LimitRange forbids.* ${name} `).test(refusal));
  }
  check('no pod was deleted', (await identity()) === before);
  await sh(
    `${HELM_UPGRADE} --set readLimitRanges=true,resources.limits.cpu=1,resources.limits.memory=1.5Gi,resources.requests.memory=1Gi`,
  );
  await ready(1);
  check('resources within both LimitRanges are rolled out', (await identity()) !== before);
  await clearAway();
}

const PARTS: Readonly<Record<string, () => Promise<void>>> = {
  first,
  company,
  jobs,
  workers,
  limits,
  secure,
  rotate,
  released,
  compose,
  operate,
  install,
  standby,
  kustomize,
};

await runAcceptance(`${MANUAL} on a real Kubernetes`, async () => {
  if (values.install) cluster.installTools();
  const obstacle = cluster.obstacle();
  if (obstacle !== undefined) throw new Error(`this host cannot run Kubernetes: ${obstacle}`);
  try {
    if (!values.running) {
      cluster.buildImages(REPOSITORY, VERSION, RELEASE);
      buildWorkersImage();
      // The cluster has its own process groups and environment, so the soak does not find its processes.
      for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
        process.once(name, () => {
          kube('down');
          process.exit(130);
        });
      kube('up');
    }
    cluster.copyManifests();
    for (const part of positionals.length === 0 ? Object.keys(PARTS) : positionals) await PARTS[part]!();
    return criteria;
  } finally {
    if (!values.running) kube('down');
  }
});
