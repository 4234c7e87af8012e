import { expect, it } from 'vitest';
import type { Digest } from '../../../../../src/lib/digest.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { ResultMode, TRACKED_ID } from '../../../../../src/message/message-block.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeAssembledEnqueue, writeEnqueue, writePiece } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { PIECE_BYTES_MAX } from '../../../../../src/queue/commands/limits.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../../src/queue/state/shard-state.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';
import { statusOfId } from '../../../../harness/queue/shard-views.ts';

const HOUR_MS = 3_600_000;
const WORKER = 1;
const REFUSED = [{ kind: 'refused' }];
const idOf = (number: number): Digest => [number * 65_537, number, 1];
const withId = (number: number) => ({ ...message('text'), ids: [{ header: TRACKED_ID, digest: idOf(number) }] });

const send =
  (number: number): Write =>
  out =>
    writeEnqueue(out, [QUEUE], withId(number));

const give =
  (number: number, way: ResultMode): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...withId(number), resultOf: { consumer: 0, number: way } });

const cancel =
  (number: number): Write =>
  out =>
    writeCommand(out, { kind: 'message-status', queue: QUEUE, id: idOf(number), isCancelled: true });

function driverWith(idsMax = 100_000): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { track: { ms: HOUR_MS, idsMax } }));
  return driver;
}

const versions = ({ machine }: ShardDriver, ...numbers: readonly number[]) =>
  numbers.map(number => machine.resultOf(QUEUE, idOf(number))?.position);

it.each([
  ['results', (driver: ShardDriver, number: number) => driver.run(ALICE, give(number, ResultMode.final))],
  ['ends', (driver: ShardDriver, number: number) => driver.run(ALICE, send(number), cancel(number))],
])('tells for how long it keeps %s while their number limits that time', (_, add) => {
  const driver = driverWith(3);
  const short = () => [...driver.machine.shortTracking()];
  for (const number of [1, 2]) add(driver, number);
  expect(short()).toEqual([]);
  driver.waitedMs += 60_000;
  for (const number of [3, 4]) add(driver, number);
  expect(short()).toMatchObject([{ wantedMs: HOUR_MS, knownMs: expect.closeTo(60_000, -2) }]);
  driver.waitedMs += HOUR_MS - 30_000;
  driver.lead(writeContinue);
  expect(short()).toEqual([]);
});

it.each([
  [VERSIONS.v1_1_0, REFUSED, undefined],
  [VERSIONS.v2_0_0, [], 3],
])('at version %i, answers a result in pieces with %j', (version, refusals, pieces) => {
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(new ShardState(version));
  driver.run(ALICE, declare(QUEUE, { track: { ms: HOUR_MS, idsMax: 10 } }), send(1));
  // The second result takes the place of the first.
  for (const upload of [1, 2]) {
    for (let i = 0; i < 2; i++) driver.run(ALICE, out => writePiece(out, upload, new Uint8Array(PIECE_BYTES_MAX)));
    const head = { ...withId(1), body: [], resultOf: { consumer: 0, number: ResultMode.ofMessage } };
    expect(outcomes(driver.run(ALICE, out => writeAssembledEnqueue(out, [QUEUE], upload, head)))).toEqual(refusals);
    driver.restore();
    checkInvariants(driver.machine);
  }
  expect(driver.machine.resultOf(QUEUE, idOf(1))?.body.pieces?.length).toBe(pieces);
  driver.waitedMs += 2 * HOUR_MS;
  driver.lead(writeContinue);
  expect(versions(driver, 1)).toEqual([undefined]);
  checkInvariants(driver.machine);
});

it('stores a result under an id without a message, and gives each write a new version', () => {
  const driver = driverWith();
  expect(outcomes(driver.run(ALICE, give(1, ResultMode.kept), give(2, ResultMode.kept)))).toEqual([]);
  driver.run(ALICE, give(1, ResultMode.kept));
  driver.restore();
  expect(versions(driver, 1, 2, 3)).toEqual([2, 1, undefined]);
  expect(statusOfId(driver.machine, QUEUE, idOf(1))).toMatchObject({ state: 'unknown' });
  expect(driver.machine.messageCounts).toMatchObject({ ready: 0, unacked: 0 });
  checkInvariants(driver.machine);
});

it('keeps a final result until it is deleted', () => {
  const driver = driverWith();
  driver.run(ALICE, give(1, ResultMode.kept), give(1, ResultMode.final));
  driver.restore();
  expect(outcomes(driver.run(ALICE, give(1, ResultMode.kept)))).toEqual(REFUSED);
  expect(outcomes(driver.run(ALICE, give(1, ResultMode.final)))).toEqual(REFUSED);
  expect(versions(driver, 1)).toEqual([1]);
  driver.run(ALICE, give(1, ResultMode.deleted));
  expect(versions(driver, 1)).toEqual([undefined]);
  driver.run(ALICE, give(1, ResultMode.kept));
  expect(versions(driver, 1)).toEqual([2]);
  checkInvariants(driver.machine);
});

it('keeps it when a message with its id arrives, or is delivered again', () => {
  const driver = driverWith();
  driver.run(ALICE, give(1, ResultMode.kept), consume(WORKER), send(1));
  driver.run(ALICE, settle(Settlement.return, WORKER, 1, 1));
  expect(versions(driver, 1)).toEqual([0]);
  expect(statusOfId(driver.machine, QUEUE, idOf(1))).toMatchObject({ resultAt: 0 });
});

it('prefers the later result of a message to one that is not final', () => {
  const driver = driverWith();
  driver.run(ALICE, send(1), give(1, ResultMode.kept), give(1, ResultMode.ofMessage));
  driver.run(ALICE, send(2), give(2, ResultMode.final), give(2, ResultMode.ofMessage));
  expect(versions(driver, 1, 2)).toEqual([1, 2]);
});

it('reads and deletes the result of a message, too', () => {
  const driver = driverWith();
  driver.run(ALICE, send(1), give(1, ResultMode.ofMessage));
  expect(versions(driver, 1)).toEqual([0]);
  driver.run(ALICE, give(1, ResultMode.deleted));
  expect(versions(driver, 1)).toEqual([undefined]);
});

it('deletes the results that were written longest ago, by their number and by their age', () => {
  const driver = driverWith(2);
  driver.run(ALICE, ...[1, 2, 1].map(number => give(number, ResultMode.kept)));
  driver.waitedMs += HOUR_MS / 2;
  driver.run(ALICE, give(3, ResultMode.final));
  expect(versions(driver, 1, 2, 3)).toEqual([2, undefined, 3]);
  driver.waitedMs += HOUR_MS / 2 + 10;
  driver.lead(writeContinue);
  expect(versions(driver, 1, 2, 3)).toEqual([undefined, undefined, 3]);
  checkInvariants(driver.machine);
});

it('stores no result in a queue without x-track', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE));
  expect(outcomes(driver.run(ALICE, give(1, ResultMode.kept)))).toEqual(REFUSED);
  expect(versions(driver, 1)).toEqual([undefined]);
});
