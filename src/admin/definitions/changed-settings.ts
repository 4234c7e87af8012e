import { JOB_SETTINGS } from '../../broker/policies/parameter-records.ts';
import type { SettingsChange } from '../parameters/policy-change.ts';
import { type Definition, isJobSettings, policiesIn } from './definitions.ts';

/** Returns the entries whose import can delete data. A preset without settings leaves those of an existing queue alone. */
export const settingsIn = (definitions: readonly Definition[]): SettingsChange[] => [
  ...policiesIn(definitions),
  ...definitions
    .filter(isJobSettings)
    .filter(({ isImplied }) => !isImplied)
    .map(
      ({ vhost, name, value, isDeclared }) => ({ vhost, component: JOB_SETTINGS, name, value, isDeclared }) as const,
    ),
];
