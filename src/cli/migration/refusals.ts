import type { AdminClient } from '../lib/admin-client.ts';
import type { Move } from './bridges.ts';
import { refusedQueues } from './definitions.ts';
import { isIdle, type MovingQueue, whyIdle } from './progress.ts';
import { limitText } from './queue-settings.ts';
import { isMeant, keyOf, listed, queueText, type Side, type SideQueue } from './side.ts';

/** Returns why a move cannot end yet, with advice, in one line. */
export const refusalToFinish = async (client: AdminClient, old: Side, move: Move): Promise<string | undefined> =>
  (await connected(old, move)) ?? (await unjoined(client, old, move)) ?? delayed(old, move);

export async function connected(old: Side, { vhost }: Pick<Move, 'vhost'>): Promise<string | undefined> {
  const clients = await old.clients(vhost);
  const links = clients.flatMap(({ endedBy }) => endedBy ?? []);
  const people = clients.filter(({ endedBy }) => endedBy === undefined);
  if (people.length > 0) {
    const names = listed(people.map(({ text }) => text));
    return `clients are still connected to ${old.name}: ${names}; move or stop them, and run finish again`;
  }
  if (links.length === 0) return undefined;
  return `shovels or federation links of ${old.name} still run; end them there, and run finish again: ${[...new Set(links)].join('; ')}`;
}

/** Returns an error text for queues with messages but without a bridge. */
async function unjoined(client: AdminClient, old: Side, move: Move): Promise<string | undefined> {
  const joined = new Set(move.bridges.map(({ vhost, queue: name }) => keyOf({ vhost, name })));
  const left = (await old.queues()).filter(
    queue =>
      isMeant(queue.vhost, move.vhost) &&
      queue.messages !== 0 &&
      !queue.isStream &&
      !queue.isOfClient &&
      !joined.has(keyOf(queue)),
  );
  if (left.length === 0) return undefined;
  const reasons = await refusedQueues(client, move, left);
  if (reasons.length > 0) return reasons.join('; ');
  return `queues with messages have no bridge: ${listed(left.map(queueText))}; run warren migrate begin again, then finish`;
}

async function delayed(old: Side, { vhost }: Move): Promise<string | undefined> {
  const exchanges = await old.delaying(vhost);
  if (exchanges.length === 0) return undefined;
  return `exchanges still hold back delayed messages: ${listed(exchanges)}; run finish again when their time has come`;
}

/** Returns an error text for queues whose messages are not counted, because their node is down. */
export function unknownAmong(queues: readonly MovingQueue[]): string | undefined {
  const silent = queues.flatMap(({ old }) => (old !== undefined && old.messages === undefined ? [old] : []));
  if (silent.length === 0) return undefined;
  return `the broker does not say how many messages are in ${listed(silent.map(queueText))}: start the node that has ${silent.length === 1 ? 'the queue' : 'these queues'}`;
}

export function idleAmong(queues: readonly MovingQueue[]): string | undefined {
  const idle = queues.filter(isIdle).map(queue => `${queueText(queue)} (${whyIdle(queue)})`);
  return idle.length === 0 ? undefined : `bridges do not run: ${listed(idle)}`;
}

/** Returns an error text for queues whose length limit is lower than the number of messages on both sides. */
export function surplusAmong(queues: readonly MovingQueue[]): string | undefined {
  const full = queues.flatMap(({ old, young }) => {
    if (old === undefined || young?.limit === undefined || !isTooMuch(old, young)) return [];
    return `${queueText(old)} (${old.messages} and ${young.messages} messages, of ${limitText(young.limit)})`;
  });
  if (full.length === 0) return undefined;
  return `messages would be dropped, because queues are limited to fewer than there are on both sides: ${listed(full)}; start consumers or raise the limit`;
}

function isTooMuch(old: SideQueue, { limit, messages = 0, bytes }: SideQueue): boolean {
  if (old.messages === 0) return false;
  const { messages: messagesMax = Infinity, bytes: bytesMax = Infinity } = limit!;
  return (old.messages ?? 0) + messages > messagesMax || old.bytes + bytes > bytesMax;
}
