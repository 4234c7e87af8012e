import type { QueueLimit, QueueTimes } from './queue-settings.ts';

/** A queue of one of the two brokers of a move. */
export interface SideQueue {
  readonly vhost: string;
  readonly name: string;
  readonly isStream: boolean;
  /** Whether the queue is exclusive or auto-delete, so that its client declares it again. */
  readonly isOfClient: boolean;
  /** All messages, including unacknowledged ones and waiting dead letters. Undefined if the broker does not report them. */
  readonly messages: number | undefined;
  readonly bytes: number;
  readonly limit: QueueLimit | undefined;
  readonly times?: QueueTimes;
  /** The number of consumers except the bridge. Undefined if the broker does not report it. */
  readonly consumers: number | undefined;
  readonly isPublishedTo: boolean;
}

/** A connection to one of the two brokers. */
export interface SideClient {
  readonly text: string;
  /** The command that ends a shovel or a federation link. Undefined for a client. */
  readonly endedBy?: string;
}

/** One of the two brokers of a move, in either direction. */
export interface Side {
  /** The name in messages: `this cluster`, or the address. */
  readonly name: string;
  vhosts(): Promise<readonly string[]>;
  queues(): Promise<readonly SideQueue[]>;
  /** Returns the connections without those of bridges. `vhost` restricts them to one virtual host. */
  clients(vhost: string | undefined): Promise<readonly SideClient[]>;
  /** Returns the exchanges that still have delayed messages. */
  delaying(vhost: string | undefined): Promise<readonly string[]>;
}

/** Returns the key of a queue for maps. */
export const keyOf = ({ vhost, name }: { readonly vhost: string; readonly name: string }): string =>
  JSON.stringify([vhost, name]);

export const queueText = ({ vhost, name }: { readonly vhost: string; readonly name: string }): string =>
  `'${name}' in vhost '${vhost}'`;

export const queuesText = (count: number): string => `${count} ${count === 1 ? 'queue' : 'queues'}`;

const NAMED_MAX = 10;

/** Returns the first names, and the number of the others. */
export function listed(names: readonly string[]): string {
  const more = names.length - NAMED_MAX;
  return `${names.slice(0, NAMED_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** Whether a virtual host belongs to a move. `only` is undefined for a move of all. */
export const isMeant = (vhost: string, only: string | undefined): boolean => only === undefined || vhost === only;
