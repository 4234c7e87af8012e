import { unsupportedSetting } from '../../broker/policies/job-settings.ts';
import { parseJson } from '../../broker/policies/json-value.ts';
import { isPolicy, JOB_SETTINGS, type Parameter } from '../../broker/policies/parameter-records.ts';
import { parsePolicy } from '../../broker/policies/policy.ts';
import { unsupportedKey } from '../../broker/policies/policy-keys.ts';
import type { Result } from '../../broker/port/broker.ts';
import { notBeforeUpgrade } from '../../broker/port/broker-error.ts';
import { failed } from '../../lib/result.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { SCHEDULE } from '../../service-definitions/schedule/definition.ts';
import { openStepIn } from '../../service-definitions/schedule/due-times.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { parseShovel } from '../../service-definitions/shovel/definition.ts';

/** Refuses a parameter that some nodes of a cluster with this behaviour version cannot read. It holds for commands, imports and dry runs. */
export function refusalBeforeUpgrade(parameter: Parameter, version: number): Result<never> | undefined {
  const later = laterPart(parameter, version);
  return later === undefined ? undefined : failed(notBeforeUpgrade(`${later} is`));
}

function laterPart(parameter: Parameter, version: number): string | undefined {
  const { component, name, value } = parameter;
  if (component === SHOVEL) {
    const shovel = parseShovel(name, parseJson(value) ?? null);
    const later = shovel.ok ? shovel.value.source.table?.addresses.find(({ since }) => since > version) : undefined;
    return later && `sslmode=${later.sslMode}`;
  }
  if (component === SCHEDULE) {
    const step = version < VERSIONS.v2_0_0 ? openStepIn(String(Object(parseJson(value)).cron)) : undefined;
    return step && `the step '${step}'`;
  }
  const key =
    component === JOB_SETTINGS
      ? unsupportedSetting(Object(parseJson(value)), version)
      : unsupportedKey((isPolicy(parameter) && parsePolicy(parameter)?.definition) || {}, version);
  return key && `'${key}'`;
}
