import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { connect } from 'amqplib';
import { parse, stringify } from 'yaml';
import { CHART } from '../../scripts/generators/kustomize-base.ts';
import { useChartTools } from '../harness/kubernetes/chart-tools.ts';
import { manifestsIn } from '../harness/kubernetes/render.ts';
import { type Criterion, fact, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { freePort } from '../harness/nodes/free-port.ts';
import { own } from '../harness/nodes/owned-processes.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually, nowMs } from '../harness/waiting.ts';

/**
 * Debian's Prometheus with the labels and the rules of the Helm chart scrapes three nodes: every panel of the dashboard
 * finds data, no alarm goes off while all is well, and one does when a node is killed.
 *
 *   npm run long -- prometheus [--install]
 *
 * `--install` fetches Helm from conda-forge first, with `micromamba`.
 */
const { values } = parseArgs({ options: { install: { type: 'boolean', default: false } } });
const root = join(import.meta.dirname, '../..');
const METRICS_PORT = 15_692;

interface Dashboard {
  readonly panels: readonly { readonly title: string; readonly targets?: readonly { readonly expr: string }[] }[];
}

/** The labels that the chart's PodMonitor and the operator give to the pods of the release `warren` in the namespace `team`. */
const LABELS = { namespace: 'team', job: 'team/warren' };

/** Series with which each alert fires. */
const BROKEN: Readonly<Record<string, string>> = {
  up: '0',
  warren_up: '0',
  'warren_raft_leader{group="1"}': '0',
  'warren_shard_stops_with_zone{zone="east",group="1"}': '1',
  'warren_standby_behind_seconds{standby="madrid"}': '60',
  'rabbitmq_raft_log_commit_index{group="1"}': '50000',
  'rabbitmq_raft_log_last_written_index{group="1"}': '1',
  rabbitmq_alarms_free_disk_space_watermark: '1',
  rabbitmq_disk_space_available_bytes: '1',
  rabbitmq_disk_space_available_limit_bytes: '9',
  rabbitmq_alarms_memory_used_watermark: '1',
  rabbitmq_process_open_tcp_sockets: '9',
  rabbitmq_process_max_tcp_sockets: '9',
  warren_journal_sync_seconds_sum: '0+60',
  warren_journal_sync_seconds_count: '0+60',
  warren_event_loop_delay_seconds: '1',
  warren_backlog_messages: '200000+1',
  warren_oldest_job_age_seconds: '7200',
  warren_stalled_work: '1',
  'warren_concerns{level="warning"}': '1',
  'warren_unroutable_messages_total{protocol="amqp091"}': '0+1',
  warren_failed_jobs: '1',
};

await runAcceptance('Prometheus', async () => {
  useChartTools(['helm'], values);
  const plain = join(root, 'deploy/prometheus/warren-rules.yml');
  const directory = mkdtempSync(join(tmpdir(), 'warren-prometheus-'));
  try {
    const rules = join(directory, 'warren-rules.yml');
    writeFileSync(rules, rulesOfChart('backup.enabled=true,backup.alertAfterHours=1'));
    for (const what of [
      ['check', 'rules', plain, rules],
      ['check', 'config', join(root, 'deploy/prometheus/prometheus.yml')],
      ['test', 'rules', join(root, 'test/fixtures/prometheus/warren-rules.test.yml')],
      ['test', 'rules', labelTest(directory, plain, { ...LABELS, job: 'warren' }), labelTest(directory, rules, LABELS)],
    ])
      progress(execFileSync('promtool', what, { encoding: 'utf8' }).trim());
    writeFileSync(rules, rulesOfChart('backup.enabled=false'));
    const cluster = await DevCluster.start();
    return await watch(cluster, directory).finally(() => cluster.stop());
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});

function rulesOfChart(setting: string): string {
  const words = ['template', 'warren', join(root, CHART), '--namespace', LABELS.namespace];
  const set = `podMonitor.enabled=true,prometheusRule.enabled=true,${setting}`;
  const objects = manifestsIn(execFileSync('helm', [...words, '--set', set], { encoding: 'utf8' }));
  const specOf = (wanted: string) => (objects.find(({ kind }) => kind === wanted) as unknown as { spec: object }).spec;
  if (!JSON.stringify(specOf('PodMonitor')).includes(`"${LABELS.job}"`)) throw new Error('the chart sets another job');
  return stringify(specOf('PrometheusRule'));
}

/** Writes a test for promtool: each alert of the file fires, and has the labels by which it is routed. Returns its path. */
function labelTest(directory: string, rules: string, { namespace, job }: typeof LABELS): string {
  const labels = `namespace="${namespace}",job="${job}"`;
  const input = Object.entries(BROKEN).map(([series, value]) => {
    const [name, own = ''] = series.split(/[{}]/);
    return { series: `${name}{${labels},instance="warren-0",${own}}`, values: `${value}x200` };
  });
  const alerts = new Set(readFileSync(rules, 'utf8').match(/(?<=alert: )\w+/g));
  const check = {
    expr: 'group by (alertname, namespace, job) (ALERTS{alertstate="firing"})',
    eval_time: '2h',
    exp_samples: Array.from(alerts, alert => ({ labels: `{alertname="${alert}",${labels}}`, value: 1 })),
  };
  const path = join(directory, `${job.replace('/', '-')}.test.yml`);
  const test = { interval: '1m', input_series: input, promql_expr_test: [check] };
  writeFileSync(path, stringify({ rule_files: [rules], evaluation_interval: '1m', tests: [test] }));
  return path;
}

async function watch(cluster: DevCluster, directory: string): Promise<Criterion[]> {
  const targets = cluster.nodes.map((_, i) => `127.0.0.1:${METRICS_PORT + 100 * i + cluster.portOffset}`);
  const prometheus = await startPrometheus(directory, targets);
  const client = await connect(cluster.url(cluster.nodes[0]!.name));
  client.on('error', () => {});
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('watched');
  const publishing = setInterval(() => channel.sendToQueue('watched', Buffer.alloc(100)), 100);

  await eventually('all nodes to be scraped', async () => (await prometheus.query('sum(up)'))[0] === 3);
  const { panels } = JSON.parse(readFileSync(join(root, 'deploy/grafana/warren.json'), 'utf8')) as Dashboard;
  const queries = panels.flatMap(({ title, targets: asked = [] }) => asked.map(({ expr }) => ({ title, expr })));
  const empty = new Set(queries);
  // A rate needs two scrapes.
  await eventually('data for every panel', async () => {
    for (const asked of empty) {
      const expression = asked.expr
        .replaceAll('$__rate_interval', '1m')
        .replaceAll('$instance', '.*')
        .replaceAll('$job', LABELS.job);
      if ((await prometheus.query(expression)).length > 0) empty.delete(asked);
    }
    return empty.size === 0;
  }).catch(() => {});
  for (const { title, expr } of empty) progress(`the panel "${title}" has no data: ${expr}`);
  const early = await prometheus.firing();

  clearInterval(publishing);
  cluster.kill(cluster.nodes[2]!.name);
  const killedMs = nowMs();
  const fired = await eventually(
    'an alarm',
    async () => {
      const alarms = await prometheus.firing();
      return alarms.some(alarm => alarm.endsWith('warren-2')) && alarms;
    },
    { timeoutMs: 180_000 },
  );
  return [
    note('queries of the dashboard', queries.length),
    none('of these without data', empty.size),
    none('alarms while all is well', early.length),
    note('s from kill -9 of a node to the alarm', (nowMs() - killedMs) / 1_000),
    fact('it names the node and the namespace', fired.includes('WarrenNodeDown team warren-2'), fired.join(', ')),
    none('other alarms', fired.filter(alarm => !alarm.startsWith('WarrenNodeDown team ')).length),
  ];
}

async function startPrometheus(directory: string, targets: readonly string[]) {
  const config = parse(readFileSync(join(root, 'deploy/prometheus/prometheus.yml'), 'utf8'));
  config.global = { scrape_interval: '2s', evaluation_interval: '2s' };
  config.scrape_configs[0].static_configs = targets.map((target, i) => ({
    targets: [target],
    labels: { ...LABELS, instance: `warren-${i}` },
  }));
  writeFileSync(join(directory, 'prometheus.yml'), stringify(config));
  const address = `127.0.0.1:${await freePort()}`;
  const options = [`--config.file=${directory}/prometheus.yml`, `--storage.tsdb.path=${directory}/data`];
  const { pid } = spawn('prometheus', [...options, `--web.listen-address=${address}`, '--log.level=warn'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  if (pid === undefined) throw new Error("Debian's prometheus is needed");
  own(pid);
  const ask = async <Data>(path: string): Promise<Data> => {
    const response = await fetch(`http://${address}/api/v1/${path}`);
    const answer = (await response.json()) as { data: Data; error?: string };
    if (answer.error !== undefined) throw new Error(answer.error);
    return answer.data;
  };
  await eventually('Prometheus to answer', () => ask('status/buildinfo').then(() => true));
  return {
    /** The values that an expression has now. */
    query: async (expression: string): Promise<number[]> => {
      type Found = { result: readonly { value: readonly [number, string] }[] };
      const { result } = await ask<Found>(`query?query=${encodeURIComponent(expression)}`);
      return result.map(({ value }) => Number(value[1]));
    },
    firing: async (): Promise<string[]> => {
      type Found = { alerts: readonly { state: string; labels: Readonly<Record<string, string>> }[] };
      const { alerts } = await ask<Found>('alerts');
      return alerts
        .filter(({ state }) => state === 'firing')
        .map(({ labels }) => `${labels.alertname} ${labels.namespace} ${labels.instance}`);
    },
  };
}
