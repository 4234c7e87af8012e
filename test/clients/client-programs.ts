import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { samplesIn } from '../harness/documents/samples.ts';
import { BEHAVIOURS, behavioursWithout } from './behaviours.ts';
import { debiansPython, go, java, npm, type Program, python } from './programs.ts';

/** A client library with a program that drives it through the behaviours. */
export interface ClientProgram extends Program {
  readonly behaviours: readonly string[];
  /** It asks for nodes to be killed (`kill N` on standard output), which one RabbitMQ for comparison does not survive. */
  readonly kills?: true;
  /** The protocol of a program that runs against three nodes only. All others use AMQP. */
  readonly protocol?: 'amqp' | 'http' | 'mqtt' | 'stomp';
  /** It understands URLs of the scheme `amqps`, and trusts the system's authorities. */
  readonly hasTls?: true;
}

const HERE = import.meta.dirname;

/** The program gets a file with the samples of the documents in these languages as its first argument. */
const withSamples =
  (command: ClientProgram['command'], ...languages: readonly string[]) =>
  (folder: string): readonly string[] => {
    const file = join(folder, 'samples.json');
    writeFileSync(file, JSON.stringify(Object.fromEntries(samplesIn(...languages))));
    return [...command(folder), file];
  };

/** A page of docs/use/frameworks, whose samples are run with these packages from npm. */
const framework = (name: string, page: string, npmPackages: readonly string[]): ClientProgram => ({
  name: `samples for ${name}`,
  packages: [],
  needs: [],
  behaviours: [
    ...(page === 'nestjs' ? ['the-test-of-a-job-queue-passes'] : []),
    'a-job-is-done',
    'a-job-that-fails-is-retried-and-keeps-its-reason',
    'jobs-of-a-customer-keep-their-order',
    'a-job-whose-node-is-killed-is-done',
    'a-worker-finishes-its-job-before-it-stops',
  ],
  kills: true,
  command: withSamples(
    folder => [...npm('frameworks-client.mjs', ...npmPackages)(folder), page],
    ...['sh', 'js', 'ts', 'python'],
  ),
});
const MANAGER = ['amqplib@2.4.6', 'amqp-connection-manager@5.0.1'];
const NEST = ['common@12.9.0', 'core@12.9.0', 'microservices@12.9.0', 'testing@12.9.0'].map(name => `@nestjs/${name}`);
const FRAMEWORKS = [
  framework('NestJS', 'nestjs', [...MANAGER, ...NEST, 'reflect-metadata@0.2.2', 'rxjs@7.8.2']),
  framework('amqp-connection-manager', 'amqplib', MANAGER),
  framework('Celery', 'celery', MANAGER),
];

/** A stream asks nothing of a library that a queue does not: some of them and their argument tables show it. */
const STREAM = 'a-stream-is-read-from-its-first-message-twice';
const HISTORY = 'the-history-of-a-queue-is-read-from-a-time-on';
const WITHOUT_STREAM = behavioursWithout(STREAM, HISTORY);

export const CLIENT_PROGRAMS: readonly ClientProgram[] = [
  {
    name: 'pika',
    hasTls: true,
    packages: [],
    needs: [],
    behaviours: BEHAVIOURS,
    command: python('pika_client.py'),
  },
  {
    name: 'py-amqp',
    packages: [],
    needs: [],
    behaviours: WITHOUT_STREAM,
    command: python('py_amqp_client.py'),
  },
  {
    name: 'kombu',
    packages: [],
    needs: [],
    behaviours: WITHOUT_STREAM,
    command: python('kombu_client.py'),
  },
  {
    name: 'deploys of pika and Celery',
    packages: [],
    needs: [],
    behaviours: ['pika', 'celery'].map(name => `a-deploy-and-a-rollback-of-${name}-fail-no-job`),
    protocol: 'amqp',
    command: python('deploys_client.py'),
  },
  {
    name: 'bunny',
    packages: ['ruby-bunny'],
    needs: ['/usr/bin/ruby', '/usr/share/doc/ruby-bunny'],
    behaviours: WITHOUT_STREAM,
    command: () => ['/usr/bin/ruby', join(HERE, 'bunny_client.rb')],
  },
  {
    name: 'php-amqplib',
    packages: ['php-amqplib', 'php-cli', 'php-mbstring'],
    needs: ['/usr/bin/php', '/usr/share/php/PhpAmqpLib/autoload.php'],
    behaviours: WITHOUT_STREAM,
    command: () => ['/usr/bin/php', join(HERE, 'php_amqplib_client.php')],
  },
  {
    name: 'amqp091-go',
    hasTls: true,
    packages: [],
    needs: [],
    behaviours: WITHOUT_STREAM,
    command: go('go_client.go'),
  },
  {
    name: 'Java client',
    hasTls: true,
    packages: [],
    needs: [],
    behaviours: behavioursWithout(STREAM),
    command: java('JavaClient'),
  },
  {
    name: 'Java client, automatic recovery',
    packages: [],
    needs: [],
    behaviours: [
      'a-consumer-and-its-publisher-go-on-after-their-node-was-killed',
      'server-named-queues-bindings-and-consumers-are-recovered',
    ],
    kills: true,
    command: java('JavaRecovery'),
  },
  {
    name: 'Java client, retries',
    packages: [],
    needs: [],
    behaviours: ['a-failed-job-rests-while-each-node-is-killed-once'],
    kills: true,
    command: java('RetriedJob'),
  },
  {
    name: 'amqplib',
    hasTls: true,
    packages: [],
    needs: [],
    // The library has no way to ask for transactions.
    behaviours: behavioursWithout('a-transaction-is-all-or-nothing'),
    command: () => [process.execPath, join(HERE, 'amqplib-client.mjs')],
  },
  {
    name: 'rabbitmq-client',
    packages: [],
    needs: [],
    behaviours: behavioursWithout(HISTORY),
    command: npm('rabbitmq-client.mjs', 'rabbitmq-client@5.2.0'),
  },
  {
    name: 'amqp-connection-manager',
    packages: [],
    needs: [],
    behaviours: ['a-channel-goes-on-after-its-node-was-killed', 'exclusive-queues-and-bindings-are-set-up-again'],
    kills: true,
    command: npm('amqp-connection-manager-client.mjs', 'amqp-connection-manager@5.0.1', 'amqplib@2.4.6'),
  },
  {
    name: 'rabbitmq-c',
    packages: ['amqp-tools'],
    needs: ['/usr/bin/amqp-publish'],
    behaviours: [
      'a-declared-queue-takes-a-message-and-gives-it',
      'an-empty-queue-has-the-status-of-its-own',
      'each-line-is-a-message-and-consuming-ends-at-a-count',
      'a-consumer-binds-an-exclusive-queue',
      'a-refusal-ends-the-tool-with-the-brokers-text',
    ],
    command: () => [process.execPath, join(HERE, 'rabbitmq-c-client.mjs')],
  },
  {
    name: 'mosquitto',
    packages: ['mosquitto-clients'],
    needs: ['/usr/bin/mosquitto_pub', '/usr/bin/mosquitto_sub'],
    behaviours: [
      'messages-of-each-quality-of-service-reach-another-node-with-mqttv31',
      'messages-of-each-quality-of-service-reach-another-node-with-mqttv311',
      'messages-of-each-quality-of-service-reach-another-node-with-mqttv5',
      'a-retained-message-waits-for-its-subscribers',
      'a-session-goes-on-at-another-node-after-its-own-was-killed',
    ],
    protocol: 'mqtt',
    kills: true,
    command: () => [process.execPath, join(HERE, 'mosquitto-client.mjs')],
  },
  {
    name: 'Paho',
    packages: [],
    needs: [],
    behaviours: [
      'messages-of-quality-of-service-2-come-once-and-in-order',
      'a-will-tells-of-a-client-that-is-gone',
      'a-client-and-its-session-go-on-after-their-node-was-killed',
    ],
    protocol: 'mqtt',
    kills: true,
    command: python('paho_client.py'),
  },
  {
    name: 'stomp.py',
    packages: [],
    needs: [],
    behaviours: [
      'messages-go-through-a-queue-to-another-node-with-1.0',
      'messages-go-through-a-queue-to-another-node-with-1.1',
      'messages-go-through-a-queue-to-another-node-with-1.2',
      'a-transaction-is-all-or-nothing',
      'a-refusal-is-an-error-frame',
      'a-durable-subscription-goes-on-at-another-node-after-its-own-was-killed',
    ],
    protocol: 'stomp',
    kills: true,
    command: python('stomp_client.py'),
  },
  {
    name: 'Proton',
    packages: ['python3-qpid-proton'],
    needs: ['/usr/bin/python3', '/usr/lib/python3/dist-packages/proton'],
    behaviours: [
      'messages-go-through-a-queue-to-another-node',
      'each-outcome-has-its-effect',
      'nothing-is-lost-when-the-node-of-its-clients-is-killed',
    ],
    kills: true,
    command: debiansPython('qpid_proton_client.py'),
  },
  {
    name: 'rabbitmqadmin',
    packages: ['rabbitmq-server'],
    needs: ['/usr/bin/python3', '/usr/bin/rabbitmqadmin'],
    behaviours: [
      'what-it-declares-is-listed-until-it-is-deleted',
      'what-it-publishes-it-gets',
      'what-it-exports-it-imports',
      'it-shows-the-cluster-and-who-is-there',
      'scripts-read-its-lists-and-it-names-what-it-does-not-know',
    ],
    protocol: 'http',
    command: debiansPython('rabbitmqadmin_client.py'),
  },
  ...['rabbitmqadmin', 'rabbitmqadmin.py'].map(program => ({
    name: `our own ${program}`,
    packages: ['python3'],
    needs: ['/usr/bin/python3'],
    behaviours: [
      'what-it-declares-is-listed-until-it-is-deleted',
      'what-it-publishes-it-gets',
      'what-it-exports-it-imports',
      'it-shows-the-cluster-and-who-is-there',
      'scripts-read-its-lists-and-it-names-what-it-does-not-know',
    ],
    protocol: 'http' as const,
    command: () => [
      '/usr/bin/env',
      `RABBITMQADMIN=${join(HERE, '../../bin', program)}`,
      ...debiansPython('rabbitmqadmin_client.py')(),
    ],
  })),
  {
    name: 'Celery',
    packages: [],
    needs: [],
    behaviours: [
      'a-task-runs-and-its-result-comes-back',
      'a-task-is-retried-until-it-succeeds',
      'a-task-with-a-countdown-runs-when-its-time-has-come',
      'groups-and-chains-come-together',
      'chords-are-refused-by-the-rpc-backend-itself',
      'a-chord-with-results-in-files-comes-together',
      'a-task-acknowledged-late-survives-its-worker',
      'a-worker-that-holds-tasks-for-later-goes-on-with-all-of-its-queues',
      'a-queue-that-reads-their-times-holds-tasks-for-later',
      'a-task-acknowledged-late-goes-to-a-worker-that-is-free',
    ],
    command: python('celery_client.py'),
  },
  {
    name: 'samples for Celery and pika',
    packages: [],
    needs: [],
    behaviours: ['celery-finds-results-without-another-server', 'pika-continues-a-long-job'],
    protocol: 'amqp',
    command: withSamples(python('documents_client.py'), 'sh', 'python'),
  },
  {
    name: 'samples of libraries',
    packages: ['ruby-bunny', 'php-amqplib', 'php-cli', 'php-mbstring'],
    needs: ['/usr/bin/php', '/usr/share/php/PhpAmqpLib/autoload.php', '/usr/bin/ruby', '/usr/share/doc/ruby-bunny'],
    behaviours: [
      ...['pika', 'php', 'java', 'go', 'ruby'].flatMap(name => [
        `restarts-of-${name}-do-each-job-once`,
        `a-job-that-fails-in-${name}-keeps-its-reason`,
        `a-job-that-ends-${name}-is-parked`,
      ]),
      'restarts-of-celery-lose-no-job',
    ],
    protocol: 'amqp',
    command: withSamples(() => [process.execPath, join(HERE, 'libraries-client.mjs')], ...['sh', 'python']),
  },
  ...FRAMEWORKS,
];
