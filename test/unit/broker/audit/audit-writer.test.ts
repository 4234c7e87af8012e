import { beforeEach, expect, it } from 'vitest';
import { auditStreamConfig } from '../../../../src/broker/audit/audit-stream.ts';
import { AuditTrail } from '../../../../src/broker/audit/audit-trail.ts';
import { AuditWriter } from '../../../../src/broker/audit/audit-writer.ts';
import { AUDIT_STREAM } from '../../../../src/queue/commands/audit-stream-id.ts';
import { LocalGateway } from '../../../harness/broker/local-gateway.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

let clock: ManualClock;
let trail: AuditTrail;
let gateway: LocalGateway;
let isHeld: boolean;

beforeEach(() => {
  clock = new ManualClock();
  gateway = new LocalGateway();
  isHeld = false;
  trail = new AuditTrail({ node: 'n', isStored: true }, { clock, log: undefined });
});

const begin = (keepMs = 1_000_000, revision = 1) =>
  new AuditWriter(auditStreamConfig({ keepMs, bytesMax: 1_000_000 }, revision), {
    trail,
    gateway,
    isHeld: () => isHeld,
    clock,
  });
const note = (object: string) => trail.actor('ada')!.did({ event: 'queue.created', vhost: '/', object });
const stored = (): number | undefined => gateway.machine('shard').browser.streamOffsets(AUDIT_STREAM, [])?.end;

it('stores events of before its time, and those that come', async () => {
  note('early');
  begin();
  note('late');
  clock.advance(50);
  await gateway.settle();
  expect(stored()).toBe(2);
  const { messageCounts } = gateway.machine('shard');
  expect(messageCounts.ready).toBe(0);
});

it('keeps events as long as the settings with the highest revision say', async () => {
  const events = () => gateway.machine('shard').queueCounts(AUDIT_STREAM)!.ready;
  const pass = async (ms: number): Promise<void> => {
    clock.advance(50);
    await gateway.settle();
    gateway.clock.advance(ms);
    gateway.reconcile();
    await gateway.settle();
  };
  begin(100_000, 5);
  note('old');
  await pass(50_000);
  expect(events()).toBe(1);
  begin(1_000, 4);
  await pass(10_000);
  expect(events()).toBe(1);
  begin(1_000, 6);
  await pass(10_000);
  expect(events()).toBe(0);
});

it('waits while a disk is full', async () => {
  begin();
  isHeld = true;
  note('held');
  clock.advance(50);
  await gateway.settle();
  expect(stored()).toBe(0);
  isHeld = false;
  clock.advance(200);
  await gateway.settle();
  expect(stored()).toBe(1);
});

it('counts what was on its way when the node lost its place, and the next writer stores the number', async () => {
  const writer = begin();
  await gateway.settle();
  gateway.stalled.add('shard');
  for (let i = 0; i < 3; i++) note(`q${i}`);
  writer.flush();
  writer.close();
  gateway.end();
  expect(trail.take(10).map(({ text }) => JSON.parse(text))).toMatchObject([{ event: 'audit.lost', count: 3 }]);
});
