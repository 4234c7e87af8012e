import { parseJson } from '../../broker/policies/json-value.ts';
import { at } from '../../http-api/paths.ts';
import { type Result, succeeded } from '../../lib/result.ts';
import { isSame } from '../../lib/same.ts';
import { nameOrDigest } from '../../service-definitions/name-or-digest.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import type { BridgeMode } from '../../service-definitions/shovel/definition.ts';
import { BRIDGE_PREFIX, bridgeOfMove, type KeptMove, MOVE, parseMove } from '../../service-definitions/shovel/move.ts';
import type { AdminClient } from '../lib/admin-client.ts';
import { sendChange } from '../lib/change-command.ts';
import { parametersOf, rowsOf } from '../lib/node-lists.ts';
import { OtherBroker } from './other-broker.ts';
import { keyOf } from './side.ts';

/** A stored bridge between queues with the same name on both sides. */
export interface StoredBridge {
  readonly vhost: string;
  readonly name: string;
  readonly queue: string;
  readonly value: string;
  /** Whether an operator has paused the bridge, or `begin` was interrupted after defining it. */
  readonly isPaused: boolean;
}

/** The current move. */
export interface Move {
  readonly other: OtherBroker;
  readonly to: KeptMove['to'];
  /** Undefined for all virtual hosts. */
  readonly vhost: string | undefined;
  readonly bridges: readonly StoredBridge[];
}

/** The settings of a new move. */
export type WantedMove = Omit<Move, 'bridges'>;

/** Creates a bridge between queues with the same name, in the direction of `mode`. An operator's pause stays. */
export async function putBridge(
  client: AdminClient,
  { other, bridges }: Pick<Move, 'other' | 'bridges'>,
  { vhost, queue }: Pick<StoredBridge, 'vhost' | 'queue'>,
  mode: BridgeMode,
): Promise<void> {
  const name = BRIDGE_PREFIX + nameOrDigest(queue);
  const value = JSON.stringify({
    bridge: mode,
    'dest-queue': queue,
    'dest-uri': `amqp:///${encodeURIComponent(vhost)}`,
    'src-queue': queue,
    'src-uri': other.uriOf(vhost),
  });
  const stored = bridges.find(bridge => bridge.vhost === vhost && bridge.name === name);
  const key = { kind: 'parameter', vhost, component: SHOVEL, name } as const;
  if (stored !== undefined && isSame(parseJson(stored.value), parseJson(value))) {
    // Setting it again starts a bridge that has never run, but not one that an operator has paused.
    if (stored.isPaused) await sendChange(client, { ...key, value: stored.value });
  } else if (stored?.isPaused) {
    const path = at('parameters/:component/:vhost/:name', SHOVEL, vhost, name);
    await client.api('PUT', path, { value: parseJson(value), paused: true });
  } else await sendChange(client, { ...key, value });
}

/** Returns the current move. Undefined if there is none, and an error text if it cannot continue. */
export async function readMove(client: AdminClient): Promise<Result<Move | undefined, string>> {
  const paused = new Set((await rowsOf(client, 'shovels')).filter(({ state }) => state === 'paused').map(keyOf));
  const bridges: StoredBridge[] = [];
  let uri: string | undefined;
  for (const parameter of await parametersOf(client, 'vhosts')) {
    const { vhost, name, value } = parameter;
    const fields = bridgeOfMove(parameter);
    if (vhost === undefined || typeof fields?.['src-uri'] !== 'string') continue;
    uri ??= fields['src-uri'];
    const isPaused = paused.has(keyOf({ vhost, name }));
    bridges.push({ vhost, name, queue: String(fields['dest-queue']), value, isPaused });
  }
  if (uri === undefined) return succeeded(undefined);
  const kept = await keptMove(client);
  const other = OtherBroker.at(uri, kept?.management);
  return other.ok ? succeeded({ other: other.value, bridges, to: kept?.to ?? 'here', vhost: kept?.vhost }) : other;
}

async function keptMove(client: AdminClient): Promise<KeptMove | undefined> {
  const kept = (await parametersOf(client, 'cluster')).find(({ name }) => name === MOVE.name);
  return kept && parseMove(kept.value);
}

const stepOf = ({ other, to }: WantedMove, vhost?: string) => JSON.stringify([other.address.cluster?.id, to, vhost]);

/** Release 0.5.0 has not recorded what it copied, so its moves count as completed in both directions. */
async function completedSteps(client: AdminClient): Promise<readonly string[]> {
  const kept = await keptMove(client);
  return kept === undefined ? [] : (kept.completed ?? ['here', 'there']);
}

/** Whether a `begin` has completed in this direction. */
export const hasBegun = async (client: AdminClient, move: WantedMove): Promise<boolean> =>
  (await completedSteps(client)).some(step => [move.to, stepOf(move), stepOf(move, move.vhost)].includes(step));

/** Stores the move in the cluster for the next commands. */
export async function keepMove(client: AdminClient, move: WantedMove, { isComplete = false } = {}): Promise<void> {
  const { other, to, vhost } = move;
  const completed = [...new Set([...(await completedSteps(client)), ...(isComplete ? [stepOf(move, vhost)] : [])])];
  const kept: KeptMove = { name: other.name, management: other.api.url, to, vhost, completed };
  await sendChange(client, { kind: 'parameter', name: MOVE.name, value: JSON.stringify(kept) });
}

export async function forgetMove(client: AdminClient): Promise<void> {
  if ((await keptMove(client)) !== undefined) await sendChange(client, { kind: 'parameter', name: MOVE.name });
}

export async function deleteBridge(client: AdminClient, { vhost, name }: StoredBridge): Promise<void> {
  await sendChange(client, { kind: 'shovel', vhost, name, change: 'delete' });
}
