import { resolve as absolute } from 'node:path';
import { Worker } from 'node:worker_threads';
import { SystemClock } from '../../lib/clock.ts';
import { ProcessMemory } from '../../node/health/process-memory.ts';
import { logOutput } from '../../node/log/log-output.ts';
import { createLogger } from '../../node/log/logging.ts';
import { type NodePorts, RunningNode } from '../../node/node.ts';
import { keepNewFilesPrivate } from '../../node/store/private-directory.ts';
import { EXIT_ERROR } from '../lib/command.ts';
import { configWarnings, givenConfig } from '../lib/configuration.ts';

/** The message to a parent process (`warren dev`) over its IPC channel. */
export interface ReadyMessage {
  readonly ready: NodePorts;
}

/**
 * Kills a process that does not end. Runs in a thread, because HTTP/2 sometimes loops in native code at the end, where no timer fires.
 */
const watchdog = (
  timeoutMs: number,
): string => `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${timeoutMs});
process.kill(process.pid, 'SIGKILL');`;
const WATCHDOG_MORE_MS = 2_000;

/** Prints an error like every command, but after the waiting lines of the log. */
function complain(sentence: string): number {
  logOutput().write(`warren: ${sentence}\n`);
  return EXIT_ERROR;
}

/** Runs one node until it is stopped. Resolves with the exit code. */
export async function runServer(flags: ReadonlyMap<string, string>): Promise<number> {
  const read = givenConfig(flags);
  if (!read.ok) return complain(read.error);
  const config = read.value;
  keepNewFilesPrivate();
  const logger = createLogger(config);
  logger.info({}, `the data directory is ${absolute(config.dataDir)}`);
  // A warning may be about the loss of data, so no log level hides it.
  const level = config.log.level === 'error' ? 'error' : 'warn';
  for (const warning of configWarnings(flags.get('config'), config)) logger[level]({}, warning);
  const clock = new SystemClock();

  return new Promise<number>(resolve => {
    let isRunning = false;
    let isOver = false;
    const fatal = (sentence: string): void => {
      if (isOver) return;
      isOver = true;
      if (isRunning) logger.error({}, sentence);
      resolve(complain(sentence));
    };
    let node: RunningNode | undefined;
    let isStopping = false;
    const stop = (signal: string): void => {
      // The first call reports how the stop ends.
      if (isStopping && signal === 'SIGINT') node?.stop().catch(() => {});
      if (isStopping) return;
      isStopping = true;
      logger.info({ signal }, 'stopping');
      // A node that is still reading its disk has no clients, and can end at once.
      if (node === undefined) {
        resolve(0);
        return;
      }
      clock.after(config.stopTimeoutMs, () => resolve(0));
      // If the system allows no further thread, the node stops without the watchdog.
      new Worker(watchdog(config.stopTimeoutMs + WATCHDOG_MORE_MS), { eval: true }).on('error', () => {}).unref();
      node.stop({ waitsForJobs: signal === 'SIGTERM' }).then(
        () => resolve(0),
        (error: Error) => resolve(complain(`the node did not stop cleanly: ${error.message}`)),
      );
    };
    // The handlers must be set early, because the system ignores signals without a handler for process 1 of a container.
    process.on('SIGTERM', stop);
    process.on('SIGINT', stop);
    // The parent process has ended, so nothing else could stop this one.
    if (process.connected) process.once('disconnect', () => stop('disconnect'));
    const begin = async (): Promise<void> => {
      const started = await RunningNode.start(config, {
        clock,
        logger,
        fatal,
        memoryGauge: new ProcessMemory(config.memoryBytesMax),
        switchoverAccepted: () => {
          // The next start finishes the promotion, also in another process.
          const ended = node!.end();
          node = undefined;
          ended
            .then(() => (isStopping ? undefined : begin()))
            .catch((error: Error) => fatal(`the promotion of the standby failed: ${error.message}`));
        },
      });
      if (!started.ok) {
        resolve(complain(started.error));
        return;
      }
      node = started.value;
      const ready = await node.ready();
      if (isStopping) return;
      if (!ready.ok) {
        resolve(complain(ready.error));
        return;
      }
      isRunning = true;
      logger.info(ready.value, 'ready');
      // Testcontainers and scripts wait for these lines of RabbitMQ's log.
      const { amqpTls } = ready.value;
      if (amqpTls !== undefined) logger.info({}, `started TLS (SSL) listener on [::]:${amqpTls}`);
      logger.info({}, 'Server startup complete');
      process.send?.({ ready: ready.value } satisfies ReadyMessage);
    };
    begin().catch((error: Error) => fatal(`the node could not start: ${error.stack ?? error.message}`));
  });
}
