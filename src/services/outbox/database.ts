import type { Socket } from 'node:net';
import type { Result } from '../../lib/result.ts';
import type { DatabaseAddress } from '../../service-definitions/shovel/database-address.ts';
import type { TlsOptions } from '../../service-definitions/shovel/tls-options.ts';

/** A value in a statement, and in the rows of an answer. Numbers are texts in answers, so that they keep all digits. */
export type SqlValue = string | number | null;
export type SqlRow = Readonly<Record<string, string | Uint8Array | null>>;

export interface SqlAnswer {
  readonly rows: readonly SqlRow[];
  /** The number of rows that the statement has changed or found. */
  readonly count: number;
}

/** The differences between databases in the statements for an outbox. */
export interface Dialect {
  /** A column with a time, in milliseconds since 1970; infinity is a very large number. */
  readonly msOf: (column: string) => string;
  /** The place of `id` in a list of ids, from 1. */
  readonly placeIn: (ids: string) => string;
  /** The beginning of a statement that deletes rows by their ids, and waits for no other rows. */
  readonly deleteFrom: (table: string) => string;
  /** A list of rows for `IN`, such as `(1, 2), (3, 4)`, in a form that is fast with thousands of them. */
  readonly listOf: (rows: string) => string;
  /** A text column in a form that equals only the same text. */
  readonly exact: (column: string) => string;
  /** A checksum of values of any type, from 0 to 2^32 - 1. It is stored in rows, so it must not change. */
  readonly checksumOf: (values: readonly string[]) => string;
}

export interface DatabaseListener {
  /** The connection has ended. */
  lost(reason: string): void;
  /** Rows were committed while the reader slept. */
  woken(): void;
}

/** One connection. Statements run in the order of the calls. */
export interface Database {
  readonly dialect: Dialect;
  /** The values replace the question marks. */
  query(text: string, values?: readonly SqlValue[]): Promise<SqlAnswer>;
  /** Runs statements without values in a transaction with READ COMMITTED, all in one request. Returns an answer for each. */
  transaction(statements: readonly string[]): Promise<readonly SqlAnswer[]>;
  /** Quotes a text for use in a statement. */
  quote(text: string): string;
  /** Asks the database to report new rows of the table. False: the database does not report them. */
  sleep(table: string): Promise<boolean>;
  wake(): Promise<void>;
  /** Ends the connection after the statements that are in flight. */
  close(): Promise<void>;
}

export interface LoginFailure {
  /** `no-tls`: the database does not offer TLS. `refused`: the handshake has failed, or the user may not connect in this way. */
  readonly cause: 'no-tls' | 'refused' | 'other';
  readonly reason: string;
}

/** Logs in over an open socket, or without one at the Unix-domain socket of the address. The listener hears nothing of a failed login. */
export type LogIn = (
  address: DatabaseAddress,
  link: { readonly socket: Socket | undefined; readonly tls: TlsOptions | undefined },
  listener: DatabaseListener,
) => Promise<Result<Database, LoginFailure>>;

/**
 * The database ends a statement that waits for a lock, or runs, for longer than this. A limit in the client would not do: the session of a
 * client that has given up continues to wait, beside that of the next attempt.
 */
export const LOCK_SECONDS_MAX = 10;
export const STATEMENT_SECONDS_MAX = 25;
/** The maximum time for an answer. After it, the connection counts as lost. */
export const ANSWER_MS_MAX = 30_000;

export const reasonOf = (error: unknown): string => (error instanceof Error && error.message) || String(error);
