import { createInterface } from 'node:readline';
import { type Command, complain, EXIT_OK, print } from '../lib/command.ts';
import { durationMs } from '../lib/duration.ts';
import type { TestBroker } from '../server/test-broker.ts';

const TIME = /^\d{1,9}[smhd]?$/;
const WORDS = 'use "advance 30s" (or 10m, 2h, 7d), "reset" or "stop"';

async function obey(broker: TestBroker, line: string): Promise<object> {
  const [word, time = '', ...more] = line.trim().split(/\s+/);
  const isRight = more.length === 0 && (word === 'advance' ? TIME.test(time) : word === 'reset' && time === '');
  if (!isRight) return { error: `"${line}" is not known: ${WORDS}` };
  try {
    if (word === 'reset') await broker.reset();
    else await broker.advance(durationMs('advance', time));
    return { done: line };
  } catch (error) {
    return { error: (error as Error).message };
  }
}

const say = (object: object): void => print(`${JSON.stringify(object)}\n`);

export const TESTING_COMMAND: Command = {
  name: 'testing',
  help: 'Run a broker for automated tests, controlled by standard input',
  details:
    'Prints its addresses as a line of JSON, and answers each line of standard input with another one: "advance 1h" triggers everything that is due within an hour, "reset" deletes queues, exchanges and policies, "stop" stops the broker. It also exits, and deletes its data, when standard input is closed.',
  flags: [],
  run: async () => {
    const { TestBroker } = await import('../server/test-broker.ts');
    let fail: (sentence: string) => void = () => {};
    const failed = new Promise<string>(resolve => {
      fail = resolve;
    });
    const started = await TestBroker.start(fail);
    if (!started.ok) return complain(started.error);
    const broker = started.value;
    say(broker.addresses);
    const ended = (async () => {
      for await (const line of createInterface({ input: process.stdin })) {
        if (line.trim() === 'stop') return undefined;
        say(await obey(broker, line));
      }
      return undefined;
    })();
    const problem = await Promise.race([ended, failed]);
    await broker.stop();
    return problem === undefined ? EXIT_OK : complain(problem);
  },
};
