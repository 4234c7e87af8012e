import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The cases of `test/databases/job-ids.test.ts`. Their expected outcomes are read from the table of job ids in the manual. */
const MANUAL = 'docs/use/deduplication.md';

const PUBLISHER = 'a publisher or an outbox';
const SCHEDULE = 'a schedule, whose id is a key';
const SHOVEL = 'a shovel of Warren, or a bridge in another cluster';
const DEAD_LETTER = 'a script or a shovel, as a dead letter with its `x-death`';
const TRANSFER = 'a federated queue, a bridge in this cluster, a TTL queue, a replay';
const RETURN = 'a published retry, a redrive, a restore';

/** The states that the manual's table leaves out. `late`: the id has left the window. `forgotten`: done, and the queue has the id, but no state. */
const OTHER_STATES = ['late-waiting', 'late-running', 'late-done', 'forgotten'];

/** Each way into a queue, with its row in the manual, and its outcomes in `OTHER_STATES`. A job without a deduplication id has no row. */
const WAYS = {
  'jobs.publish': [PUBLISHER, 'DDSD'],
  'queue.publish': [PUBLISHER, 'DDSD'],
  amqp: [PUBLISHER, 'DDSD'],
  celery: [PUBLISHER, 'DDSD'],
  outbox: [PUBLISHER, 'DDSD'],
  'amqp-without-id': [undefined, 'SSSS'],
  'celery-without-id': [undefined, 'SSSS'],
  'outbox-without-id': [undefined, 'SSSS'],
  'schedule-without-id': [SCHEDULE, 'DDSS'],
  schedule: [SCHEDULE, 'DDSS'],
  shovel: [SHOVEL, 'DDSD'],
  'remote-shovel': [SHOVEL, 'DDSD'],
  'remote-shovel-once': [SHOVEL, 'DDSD'],
  'remote-bridge': [SHOVEL, 'DDSD'],
  'dead-letter-by-script': [DEAD_LETTER, 'DDSS'],
  'dead-letter-by-shovel': [DEAD_LETTER, 'DDSS'],
  'federated-queue': [TRANSFER, 'SSSS'],
  'pulling-bridge': [TRANSFER, 'SSSS'],
  'ttl-queue': [TRANSFER, 'SSSS'],
  replay: [TRANSFER, 'SSSS'],
  'celery-retry': [RETURN, 'SSSS'],
  redrive: [RETURN, 'SSSS'],
  restore: [RETURN, 'SSSS'],
} as const;
export type Way = keyof typeof WAYS;

/** Returns the cells of each line of the table, beginning with its head. */
function linesOfManual(): string[][] {
  const text = readFileSync(join(import.meta.dirname, '../../..', MANUAL), 'utf8');
  const table = /^\| the second job comes from .*(\n\|.*)+/m.exec(text)?.[0];
  if (table === undefined) throw new Error(`${MANUAL} has no table of job ids`);
  const lines = table.split('\n').filter(line => !line.startsWith('| ---'));
  return lines.map(line => line.slice('| '.length, -' |'.length).split(' | '));
}

const [head, ...rows] = linesOfManual();
const columns = head!.slice(1).map(title => title.split(', '));
const untested = rows.filter(([title]) => !Object.values(WAYS).some(([row]) => row === title));
if (untested.length > 0) throw new Error(`no test takes these rows of ${MANUAL}: ${untested.map(([title]) => title)}`);

export const STATES: readonly string[] = [...columns.flat(), ...OTHER_STATES];

function outcomeOf(way: Way, state: string): string {
  const [title, others] = WAYS[way];
  // A link fetches nothing while a job waits.
  if (way === 'federated-queue' && state.endsWith('waiting')) return '-';
  if (OTHER_STATES.includes(state)) return others[OTHER_STATES.indexOf(state)]!;
  if (title === undefined) return 'S';
  const cell = rows.find(([first]) => first === title)?.[1 + columns.findIndex(states => states.includes(state))];
  if (cell === 'stored') return 'S';
  if (cell === 'dropped' || cell === 'skipped') return 'D';
  if (cell === 'cancelled') return 'C';
  if (cell === 'stored by a shovel') return way.endsWith('shovel') ? 'S' : 'D';
  throw new Error(`${MANUAL} has no known outcome for "${title}" in the state ${state}: ${cell}`);
}

/** A letter for each of `STATES`. S: stored. D: dropped as a duplicate. C: cancelled. A dash: the case cannot occur. */
export const TABLE = Object.fromEntries(
  (Object.keys(WAYS) as Way[]).map(way => [way, STATES.map(state => outcomeOf(way, state)).join('')]),
) as Readonly<Record<Way, string>>;
