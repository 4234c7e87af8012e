import type { KeptOrder } from '../../../admin/messages/kept-messages.ts';
import { parseOffsets } from '../../../admin/messages/queued-message.ts';
import { statesNamed } from '../../../admin/messages/state-names.ts';
import type { TrackedState } from '../../../broker/operators/queued-jobs.ts';
import type { StreamRange } from '../../../broker/operators/stream-search.ts';
import { jobStateNamed } from '../../../http-api/job-states.ts';
import { type Field, type FieldValues, flag, number, optional, string, strings } from './fields.ts';
import { badRequest } from './refusal.ts';
import { headerOrder, SEARCH_FIELDS, stateFilter } from './search-fields.ts';

const offsets: Field<readonly StreamRange[]> = (value, name) => {
  const ranges = Array.isArray(value) ? value.map(one => parseOffsets(String(one))) : [undefined];
  if (!ranges.includes(undefined)) return ranges as StreamRange[];
  throw badRequest(`${name} must be a list of offsets: 17, '17-20' or '17-'`);
};

const states: Field<readonly TrackedState[]> = (value, name) =>
  strings(value, name).flatMap(one => statesNamed(jobStateNamed(stateFilter(one, name))));

/** Conditions for the messages of a stream or a history. */
export const KEPT_FIELDS = {
  since: SEARCH_FIELDS.since,
  until: SEARCH_FIELDS.until,
  offsets: optional(offsets),
  key: SEARCH_FIELDS.key,
  where: SEARCH_FIELDS.where,
  name: SEARCH_FIELDS.name,
  text: SEARCH_FIELDS.text,
  match: SEARCH_FIELDS.match,
  not_done: optional(flag),
  states: optional(states),
  without_states: optional(states),
  states_at: optional(number),
  done_by: optional(string),
  without_polls: optional(flag),
} as const;

export const keptOrder = (body: FieldValues<typeof KEPT_FIELDS>): KeptOrder => ({
  sinceMs: body.since,
  untilMs: body.until,
  offsets: body.offsets,
  key: body.key,
  ...headerOrder(body.where),
  name: body.name,
  text: body.text,
  match: body.match,
  notDone: body.not_done || undefined,
  states: body.states,
  withoutStates: body.without_states,
  statesAtMs: body.states_at,
  doneBy: body.done_by,
  withoutPolls: body.without_polls || undefined,
});
