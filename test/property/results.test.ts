import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Digest } from '../../src/lib/digest.ts';
import { NOTES, type NoteKind, ResultMode, TRACKED_ID } from '../../src/message/message-block.ts';
import { writeCommand, writeContinue } from '../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  dump,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../harness/queue/shard-driver.ts';
import { statusOfId } from '../harness/queue/shard-views.ts';
import { runs } from '../harness/runs.ts';

const IDS = 4;
const WORKER = 1;
const TRACK = { ms: 100, idsMax: 3 };
const HOW = [Settlement.settle, Settlement.return, Settlement.discard] as const;

const idOf = (number: number): Digest => [number, number, number * 2];
const idsOf = (number: number) => [{ header: TRACKED_ID, digest: idOf(number) }];

type Action =
  | { readonly do: 'send' | 'cancel'; readonly id: number }
  | { readonly do: 'give'; readonly id: number; readonly way: ResultMode }
  | { readonly do: 'tell'; readonly number: number; readonly note: NoteKind | undefined }
  | { readonly do: 'settle'; readonly number: number; readonly how: Settlement }
  | { readonly do: 'wait'; readonly ms: number };

const id = fc.integer({ min: 1, max: IDS });
const number = fc.integer({ min: 1, max: 30 });
const note = fc.constantFrom(undefined, ...NOTES);
const action: fc.Arbitrary<Action> = fc.oneof(
  fc.record({ do: fc.constantFrom('send' as const, 'send' as const, 'cancel' as const), id }),
  fc.record({ do: fc.constant('give' as const), id, way: fc.constantFrom(...Object.values(ResultMode)) }),
  fc.record({ do: fc.constant('tell' as const), number, note }),
  fc.record({ do: fc.constant('settle' as const), number, how: fc.constantFrom(...HOW) }),
  fc.record({ do: fc.constant('wait' as const), ms: fc.constantFrom(1, 40, 200) }),
);

const commandOf = (asked: Exclude<Action, { readonly do: 'wait' }>): Write => {
  switch (asked.do) {
    case 'send':
      return out => writeEnqueue(out, [QUEUE], { ...message('job'), ids: idsOf(asked.id) });
    case 'cancel':
      return out => writeCommand(out, { kind: 'message-status', queue: QUEUE, id: idOf(asked.id), isCancelled: true });
    case 'settle':
      return settle(asked.how, WORKER, asked.number, asked.number);
    case 'give':
    case 'tell': {
      const given =
        asked.do === 'give'
          ? { ids: idsOf(asked.id), resultOf: { consumer: 0, number: asked.way } }
          : { resultOf: { consumer: WORKER, number: asked.number, note: asked.note } };
      const result = { ...message('result'), ...given };
      return out => writeEnqueue(out, [QUEUE], result);
    }
  }
};

function run(driver: ShardDriver, asked: Action): void {
  if (asked.do !== 'wait') driver.run(ALICE, commandOf(asked));
  else {
    driver.waitedMs += asked.ms;
    driver.lead(writeContinue);
  }
}

const answersOf = ({ machine }: ShardDriver) =>
  Array.from({ length: IDS }, (_, i) => [
    statusOfId(machine, QUEUE, idOf(i + 1)),
    machine.resultOf(QUEUE, idOf(i + 1)),
  ]);

it('results and notes are the same in a replica that was restored after each entry', async () => {
  await fc.assert(
    fc.property(fc.array(action, { maxLength: 60 }), actions => {
      const drivers = [new ShardDriver(), new ShardDriver()] as const;
      for (const driver of drivers) {
        driver.run(ALICE, declare(QUEUE, { track: TRACK, deliveryLimit: 2 }), consume(WORKER, { prefetch: 3 }));
      }
      for (const asked of actions) {
        for (const driver of drivers) run(driver, asked);
        drivers[1].restore();
        for (const { machine } of drivers) checkInvariants(machine);
        expect(answersOf(drivers[1])).toEqual(answersOf(drivers[0]));
      }
      const [whole, restored] = drivers.map(driver => dump(driver.machine, driver.index));
      expect(restored).toEqual(whole);
    }),
    { numRuns: runs(300) },
  );
});
