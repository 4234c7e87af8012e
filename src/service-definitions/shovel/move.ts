import { isJsonObject, type JsonObject, parseJson } from '../../broker/policies/json-value.ts';
import type { Parameter, ParameterKey } from '../../broker/policies/parameter-records.ts';
import type { ParametersView } from '../../broker/policies/parameters.ts';
import { SHOVEL } from './consent.ts';

/** The global parameter that exists during a move from or to another broker. */
export const MOVE: ParameterKey = { vhost: undefined, component: '', name: 'warren-migration' };

/** The prefix of global parameters that record which definitions both brokers have had. They outlast the move, for the way back. */
export const COPIED_PREFIX = 'warren-copied-';

export const isOfMove = (name: string): boolean => name === MOVE.name || name.startsWith(COPIED_PREFIX);

/** The prefix of shovels that connect two queues during a move. */
export const BRIDGE_PREFIX = 'bridge-of-';

/** Returns the fields of a shovel that `warren migrate` has made. Undefined for other parameters, and for the bridges of users. */
export function bridgeOfMove({ component, name, value }: Omit<Parameter, 'vhost'>): JsonObject | undefined {
  const fields = component === SHOVEL && name.startsWith(BRIDGE_PREFIX) ? parseJson(value) : undefined;
  return isJsonObject(fields) && fields.bridge !== undefined ? fields : undefined;
}

/** Whether `warren migrate` sets this parameter. */
export const isSetByMove = (parameter: Parameter): boolean =>
  parameter.vhost === undefined ? isOfMove(parameter.name) : bridgeOfMove(parameter) !== undefined;

/** The value of the parameter `MOVE`. It contains no login. */
export interface KeptMove {
  /** The address of the other broker, for operators. Undefined if an earlier release began the move. */
  readonly name?: string | undefined;
  /** URL of its HTTP API. */
  readonly management: string;
  /** The side that clients and messages move to. */
  readonly to: 'here' | 'there';
  /** Undefined for all virtual hosts. */
  readonly vhost?: string | undefined;
  /** The broker, direction and virtual host with which a `begin` has completed. Undefined if release 0.5.0 began the move. */
  readonly completed?: readonly string[] | undefined;
}

export function parseMove(value: string): KeptMove | undefined {
  const fields = parseJson(value);
  if (!isJsonObject(fields) || typeof fields.management !== 'string') return undefined;
  const textOf = (field: string): string | undefined => {
    const text = fields[field];
    return typeof text === 'string' ? text : undefined;
  };
  const to = fields.to === 'there' ? 'there' : 'here';
  const completed = Array.isArray(fields.completed) ? fields.completed.map(String) : undefined;
  return { name: textOf('name'), management: fields.management, to, vhost: textOf('vhost'), completed };
}

/** The current move, as shown to operators. */
export interface MoveInProgress extends KeptMove {
  readonly queues: number;
}

export function moveIn(parameters: Pick<ParametersView, 'get' | 'list'>): MoveInProgress | undefined {
  const move = parseMove(parameters.get(MOVE)?.value ?? '');
  if (move === undefined) return undefined;
  return { ...move, queues: parameters.list().filter(bridgeOfMove).length };
}
