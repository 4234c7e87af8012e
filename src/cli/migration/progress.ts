import type { AdminClient } from '../lib/admin-client.ts';
import { rowsOf } from '../lib/node-lists.ts';
import type { Move, WantedMove } from './bridges.ts';
import { OwnSide } from './own-side.ts';
import { keyOf, type Side, type SideQueue } from './side.ts';
import { type Wait, type WaitKind, waitKindsOf } from './waits.ts';

/** A queue of the move. A side is undefined if the queue does not exist there. */
export interface MovingQueue {
  readonly vhost: string;
  readonly name: string;
  readonly here: SideQueue | undefined;
  readonly there: SideQueue | undefined;
  /** The queue on the old broker, and on the new one. */
  readonly old: SideQueue | undefined;
  readonly young: SideQueue | undefined;
  readonly bridge:
    | { readonly state: string; readonly reason?: string | undefined; readonly forwarded?: number | undefined }
    | undefined;
}

/** Returns the broker that clients leave, and the one that they move to. */
export function sidesOf(client: AdminClient, { other, to }: WantedMove): { readonly old: Side; readonly young: Side } {
  const own = new OwnSide(client);
  return to === 'here' ? { old: other, young: own } : { old: own, young: other };
}

/** Returns the current state of the queues on both sides. */
export async function movingQueues(client: AdminClient, { other, to, bridges }: Move): Promise<readonly MovingQueue[]> {
  const byName = async (side: Side): Promise<ReadonlyMap<string, SideQueue>> =>
    new Map((await side.queues()).map(queue => [keyOf(queue), queue]));
  const [here, there] = [await byName(new OwnSide(client)), await byName(other)];
  const shovels = new Map((await rowsOf(client, 'shovels')).map(shovel => [keyOf(shovel), shovel]));
  return bridges.map(({ vhost, name, queue }) => {
    const key = keyOf({ vhost, name: queue });
    const ends = { here: here.get(key), there: there.get(key) };
    const [old, young] = to === 'here' ? [ends.there, ends.here] : [ends.here, ends.there];
    return { vhost, name: queue, ...ends, old, young, bridge: shovels.get(keyOf({ vhost, name })) };
  });
}

/** Whether the queue still exists, but its bridge does not run. */
export const isIdle = ({ old, bridge }: MovingQueue): boolean => old !== undefined && bridge?.state !== 'running';

/** Returns why the bridge of a queue does not run. */
export function whyIdle({ bridge }: MovingQueue): string {
  if (bridge === undefined) return 'run warren migrate begin again';
  return bridge.reason ?? 'it has no answer yet';
}

const WAITING: Readonly<Record<WaitKind, string | undefined>> = {
  delay: 'wait: delayed messages move when they are due',
  timer: 'wait until it is empty: finish starts the TTL of its messages again',
  'own-timer': 'no consumers: finish moves its messages, and starts their TTL again, if they have one',
  expiry: undefined,
};

/** Returns the next step for a queue. */
export function nextStep(queue: MovingQueue): string {
  const { old, young } = queue;
  if (old === undefined) return 'nothing: it no longer exists on the old broker';
  if (isIdle(queue)) return `its bridge does not run: ${whyIdle(queue)}`;
  const hasConsumers = (young?.consumers ?? 0) > 0;
  if (old.isPublishedTo) return 'move its publishers';
  if ((old.consumers ?? 0) > 0) return hasConsumers ? 'move the rest of its consumers' : 'move its consumers';
  if (old.messages === undefined) return 'wait: the broker does not say how many messages it has';
  if (old.messages === 0) return 'nothing: it has moved';
  const [wait] = waitKindsOf(queue);
  if (wait !== undefined && WAITING[wait] !== undefined) return WAITING[wait];
  return hasConsumers ? 'wait: its messages are being moved' : 'no consumers: finish moves its messages';
}

export const UNCOPIED =
  'not all definitions are copied: before a client moves, check that it needs none of those that warren migrate begin lists';

const IN_WHICH_ORDER =
  'publishers first where the order of messages matters, and callers together with the workers that answer them: replies do not cross';

/** Returns the next step for the whole move. */
export function nextForAll(
  queues: readonly MovingQueue[],
  old: string,
  clients: number,
  waits: readonly Wait[] = [],
): string {
  const stuck = queues.filter(isIdle).length;
  if (stuck > 0)
    return `Next: ${stuck === 1 ? 'a bridge does' : `${stuck} bridges do`} not run; fix the reasons in the column "next".`;
  if (clients === 0 && waits.some(({ kind }) => kind === 'delay' || kind === 'timer'))
    return `Next: no client is connected to ${old} any more, but do not finish yet: messages wait for a time there.`;
  if (clients === 0) return `Next: no client is connected to ${old} any more; warren migrate finish takes the rest.`;
  const who = clients === 1 ? 'one client is' : `${clients} clients are`;
  return `Next: ${who} connected to ${old}; move them, ${IN_WHICH_ORDER}.`;
}
