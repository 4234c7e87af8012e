/**
 * Workers whose jobs call the `Bank`, and fail unless it answers with a success. The body of each job is that of a Celery task, whose only
 * argument is the job's id. The samples are read from the manual and from `examples`; only addresses, logins, names and sizes change.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { goModule } from '../../clients/libraries.ts';
import { samplesIn } from '../documents/samples.ts';
import { PROGRAM, type WarrenCluster } from '../nodes/warren-cluster.ts';
import type { WorkerProgram } from './worker-processes.ts';

export interface WorkerOptions {
  readonly cluster: WarrenCluster;
  readonly bank: number;
  readonly queue: string;
  /** The number of jobs that each worker runs at once. */
  readonly slots: number;
  /** Only Celery and the example in Go can do without. */
  readonly hasLeases: boolean;
}

type Nodes = WarrenCluster['nodes'];

const ROOT = join(import.meta.dirname, '../../..');
const CELERY_ENV = {
  PYTHONPATH: join(PROGRAM, '../../integrations/celery/src'),
  PYTHONDONTWRITEBYTECODE: '1',
  C_FORCE_ROOT: '1',
};

/** Throws if the sample no longer has one of the texts. */
function changed(sample: string, changes: Readonly<Record<string, string>>): string {
  return Object.entries(changes).reduce((code, [from, to]) => {
    if (!code.includes(from)) throw new Error(`this sample lacks ${from}:\n${code}`);
    return code.replaceAll(from, to);
  }, sample);
}

const withNodes = (sample: string, nodes: Nodes): string =>
  sample.replace(/shop:secret@10\.0\.0\.(\d):5672/g, (_, number) => `guest:guest@127.0.0.1:${nodes[number - 1]!.amqp}`);

const grpcAddresses = (nodes: Nodes): string[] => nodes.map(({ grpc }) => `127.0.0.1:${grpc}`);

/** Writes the files into a new folder of the cluster's directory, and returns that folder. */
function folderWith({ directory }: WarrenCluster, name: string, files: Readonly<Record<string, string>>): string {
  const folder = join(directory, name);
  mkdirSync(folder);
  for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, file), text);
  return folder;
}

/** The manual's `shop.py`, whose task is `shop.charge`. */
export const celerySample =
  (python: string, pool: string, { cluster, bank, queue, slots, hasLeases }: WorkerOptions): WorkerProgram =>
  (nodes, name) => {
    const sample = samplesIn('python').get('docs/use/frameworks/celery.md, Worker')!;
    const changes = { '"jobs"': `"${queue}"`, 'setup(app)': hasLeases ? 'setup(app)' : 'setup(app, leases=False)' };
    const charge = `import socket

def charge(order):
    with socket.create_connection(("127.0.0.1", ${bank})) as bank:
        bank.sendall(f"{order} ${name}\\n".encode())
        if "succeed" not in bank.makefile().readline():
            raise ConnectionError("the bank is down")
        bank.sendall(b"end\\n")
`;
    const cwd = folderWith(cluster, name, {
      'shop.py': changed(withNodes(sample, nodes), changes),
      'charge.py': charge,
    });
    return {
      words: [python, ...`-m celery -A shop worker -P ${pool} -c ${slots} -n ${name}`.split(' ')],
      cwd,
      env: CELERY_ENV,
    };
  };

export const goExample =
  ({ cluster, bank, queue, slots, hasLeases }: WorkerOptions): WorkerProgram =>
  (nodes, name) => {
    const example = changed(withNodes(readFileSync(join(ROOT, 'examples/libraries/leased/leased.go'), 'utf8'), nodes), {
      '"jobs"': `"${queue}"`,
      'concurrency = 10': `concurrency = ${slots}`,
      '"x-lease": true': `"x-lease": ${hasLeases}`,
    });
    const work = `package main

import ("bufio"; "errors"; "fmt"; "net"; "strings")

func work(body []byte) error {
	bank, err := net.Dial("tcp", "127.0.0.1:${bank}")
	if err != nil { return err }
	defer bank.Close()
	fmt.Fprintln(bank, strings.Split(string(body), "\\"")[1], "${name}")
	answer, err := bufio.NewReader(bank).ReadString('\\n')
	if err != nil { return err }
	if !strings.Contains(answer, "succeed") { return errors.New("the bank is down") }
	_, err = fmt.Fprintln(bank, "end")
	return err
}
`;
    const cwd = folderWith(cluster, name, { ...goModule(), 'leased.go': example, 'work.go': work });
    return { words: ['go', 'run', '.'], cwd };
  };

/** `java`: the result of `buildSpringExample`. `more`: further settings. The example takes its jobs from the queue `jobs`. */
export const springExample =
  (java: readonly string[], { bank, slots }: WorkerOptions, more: readonly string[] = []): WorkerProgram =>
  nodes => {
    const settings = [
      `addresses=${nodes.map(({ amqp }) => `127.0.0.1:${amqp}`).join()}`,
      'address-shuffle-mode=none',
      'username=guest',
      'password=guest',
      `listener.simple.concurrency=${slots}`,
      ...more,
    ].map(setting => `--spring.rabbitmq.${setting}`);
    return { words: ['java', ...java, 'shop.Shop', `--bank=${bank}`, ...settings] };
  };

export const nodeWorker =
  ({ bank, queue, slots }: WorkerOptions): WorkerProgram =>
  (nodes, name) => {
    const program = join(import.meta.dirname, 'payday-worker.ts');
    return { words: [process.execPath, program, `${bank}`, name, `${slots}`, queue, ...grpcAddresses(nodes)] };
  };

/** `warren work`, with a handler at `url`. */
export const httpWorker =
  (url: string, { queue, slots }: WorkerOptions): WorkerProgram =>
  nodes => {
    const flags = ['--url', url, '--concurrency', `${slots}`, '--address', grpcAddresses(nodes).join()];
    return { words: [process.execPath, PROGRAM, 'work', queue, ...flags] };
  };
