import { WrongInput } from '../../node/config/text-input.ts';
import { type Given, wholeNumber } from '../lib/arguments.ts';
import { type Command, complain, EXIT_OK, print } from '../lib/command.ts';
import { durationMs } from '../lib/duration.ts';
import { JSON_FLAG } from '../lib/list-command.ts';
import type { DrillReport } from '../perf/drill.ts';
import { longestPausesText } from '../perf/pauses.ts';

/** One address may be a load balancer. A node places some of this many queues on the other nodes. */
const QUEUES_OF_ONE_ADDRESS = 9;
const RATE_OF_QUEUE = 30;
const RATE_OF_QUEUE_MAX = 200;
/** npm passes on the terminal's signal, so one Ctrl-C can arrive twice within this time. */
const SAME_SIGNAL_MS = 500;

export const DRILL_COMMAND: Command = {
  name: 'drill',
  help: 'Test a failover: check numbered messages while you restart or kill nodes',
  details:
    'Publishes and consumes through all given nodes until Ctrl-C, and reports the longest pauses. It causes no fault, and uses only its own queues, warren-drill-*. Works with Warren and RabbitMQ. The exit code is 1 if a confirmed message was lost or stored twice, if a pause was too long, or if the check could not be finished.',
  flags: [
    {
      name: 'url',
      value: 'URL,...',
      help: 'the nodes: amqp://USER:PASSWORD@HOST:PORT/VHOST, or amqps, grpc, grpcs; after the first one, HOST or HOST:PORT is enough. Without :PASSWORD, it is WARREN_PASSWORD',
    },
    { name: 'seconds', value: 'SECONDS', help: 'end after this time (default: at Ctrl-C)' },
    {
      name: 'max-pause',
      value: 'SECONDS',
      help: 'fail if a queue confirms or delivers nothing for longer (default 30)',
    },
    {
      name: 'wait',
      value: 'SECONDS',
      help: 'time to wait at the end for the cluster, and for missing messages (default 30)',
    },
    {
      name: 'queues',
      value: 'N',
      help: `number of queues (default: one for each address, or ${QUEUES_OF_ONE_ADDRESS} for a single address)`,
    },
    { name: 'rate', value: 'N', help: `messages per second of all queues (default: ${RATE_OF_QUEUE} for each queue)` },
    { ...JSON_FLAG, help: 'print the result as JSON' },
  ],
  run: runDrill,
};

async function runDrill({ flags }: Given): Promise<number> {
  const list = flags.get('url');
  if (list === undefined)
    return complain('--url is missing; for example: --url amqp://USER:PASSWORD@node1,node2,node3');
  const urls = (await import('../perf/target.ts')).urlsOf(list.split(','));
  if (!urls.ok) return complain(urls.error);
  const usualQueues = urls.value.length === 1 ? QUEUES_OF_ONE_ADDRESS : urls.value.length;
  const queues = wholeNumber('queues', flags.get('queues') ?? String(usualQueues), 1, 100);
  const rate = flags.get('rate') ?? String(queues * RATE_OF_QUEUE);
  const { Drill } = await import('../perf/drill.ts');
  const result = await new Drill({
    urls: urls.value,
    queues,
    perSecond: wholeNumber('rate', rate, queues, queues * RATE_OF_QUEUE_MAX),
    runMs: timeMs(flags, 'seconds') ?? Number.POSITIVE_INFINITY,
    pauseMaxMs: timeMs(flags, 'max-pause') ?? 30_000,
    waitMs: timeMs(flags, 'wait') ?? 30_000,
    ...signals(),
    say: line => process.stderr.write(`${line}\n`),
  }).run();
  if (!result.ok) return complain(`the drill could not begin: ${result.error}`);
  const report = result.value;
  print(flags.has('json') ? `${JSON.stringify(report)}\n` : summaryOf(report));
  return report.passed ? EXIT_OK : complain(`the drill has failed: ${report.failures.join('; ')}`);
}

/** Parses seconds, or a time with a unit. */
function timeMs(flags: Given['flags'], flag: string): number | undefined {
  const text = flags.get(flag);
  if (text === undefined) return undefined;
  const ms = /^\d{1,9}(\.\d+)?s?$/.test(text) ? Math.round(Number.parseFloat(text) * 1_000) : durationMs(flag, text);
  if (ms === 0) throw new WrongInput(`--${flag} is "${text}"; it must be above 0`);
  return ms;
}

/** The first signal ends the load, and the second one the check. */
function signals(): { readonly stopped: AbortSignal; readonly interrupted: AbortSignal } {
  const [stop, interrupt] = [new AbortController(), new AbortController()];
  let firstMs: number | undefined;
  const end = (): void => {
    firstMs ??= performance.now();
    (performance.now() - firstMs < SAME_SIGNAL_MS ? stop : interrupt).abort();
  };
  process.on('SIGINT', end).on('SIGTERM', end).on('SIGHUP', end);
  // The signal may also end the reader of the progress.
  process.stderr.on('error', () => {});
  return { stopped: stop.signal, interrupted: interrupt.signal };
}

function summaryOf(report: DrillReport): string {
  const numbers = (['confirmed', 'lost', 'unconfirmed', 'repeated', 'doubled', 'reordered'] as const).map(
    name => `${name} ${report[name] ?? 'unknown'}`,
  );
  return [
    longestPausesText(report.pauses, report.omittedPauses, Date.parse(report.startedAt)),
    `${numbers.join(', ')}\n`,
    report.passed ? 'The drill has passed.\n' : '',
  ].join('');
}
