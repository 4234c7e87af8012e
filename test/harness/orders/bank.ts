import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { SecondRuns } from './second-runs.ts';

/** The kinds of values that a job returns or saves. Each application makes the nearest value of its language. */
export const VALUES = ['nothing', 'small', '5 kB', '100 kB', 'cyclic', 'BigInt', 'bytes', 'Map', 'Response'] as const;

export type Answer =
  | { readonly kind: 'succeed' }
  /** `error`: the name of a built-in exception of Python, or a number that selects one. */
  | { readonly kind: 'fail'; readonly error?: string | number | undefined }
  | { readonly kind: 'retry'; readonly seconds: number; readonly queue?: string | undefined };

/** The record of the attempts at one job, and the answers to the next ones. */
export class Account {
  begun = 0;
  /** For each attempt, the mark of its message. Without Celery, that is the job's own id. */
  readonly marks: string[] = [];
  /** The worker of the last attempt. */
  worker = '';
  /** The number of attempts that have run to their end. */
  ended = 0;
  /** The last answer is repeated. */
  answers: Answer[] = [{ kind: 'succeed' }];
  /** Comes with each answer. */
  value: (typeof VALUES)[number] = 'nothing';
  /** Runs during each attempt, which waits for it. */
  during: ((worker: string) => Promise<void>) | undefined;
}

/**
 * The service that all jobs call. A job sends its id and its worker's name, reads the answer, and sends another line when it has run to
 * its end. A call of `job.step` adds its name to the first line, and always succeeds. The id can be followed by `#` and the mark
 * of its message. A replay sends the id of its original.
 */
export class Bank {
  readonly runs = new SecondRuns();
  readonly #accounts = new Map<string, Account>();
  readonly #server = createServer(socket => {
    const lines = createInterface({ input: socket }).on('error', () => {});
    socket.on('error', () => {});
    lines.once('line', async line => {
      const [job, worker, step] = line.split(' ') as [string, string, string?];
      const [id, message] = job.split('#') as [string, string?];
      const end = this.runs.begin(id, worker, step, message);
      if (step !== undefined) {
        end('returned');
        socket.write('{}\n');
        return;
      }
      lines.once('line', () => end('returned')).once('close', end);
      const account = this.of(id);
      account.begun++;
      account.marks.push(message ?? '');
      account.worker = worker;
      lines.once('line', () => account.ended++);
      const answer = account.answers.length > 1 ? account.answers.shift() : account.answers[0];
      await account.during?.(worker);
      if (answer!.kind !== 'succeed') end(answer!.kind === 'retry' ? 'threw' : 'gave up');
      socket.write(`${JSON.stringify({ ...answer, value: account.value })}\n`);
    });
  });

  /** Resolves with the port. */
  async open(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1').unref(), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  of(id: string): Account {
    return this.#accounts.getOrInsertComputed(id, () => new Account());
  }
}
