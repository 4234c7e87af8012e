import { objectOf } from '../../parts/fields.tsx';

export type Definition = Readonly<Record<string, unknown>>;

/** The fields of the form of a schedule, as they are typed. */
export interface Draft {
  readonly exchange: string;
  readonly key: string;
  /** The field of the definition that has the times: `cron` or `every`. */
  readonly kind: string;
  readonly cron: string;
  readonly every: string;
  readonly zone: string;
  readonly body: string;
  readonly contentType: string;
  readonly id: string;
  /** As JSON. */
  readonly headers: string;
  readonly missed: string;
}

const USUALLY_MISSED = 'last';

export function draftOf(stored: Definition): Draft {
  const text = (field: string, of = stored): string => String(of[field] ?? '');
  const properties: Definition = Object(stored.properties);
  return {
    exchange: text('exchange'),
    key: text('key'),
    kind: 'every' in stored ? 'every' : 'cron',
    cron: text('cron'),
    every: text('every'),
    zone: text('zone'),
    body: text('body'),
    contentType: text('content_type', properties),
    id: text('message_id', properties),
    headers: properties.headers === undefined ? '' : JSON.stringify(properties.headers),
    missed: text('missed') || USUALLY_MISSED,
  };
}

/** Whether the draft has times and a destination, so that the node can check it. */
export const isComplete = ({ kind, cron, every, exchange, key }: Draft): boolean =>
  (kind === 'cron' ? cron : every) !== '' && exchange + key !== '';

/**
 * The definition for a draft. Fields of `stored` that the form lacks stay; undefined ones are left out of the request. An unchanged draft
 * gives the stored definition, so that the schedule does not start again.
 */
export function definitionOf(draft: Draft, stored: Definition): Definition {
  const given = (field: 'exchange' | 'key' | 'zone' | 'body' | 'missed', usual = '') =>
    draft[field] === usual && stored[field] !== usual ? undefined : draft[field];
  const properties = {
    ...Object(stored.properties),
    content_type: draft.contentType || undefined,
    message_id: draft.id || undefined,
    headers: draft.headers.trim() === '' ? undefined : objectOf(draft.headers, 'Headers'),
  };
  const hasProperties = 'properties' in stored || Object.values(properties).some(value => value !== undefined);
  return {
    ...stored,
    cron: draft.kind === 'cron' ? draft.cron : undefined,
    every: draft.kind === 'every' ? draft.every : undefined,
    zone: given('zone'),
    exchange: given('exchange'),
    key: given('key'),
    body: given('body'),
    missed: given('missed', USUALLY_MISSED),
    properties: hasProperties ? properties : undefined,
  };
}
