import { expect, it } from 'vitest';
import { nodeMemoryOf } from '../../../../src/broker/operators/node-memory.ts';
import { AlarmLog, alarmText } from '../../../../src/node/health/alarms.ts';

it.each([
  [[], false, undefined],
  [[2], false, 'low on disk'],
  [[], true, 'low on memory'],
  [[1, 2], true, 'low on disk & memory'],
])('nodes %j short of disk, short of memory %s: clients are told "%s"', (nodesShortOfSpace, isShortOfMemory, text) => {
  expect(alarmText({ nodesShortOfSpace, isShortOfMemory })).toBe(text);
});

it('logs each alarm when it begins and when it ends', () => {
  const lines: string[] = [];
  const add =
    (level: string) =>
    (_fields: object, text: string): void => {
      lines.push(`${level} ${text}`);
    };
  const log = new AlarmLog({ info: add('info'), warn: add('warn'), error: add('error') }, () => ({
    ...nodeMemoryOf([]),
    recordBytesMax: 1,
    spareBytes: 0,
    recordBudget: 1,
  }));
  log.reconcile({ nodesShortOfSpace: [], isShortOfMemory: false });
  for (let i = 0; i < 2; i++) log.reconcile({ nodesShortOfSpace: [], isShortOfMemory: true });
  for (let i = 0; i < 2; i++) log.reconcile({ nodesShortOfSpace: [2], isShortOfMemory: true });
  log.reconcile({ nodesShortOfSpace: [], isShortOfMemory: false });
  expect(lines).toEqual([
    'error low on memory: publishers on this node are stopped until there is more',
    'error low on disk space: all publishers are blocked until there is more',
    'info disk space is sufficient again: publishers continue',
    'info memory is sufficient again: publishers continue',
  ]);
});
