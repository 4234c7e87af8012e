import type { Clock } from '../../lib/clock.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import type { Given } from '../lib/arguments.ts';
import { complain, EXIT_OK, EXIT_PARTLY, inform, printLines } from '../lib/command.ts';
import { keepMove, putBridge, readMove, type WantedMove } from './bridges.ts';
import { importHere, importThere, isAnyUncopied, readDefinitions, recordShared } from './definitions.ts';
import { persistentFault } from './persistent-fault.ts';
import { sidesOf, UNCOPIED } from './progress.ts';
import { problemWith } from './recognition.ts';
import { idleAmong } from './refusals.ts';
import { isMeant, keyOf, listed, queuesText, queueText } from './side.ts';

/** The time limit for the start of all bridges. Those that do not run are then reported with their reasons. */
const RUNNING_MS = 30_000;

/** Copies missing definitions, and creates bridges between the queues of both sides. */
export async function beginMove(
  client: AdminClient,
  wanted: WantedMove,
  clock: Clock,
  flags: Given['flags'],
): Promise<number> {
  const { other, vhost: only } = wanted;
  const problem = await problemWith(client, other, await sidesOf(client, wanted).old.queues());
  if (problem !== undefined) return complain(`${problem}; nothing has been changed`);
  const { own, missing, differences } = await readDefinitions(client, wanted);
  for (const { item, why } of differences) complain(`${item}: ${why}`);
  const refused = await (wanted.to === 'here' ? importHere(client, missing, own, flags) : importThere(other, missing));
  for (const sentence of refused) complain(sentence);
  await recordShared(client, wanted);
  await keepMove(client, wanted);
  const before = await readMove(client);
  const bridges = (before.ok && before.value?.bridges) || [];
  const { old, young } = sidesOf(client, wanted);
  const arrived = new Set((await young.queues()).map(keyOf));
  const queues = (await old.queues()).filter(
    queue => isMeant(queue.vhost, only) && !queue.isOfClient && !queue.isStream && arrived.has(keyOf(queue)),
  );
  for (const { vhost, name: queue } of queues) {
    await putBridge(client, { other, bridges }, { vhost, queue }, 'on-demand');
  }
  const joined = `joined ${queuesText(queues.length)} with ${other.name}`;
  const begun = await readMove(client);
  const fault =
    begun.ok && begun.value !== undefined
      ? await persistentFault(client, begun.value, { clock, waitMs: RUNNING_MS }, all =>
          idleAmong(all.filter(({ bridge }) => bridge?.state !== 'paused')),
        )
      : undefined;
  const paused = ((begun.ok && begun.value?.bridges) || []).filter(({ isPaused }) => isPaused).map(queueText);
  if (paused.length > 0) inform(`these bridges stay paused until you run warren shovels resume: ${listed(paused)}`);
  if (fault === undefined) {
    await keepMove(client, wanted, { isComplete: refused.length === 0 });
    const isWhole = refused.length === 0 && !(await isAnyUncopied(client, wanted));
    printLines([isWhole ? `${joined}: clients may move now` : `${joined}, but ${UNCOPIED}`]);
    return refused.length === 0 ? EXIT_OK : EXIT_PARTLY;
  }
  printLines([joined]);
  complain(`${fault}; move clients when warren migrate status tells you to`);
  return EXIT_PARTLY;
}
