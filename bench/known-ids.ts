/**
 * What 10,000,000 ids cost that one queue knows: memory on each replica, and the processor's time for one that is new and one that comes
 * again. `npm run bench -- known-ids`, the last line is JSON.
 */
import type { Digest } from '../src/lib/digest.ts';
import { queueId } from '../src/lib/ids.ts';
import { PageTracker } from '../src/queue/pages/checkpoint-pages.ts';
import { IdPage } from '../src/queue/pages/id-page.ts';
import { IdWindow } from '../src/queue/state/id-window.ts';

const IDS = 10_000_000;
const LIMITS = { ms: 60_000, idsMax: IDS };

/** Spread evenly, as digests are. */
const idOf = (i: number): Digest => [Math.imul(i, 0x9e3779b1) >>> 0, Math.imul(i, 0x85ebca6b) >>> 0, i];

function heldBytes(): number {
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Nanoseconds for each of the ids; other programs on the machine do not count. */
function nsPerId(work: (id: Digest) => void): number {
  const start = process.cpuUsage();
  for (let i = 1; i <= IDS; i++) work(idOf(i));
  const { user, system } = process.cpuUsage(start);
  return Math.round(((user + system) * 1_000) / IDS);
}

const before = heldBytes();
const tracker = new PageTracker();
const known = new IdWindow(number => new IdPage(queueId(1), number));
const newNs = nsPerId(id => known.add(tracker, id, 0, LIMITS));
let duplicates = 0;
const duplicateNs = nsPerId(id => {
  if (known.knows(id, 0, LIMITS)) duplicates++;
});
const megabytes = Math.round((heldBytes() - before) / 1_000_000);
console.log(`${duplicates} ids take ${megabytes} MB; a new one ${newNs} ns, a duplicate ${duplicateNs} ns`);
console.log(
  JSON.stringify({
    bench: 'known-ids',
    node: process.version,
    ids: duplicates,
    megabytes,
    newNs,
    doubleNs: duplicateNs,
  }),
);
