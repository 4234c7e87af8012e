import type { FieldTable } from '../../message/field-table.ts';
import type { SettingSource } from './effective-settings.ts';
import { isJsonObject, type JsonObject, parseJson } from './json-value.ts';
import type { Parameter } from './parameter-records.ts';
import { argumentField, POLICY_KEYS } from './policy-keys.ts';

/** The settings that operators can give to one queue by command. */
const KEYS = ['group-concurrency', 'group-turns'];

/** Marks the dead-letter queue of a deleted job queue with the name of that one. Its policies would otherwise begin to delete the failed jobs. */
const FAILED_JOBS = 'failed-jobs';
export const failedJobsSettings = (jobQueue: string): string => JSON.stringify({ [FAILED_JOBS]: jobQueue });

/** The deleted job queue whose failed jobs the queue with these settings has. */
export function failedJobsOf(parameter: Parameter | undefined): string | undefined {
  const name = parameter && queueSettingsOf(parameter)[FAILED_JOBS];
  return typeof name === 'string' ? name : undefined;
}

export const queueSettingsOf = ({ value }: Pick<Parameter, 'value'>): JsonObject => {
  const found = parseJson(value);
  return isJsonObject(found) ? found : {};
};

/** Returns what is wrong with the value of such a parameter. */
export function queueSettingsFault(parameter: Pick<Parameter, 'value'>): string | undefined {
  for (const [key, value] of Object.entries(queueSettingsOf(parameter))) {
    if (key === FAILED_JOBS && typeof value === 'string') continue;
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
