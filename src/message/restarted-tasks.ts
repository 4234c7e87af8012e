import { utf8Decode } from '../lib/bytes.ts';
import { PROPERTIES_BYTES_MAX } from './death-headers.ts';
import { text } from './field-table.ts';
import { isCeleryTask } from './job-name.ts';
import { type BasicProperties, decodeProperties, encodeProperties } from './properties.ts';

/**
 * A Celery task that runs once more publishes its retries and its next steps once more, and queues that deduplicate would drop them. These
 * headers let `warren_celery` give them new message ids. Their value differs for each replay, restore and edit.
 */
const RESTARTED = 'x-restarted';
const REPEAT_STEPS = 'x-repeat-steps';

/** Adds the headers to a Celery task, unless clients could not receive it then. Other messages stay as they are. */
export function restartedProperties(properties: Uint8Array, life: string, repeatsSteps = false): Uint8Array {
  const known = decodeProperties(properties);
  if (known === undefined || !isCeleryTask(known.headers)) return properties;
  const headers = new Map(known.headers).set(RESTARTED, text(life));
  if (repeatsSteps) headers.set(REPEAT_STEPS, text(life));
  const restarted = encodeProperties({ ...known, headers });
  return restarted.length > PROPERTIES_BYTES_MAX ? properties : restarted;
}

/** The end of a JSON body that names no further task. It is found in this number of bytes. */
const NO_STEPS = /"callbacks": ?null.*"chain": ?(null|\[\]), ?"chord": ?null\}\]$|\{\}\]$/;
const END_BYTES = 4_096;

/** Whether this is a Celery task that other tasks may follow. `bodyEnd` is the last piece of its body. */
export const mayHaveSteps = (properties: Uint8Array, bodyEnd: Uint8Array): boolean =>
  isCeleryTask(decodeProperties(properties)?.headers) && !NO_STEPS.test(utf8Decode(bodyEnd.subarray(-END_BYTES)));

export const STEPS_WARNING =
  'some Celery tasks have next steps, which a queue that deduplicates drops if it has had them before; --repeat-steps lets them pass';

/** The reason with which `warren_celery` rejects a task whose header `expires` has a past time. */
export const TASK_EXPIRED = 'the task has expired';

/** The beginning of the reason with which `warren_celery` rejects a task that has returned, if it cannot send the next steps. */
const NEXT_STEP_NOT_SENT = /^(raised NextStepNotSent: )?the task itself has succeeded/;

export const reportsUnsentStep = (reason: string): boolean => NEXT_STEP_NOT_SENT.test(reason);

/** Removes headers from a Celery task. Other messages stay as they are. */
export const withoutTaskHeaders = (properties: BasicProperties, names: readonly string[]): BasicProperties =>
  isCeleryTask(properties.headers)
    ? { ...properties, headers: new Map([...properties.headers!].filter(([name]) => !names.includes(name))) }
    : properties;
