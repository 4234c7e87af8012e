import { setImmediate } from 'node:timers/promises';
import { GCProfiler } from 'node:v8';
import { expect, it } from 'vitest';
import { collectGarbage, ProcessMemory, usableBytes } from '../../../../src/node/health/process-memory.ts';

const MIB = 1024 * 1024;

it('compares what the process holds with what it may use', () => {
  const { heapUsed, external } = process.memoryUsage();
  const bytes = heapUsed + external;
  // The heap grows between two looks.
  expect(new ProcessMemory(bytes * 4).shareInUse()).toBeGreaterThan(0.2);
  expect(new ProcessMemory(bytes * 4).shareInUse()).toBeLessThan(0.5);
  expect(new ProcessMemory(bytes / 2).shareInUse()).toBeGreaterThan(1);
  expect(new ProcessMemory(0).shareInUse()).toBeGreaterThanOrEqual(bytes / 2 / usableBytes());
  expect(new ProcessMemory(0).shareInUse()).toBeLessThan(1);
});

it('has garbage collected by V8 when it presses, in a process that does nothing else', async () => {
  // Only a collection of the whole heap frees buffers that have survived one.
  const buffers = Array.from({ length: 1_024 }, () => new Uint8Array(MIB));
  collectGarbage('all');
  collectGarbage('all');
  const before = process.memoryUsage().arrayBuffers;
  buffers.length = 0;
  const memory = new ProcessMemory(0);
  let presses = 0;
  await expect
    .poll(
      () => {
        presses++;
        memory.press();
        return process.memoryUsage().arrayBuffers;
      },
      { interval: 100 },
    )
    // The buffers of the last few calls are counted, too.
    .toBeLessThan(before / 2);
  // V8 collects an idle heap by itself, but much later.
  expect(presses).toBeLessThan(50);
});

/** Returns the kinds of the collections during `work`. */
function collectionsOf(work: () => void): string[] {
  const profiler = new GCProfiler();
  profiler.start();
  work();
  return profiler.stop().statistics.map(({ gcType }) => gcType);
}

it('collects garbage when the buffers have grown, and only then', () => {
  const memory = new ProcessMemory(0);
  const collections = (): string[] => collectionsOf(() => memory.collectInput());
  // The second collection waits until the buffers of the first one are freed.
  collectGarbage('all');
  collectGarbage('all');
  // Buffers that exist at the first call are no growth, whatever their size.
  const input = [new Uint8Array(8 * MIB)];
  expect(collections()).not.toContain('Scavenge');
  input.push(new Uint8Array(2 * MIB));
  expect(collections()).not.toContain('Scavenge');
  input.push(new Uint8Array(8 * MIB));
  // If a collection of the whole heap is due at this moment, V8 makes that one instead.
  expect(collections()).not.toEqual([]);
  expect(collections()).not.toContain('Scavenge');
  expect(input).toHaveLength(3);
});

it('frees a steady input by collections of the young generation', async () => {
  const memory = new ProcessMemory(0);
  // As in a node with free memory. After the gigabyte of an earlier test, V8 otherwise leaves this small heap no room to grow.
  memory.letDouble(true);
  collectGarbage('all');
  const kinds: string[] = [];
  for (let mib = 0; mib < 1_024; mib++) {
    kinds.push(
      ...collectionsOf(() => {
        for (let i = 0; i < 16; i++) Buffer.allocUnsafeSlow(MIB / 16);
        memory.collectInput();
      }),
    );
    await setImmediate();
  }
  const count = (kind: string): number => kinds.filter(one => one === kind).length;
  // Without `collectInput`, Node.js collects the whole heap after each 64 MiB.
  expect(count('Scavenge')).toBeGreaterThan(50);
  expect(count('MarkSweepCompact')).toBeLessThan(count('Scavenge') / 5);
});
