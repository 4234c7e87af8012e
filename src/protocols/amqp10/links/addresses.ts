import { type Fault, fault } from '../codec/errors.ts';

/** The source or target of the messages of a link. The optional fields belong to version 1 of RabbitMQ's format. */
export type Address =
  | { readonly kind: 'queue'; readonly name: string; readonly isDeclared?: boolean }
  | {
      readonly kind: 'exchange';
      readonly name: string;
      /** Undefined: the subject of each message. */
      readonly key: string | undefined;
      /** Whether a consumer gets a queue of its own with a binding. */
      readonly isBound?: true;
    };

const FORMS = "'/queues/NAME', '/exchanges/NAME' or '/exchanges/NAME/KEY', percent-encoded";

/** Reads an address in version 2 of RabbitMQ's format, or else in version 1. */
export function parseAddress(text: string): Address | Fault {
  const [start, kind, ...parts] = text.split('/');
  if (start !== '' || (kind !== 'queues' && kind !== 'exchanges')) return parseOlder(text) ?? wrongForm(text);
  const [name, key, ...others] = parts.map(decodePart);
  if (parts.length === 0 || others.length > 0 || [name, key].includes(null)) return wrongForm(text);
  if (!name) return fault('amqp:invalid-field', `the address '${text}' names no ${kind.slice(0, -1)}`);
  if (kind === 'exchanges') return { kind: 'exchange', name, key: key ?? '' };
  return key === undefined ? { kind: 'queue', name } : wrongForm(text);
}

/** Returns null if the part is not percent-encoded. */
function decodePart(text: string): string | null {
  try {
    return decodeURIComponent(text);
  } catch {
    return null;
  }
}

const OLDER = /^(?:\/(queue|amq\/queue|topic|exchange)\/)?([^/]+)(?:\/([^/]*))?$/;

/** Reads an address in version 1, in which only slashes are encoded (rabbit_routing_parser:parse_endpoint). */
function parseOlder(text: string): Address | undefined {
  if (text === '/queue') return { kind: 'exchange', name: '', key: undefined };
  const [, kind = 'queue', name, key] = OLDER.exec(text)?.map(part => part?.replaceAll('%2F', '/')) ?? [];
  if (name === undefined || (key !== undefined && kind !== 'exchange')) return undefined;
  if (kind === 'exchange') return { kind, name, key: key || undefined, isBound: true };
  if (kind === 'topic') return { kind: 'exchange', name: 'amq.topic', key: name, isBound: true };
  return { kind: 'queue', name, isDeclared: kind === 'queue' };
}

const wrongForm = (text: string): Fault =>
  fault('amqp:invalid-field', `the address '${text.slice(0, 300)}' is not ${FORMS}`);

/** Sets the exchange and the routing key of a message. */
export function aim(
  message: { exchange: string; routingKey: string; readonly subject: string },
  address: Address,
): void {
  message.exchange = address.kind === 'queue' ? '' : address.name;
  message.routingKey = address.kind === 'queue' ? address.name : (address.key ?? message.subject);
}
