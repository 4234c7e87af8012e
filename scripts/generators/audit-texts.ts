import { AUDIT_EVENTS, type AuditEventName } from '../../src/broker/audit/events.ts';
import { replaceTable } from './argument-texts.ts';

/** docs/reference/audit-events.md with the table of all events. Events of one kind of object share a row. */
export const withAuditTable = (page: string): string =>
  replaceTable(page, 'events', [
    ['event', 'meaning', 'further fields'],
    ...[...new Set(NAMES.map(objectOf))].map(object => {
      const names = NAMES.filter(name => objectOf(name) === object);
      const fields = new Set(names.flatMap(name => AUDIT_EVENTS[name].fields));
      return [quoted(names), names.map(name => AUDIT_EVENTS[name].about).join('; '), quoted([...fields])];
    }),
  ]);

const NAMES = Object.keys(AUDIT_EVENTS) as AuditEventName[];
const objectOf = (name: string): string => name.slice(0, name.lastIndexOf('.'));
const quoted = (words: readonly string[]): string => words.map(word => `\`${word}\``).join(', ');
