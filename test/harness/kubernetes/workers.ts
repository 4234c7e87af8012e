import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { PYTHON_VERSION } from '../../clients/libraries.ts';
import { samplesIn } from '../documents/samples.ts';
import { type Criterion, none, progress } from '../load/acceptance.ts';
import { apply, buildImage, type Pod, ROOT, sh, until, warren } from './real-cluster.ts';

/** The name that http-workers.md gives the image of the application. */
const IMAGE = 'registry.example.com/reports:1.43';
const REPLICAS = 3;
/** Each queue has a Deployment of the same name, whose pods run this number of jobs at once. */
const CONCURRENCY = { celery: 2, reports: 10 } as const;
type Queue = keyof typeof CONCURRENCY;
const QUEUES = Object.keys(CONCURRENCY) as Queue[];
type Counts = Readonly<Record<Queue, Readonly<Record<'running' | 'unfinished' | 'repeated', number>>>>;
type QueueRow = Readonly<{ name: string; ready: number; unacked: number; resting: number | null }>;

/** Builds the image of the folder `workers`. Its Python comes from conda-forge, and runs in any folder. */
export function buildWorkersImage(): void {
  const source = mkdtempSync(join(tmpdir(), 'warren-workers-'));
  try {
    const app = join(source, 'app');
    const prefix = join(source, 'python');
    const run = (program: string, ...words: string[]) => execFileSync(program, words, { stdio: ['ignore', 2, 2] });
    const place = ['--prefix', prefix, '--channel', 'conda-forge'];
    run('micromamba', 'create', '--yes', '--quiet', ...place, `python=${PYTHON_VERSION}`, 'pip');
    const versions = ['--constraint', join(ROOT, 'test/clients/requirements.txt')];
    const install = ['install', '--quiet', '--root-user-action=ignore', ...versions, 'celery', 'flask', 'gunicorn'];
    // In another folder, Python no longer finds its own time zones.
    run(join(prefix, 'bin/python'), '-m', 'pip', ...install, 'tzdata');
    for (const folder of [join(import.meta.dirname, 'workers'), join(ROOT, 'integrations/celery/src')])
      cpSync(folder, app, { recursive: true });
    const lines = [
      `FROM ${/^ARG BASE=(.*)/m.exec(readFileSync(join(ROOT, 'Dockerfile'), 'utf8'))![1]}`,
      'COPY python /opt/python',
      'ENV PATH=/opt/python/bin:$PATH',
      'WORKDIR /app',
      'COPY app .',
      'USER 1000',
      'CMD ["python3", "-m", "gunicorn", "--bind", "127.0.0.1:8080", "--threads", "10", "--graceful-timeout", "600", "jobs:handler"]',
    ];
    writeFileSync(join(source, 'Dockerfile'), lines.join('\n'));
    buildImage(source, IMAGE, 'workers.tar');
  } finally {
    rmSync(source, { recursive: true });
  }
}

const python = (name: string, words: string): object => ({
  name,
  image: IMAGE,
  command: ['python3', '-m', ...words.split(' ')],
  env: [{ name: 'BROKER_URL', value: 'amqp://celery:of-celery@warren.warren:5672' }],
});

/** Celery with leases, and `warren work` as http-workers.md deploys it. Each has a pod on each machine, and knows only the Service. */
export class Workers {
  readonly #criteria: Criterion[];
  #address = '';

  constructor(criteria: Criterion[]) {
    this.#criteria = criteria;
  }

  async start(): Promise<this> {
    for (const queue of QUEUES) await warren(`queues declare ${queue} --preset jobs`);
    await sh(`kubectl create namespace workers; kubectl -n workers wait --for create serviceaccount/default
      printf of-celery | kubectl -n warren exec -i warren-0 -c warren -- warren users add celery --preset celery
      printf of-reports | kubectl -n warren exec -i warren-0 -c warren -- warren users add reports --preset consume
      kubectl -n workers create secret generic reports --from-literal password=of-reports`);
    await apply({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'tally', namespace: 'workers', labels: { app: 'tally' } },
      spec: {
        nodeName: 'machine-1',
        terminationGracePeriodSeconds: 1,
        containers: [python('tally', 'flask --app tally run --host 0.0.0.0 --port 8080')],
      },
    });
    await sh(`kubectl -n workers expose pod tally --port 8080
      kubectl -n workers wait --for condition=Ready pod/tally --timeout 5m`);
    this.#address = await sh(`kubectl -n workers get pod tally -o jsonpath='{.status.podIP}'`);
    await until('the tally to listen', () => this.#ask('counts').catch(() => false as const));

    const sidecar = parse(samplesIn('yaml').get('docs/use/http-workers.md, Kubernetes')!);
    const worker = python('celery', `celery --app jobs:celery worker --loglevel info -c ${CONCURRENCY.celery}`);
    const pods = {
      reports: sidecar.spec.template.spec,
      celery: { terminationGracePeriodSeconds: 120, containers: [worker] },
    };
    for (const name of QUEUES) {
      const selector = { matchLabels: { app: name } };
      const spread = { maxSkew: 1, topologyKey: 'kubernetes.io/hostname', whenUnsatisfiable: 'ScheduleAnyway' };
      const spec = { ...pods[name], topologySpreadConstraints: [{ ...spread, labelSelector: selector }] };
      await apply({
        ...sidecar,
        metadata: { name, namespace: 'workers' },
        spec: { replicas: REPLICAS, selector, template: { metadata: { labels: selector.matchLabels }, spec } },
      });
    }
    await this.#settled();
    return this;
  }

  async #ask(path: string): Promise<Counts> {
    return JSON.parse(await sh(`curl -sS --fail --max-time 600 http://${this.#address}:8080/${path}`));
  }

  async #pods(): Promise<readonly Pod[]> {
    return JSON.parse(await sh(`kubectl -n workers get pods -l 'app in (${QUEUES})' -o json`)).items;
  }

  /** Waits until all new pods run, and the old ones are gone. */
  async #settled(): Promise<void> {
    await sh('kubectl -n workers rollout status deployment --timeout 10m');
    await until('the old workers to end', async () => (await this.#pods()).length === QUEUES.length * REPLICAS);
  }

  async #busy(): Promise<void> {
    await until('all workers to be busy', async () => {
      const counts = await this.#ask('counts');
      return QUEUES.every(queue => counts[queue].running >= REPLICAS * CONCURRENCY[queue]);
    });
  }

  /** Whether workers of each kind run on this machine. */
  async areOn(machine: string): Promise<boolean> {
    const pods = await this.#pods();
    return QUEUES.every(app => pods.some(pod => pod.spec.nodeName === machine && pod.metadata.labels.app === app));
  }

  async restart(): Promise<void> {
    await sh('kubectl -n workers rollout restart deployment');
  }

  /** Does something while all workers run long jobs, and counts when the queues are empty. */
  async during(name: string, act: () => Promise<unknown>): Promise<void> {
    await this.#ask('publish');
    await this.#busy();
    await act();
    await this.#settled();
    // Each worker must still take jobs.
    await this.#busy();
    await this.#ask('hurry');
    await until('the queues of the workers to be empty', async () => {
      const rows: readonly QueueRow[] = JSON.parse(await warren('queues list --json'));
      // A job that waits for its retry is neither ready nor unacknowledged, and its handler may have reported its end.
      const empty = rows.filter(row => row.ready === 0 && row.unacked === 0 && !row.resting);
      return QUEUES.every(queue => empty.some(row => row.name === queue));
    });
    const counts = await this.#ask('counts');
    progress(`${name}: workers ${JSON.stringify(counts)}`);
    for (const [queue, kind] of [
      ['celery', 'Celery'],
      ['reports', 'warren work'],
    ] as const) {
      this.#criteria.push(
        none(`${name}: unfinished jobs of ${kind}`, counts[queue].unfinished),
        none(`${name}: repeated jobs of ${kind}`, counts[queue].repeated),
      );
    }
  }

  async end(): Promise<void> {
    await sh('kubectl -n workers delete deployments,pods --all; kubectl delete namespace workers');
  }
}
