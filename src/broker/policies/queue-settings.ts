import type { FieldTable } from '../../message/field-table.ts';
import type { SettingSource } from './effective-settings.ts';
import { isJsonObject, type JsonObject, jsonText, parseJson } from './json-value.ts';
import type { Parameter } from './parameter-records.ts';
import { argumentField, POLICY_KEYS } from './policy-keys.ts';

/** The settings that operators can give to one queue by command. */
const KEYS = ['group-concurrency', 'group-turns'];

/** Names the job queues that have sent their failed jobs to a queue, and no longer do. Their policies would otherwise begin to delete those. */
const FAILED_JOBS = 'failed-jobs';
/** Beyond this number, the earliest job queues are forgotten. */
const FAILED_JOBS_MAX = 20;

/** Returns the value of the parameter with these further job queues. */
export function withFailedJobs(parameter: Parameter | undefined, jobQueues: Iterable<string>): string {
  const names = [...new Set([...failedJobsOf(parameter), ...jobQueues])].slice(-FAILED_JOBS_MAX);
  return jsonText({ ...(parameter && queueSettingsOf(parameter)), [FAILED_JOBS]: names });
}

/** The earlier job queues whose failed jobs the queue with these settings has. */
export function failedJobsOf(parameter: Parameter | undefined): readonly string[] {
  const names = parameter && queueSettingsOf(parameter)[FAILED_JOBS];
  return isStrings(names) ? names : [];
}

const isStrings = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every(one => typeof one === 'string');

export const queueSettingsOf = ({ value }: Pick<Parameter, 'value'>): JsonObject => {
  const found = parseJson(value);
  return isJsonObject(found) ? found : {};
};

/** Returns what is wrong with the value of such a parameter. */
export function queueSettingsFault(parameter: Pick<Parameter, 'value'>): string | undefined {
  for (const [key, value] of Object.entries(queueSettingsOf(parameter))) {
    if (key === FAILED_JOBS && isStrings(value)) continue;
    if (!KEYS.includes(key))
      return `'${key}' is not a setting of a single queue; the settings are ${KEYS.join(' and ')}`;
    const { accepts, refusal } = POLICY_KEYS.get(key)!;
    if (!accepts(value)) return `${JSON.stringify(value)} ${refusal}`;
  }
  return undefined;
}

/** Returns the arguments with the settings of the parameter. */
export function withQueueSettings(
  effective: FieldTable,
  parameter: Parameter,
  sources?: Map<string, SettingSource>,
): FieldTable {
  const changed = new Map(effective);
  for (const [key, value] of Object.entries(queueSettingsOf(parameter))) {
    const argument = POLICY_KEYS.get(key)?.argument;
    const field = argument && argumentField(argument, value);
    if (field === undefined) continue;
    changed.set(argument!.name, field);
    sources?.set(argument!.name, 'operator');
  }
  return changed;
}
