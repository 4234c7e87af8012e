import { expect, it } from 'vitest';
import { memoryAlarmOf } from '../../../../src/admin/diagnostics/memory-alarms.ts';
import type { MemberState } from '../../../../src/broker/operators/cluster-state.ts';
import { nodeMemoryOf } from '../../../../src/broker/operators/node-memory.ts';
import { isOfCluster } from '../../../../src/broker/operators/problem.ts';
import { queueId } from '../../../../src/lib/ids.ts';

const MIB = 1024 * 1024;
const EMPTY = { id: queueId(1), vhost: '/', ...nodeMemoryOf([]).use };

it('says what the memory holds, and names the largest queues to users who may see them', () => {
  const memory = nodeMemoryOf([
    { ...EMPTY, name: 'jobs', messages: 2 * MIB },
    { ...EMPTY, name: 'clicks', streams: 250 * MIB },
  ]);
  const facts = {
    memory: { ...memory, recordBudget: 100 * MIB },
    heapBytes: 40 * MIB,
    bufferBytes: 270 * MIB,
    memoryBytesMax: 300 * MIB,
  };
  const problems = [...memoryAlarmOf({ name: 'a', facts } as MemberState)];
  expect(problems.map(({ text }) => text)).toEqual([
    'node a has little memory left: it uses 250 MiB for stream messages, 2 MiB for waiting messages, 58 MiB for connections, buffers and the program',
    'stream clicks fills the memory of node a: 250 MiB for stream messages',
  ]);
  expect(problems.map(isOfCluster)).toEqual([true, false]);
  expect(problems[1]!.next).toContain('max-age');
});

it.each([
  [120, []],
  [200, ['node a has found 200 MiB of job states, results, history entries and ids, but its budget is 117 MiB']],
])('says whether %i MiB of records are more than the node can hold', (mib, texts) => {
  const memory = { ...nodeMemoryOf([{ ...EMPTY, name: 'jobs', states: mib * MIB }]), recordBudget: 117 * MIB };
  const problems = [...memoryAlarmOf({ name: 'a', facts: { memory, memoryBytesMax: 300 * MIB } } as MemberState)];
  expect(problems.filter(({ next }) => /more memory.*track-max.*all nodes/.test(next)).map(({ text }) => text)).toEqual(
    texts,
  );
});
