import { policiesIn } from '../../admin/definitions/definitions.ts';
import { parseDefinitions } from '../../admin/definitions/parser.ts';
import { definitionParts } from '../../admin/definitions/parts.ts';
import { longJsonText, parseLongJson } from '../../lib/exact-json.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import { type ImportedEntry, sendDefinitions } from '../lib/imported-definitions.ts';
import { WITHOUT_ASKING, warnOfPolicies } from '../lib/policy-warnings.ts';
import type { Move, WantedMove } from './bridges.ts';
import { movedDefinitions } from './moved-definitions.ts';
import type { Definitions, OtherBroker } from './other-broker.ts';
import { keyOf, queueText, type SideQueue } from './side.ts';

const DONE = ['created', 'updated', 'existed', 'ignored'];

/** Returns the definitions of this cluster. */
export async function ownDefinitions(client: AdminClient): Promise<Definitions> {
  const pieces: Uint8Array[] = [];
  for await (const { json } of client.stream('exportDefinitions', {})) pieces.push(json);
  return parseLongJson(Buffer.concat(pieces).toString()) as Definitions;
}

/** Copies the definitions of one side to the other. Resolves with an error text for each one that is refused. */
export async function moveDefinitions(
  client: AdminClient,
  { other, to, vhost }: WantedMove,
): Promise<readonly string[]> {
  const [own, others] = [await ownDefinitions(client), await other.definitions()];
  if (to === 'there') return post(other, movedDefinitions(own, { vhost, there: others }));
  const declared = new Set(queuesIn(own).map(queue => `queue ${queueText(queue)}`));
  const missing: string[] = [];
  const moved = movedDefinitions(others, { vhost, there: own });
  const parsed = parseDefinitions(moved, { vhost: undefined });
  if (parsed.ok)
    await warnOfPolicies(client, policiesIn(parsed.definitions), { flags: WITHOUT_ASKING, isImport: true });
  for await (const results of sendDefinitions(client, 'importDefinitions', moved)) {
    // If a queue cannot be imported, its client may have declared it in another form since the last attempt.
    const unfit = results.filter(({ item, outcome }) => !DONE.includes(outcome) && !isMended(outcome, item, declared));
    missing.push(...unfit.map(refusalText));
  }
  return missing;
}

const isMended = (outcome: ImportedEntry['outcome'], item: string, declared: ReadonlySet<string>): boolean =>
  outcome === 'unsupported' && declared.has(item);

/** Returns an error text for each of these queues that this cluster cannot import. */
export async function refusedQueues(
  client: AdminClient,
  { other, to }: Pick<Move, 'other' | 'to'>,
  queues: readonly SideQueue[],
): Promise<readonly string[]> {
  if (to === 'there') return [];
  const asked = new Set(queues.map(keyOf));
  const document = { queues: queuesIn(await other.definitions()).filter(queue => asked.has(keyOf(queue))) };
  const refused: string[] = [];
  for await (const results of sendDefinitions(client, 'checkDefinitions', document)) {
    refused.push(...results.filter(({ outcome }) => outcome === 'unsupported').map(refusalText));
  }
  return refused;
}

/** Advice for a queue with an argument that Warren does not support. */
export const DECLARE_OTHERWISE =
  'declare the queue here without that, as its clients must from now on, and run warren migrate begin again';

const refusalText = ({ item, outcome, detail }: ImportedEntry): string =>
  outcome === 'unsupported' && item.startsWith('queue ')
    ? `${detail}: ${DECLARE_OTHERWISE}`
    : `${outcome}: ${item}: ${detail}`;

const queuesIn = ({ queues }: Definitions): readonly { readonly vhost: string; readonly name: string }[] =>
  Array.isArray(queues) ? queues : [];

/** Another broker refuses a document if one entry is invalid. Then each entry is sent separately. */
async function post(other: OtherBroker, document: Definitions): Promise<readonly string[]> {
  const missing: string[] = [];
  for (const part of definitionParts(document)) {
    if ((await other.api.post('/definitions', part)) === undefined) continue;
    const { rabbit_version, rabbitmq_version, ...sections } = parseLongJson(part) as Definitions;
    for (const [section, entries] of Object.entries(sections)) {
      if (!Array.isArray(entries)) continue;
      for (const entry of entries as readonly { readonly name?: unknown }[]) {
        const single = longJsonText({ rabbit_version, rabbitmq_version, [section]: [entry] });
        const refusal = await other.api.post('/definitions', single);
        if (refusal !== undefined) missing.push(`refused there: ${section} '${entry.name ?? ''}': ${refusal}`);
      }
    }
  }
  return missing;
}
