import { settingsIn } from '../../admin/definitions/changed-settings.ts';
import { parseDefinitions } from '../../admin/definitions/parser.ts';
import { definitionParts } from '../../admin/definitions/parts.ts';
import { longJsonText, parseLongJson } from '../../lib/exact-json.ts';
import { UPSTREAM } from '../../service-definitions/federation/upstream.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { COPIED_PREFIX } from '../../service-definitions/shovel/move.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import type { Given } from '../lib/arguments.ts';
import { sendChange } from '../lib/change-command.ts';
import { type ImportedEntry, sendDefinitions } from '../lib/imported-definitions.ts';
import { rowsOf } from '../lib/node-lists.ts';
import { agreeToImport } from '../lib/policy-warnings.ts';
import { hasBegun, type Move, type WantedMove } from './bridges.ts';
import { lackingFeatures } from './lacking-features.ts';
import { missingDefinitions, sharedMarks } from './missing-definitions.ts';
import { entriesOf, movedDefinitions } from './moved-definitions.ts';
import type { Definitions, OtherBroker } from './other-broker.ts';
import { keyOf, queueText, type SideQueue } from './side.ts';

const DONE = ['created', 'updated', 'existed', 'ignored'];
/** The number of marks in one parameter, whose value has at most 32 KiB. */
const MARKS_MAX = 2_500;

/** Returns the definitions of this cluster. */
async function ownDefinitions(client: AdminClient): Promise<Definitions> {
  const pieces: Uint8Array[] = [];
  for await (const { json } of client.stream('exportDefinitions', {})) pieces.push(json);
  return parseLongJson(Buffer.concat(pieces).toString()) as Definitions;
}

/** Returns the definitions of both sides, those that `begin` copies, and the other differences. */
export async function readDefinitions(client: AdminClient, move: WantedMove) {
  const { other, to, vhost } = move;
  const [own, others] = [await ownDefinitions(client), await other.definitions()];
  const [source, there] = to === 'here' ? [others, own] : [own, others];
  const records = entriesOf(own, 'global_parameters').filter(({ name }) => String(name).startsWith(COPIED_PREFIX));
  const past = {
    broker: other.address.cluster?.id ?? '',
    marks: new Set(records.flatMap(({ value }) => value as readonly string[])),
    hasBegun: await hasBegun(client, move),
    paused: to === 'here' ? [] : await pausedWork(client),
  };
  const wanted = movedDefinitions(source, { vhost, there });
  const { missing, differences, isAnyMissing } = missingDefinitions(wanted, there, past);
  return { own, others, past, missing, isAnyMissing, differences: [...differences, ...lackingFeatures(wanted, there)] };
}

/** Whether the new broker lacks a definition, or has another value for it. */
export async function isAnyUncopied(client: AdminClient, move: WantedMove): Promise<boolean> {
  const { isAnyMissing, differences } = await readDefinitions(client, move);
  // The hashes of equal passwords differ by their salts.
  return isAnyMissing || differences.some(({ item, verdict }) => verdict === 'left' || !item.startsWith('user '));
}

async function pausedWork(client: AdminClient): Promise<readonly unknown[]> {
  const shovels = (await rowsOf(client, 'shovels')).filter(({ state }) => state === 'paused');
  const links = (await client.api('GET', 'federation-links')).filter(({ status }) => status === 'paused');
  return [
    ...shovels.map(one => [one.vhost, SHOVEL, one.name]),
    ...links.map(one => [one.vhost, UPSTREAM, one.upstream]),
  ];
}

/** Records which definitions both sides have, so that no later command brings back one that is deleted. */
export async function recordShared(client: AdminClient, move: WantedMove): Promise<void> {
  const { own, others, past } = await readDefinitions(client, move);
  const marks = sharedMarks(own, others, past);
  for (let at = 0; at < marks.length; at += MARKS_MAX) {
    const value = JSON.stringify(marks.slice(at, at + MARKS_MAX));
    await sendChange(client, { kind: 'parameter', name: `${COPIED_PREFIX}${at / MARKS_MAX}`, value });
  }
}

/** Imports definitions into this cluster, which has `own`. Resolves with an error text for each one that is refused. */
export async function importHere(
  client: AdminClient,
  moved: Definitions,
  own: Definitions,
  flags: Given['flags'],
): Promise<string[]> {
  const declared = new Set(queuesIn(own).map(queue => `queue ${queueText(queue)}`));
  const missing: string[] = [];
  const parsed = parseDefinitions(moved, { vhost: undefined });
  if (parsed.ok) await agreeToImport(client, settingsIn(parsed.value), flags);
  for await (const results of sendDefinitions(client, 'importDefinitions', moved)) {
    // If a queue cannot be imported, its client may have declared it in another form since the last attempt.
    const open = results.filter(({ item, outcome }) => outcome !== 'unsupported' || !declared.has(item));
    missing.push(...open.filter(({ outcome }) => !DONE.includes(outcome)).map(refusalText));
  }
  return missing;
}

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
export async function importThere(other: OtherBroker, document: Definitions): Promise<readonly string[]> {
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
