import { bytesOf, MEMORY_WORDS } from '../../broker/operators/node-memory.ts';
import { durationText, type FoundProblem } from '../../broker/operators/problem.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { safeIdBytes } from '../../cluster/node-session/id-capacity.ts';
import { mergeByKey } from '../../lib/maps.ts';
import { ID_WINDOW_IDS_MAX } from '../../queue/commands/limits.ts';
import type { Kept } from '../../queue/views/kept-past.ts';
import { fittingTimes, MARGIN } from './fitting-times.ts';
import { isDefault, type SettingSource, settingSourceOf, sourceText } from './forgetful-queues.ts';
import { idForecastsOf, keptPastsOf } from './id-forecasts.ts';

/** The keys in policies for the time and the number of each kind of entries. */
const KEYS: Readonly<Record<Kept['kind'], readonly [time: string, count: string]>> = {
  states: ['track', 'track-max'],
  results: ['track', 'track-max'],
  histories: ['history-max-age', 'history-max-length'],
  streams: ['max-age', 'max-length-bytes'],
  ids: ['cache-ttl', 'cache-size'],
};

interface Shortfall {
  readonly kind: Kept['kind'];
  /** `cut`: entries were dropped for lack of memory. The others are forecasts: the `memory` or the maximum `count` will not suffice. */
  readonly cause: 'cut' | 'memory' | 'count';
  readonly wantedMs: number;
  readonly fitsMs: number;
  /** The maximum number with which the time would fit. Undefined: a higher number cannot help. */
  readonly neededCount?: number | undefined;
}

/** A time in the settings of a queue for which the queue cannot keep its entries. */
export interface ShortTime extends Shortfall {
  readonly vhost: string;
  readonly queue: string;
  readonly time: SettingSource;
  readonly count?: SettingSource | undefined;
  /** Whether the node's records are well below their budget. */
  readonly hasRoom?: boolean;
}

/** Returns `max` short times of the queues on this node, the largest queues first, and a cut of each further virtual host that has one. */
export function shortTimesOf(node: ClusterNode, max: number, nowMs: number): ShortTime[] {
  const pasts = keptPastsOf(node, nowMs);
  if (pasts.length === 0 || node.nodeSession === undefined) return [];
  const only = (isMeant: (kept: Kept) => boolean) => pasts.map(past => ({ ...past, kept: past.kept.filter(isMeant) }));
  // Ids take their part of the budget first. A lack of memory for them is a problem of its own.
  const { bytesMax } = node.records;
  const idBytes = idForecastsOf(node, pasts).reduce((sum, { neededBytes }) => sum + neededBytes, 0);
  const fitting = new Map([
    ...fittingTimes(
      only(({ kind }) => kind !== 'streams' && kind !== 'ids'),
      bytesMax - Math.min(idBytes, safeIdBytes(bytesMax)),
    ),
    ...fittingTimes(
      only(({ kind }) => kind === 'streams'),
      node.memoryCapacityBytes,
    ),
  ]);
  const hasRoom = !node.records.isNearBudget();
  const found: ShortTime[] = [];
  const named = new Set<string>();
  for (const past of pasts.sort((a, b) => bytesOf(b.memory) - bytesOf(a.memory))) {
    const { vhost, name: queue } = past.memory;
    for (const short of past.kept.flatMap(kept => shortfallOf(kept, fitting.get(kept)) ?? [])) {
      const isCut = short.cause === 'cut';
      if (found.length >= max && (!isCut || named.has(vhost))) continue;
      const [time, count] = KEYS[short.kind].map(key => settingSourceOf(node, vhost, queue, key));
      if (isCut) named.add(vhost);
      if (isCut || !isDefault(time!)) found.push({ ...short, vhost, queue, time: time!, count, hasRoom });
    }
  }
  return found;
}

/** `fittingMs`: the time that fits into the memory. A limit that is reached has its own problem, and that of a stream is its purpose. */
export function shortfallOf(kept: Kept, fittingMs = Number.POSITIVE_INFINITY): Shortfall | undefined {
  const { kind, wantedMs, count, countMax, perMs, cutToMs } = kept;
  if (cutToMs !== undefined) return { kind, cause: 'cut', wantedMs, fitsMs: cutToMs };
  const memoryMs = kind === 'histories' ? Number.POSITIVE_INFINITY : fittingMs;
  const countMs = countMax / perMs;
  if (perMs === 0 || !Number.isFinite(wantedMs) || Math.min(countMs, memoryMs) >= wantedMs) return undefined;
  if (memoryMs < countMs) return { kind, cause: 'memory', wantedMs, fitsMs: memoryMs / MARGIN };
  if (count + 1 >= countMax || kind === 'streams') return undefined;
  const needed = Number((perMs * wantedMs * MARGIN).toPrecision(2));
  const neededCount = kind === 'histories' || needed <= ID_WINDOW_IDS_MAX ? needed : undefined;
  return { kind, cause: 'count', wantedMs, fitsMs: countMs / MARGIN, neededCount };
}

/** Keeps one report for each setting of a queue: a cut before a forecast, and then the shortest time. Each replica sends one. */
export const oncePerSetting = (found: readonly ShortTime[]): ShortTime[] =>
  mergeByKey(
    found,
    ({ vhost, queue, kind, cause }) => JSON.stringify([vhost, queue, cause === 'cut' ? kind : KEYS[kind][0]]),
    (a, b) => ({ ...(a.fitsMs <= b.fitsMs ? a : b), hasRoom: a.hasRoom === true && b.hasRoom === true }),
  ).filter(
    (one, _, all) => one.cause === 'cut' || !all.some(other => other.cause === 'cut' && isSameSetting(one, other)),
  );

const isSameSetting = (a: ShortTime, b: ShortTime): boolean =>
  a.vhost === b.vhost && a.queue === b.queue && KEYS[a.kind][0] === KEYS[b.kind][0];

export function shortTimeProblem({
  vhost,
  queue,
  kind,
  cause,
  wantedMs,
  fitsMs,
  neededCount,
  time,
  count,
  hasRoom,
}: ShortTime): FoundProblem {
  const [timeKey, countKey] = KEYS[kind];
  // JSON has no infinite number.
  const wanted = Number.isFinite(wantedMs) ? ` instead of ${durationText(wantedMs)}` : '';
  const keeps = `${MEMORY_WORDS[kind]} for ${durationText(fitsMs)}${wanted}`;
  const place = vhost === '/' ? '' : ` in virtual host ${vhost}`;
  const texts = {
    cut: `queue ${queue}${place} keeps ${keeps}, because a node's budget for records was full: the oldest were deleted`,
    memory: `at the present rate, queue ${queue} has memory to keep ${keeps}; then ${kind === 'streams' ? 'publishers are blocked' : 'the oldest are deleted'}`,
    count: `at the present rate, ${kind === 'histories' ? 'the length limit of its history' : countKey} lets queue ${queue} keep ${keeps}`,
  };
  const value = kind === 'ids' ? String(Math.max(1, Math.floor(fitsMs / 1_000)) * 1_000) : intervalText(fitsMs);
  const shorten =
    time === 'argument'
      ? `declare the queue again with x-${timeKey} ${value}, which deletes its messages and ${MEMORY_WORDS[kind]}`
      : `set ${timeKey} to ${value} ${sourceText(time)}, which deletes older ${timeKey === 'track' ? 'job states and results' : MEMORY_WORDS[kind]} at once`;
  const raise =
    neededCount === undefined || count === 'argument'
      ? 'spread the messages over several queues'
      : `set ${countKey} to ${neededCount} ${sourceText(count)}${kind === 'histories' ? ', and raise history-max-length-bytes if it is set' : ''}`;
  const steps = {
    cut: [hasRoom ? 'nothing needs to be done, because the nodes have room again' : 'give the nodes more memory'],
    memory: ['give the nodes more memory', shorten],
    count: [raise, shorten],
  }[cause];
  return {
    level: isDefault(time) || (cause === 'cut' && hasRoom) ? 'note' : 'warning',
    text: texts[cause],
    next: `${steps.join(', or ')}; see docs/operate/capacity.md`,
    about: { kind: 'queue', vhost, name: queue },
  };
}

const UNITS = [
  ['D', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
] as const;

/** An age for a policy, rounded down. */
function intervalText(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, each]) => ms >= 2 * each) ?? ['s', 1_000];
  return `${Math.max(1, Math.floor(ms / unitMs))}${unit}`;
}
