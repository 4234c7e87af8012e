import { createHash } from 'node:crypto';
import { isJsonObject, type JsonObject, parseJson } from '../../broker/policies/json-value.ts';
import type { Parameter, ParameterKey } from '../../broker/policies/parameter-records.ts';
import type { ParametersView } from '../../broker/policies/parameters.ts';

export interface NameInVhost {
  readonly vhost: string;
  readonly name: string;
}

/** An operator's consent to the current value of a parameter. `text` distinguishes it from other consents. */
export interface Agreement {
  readonly atMs: number;
  readonly text: string;
}

/**
 * Hidden parameters that record the consent of an operator to work as it is currently defined. Imported or restored work has no consent, so
 * it stays paused.
 */
export class Consent {
  readonly component: string;
  /** Whether paused work looks after its queues. */
  readonly worksWhilePaused: (parameter: Parameter) => boolean;

  constructor(component: string, worksWhilePaused: Consent['worksWhilePaused'] = () => false) {
    this.component = component;
    this.worksWhilePaused = worksWhilePaused;
  }

  /** `more`: further fields that this kind of work needs. */
  to({ vhost, name, value }: Parameter, nowMs: number, more: JsonObject = {}): Parameter {
    const consent = { definition: digestOf(value), atMs: nowMs, ...more };
    return { vhost, component: this.component, name, value: JSON.stringify(consent) };
  }

  /** Replaces the consent when an operator pauses the work. Unlike imported work, it then has its queues on other brokers. */
  pausing(parameter: Parameter, more: JsonObject = {}): Parameter {
    return { ...this.key(parameter), value: JSON.stringify({ paused: digestOf(parameter.value), ...more }) };
  }

  isPaused(parameter: Parameter, parameters: Pick<ParametersView, 'get'>): boolean {
    return this.stored(parameter, parameters)?.paused === digestOf(parameter.value);
  }

  /** Whether an operator has paused the work, with this definition or an earlier one. */
  hasPauseMark(work: NameInVhost, parameters: Pick<ParametersView, 'get'>): boolean {
    return this.stored(work, parameters)?.paused !== undefined;
  }

  /** The fields of the last consent or pause, whichever definition it was for. */
  stored(work: Pick<ParameterKey, 'vhost' | 'name'>, parameters: Pick<ParametersView, 'get'>): JsonObject | undefined {
    const fields = parseJson(parameters.get(this.key(work))?.value ?? '');
    return isJsonObject(fields) ? fields : undefined;
  }

  key({ vhost, name }: Pick<ParameterKey, 'vhost' | 'name'>): ParameterKey {
    return { vhost, component: this.component, name };
  }

  /** Returns undefined if the work is paused or imported. */
  of(parameter: Parameter, parameters: Pick<ParametersView, 'get'>): Agreement | undefined {
    const text = parameters.get(this.key(parameter))?.value ?? '';
    const consent = parseJson(text);
    const holds = isJsonObject(consent) && consent.definition === digestOf(parameter.value);
    return holds ? { atMs: Number(consent.atMs), text } : undefined;
  }
}

/** The time of a valid consent, in milliseconds since 1970. */
export const agreedAtMs = (text: string): number => (JSON.parse(text) as { readonly atMs: number }).atMs;

const digestOf = (value: string): string => createHash('sha256').update(value).digest('base64url');
