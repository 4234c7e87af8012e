import { expect, it } from 'vitest';
import { writeEnqueue, writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  QUEUE,
  ShardDriver,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const WORKER = 1;
const send: Write = out => writeEnqueue(out, [QUEUE], message('job'));

it.each([
  [1, 'retried after OSError', 1],
  [3, 'retried after OSError', 3],
  [1, 'card declined', 3],
])(
  'with %i waiting, each failure "%s" and a new message without a delay, %i jobs have failed',
  (jobs, reason, failed) => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(QUEUE), consume(WORKER, { prefetch: 1 }), ...Array.from({ length: jobs }, () => send));
    const terms = { pauseMs: 0, attempt: { worker: 'pay-2', reason } };
    for (let delivery = 1; delivery <= 6; delivery++) {
      driver.run(ALICE, send, out => writeSettle(out, Settlement.settle, WORKER as never, [delivery, delivery], terms));
    }
    expect(driver.machine.browser.attempts(QUEUE)!.jobs).toHaveLength(failed);
  },
);
