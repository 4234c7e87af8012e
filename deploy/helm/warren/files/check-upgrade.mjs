// Ends with 1 if the new values would stop a node or the cluster. A running node that does not answer is no reason to refuse.
import { spawnSync } from 'node:child_process';
import { createHmac, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { get as getPlain } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { connect as connectTls, createSecureContext } from 'node:tls';

const upgrade = JSON.parse(process.env.UPGRADE);
const { name, replicas, checkedPods, pods, template, allowsUnreadyPods, createsSecret, variables, mounts } = upgrade;
const unset = variables.filter(variable => process.env[variable] === undefined);
// A file of the value secretFiles is missing like a variable while its Secret does not exist.
for (const [variable, path] of Object.entries(process.env)) {
  if (!variable.endsWith('_FILE') || !path.startsWith('/etc/warren-secrets/') || existsSync(path)) continue;
  delete process.env[variable];
  unset.push(variable.slice(0, -'_FILE'.length));
}
const empty = mounts.filter(path => statSync(path).isDirectory() && readdirSync(path).length === 0);
const TIMEOUT_MS = 10_000;
/** The ports at which a node tells its settings. */
const CLIENT_PORTS = [
  { port: 7671, isTls: true, ask: askByGrpc },
  { port: 15_671, isTls: true, ask: askByHttp },
  { port: 7672, isTls: false, ask: askByGrpc },
  { port: 15_672, isTls: false, ask: askByHttp },
];
const UNKNOWN_AUTHORITY = /^(UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|SELF_SIGNED|DEPTH_ZERO|CERT_SIGNATURE_FAILURE)/;
const LINK_IS_UP = '3';
const REJECTED = { isRejected: true };
/** Whether a pod is ready, by its name. It has all pods that have answered, including those whose metrics do not arrive. */
const readiness = new Map();

function refuse(reason) {
  console.error(reason);
  console.error('After a refused rollback, Helm accepts no upgrade until you roll back to the revision that runs.');
  process.exit(1);
}

/** Returns a setting from the output of `warren server --check`, or from the answer of a node. */
const setting = (text, path) =>
  new RegExp(`^${path}(?:: (.*)$| +(.*?) {2,}\\S+ *$)`, 'm').exec(text)?.slice(1).join('');

/** Returns the value of a variable, or the contents of the file that stands for it. */
function secretIn(variable) {
  const path = process.env[`${variable}_FILE`];
  return path && existsSync(path) ? readFileSync(path, 'utf8') : process.env[variable];
}

/** The options may load an agent from a volume that only an init container of the nodes fills. They are left out then. */
function nodeOptions() {
  const { NODE_OPTIONS_OF_NODES: NODE_OPTIONS } = process.env;
  if (NODE_OPTIONS === undefined || empty.length === 0) return NODE_OPTIONS;
  const options = { env: { ...process.env, NODE_OPTIONS }, encoding: 'utf8', timeout: TIMEOUT_MS };
  const { stderr } = spawnSync(process.execPath, ['--eval', 'process.exit()'], options);
  return ['MODULE_NOT_FOUND', ...empty].some(text => stderr.includes(text)) ? undefined : NODE_OPTIONS;
}

function runCheck(more) {
  const placeholders = Object.fromEntries(unset.map(variable => [variable, 'does-not-exist-yet']));
  const env = { ...process.env, ...placeholders, NODE_OPTIONS: nodeOptions(), ...more };
  return spawnSync('warren', ['server', '--check', '--config', '/etc/warren/warren.yaml'], { env, encoding: 'utf8' });
}

/** The nodes would start with invalid definitions, but import neither changes nor passwords. */
function checkDefinitions() {
  // A missing file of another setting would end the check before the definitions.
  const withoutOtherFiles = {
    WARREN_DEFAULT_PASSWORD: 'unused',
    WARREN_DEFAULT_PASSWORD_FILE: '',
    WARREN_ZONE_FILE: '',
    ...(upgrade.hasDefinitions && { RABBITMQ_CONFIG_FILE: '', RABBITMQ_CONFIG_FILES: '' }),
  };
  const [fault] = /"definitionsFile" .*/.exec(runCheck(withoutOtherFiles).stderr) ?? [];
  if (fault === undefined) return;
  // The upgrade itself may create a file that is not from the values, or add the user to it.
  if (upgrade.hasDefinitions || !/cannot be read|has no user/.test(fault))
    refuse(
      `The nodes could not use these definitions.\n${fault}\nIf this upgrade itself repairs a Secret or ConfigMap that they come from, use --no-hooks.`,
    );
  console.log(`The definitions were not checked: ${fault}`);
}

/** Returns the settings that the nodes would start with. Undefined if they need something that the upgrade itself may create. */
function checkStart() {
  // The environment is that of the first pod.
  const [first] = checkedPods;
  const given = process.env.WARREN_LISTEN_CLUSTER_ADDRESS;
  let settings;
  for (const pod of checkedPods) {
    const { status, stdout, stderr } = runCheck({
      WARREN_NODE_NAME: pod.name,
      WARREN_LISTEN_CLUSTER_ADDRESS: given === first.address ? pod.address : given.replace(first.name, pod.name),
      // An existing cluster starts whatever its definitions are.
      WARREN_DEFINITIONS_FILE: '',
    });
    if (setting(stdout, 'listen.metricsPort') === 'off')
      refuse('listen.metricsPort cannot be off: the probes use this port.');
    settings = stdout;
    if (status === 0) continue;
    const awaited = [...unset, ...empty].find(missing => stderr.includes(missing));
    if (awaited === undefined) refuse(`${pod.name} would not start with these values.\n${stderr}`);
    console.log(`${awaited} does not exist yet, so not all settings were checked.`);
    return undefined;
  }
  return settings;
}

/** Rejects unless the node is ready. The port for metrics works with old and new values alike, because it has neither TLS nor logins. */
async function readNode({ name: own, host }, number) {
  const get = path => fetch(`http://${host}:15692${path}`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  // A node is ready only while it has contact with a majority.
  const ready = await get('/readyz');
  readiness.set(own, ready.ok);
  if (!ready.ok) throw new Error('not ready');
  const aheadMs = Date.parse(ready.headers.get('date')) - Date.now();
  const metrics = await (await get('/metrics')).text();
  const peers = [...metrics.matchAll(/^erlang_vm_dist_node_state\{.*peer="rabbit@([^"]+)".* (\d)$/gm)];
  const members = [own, ...peers.map(([, peer]) => peer)];
  return {
    name: own,
    host,
    number,
    aheadMs,
    members,
    linked: peers.filter(([, , state]) => state === LINK_IS_UP).map(([, peer]) => peer),
    hasLinks: members.length > 1 || /^warren_standby_behind_seconds\{/m.test(metrics),
    clusterName: /^rabbitmq_identity_info\{.*rabbitmq_cluster="([^"]+)"/m.exec(metrics)?.[1],
    template: /^warren_pod_info\{.*template="([^"]+)"/m.exec(metrics)?.[1],
  };
}

/** Returns the newest behaviour version that this image supports. */
const versionOfImage = () =>
  Number.parseInt(spawnSync('warren', ['version', '--behaviour'], { encoding: 'utf8' }).stdout, 10);

/** A release cannot open the data of a cluster that has finished a later upgrade. Standbys and nodes without a majority know that, too. */
async function checkRelease() {
  const answers = await Promise.allSettled(
    pods.map(async ({ host }) => {
      const answer = await fetch(`http://${host}:15692/metrics`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
      return /^warren_behaviour_version (\d+)$/m.exec(await answer.text())?.[1];
    }),
  );
  const [needed, known] = [Math.max(...answers.map(({ value = 0 }) => value)), versionOfImage()];
  if (!(needed > known)) return;
  refuse(
    `A rollback to this image cannot work: the cluster has finished its upgrade to behaviour version ${needed}, and the release in the image ` +
      `opens data only up to version ${known}. Keep the running image, or restore a backup from before the upgrade into a new cluster.`,
  );
}

function checkMembers(nodes) {
  // One node may not know of a removal yet.
  const members = nodes[0].members.filter(member => nodes.every(node => node.members.includes(member)));
  const dropped = members.filter(member => member.startsWith(`${name}-`) && member.slice(name.length + 1) >= replicas);
  if (dropped.length === 0) return;
  refuse(
    `replicas cannot be ${replicas}, because queues may have replicas on ${dropped.sort().join(', ')}. ` +
      'First run `warren cluster remove NODE` for each of these nodes.',
  );
}

/** Kubernetes replaces the pod with the highest number first, also while one with a lower number is not ready. */
function checkOrder(nodes) {
  const first = nodes.findLast(node => node.number < replicas && node.template !== template);
  const below = pods.slice(0, first?.number ?? 0).map(pod => pod.name);
  // For half a minute after a pod was replaced, DNS can return its old address. The links of the other nodes show that it runs.
  const unready = below.filter(pod => !(readiness.get(pod) ?? first.linked.includes(pod)));
  if (unready.length === 0) return;
  refuse(
    `These values would restart the ready pod ${first.name} while these pods are not ready: ${unready.join(', ')}. ` +
      'That can stop the cluster, so wait until all pods are ready. If the values repair these pods, set allowUnreadyPods=true, ' +
      `and right after the upgrade run \`kubectl delete pod ${unready.join(' ')}\` in the namespace of the release. ` +
      '`helm rollback` takes no values, so give it --no-hooks instead.',
  );
}

/** Converts a quantity of Kubernetes, such as 500m or 2Gi, to thousandths. A missing one is NaN, with which each comparison is false. */
function amount(quantity) {
  const [, digits, unit, binary] = /^(.*?)(?:([numkKMGTPE])(i)?)?$/.exec(quantity);
  const power = unit === undefined ? 0 : 'num kMGTPE'.indexOf(unit.replace('K', 'k')) - 3;
  return Math.round(digits * (binary ? 1_024 : 1_000) ** power * 1_000);
}

/** Returns the rule by which a LimitRange has limited the CPU of this job. The cgroup shows that limit without any permission. */
function ownLimitRules() {
  if (!/cpu[^;]* limit for container warren\b/.test(process.env.SET_BY_LIMIT_RANGE ?? '')) return [];
  const files = ['cpu.max', 'cpu/cpu.cfs_quota_us', 'cpu/cpu.cfs_period_us'].map(file => `/sys/fs/cgroup/${file}`);
  const [quota, period] = files.filter(existsSync).flatMap(file => readFileSync(file, 'utf8').split(' '));
  return quota > 0 ? [{ type: 'Container', default: { cpu: `${Math.round((1_000 * quota) / period)}m` } }] : [];
}

/** Yields the reasons for which Kubernetes would not admit the pod of a node. */
function* limitFaults(rules, resource) {
  const usual = field => rules.find(rule => rule.type === 'Container' && rule[field]?.[resource])?.[field][resource];
  const containers = upgrade.containers.map(({ name, resources, isInit }) => ({
    what: `container ${name}`,
    isInit,
    request: amount(resources?.requests?.[resource] ?? resources?.limits?.[resource] ?? usual('defaultRequest')),
    limit: amount(resources?.limits?.[resource] ?? usual('default')),
  }));
  const total = field => {
    const of = isInit => containers.filter(one => one.isInit === isInit).map(one => one[field] || 0);
    return (
      Math.max(
        ...of(true),
        of(false).reduce((sum, one) => sum + one),
      ) || Number.NaN
    );
  };
  const subjects = {
    Container: containers,
    Pod: [{ what: 'the pod', request: total('request'), limit: total('limit') }],
  };
  for (const { what, request, limit } of containers)
    if (usual('default') && request > limit)
      yield `${what} requests more ${resource} than its limit, which is ${usual('default')} by default`;
  for (const rule of rules) {
    const [min, max, ratio] = [rule.min, rule.max, rule.maxLimitRequestRatio].map(bounds => bounds?.[resource]);
    for (const { what, request, limit } of subjects[rule.type] ?? []) {
      if (min && !(request >= amount(min))) yield `${what} must request at least ${min} of ${resource}`;
      if (max && (!(limit <= amount(max)) || request > amount(max)))
        yield `${what} needs a ${resource} limit of at most ${max}`;
      if (ratio && !((1_000 * limit) / request <= amount(ratio)))
        yield `${what} needs a ${resource} limit of at most ${amount(ratio) / 1_000} times its request`;
    }
  }
}

/** A rollout deletes a pod before Kubernetes refuses its successor. */
function checkLimits(nodes) {
  const rules = [...ownLimitRules(), ...upgrade.limitRules];
  const faults = ['cpu', 'memory', 'ephemeral-storage'].flatMap(resource => [...limitFaults(rules, resource)]);
  if (faults.length === 0) return;
  const text = `A LimitRange forbids the nodes' pods, so a deleted pod would not come back: ${faults.join('; ')}. Change the value resources, or the LimitRange.`;
  if (nodes.length === 0 || nodes.some(node => node.template !== template)) refuse(text);
  console.log(text);
}

/** Calls `AdminService.CallApi`. Each field of the request is its tag, its length and its text. */
async function askByGrpc(socket, authorization) {
  const request = Buffer.from('\x0a\x03GET\x12\x10config/effective');
  const session = connectHttp2('http://node', { createConnection: () => socket }).on('error', () => {});
  const headers = { 'content-type': 'application/grpc', te: 'trailers', authorization };
  const call = session.request({ ':method': 'POST', ':path': '/warren.v1.AdminService/CallApi', ...headers });
  let status;
  for (const event of ['response', 'trailers']) call.on(event, fields => (status = fields['grpc-status']));
  const answer = await buffer(call.end(Buffer.concat([Buffer.from([0, 0, 0, 0, request.length]), request])));
  if (status === undefined) throw new Error('closed');
  return status === '16' ? REJECTED : status === '0' ? { settings: answer.toString() } : undefined;
}

async function askByHttp(socket, authorization) {
  const request = getPlain({
    createConnection: () => socket,
    path: '/api/config/effective',
    headers: { authorization },
  });
  const [answer] = await once(request, 'response');
  const settings = (await buffer(answer)).toString();
  return answer.statusCode === 401 ? REJECTED : answer.statusCode === 200 ? { settings } : undefined;
}

/**
 * Logs in as the command `warren` does, which proves the secret without sending it. Returns the first answer of a port, and what TLS has
 * shown until then. `tls` is undefined if the new values use no certificates between nodes.
 */
async function logIn({ host, aheadMs }, secret, tls) {
  const shown = {};
  const attempt = async ({ port, isTls, ask }, secureContext) => {
    const ALPNProtocols = [ask === askByGrpc ? 'h2' : 'http/1.1'];
    const options = { secureContext, ALPNProtocols, rejectUnauthorized: false, checkServerIdentity: () => undefined };
    const socket = (isTls ? connectTls({ host, port, ...options }) : connect(port, host)).on('error', () => {});
    socket.setTimeout(TIMEOUT_MS, () => socket.destroy(new Error('no answer')));
    try {
      await once(socket, isTls ? 'secureConnect' : 'connect');
      if (isTls && tls !== undefined) shown.isUntrusted ||= UNKNOWN_AUTHORITY.test(socket.authorizationError);
      if (tls?.isRequired && !socket.authorized) return undefined;
      // The login has the time of the node, because a difference of the clocks would look like a wrong secret.
      const timeMs = Date.now() + aheadMs;
      const proof = createHmac('sha256', secret).update(`login of the command line\0${timeMs}`).digest('hex');
      return await ask(socket, `Basic ${btoa(`rabbitmqctl:warren-secret.${timeMs}.${proof}`)}`);
    } catch (error) {
      return socket.authorized && error.message !== 'no answer' ? { isClosed: true } : undefined;
    } finally {
      socket.destroy();
    }
  };
  for (const port of CLIENT_PORTS.filter(({ isTls }) => isTls || !tls?.isRequired)) {
    let answer = await attempt(port, tls?.withCertificate);
    if (answer?.isClosed && tls !== undefined) {
      answer = await attempt(port, tls.withoutCertificate);
      shown.isUntrusting ||= answer?.settings !== undefined;
    }
    if (answer !== undefined && !answer.isClosed) return { ...shown, ...answer };
  }
  return shown;
}

const usesCertificates = mode => mode === 'offered' || mode === 'required';

/** Returns what the new nodes would use on their links. Undefined without certificates, or if the files are not in the usual format. */
function linkTls(settings) {
  const mode = setting(settings, 'tls.nodes');
  if (!usesCertificates(mode)) return undefined;
  try {
    const [cert, key, ca] = ['certificate', 'key', 'authority'].map(file =>
      readFileSync(setting(settings, `tls.${file}File`)),
    );
    if (!ca.includes('-----BEGIN')) return undefined;
    const passphrase = secretIn('WARREN_TLS_KEY_PASSWORD')?.replace(/\r?\n$/, '');
    const withCertificate = createSecureContext({ cert, key, ca, passphrase });
    return { withCertificate, withoutCertificate: createSecureContext({ ca }), isRequired: mode === 'required' };
  } catch {
    return undefined;
  }
}

/** Checks that a node with the new settings could link with a running one. It uses the ports for clients, and never links itself. */
async function checkLink(node, settings) {
  const unlinked = (why, next) => refuse(`A restarted pod could not join ${node.name}, because ${why}. ${next}`);
  const clusterName = setting(settings, 'clusterName');
  if (clusterName !== undefined && clusterName !== (node.clusterName ?? clusterName))
    unlinked(`its clusterName is ${node.clusterName}, not ${clusterName}`, 'Keep the name.');

  const willBeRandom = createsSecret && !process.env.WARREN_SECRET_FILE;
  const secret = secretIn('WARREN_SECRET') ?? (willBeRandom ? randomUUID() : undefined);
  const second = secretIn('WARREN_SECOND_SECRET');
  if (secret === undefined) return console.log('The secret does not exist yet, so it was not checked.');
  const tls = linkTls(settings);
  let answer = await logIn(node, secret, tls);
  if (answer.isRejected && second) answer = await logIn(node, second, tls);
  if (answer.isRejected)
    unlinked('it refuses this secret', 'To change the secret, first set the value secondSecret: see kubernetes.md.');
  if (answer.settings === undefined)
    console.log(`${node.name} does not answer a login, so the secret was not checked.`);

  const mode = setting(settings, 'tls.nodes') ?? (settings === '' ? undefined : 'unset');
  const running = answer.settings && (setting(answer.settings, 'tls.nodes') ?? 'unset');
  if ([mode, running].some(one => one && !usesCertificates(one)) && [mode, running].includes('required'))
    unlinked(`it has tls.nodes ${running}, not ${mode}`, 'Set "offered" first.');
  if ((answer.isUntrusted || answer.isUntrusting) && (tls.isRequired || usesCertificates(running))) {
    const why = answer.isUntrusted
      ? 'the new authority has not signed its certificate'
      : 'it refuses the new certificate';
    unlinked(why, 'To change the authority, first put the old and the new one into ca.crt.');
  }
}

await checkRelease();
const settings = checkStart() ?? '';
checkDefinitions();
const nodes = (await Promise.allSettled(pods.map(readNode))).flatMap(({ value }) => value ?? []);
checkLimits(nodes);
if (nodes.length === 0) {
  console.log('No majority answers, so the values were not checked against the running nodes.');
  console.log(
    'If no pod is ready, Kubernetes replaces only one, which waits for the others. ' +
      `Then run \`kubectl delete pods -l app.kubernetes.io/name=${name} -n ${upgrade.namespace}\`; the volumes stay.`,
  );
} else checkMembers(nodes);
await Promise.all(nodes.filter(node => node.hasLinks).map(node => checkLink(node, settings)));
if (!allowsUnreadyPods) checkOrder(nodes);
process.exit(0);
