import { parseArgs } from 'node:util';
import { below, type Criterion, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { type Churn, churnAt } from '../harness/load/churn.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { HeldMemory } from '../harness/process/held-memory.ts';
import { delay } from '../harness/waiting.ts';

/**
 * Memory that does not come back: repeats each kind of work that leaves nothing behind in equal portions, and measures what the node holds
 * after each. What belongs to the program is there after the first portion; what grows with each one would fill the node in some months.
 *
 *   npm run long -- growth [--portions 3 --repetitions 200] [--only WORD]
 */
const { values } = parseArgs({
  options: {
    portions: { type: 'string', default: '3' },
    repetitions: { type: 'string', default: '200' },
    only: { type: 'string', default: '' },
  },
});
const PORTIONS = Number(values.portions);
const REPETITIONS = Number(values.repetitions);
const AT_ONCE = 10;
const SETTLE_MS = 3_000;
/** A node keeps the last entries of its logs in memory: those of one repetition have up to 6 KiB. */
const GROWTH_MAX_KIB = 10;

const memory = new HeldMemory();
await runAcceptance(`${PORTIONS} portions of ${REPETITIONS} repetitions of each kind of work`, async () => {
  const cluster = await DevCluster.start({ environment: memory.environment });
  try {
    const node = cluster.node('warren-0');
    const criteria: Criterion[] = [];
    for (const churn of await churnAt(node)) {
      if (churn.name.includes(values.only)) criteria.push(await growthOf(churn, node.pid));
    }
    return criteria;
  } finally {
    await cluster.stop();
    memory.close();
  }
});

async function growthOf({ name, once }: Churn, pid: number): Promise<Criterion> {
  const held: number[] = [];
  for (let number = 0; held.length <= PORTIONS;) {
    for (const end = number + REPETITIONS; number < end; number += AT_ONCE) {
      await Promise.all(Array.from({ length: AT_ONCE }, (_, i) => once(number + i)));
    }
    await delay(SETTLE_MS);
    held.push(await memory.of(pid));
  }
  progress(`${name}: ${held.map(mib => mib.toFixed(1)).join(', ')} MiB`);
  // Caches and tables also grow, but not with each portion.
  const least = Math.min(...held.slice(1).map((mib, i) => mib - held[i]!));
  return below(name, (least * 1024) / REPETITIONS, GROWTH_MAX_KIB, ' KiB each');
}
