import { itemName } from '../../admin/definitions/definitions.ts';
import { parseDefinitions } from '../../admin/definitions/parser.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import { type ImportedEntry, sendDefinitions } from '../lib/imported-definitions.ts';
import type { WantedMove } from './bridges.ts';
import { readDefinitions } from './definitions.ts';
import {
  type MovePlan,
  missingPermissions,
  type PlanRow,
  type PlanStage,
  planMove,
  warningsOnCelery,
  warningsOnExport,
  warningsOnImport,
  warningsOnLinks,
  warningsOnWaits,
} from './plan.ts';
import { sidesOf } from './progress.ts';
import { reasonLines } from './reason-lines.ts';
import { problemWith } from './recognition.ts';
import { isMeant, queuesText, type SideQueue } from './side.ts';

/** Reads the definitions and queues of both sides without changes. */
export async function readPlan(client: AdminClient, wanted: WantedMove, nowMs: number): Promise<MovePlan> {
  const plan = await readDifferences(client, wanted);
  const exchanges = await sidesOf(client, wanted).old.delaying(wanted.vhost);
  return { ...plan, rows: [...plan.rows, ...warningsOnWaits(plan.queues, exchanges, nowMs)] };
}

async function readDifferences(client: AdminClient, wanted: WantedMove): Promise<MovePlan> {
  const { other, to, vhost } = wanted;
  const { own, others, missing: moved, differences } = await readDefinitions(client, wanted);
  const parsed = parseDefinitions(moved, { vhost: undefined });
  if (!parsed.ok) throw new AdminError(`the definitions cannot be read: ${parsed.error.join('; ')}`);
  const queues = (await sidesOf(client, wanted).old.queues()).filter(queue => isMeant(queue.vhost, vhost));
  const users = parsed.value.filter(({ kind }) => kind === 'user');
  const first = [
    ...differences,
    ...warningsOnCelery(to === 'here' ? others : own, vhost),
    ...users.map(
      user => ({ item: itemName(user), verdict: 'created', why: 'with its password and its tags' }) as const,
    ),
    ...missingPermissions(others, other.address.login.user, queues),
    ...(await unreachable(client, wanted, queues)),
    ...((await other.hasStatistics()) ? [] : [{ ...SHARED_LOGIN, item: `user '${other.address.login.user}'` }]),
  ];
  if (to === 'there') {
    const { exchange_types: types = [] } = await other.overview();
    const left = warningsOnExport(parsed.value, new Set(types.map(({ name }) => name)));
    return planMove([...first, ...left], queues);
  }
  const last = warningsOnLinks(others, vhost);
  const checked: ImportedEntry[] = [];
  for await (const part of sendDefinitions(client, 'checkDefinitions', moved)) checked.push(...part);
  return planMove([...first, ...last, ...warningsOnImport(parsed.value, checked)], queues);
}

/** Returns a row if this cluster cannot log in at the other broker, as the bridges must. */
async function unreachable(
  client: AdminClient,
  { other }: WantedMove,
  queues: readonly SideQueue[],
): Promise<PlanRow[]> {
  const why = await problemWith(client, other, queues);
  return why === undefined ? [] : [{ item: other.name, verdict: 'first', why }];
}

const SHARED_LOGIN = {
  verdict: 'first',
  why: 'without statistics the broker does not tell bridges from clients that use the same login: move with an administrator that no client uses',
} as const;

const HEADINGS: Readonly<Record<PlanStage, string>> = {
  first: 'Do before the migration',
  meanwhile: 'Note while clients use both brokers',
  last: 'Do before you finish',
  created: 'Created',
  different: 'Different afterwards',
  left: 'Not moved',
  client: 'Declared again by its client',
};
/** A cautious estimate for one shovel and messages of 1 KiB; `npm run bench -- shovels` measures the rate. */
const MESSAGES_PER_SECOND = 2_000;
const BYTES_PER_SECOND = MESSAGES_PER_SECOND * 1_024;
const MINUTE_SECONDS = 60;

/** Formats the plan as text. */
export function planText({ rows, queues, messages, bytes }: MovePlan): string {
  const seconds = Math.max(messages / MESSAGES_PER_SECOND, bytes / BYTES_PER_SECOND);
  const minutes = Math.ceil(seconds / MINUTE_SECONDS);
  const duration = minutes <= 1 ? 'in about a minute' : `in about ${minutes} minutes`;
  const lines = [
    `To move: ${queuesText(queues.length)} with ${messages} messages (${Math.ceil(bytes / 1e6)} MB), ${duration} once clients have moved.`,
  ];
  for (const [verdict, heading] of Object.entries(HEADINGS)) {
    const reasons = reasonLines(rows.filter(row => row.verdict === verdict));
    if (reasons.length > 0) lines.push('', `${heading}:`, reasons.join('\n'));
  }
  return `${lines.join('\n')}\n`;
}
