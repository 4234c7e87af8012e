import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { type BehaviourResult, readResults, WARREN_ALONE } from '../clients/behaviours.ts';
import { CLIENT_PROGRAMS, type ClientProgram } from '../clients/client-programs.ts';
import { installPackages, missingPackages } from '../clients/programs.ts';
import { RabbitMq } from '../clients/rabbitmq.ts';
import { type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import { ALL_SCOPES, TokenIssuer } from '../harness/nodes/token-issuer.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { nowMs } from '../harness/waiting.ts';

/**
 * Other people's clients, unmodified, each through the same list of behaviours (test/clients/behaviours.ts), against
 * three nodes or, for comparison, against RabbitMQ. A client that is missing is a failure.
 *
 *   npm run long -- clients [--broker rabbitmq] [--client bunny] [--tls] [--tokens] [--install]
 *
 * `--tls`: over TLS, with the authority of the test where libraries look for those of the system. `--tokens`: the password is a
 * token of a small issuer, which allows everything. `--install` fetches
 * missing clients from Debian first, as root. Clients from other registries are fetched for the run. Programs that have
 * nodes killed are for three nodes only.
 */
const { values } = parseArgs({
  options: {
    broker: { type: 'string', default: 'warren' },
    client: { type: 'string' },
    install: { type: 'boolean', default: false },
    tls: { type: 'boolean', default: false },
    tokens: { type: 'boolean', default: false },
  },
});
const PROGRAM_MAX_MS = 480_000;
/** The time that a killed node is away. */
const AWAY_MS = 1_000;
/** The samples for Celery import the package from its sources. */
const PYTHON = { PYTHONPATH: join(import.meta.dirname, '../../integrations/celery/src'), PYTHONDONTWRITEBYTECODE: '1' };
const programs = CLIENT_PROGRAMS.filter(
  ({ name, kills, protocol, hasTls }) =>
    (!values.tls || hasTls === true) &&
    (values.client === undefined || name === values.client) &&
    (values.broker !== 'rabbitmq' || (kills ?? protocol) === undefined),
);

interface Broker {
  readonly urls: (protocol: NonNullable<ClientProgram['protocol']>) => readonly string[];
  /** For the clients. */
  readonly environment?: NodeJS.ProcessEnv;
  /** kill -9 of a node, which comes back by itself. */
  readonly kill: (number: number) => void;
  /** Until every node serves clients again. */
  readonly whole: () => Promise<void>;
  readonly stop: () => Promise<void> | void;
}

await runAcceptance(`clients against ${values.broker}`, async () => {
  if (programs.length === 0) throw new Error(`there is no client ${values.client}`);
  const missing = missingPackages(programs);
  if (values.install && missing.length > 0) {
    progress(`installing ${missing.join(' ')}`);
    installPackages(missing);
  }
  const folder = mkdtempSync(join(tmpdir(), 'warren-clients-'));
  const broker = await startBroker();
  try {
    const criteria: Criterion[] = [];
    for (const program of programs) {
      criteria.push(...(await drive(program, broker, folder)));
      await broker.whole();
    }
    return criteria;
  } finally {
    await broker.stop();
    rmSync(folder, { recursive: true, force: true });
  }
});

async function startBroker(): Promise<Broker> {
  if (values.broker === 'rabbitmq') {
    const broker = await RabbitMq.start();
    const urls = [broker.url, broker.url, broker.url];
    return { urls: () => urls, kill: () => {}, whole: async () => {}, stop: () => broker.stop() };
  }
  const issuer = values.tokens ? await TokenIssuer.start() : undefined;
  const login =
    issuer === undefined
      ? 'guest:guest'
      : `guest:${await issuer.sign({ sub: 'guest', scope: `${ALL_SCOPES} warren.tag:administrator` })}`;
  const cluster = await DevCluster.start({
    restartAfterMs: AWAY_MS,

    hasTls: values.tls,
    environment: issuer?.environment ?? {},
  });
  // The samples of the documents log in as this user.
  const permissions = { '/': { configure: '.*', write: '.*', read: '.*' } };
  await cluster.ask(admin => admin.api('PUT', 'users/shop', { password: 'secret', tags: '', permissions }));
  const authority = join(cluster.directory, 'data/tls/ca.crt');
  return {
    urls: protocol =>
      cluster.nodes.map(node =>
        values.tls
          ? `amqps://${login}@localhost:${node.amqpTls}`
          : `${protocol}://${login}@127.0.0.1:${node[protocol === 'http' ? 'management' : protocol]}`,
      ),
    environment: values.tls
      ? { SSL_CERT_FILE: authority, NODE_EXTRA_CA_CERTS: authority }
      : { WARREN_ADDRESS: `127.0.0.1:${cluster.nodes[0]!.grpc}` },
    kill: number => cluster.kill(cluster.nodes[number]!.name),
    whole: () => cluster.allServing(),
    stop: async () => {
      await cluster.stop();
      await issuer?.close();
    },
  };
}

async function drive(program: ClientProgram, broker: Broker, folder: string): Promise<Criterion[]> {
  if (missingPackages([program]).length > 0) {
    return [fact(`${program.name} is installed (${program.packages.join(' ')})`, false)];
  }
  const startMs = nowMs();
  const output = await run([...program.command(folder), ...broker.urls(program.protocol ?? 'amqp')], broker);
  progress(`${program.name}: ${((nowMs() - startMs) / 1_000).toFixed(1)} s`);
  const known = program.behaviours.filter(one => values.broker === 'warren' || !WARREN_ALONE.includes(one));
  const results = readResults(output, known);
  return results.map(result => criterion(program, result));
}

function criterion({ name }: ClientProgram, { behaviour, failure }: BehaviourResult): Criterion {
  return fact(`${name}: ${behaviour}`, failure === undefined, failure);
}

/** Returns the program's output; a program that takes too long is killed. */
function run([command, ...rest]: readonly string[], { environment, kill }: Broker): Promise<string> {
  return new Promise((resolve, reject) => {
    const env = { ...process.env, ...PYTHON, ...environment };
    const child = spawn(command!, rest, { env, stdio: ['ignore', 'pipe', 'inherit'], timeout: PROGRAM_MAX_MS });
    let output = '';
    createInterface({ input: child.stdout }).on('line', line => {
      output += `${line}\n`;
      const asked = /^kill (\d)$/.exec(line);
      if (asked !== null) kill(Number(asked[1]));
    });
    child.once('error', reject);
    own(child.pid!);
    child.once('close', () => {
      disown(child.pid!);
      resolve(output);
    });
  });
}
