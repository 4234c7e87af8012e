import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { below, type Criterion, note, progress } from '../load/acceptance.ts';
import type { ServerCluster } from '../nodes/warren-cluster.ts';
import type { HeldMemory } from './held-memory.ts';
import { residentMiB } from './process-resources.ts';

const MIB = 1024 * 1024;

/** The sizes of a node in MiB. `held`: heap and buffers after a garbage collection. `other files`: all but the journal. */
const SIZES = ['held', 'resident', 'journal', 'other files'] as const;
export type Sizes = Readonly<Record<(typeof SIZES)[number], number>>;

/** A file that the node deletes meanwhile counts as empty. */
const mibBelow = (folder: string): number =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).reduce(
    (sum, name) => sum + (statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0) / MIB,
    0,
  );

/**
 * The memory and the disk space of nodes that are restarted in rounds. A restart frees memory, so a sample is compared only with the one at
 * the same place of an earlier round, when the process had the same age.
 */
export class NodeGrowth {
  readonly #cluster: ServerCluster;
  readonly #memory: HeldMemory;
  readonly #samples: Sizes[][] = [];

  constructor(cluster: ServerCluster, memory: HeldMemory) {
    this.#cluster = cluster;
    this.#memory = memory;
  }

  /** Returns the sizes of all nodes as text. */
  async sample(): Promise<string> {
    const all: Sizes[] = [];
    for (const { name, pid } of this.#cluster.nodes) {
      const directory = this.#cluster.dataDirectory(name);
      const [held, journal] = [await this.#memory.of(pid), mibBelow(join(directory, 'journal'))];
      all.push({ held, resident: residentMiB(pid), journal, 'other files': mibBelow(directory) - journal });
    }
    this.#samples.push(all);
    return all.map(sizes => SIZES.map(size => sizes[size].toFixed(0)).join('/')).join(' ');
  }

  /**
   * Prints all series. The growth of each is the median difference between the samples of the last round and those of the round that began
   * `distance` samples earlier. Without `allowed`, it is only shown.
   */
  criteria(round: number, distance: number, allowed?: Sizes): Criterion[] {
    return this.#cluster.nodes.flatMap(({ name }, at) =>
      SIZES.flatMap(size => {
        const series = this.#samples.map(all => all[at]![size]);
        progress(`${name}, ${size}: ${series.map(mib => mib.toFixed(1)).join(' ')}`);
        if (distance === 0) return [];
        const earlier = series.slice(-round - distance);
        const steps = series.slice(-round).map((mib, i) => mib - earlier[i]!);
        const growth = steps.sort((a, b) => a - b)[round >> 1]!;
        const title = `growth of ${name}, ${size}`;
        return allowed ? below(title, growth, allowed[size], ' MiB') : note(title, `${growth.toFixed(1)} MiB`);
      }),
    );
  }
}
