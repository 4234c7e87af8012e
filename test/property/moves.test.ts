import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { groupId, type QueueId } from '../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../src/queue/commands/command-table.ts';
import { DeadLetterEnd, Settlement } from '../../src/queue/commands/commands.ts';
import type { ShardMachine } from '../../src/queue/shard-machine.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import { nodeOf, Slots, type Step, writeOf } from '../harness/queue/shard-actions.ts';
import { stepArb } from '../harness/queue/shard-arbitraries.ts';
import {
  ALICE,
  BOB,
  consume,
  dump,
  expectEqualPages,
  newMachine,
  PageStore,
  pagesOf,
  restoreMachine,
  ShardDriver,
  settle,
} from '../harness/queue/shard-driver.ts';
import { consumerViews } from '../harness/queue/shard-views.ts';
import { runs } from '../harness/runs.ts';

const NODES = [ALICE, BOB];
const CONSUMERS = [1, 2, 3, 4, 5, 6];

/** Queues that may move. */
const movable = (step: Step): Step => {
  if (step.do !== 'entry') return step;
  const batches = step.batches.map(({ actions, ...batch }) => ({
    ...batch,
    actions: actions.map(action =>
      action.do === 'declare' ? { ...action, autoDelete: false, stream: undefined, history: undefined } : action,
    ),
  }));
  return { ...step, batches };
};

/** One shard, to which its queues come back at once. */
class Runner {
  readonly driver = new ShardDriver();
  readonly #slots = new Slots();
  #number = 0;
  #topologyIndex = 10;

  step(step: Step): void {
    const { driver } = this;
    const write = (action: Parameters<typeof writeOf>[0]) => writeOf(action, this.#slots, ++this.#number);
    if (step.do === 'entry') {
      driver.apply(...step.batches.map(batch => driver.batch(nodeOf(batch), batch.actions.map(write))));
    } else if (step.do === 'fence') {
      const node = nodeOf(step);
      const { incarnation } = driver.sender(node);
      driver.lead(out => writeCommand(out, { kind: 'fence', node, incarnation }));
      driver.restart(node);
    } else if (step.do === 'configure') driver.lead(write(step.settings));
    else {
      if (step.do === 'wait') driver.waitedMs += step.ms;
      driver.lead(writeContinue);
    }
    checkInvariants(driver.machine);
  }

  /** `follows`: nodes that ask for their consumers at once. Returns whether the queue has moved. */
  move(queue: QueueId, follows: number): boolean {
    const { driver } = this;
    for (const node of NODES) driver.run(node, ...CONSUMERS.map(one => settle(Settlement.settle, one, 1, 10_000)));
    driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue }));
    while (driver.machine.continuationWanted) driver.lead(writeContinue);
    const deadLetters = driver.machine.deadLetterBox(queue)?.lastNumber ?? 0;
    const numbers = Array.from({ length: deadLetters }, (_, i) => i + 1);
    if (deadLetters > 0)
      driver.lead(out => writeCommand(out, { kind: 'letters-done', queue, how: DeadLetterEnd.delivered, numbers }));
    const senders = NODES.map(node => {
      const { incarnation, nextSequence } = driver.sender(node);
      return { node, incarnation, through: nextSequence - 1 };
    });
    const before = driver.machine.queueCounts(queue)?.consumers;
    const [departure] = driver.lead(out =>
      writeCommand(out, { kind: 'depart', queue, to: groupId(2), senders }),
    ).departures;
    if (departure?.obstacle !== undefined) return false;
    const { state } = [...driver.machine.departures()].find(one => one.queue === queue)!;
    driver.lead(out => writeCommand(out, { kind: 'departed', queue, topologyIndex: ++this.#topologyIndex }));
    driver.sender(ALICE).topologyIndex = this.#topologyIndex;
    driver.run(ALICE, out => writeCommand(out, { kind: 'adopt', queue, state }));
    expect(driver.machine.queueCounts(queue)?.consumers).toBe(before);
    for (const [i, node] of NODES.entries()) {
      if ((follows & (1 << i)) === 0) continue;
      const own = consumerViews(driver.machine, node, driver.sender(node).incarnation).filter(
        one => one.queue === queue,
      );
      driver.run(node, ...own.map(one => consume(one.consumer, { queue })), out =>
        writeCommand(out, { kind: 'followed', queue }),
      );
    }
    checkInvariants(driver.machine);
    return true;
  }
}

it('replicas that were restored at any time, or store changes only, are equal while queues leave and come back', async () => {
  let moved = 0;
  const history = fc.array(stepArb.map(movable), { minLength: 4, maxLength: 25, size: 'max' });
  await fc.assert(
    fc.property(history, fc.array(fc.nat(3), { minLength: 25, maxLength: 25 }), (steps, follows) => {
      const runner = new Runner();
      for (const [i, step] of steps.entries()) {
        runner.step(step);
        const queues = [...runner.driver.machine.queueIds()];
        if (queues.length > 0 && runner.move(queues[i % queues.length]!, follows[i]!)) moved++;
      }
      const { log, index: last } = runner.driver;
      const [straight, incremental] = [newMachine(), newMachine()];
      const store = new PageStore();
      const restored: ShardMachine[] = [];
      for (const [index, payload] of log) {
        for (const machine of [straight, incremental, ...restored]) machine.apply({ index, term: 1 }, payload);
        if (index % 5 === 0) restored.push(restoreMachine(dump(straight, index), { term: 1, index }));
        if (index % 4 !== 0) continue;
        const cut = incremental.cut('changes', { term: 1, index });
        store.write(pagesOf(cut));
        cut.completed();
        expectEqualPages(store.sorted(), dump(straight, index));
      }
      for (const machine of restored) {
        checkInvariants(machine);
        expectEqualPages(dump(machine, last), dump(straight, last));
      }
    }),
    { numRuns: runs(60) },
  );
  expect(moved).toBeGreaterThan(runs(60));
});
