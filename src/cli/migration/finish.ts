import { type Clock, pause } from '../../lib/clock.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import { complain, EXIT_OK, EXIT_PARTLY, inform, printLines } from '../lib/command.ts';
import { deleteBridge, forgetMove, type Move, putBridge } from './bridges.ts';
import { recordShared } from './definitions.ts';
import { persistentFault } from './persistent-fault.ts';
import { isIdle, type MovingQueue, movingQueues, sidesOf } from './progress.ts';
import { reasonLines } from './reason-lines.ts';
import { idleAmong, refusalToFinish, surplusAmong, unknownAmong } from './refusals.ts';
import { isMeant, keyOf, listed, queuesText, queueText } from './side.ts';
import { delayedText, isDueMuchLater, isOnlyDelayed, ttlKindOf, waitKindsOf, waitsAmong } from './waits.ts';

const CHECK_MS = 2_000;
/** RabbitMQ's counts are a few seconds old, so a queue must be empty for this time. */
const EMPTY_MS = 12_000;
/** `finish` fails if no message has moved for this time. */
const STUCK_MS = 60_000;
/** The time in which an operator can interrupt the command before it makes messages late. */
const INTERRUPT_MS = 10_000;

/** Moves the remaining messages, and deletes the bridges when none are left. */
export async function finishMove(client: AdminClient, move: Move, clock: Clock): Promise<number> {
  const { other, bridges, to } = move;
  const { old } = sidesOf(client, move);
  const before =
    (await refusalToFinish(client, old, move)) ??
    // RabbitMQ's counts still include messages that have just left.
    (await persistentFault(
      client,
      move,
      { clock, waitMs: EMPTY_MS },
      queues => unknownAmong(queues) ?? idleAmong(queues) ?? surplusAmong(queues),
    ));
  if (before !== undefined) return complain(`cannot finish yet: ${before}`);
  const warned = await warnOfTtls(await movingQueues(client, move), clock);
  await recordShared(client, move);
  for (const bridge of bridges) await putBridge(client, move, bridge, to === 'here' ? 'to-here' : 'to-there');
  // Clients may have connected to the old broker in the meantime.
  const after = (await untilEmpty(client, move, clock)) ?? (await refusalToFinish(client, old, move));
  warnOfUnseenTtls(await movingQueues(client, move), warned);
  if (after !== undefined) {
    for (const bridge of bridges) await putBridge(client, { other, bridges: [] }, bridge, 'on-demand');
    return complain(`cannot finish yet, queues stay joined: ${after}`);
  }
  for (const bridge of bridges) await deleteBridge(client, bridge);
  await other.deleteBridgeExchanges();
  await forgetMove(client);
  printLines([`moved ${queuesText(bridges.length)}, now empty in ${old.name}`]);
  const streams = (await old.queues()).filter(({ vhost, isStream }) => isStream && isMeant(vhost, move.vhost));
  if (streams.length === 0) return EXIT_OK;
  complain(`the messages of streams stay there: ${listed(streams.map(({ name }) => name))}`);
  return EXIT_PARTLY;
}

/** Names the queues whose TTL is about to start again, and returns their keys. It is no refusal, because the operator may accept it. */
async function warnOfTtls(queues: readonly MovingQueue[], clock: Clock): Promise<ReadonlySet<string>> {
  const waits = waitsAmong(queues, [], clock.wallMs()).filter(({ kind }) => kind !== 'delay');
  if (waits.length > 0) inform('warning: the TTL of messages can start again', ...reasonLines(waits));
  if (waits.some(({ kind }) => kind === 'timer')) {
    inform(`moving them in ${INTERRUPT_MS / 1_000} s; until then, Ctrl+C leaves everything as it is`);
    await pause(clock, INTERRUPT_MS);
  }
  return new Set(queues.filter(queue => waitKindsOf(queue).some(kind => kind !== 'delay')).map(keyOf));
}

/** RabbitMQ's counts can lack a message that has just come from another queue, as Celery's countdowns do. */
function warnOfUnseenTtls(queues: readonly MovingQueue[], warned: ReadonlySet<string>): void {
  const unseen = queues.filter(
    queue => queue.bridge?.forwarded && ttlKindOf(queue) === 'timer' && !warned.has(keyOf(queue)),
  );
  if (unseen.length > 0)
    inform(`warning: the TTL has started again for the messages of ${listed(unseen.map(queueText))}`);
}

/** Resolves when the old side has no messages left, or with the reason why some remain. */
async function untilEmpty(client: AdminClient, move: Move, clock: Clock): Promise<string | undefined> {
  let before = '';
  let sinceMs = clock.monotonicMs();
  for (;;) {
    const queues = await movingQueues(client, move);
    const open = queues.filter(queue => isIdle(queue) || (queue.old !== undefined && queue.old.messages !== 0));
    const left = open.reduce((sum, { old }) => sum + (old?.messages ?? 0), 0);
    const now = `${open.length} ${left}`;
    if (now !== before) {
      before = now;
      sinceMs = clock.monotonicMs();
      if (left > 0) inform(`${left} messages to go`);
    }
    const passedMs = clock.monotonicMs() - sinceMs;
    if (open.length === 0 && passedMs >= EMPTY_MS) return undefined;
    const isHopeless =
      passedMs >= STUCK_MS || open.every(queue => !isIdle(queue) && isDueMuchLater(queue, clock.wallMs()));
    if (open.length > 0 && isHopeless) return unknownAmong(queues) ?? idleAmong(queues) ?? whyStuck(open);
    await pause(clock, CHECK_MS);
  }
}

function whyStuck(open: readonly MovingQueue[]): string {
  const delayed = open.flatMap(({ old }) => (old?.times?.delayed ? [delayedText(old)] : []));
  const others = open.filter(queue => !isOnlyDelayed(queue));
  const left = others.reduce((sum, { old }) => sum + (old?.messages ?? 0) - (old?.times?.delayed ?? 0), 0);
  return [
    delayed.length > 0 &&
      `delayed messages move only when they are due: ${listed(delayed)}; run finish again when the last one is due, or delete them`,
    others.length > 0 &&
      `${left} messages do not move, such as those of queue ${queueText(others[0]!)}: a client may hold them, the queue may be paused, or they wait as dead letters without a route`,
  ]
    .filter(Boolean)
    .join('; ');
}
