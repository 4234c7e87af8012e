import type { SlowCause } from '../../../src/broker/operators/slow-node.ts';
import { keyOf } from './network.ts';
import type { ShellCluster } from './shell-cluster.ts';

interface Sickness {
  readonly cause: SlowCause;
  readonly everyMs: number;
  readonly strike: (cluster: ShellCluster, name: string) => void;
}

const hang = (forMs: number) => (cluster: ShellCluster, name: string) => cluster.node(name).hangDisk(forMs);

const freeze = (forMs: number) => (cluster: ShellCluster, name: string) => {
  const { life } = cluster.node(name);
  if (life.isPaused) return;
  cluster.world.pause(life);
  cluster.world.schedule(forMs, () => cluster.world.resume(life));
};

/** TCP sends a lost packet again after 200 ms, and later ones wait for it. */
function losePackets({ names, network, world }: ShellCluster, name: string): void {
  for (const other of names) {
    network.slowLinks.set(keyOf(name, other), 200);
    world.schedule(50, () => network.slowLinks.delete(keyOf(name, other)));
  }
}

export const SICKNESSES = {
  'a slow disk': { cause: 'disk', everyMs: 101, strike: hang(100) },
  'a disk that stalls': { cause: 'disk', everyMs: 5_000, strike: hang(2_000) },
  'a fifth of the CPU time': { cause: 'cpu', everyMs: 100, strike: freeze(80) },
  pauses: { cause: 'cpu', everyMs: 3_000, strike: freeze(400) },
  'lost packets': { cause: 'network', everyMs: 730, strike: losePackets },
} satisfies Record<string, Sickness>;

/** Makes the node that `who` names slow, until the returned function is called. */
export function sicken(
  cluster: ShellCluster,
  { everyMs, strike }: Sickness,
  who: () => string | undefined,
): () => void {
  let isOver = false;
  const next = (): void => {
    if (isOver) return;
    const name = who();
    if (name !== undefined) strike(cluster, name);
    cluster.world.schedule(everyMs, next);
  };
  next();
  return () => {
    isOver = true;
  };
}
