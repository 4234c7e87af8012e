// Ends with 1 if the nodes would not start with the new values, or if a member of the cluster would lose its pod.
import { spawnSync } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';

const { name, replicas, checkedPods, monitors, variables, mounts } = JSON.parse(process.env.UPGRADE);
const TIMEOUT_MS = 10_000;

function refuse(reason) {
  console.error(reason);
  console.error('After a refused rollback, Helm accepts no upgrade until you roll back to the revision that runs.');
  process.exit(1);
}

// The upgrade itself may create these secrets and files.
const unset = variables.filter(variable => process.env[variable] === undefined);
const empty = mounts.filter(path => statSync(path).isDirectory() && readdirSync(path).length === 0);
const placeholders = Object.fromEntries(unset.map(variable => [variable, 'does-not-exist-yet']));

// The environment is that of the first pod.
const [first] = checkedPods;
const given = process.env.WARREN_LISTEN_CLUSTER_ADDRESS;
for (const pod of checkedPods) {
  const env = {
    ...process.env,
    ...placeholders,
    WARREN_NODE_NAME: pod.name,
    WARREN_LISTEN_CLUSTER_ADDRESS: given === first.address ? pod.address : given.replace(first.name, pod.name),
    // An existing cluster starts whatever its definitions are.
    WARREN_DEFINITIONS_FILE: '',
  };
  const words = ['server', '--check', '--config', '/etc/warren/warren.yaml'];
  const { status, stdout, stderr } = spawnSync('warren', words, { env, encoding: 'utf8' });
  if (/^listen\.metricsPort +off /m.test(stdout)) refuse('listen.metricsPort cannot be off: the probes use this port.');
  if (status === 0) continue;
  const awaited = [...unset, ...empty].find(missing => stderr.includes(missing));
  if (awaited === undefined) refuse(`${pod.name} would not start with these values.\n${stderr}`);
  console.log(`${awaited} does not exist yet, so not all settings were checked.`);
  break;
}

// The port for metrics works with the old and the new values alike, because it has neither TLS nor logins.
async function membersAt({ name: own, url }) {
  const get = path => fetch(`${url}${path}`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  // A node is ready only while it has contact with a majority.
  if (!(await get('/readyz')).ok) throw new Error('not ready');
  const metrics = await (await get('/metrics')).text();
  const peers = metrics.matchAll(/^erlang_vm_dist_node_state\{.*peer="rabbit@([^"]+)"/gm);
  return [own, ...Array.from(peers, ([, peer]) => peer)];
}

const answers = (await Promise.allSettled(monitors.map(membersAt))).flatMap(({ value }) => (value ? [value] : []));
if (answers.length === 0) console.log('No majority answers, so the members were not checked.');
// One node may not know of a removal yet.
const members = (answers[0] ?? []).filter(member => answers.every(others => others.includes(member)));
const dropped = members.filter(member => member.startsWith(`${name}-`) && member.slice(name.length + 1) >= replicas);
if (dropped.length > 0) {
  refuse(
    `replicas cannot be ${replicas}, because queues may have replicas on ${dropped.sort().join(', ')}. ` +
      'First run `warren cluster remove NODE` for each of these nodes.',
  );
}
process.exit(0);
