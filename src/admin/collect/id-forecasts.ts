import { type IdForecast, idForecastText, idShortageAdvice } from '../../broker/operators/id-forecast.ts';
import type { FoundProblem } from '../../broker/operators/problem.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { idBytesMax } from '../../cluster/node-session/id-capacity.ts';
import { mergeByKey } from '../../lib/maps.ts';
import { ID_WINDOW_MS_MAX } from '../../queue/commands/limits.ts';
import type { KeptPast } from '../../queue/views/kept-past.ts';
import { ENTRY_BYTES, highest, MARGIN } from './fitting-times.ts';
import { isDefault, type SettingSource, settingSourceOf, sourceText } from './forgetful-queues.ts';

/** Predicts which queues will refuse new ids, and when, by the rule of `cluster/node-session/id-capacity.ts`. */

/** The times that a forecast can name: in steps of 5 %, from two seconds to more than a week. */
const TIMES_MS = Array.from({ length: 260 }, (_, i) => 2_000 * 1.05 ** i);

/**
 * The forecast for each queue with ids on a node with this budget. `isCounted`: a user has limited the number of the queue's ids. Defaults
 * do not count, because they end with the upgrade from 1.1.0.
 */
export function idForecasts(
  pasts: readonly KeptPast[],
  budget: number,
  isCounted: (past: KeptPast) => boolean,
): IdForecast[] {
  const queues = pasts.flatMap(past => {
    const ids = past.kept.find(({ kind }) => kind === 'ids');
    if (ids === undefined || past.memory.ids === 0) return [];
    const count = Math.min(ids.perMs * ids.wantedMs, isCounted(past) ? ids.countMax : Number.POSITIVE_INFINITY);
    const neededBytes = Math.max(count * ENTRY_BYTES.ids, ids.perMs === 0 ? past.memory.ids : 0);
    const bytesAfter = (ms: number): number =>
      Math.min(neededBytes, past.memory.ids + ids.perMs * ms * ENTRY_BYTES.ids);
    return [{ ...past.memory, ...ids, neededBytes, bytesAfter }];
  });
  const limitAfter = (ms: number, bytesMax: number): number =>
    idBytesMax(
      budget,
      queues.map(({ bytesAfter }) => Math.min(bytesAfter(ms), bytesMax)),
    );
  // The size at which the largest queues stay in the end.
  const shareBytes = highest(
    Math.min(budget, Number.MAX_SAFE_INTEGER),
    bytes => bytes <= limitAfter(ID_WINDOW_MS_MAX, bytes),
  );
  const limits = TIMES_MS.map(ms => limitAfter(ms, Number.POSITIVE_INFINITY));
  return queues.map(({ vhost, name, perMs, wantedMs, neededBytes, isRefused, keptMs = 0, bytesAfter }) => {
    const forecast = { vhost, queue: name, perSecond: perMs * 1_000, wantedMs, neededBytes };
    if (isRefused) return { ...forecast, shortage: { inMs: 0, fitsMs: keptMs / MARGIN } };
    if (neededBytes <= shareBytes || perMs === 0) return forecast;
    const inMs = TIMES_MS.find((ms, i) => bytesAfter(ms) > limits[i]!) ?? wantedMs;
    const fitsMs = shareBytes / (perMs * ENTRY_BYTES.ids) / MARGIN;
    return { ...forecast, shortage: { inMs, fitsMs } };
  });
}

export const idForecastsOf = (node: ClusterNode, pasts: readonly KeptPast[]): IdForecast[] =>
  idForecasts(
    pasts,
    node.records.bytesMax,
    ({ memory }) => !isDefault(settingSourceOf(node, memory.vhost, memory.name, 'cache-size')),
  );

export const keptPastsOf = (node: ClusterNode, nowMs: number): KeptPast[] =>
  [...node.hostedShards()].flatMap(({ machine }) => [...machine.keptPasts(nowMs)]);

const urgencyOf = ({ shortage }: IdForecast): number => shortage?.inMs ?? Number.MAX_SAFE_INTEGER;

/** Keeps the worst forecast for each queue, the most urgent first. Each replica and partition has one. */
export const worstForecasts = <One extends IdForecast>(found: readonly One[]): One[] =>
  mergeByKey(
    found,
    ({ vhost, queue }) => JSON.stringify([vhost, queue]),
    (a, b) => (urgencyOf(a) <= urgencyOf(b) ? a : b),
  ).sort((a, b) => urgencyOf(a) - urgencyOf(b) || b.neededBytes - a.neededBytes);

export interface IdShortageReport extends IdForecast {
  readonly place: SettingSource;
}

/** Returns at most `max` queues on this node that refuse new ids, or will. */
export const idShortagesOf = (node: ClusterNode, max: number, nowMs: number): IdShortageReport[] =>
  worstForecasts(idForecastsOf(node, keptPastsOf(node, nowMs)).filter(({ shortage }) => shortage !== undefined))
    .slice(0, max)
    .map(one => ({ ...one, place: settingSourceOf(node, one.vhost, one.queue, 'cache-ttl') }));

export const idShortageProblem = (report: IdShortageReport): FoundProblem => ({
  level: report.shortage!.inMs === 0 ? 'error' : 'warning',
  text: idForecastText(report),
  next: idShortageAdvice(
    report.shortage!,
    report.place === 'argument' ? " in the queue's argument x-cache-ttl" : ` ${sourceText(report.place)}`,
  ),
  about: { kind: 'queue', vhost: report.vhost, name: report.queue },
});
