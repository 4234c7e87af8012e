import { claimName } from '../../../src/broker/internal/claim-names.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { type Random, SeededRandom } from '../../../src/lib/random.ts';
import { type NodeServices, startServices } from './node-services.ts';
import { ServicesWorkload } from './services-workload.ts';
import { ShellCluster } from './shell-cluster.ts';
import { PLACE } from './task-controllers.ts';
import { pick } from './workload/worker.ts';

const FAULTS = 5;
/** After the faults, all due work must be done within this time. */
const RESUMES_MS = 60_000;
const CHECK_MS = 500;
/** A fault that waits for a node to get a claim waits at most this time. */
const CLAIM_WAIT_MS = 4_000;
/** Faults end before a routing lease does, before a node's lease, or after it. */
const DURATIONS_MS = [
  [50, 2_000],
  [2_000, 5_000],
  [9_000, 12_000],
] as const;
/** Requests time out in this time. Only stalls of all nodes take so long, because they cost the simulator nothing. */
const LONG_MS = [30_000, 70_000] as const;
const WORKS = { schedule: 'all', shovel: 'carry', job: PLACE.id } as const;
const KINDS = Object.keys(WORKS) as (keyof typeof WORKS)[];

export interface ServicesReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly arrivals: number;
  /** From the end of the faults until all due work was done. */
  readonly resumedMs: number;
}

class ServicesRun {
  readonly workload: ServicesWorkload;
  readonly #cluster: ShellCluster;
  readonly #random: Random;
  readonly #services = new Map<string, NodeServices>();

  constructor(cluster: ShellCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.workload = new ServicesWorkload(cluster, random.fork('workload'));
    for (const name of cluster.names) this.#services.set(name, startServices(cluster, name));
  }

  /** One, two or all nodes stall, are cut off or restart. */
  async fault(): Promise<void> {
    const cluster = this.#cluster;
    const { world } = cluster;
    const random = this.#random;
    if (random.next() < 0.3) this.workload.isShovelPaused = !this.workload.isShovelPaused;
    const first = (await this.#nextMoment()) ?? pick(random, cluster.names);
    const others = cluster.names.filter(name => name !== first);
    const names = pick(random, [[first], [first, pick(random, others)], cluster.names, cluster.names]);
    const kind = pick(random, ['stall', 'stall', 'stall', 'cut', 'restart'] as const);
    const isLong = kind === 'stall' && names === cluster.names && random.next() < 0.4;
    const [leastMs, mostMs] = isLong ? LONG_MS : pick(random, DURATIONS_MS);
    const durationMs = random.integer(leastMs, mostMs);
    cluster.log.push(`${world.nowMs.toFixed(1)} fault: ${kind} of ${names} for ${durationMs} ms`);
    for (const name of names) {
      if (kind === 'stall') world.pause(cluster.node(name).life);
      else if (kind === 'cut') cluster.isolate(name, random.integer(0, 4_000));
      else cluster.kill(name, random.next() < 0.5 ? 'process' : 'power');
    }
    await world.run(durationMs);
    cluster.healAll();
    for (const name of names) {
      if (kind === 'stall') world.resume(cluster.node(name).life);
      else if (kind === 'restart') {
        cluster.start(name);
        this.#services.set(name, startServices(cluster, name));
      }
    }
  }

  /** Waits for the moment of the next fault: while the nodes return, later, or when a node gets a claim. Returns that node. */
  async #nextMoment(): Promise<string | undefined> {
    const { world } = this.#cluster;
    if (this.#random.next() < 0.5) {
      await world.run(this.#random.integer(0, pick(this.#random, [500, 3_000])));
      return undefined;
    }
    const endMs = world.nowMs + CLAIM_WAIT_MS;
    await world.until('a claim, or the end of the wait', () => world.nowMs >= endMs || this.#claimer() !== undefined);
    return this.#claimer();
  }

  /** A node that group 0 has given a claim, and that has not started the work. */
  #claimer(): string | undefined {
    const topology = this.#cluster.leaderOf()?.cluster?.replicas.metadata.machine.topology;
    for (const kind of KINDS) {
      const owner = topology?.queue(DEFAULT_VHOST, claimName(kind, WORKS[kind]))?.exclusiveOwner;
      if (owner === undefined) continue;
      const node = this.#cluster.running().find(({ cluster }) => {
        const self = cluster?.nodeSession?.self;
        return self?.node === owner.node && self.incarnation === owner.incarnation;
      });
      if (node !== undefined && this.#services.get(node.name)![kind].works().length === 0) return node.name;
    }
    return undefined;
  }
}

/** Services run while nodes stall, lose their leases and restart. After the faults, each goes on, and all that was due arrives. */
export async function runServices(seed: number, log: (line: string) => void = () => {}): Promise<ServicesReport> {
  const cluster = await ShellCluster.formed({ seed });
  const { world } = cluster;
  const run = new ServicesRun(cluster, new SeededRandom(seed).fork('services'));
  const { workload } = run;
  let violation: string | undefined;
  let resumedMs = 0;
  try {
    await workload.begin();
    for (let fault = 0; fault < FAULTS; fault++) await run.fault();
    workload.finish();
    for (; resumedMs < RESUMES_MS && workload.missing().length > 0; resumedMs += CHECK_MS) await world.run(CHECK_MS);
    violation = [...workload.missing(), ...workload.repeated()].join('; ') || undefined;
  } catch (error) {
    violation = (error as Error).message;
  }
  if (violation !== undefined) for (const line of cluster.log) log(line);
  return { seed, violation, arrivals: workload.arrivals, resumedMs };
}
