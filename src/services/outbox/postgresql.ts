import type { QueryResult } from 'pg';
import { failed, succeeded } from '../../lib/result.ts';
import { SLEEP_LOCK, WAKE_CHANNEL } from '../../service-definitions/shovel/outbox-schema.ts';
import {
  ANSWER_MS_MAX,
  type Database,
  type Dialect,
  LOCK_SECONDS_MAX,
  type LogIn,
  type LoginFailure,
  reasonOf,
  type SqlAnswer,
  STATEMENT_SECONDS_MAX,
} from './database.ts';

/** The type of binary columns. Values of other types stay texts. */
const BYTEA = 17;

const DIALECT: Dialect = {
  msOf: column => `CASE WHEN isfinite(${column}) THEN CAST(EXTRACT(EPOCH FROM ${column}) * 1000 AS BIGINT)
    WHEN ${column} > now() THEN ${Number.MAX_SAFE_INTEGER} WHEN ${column} < now() THEN 0 END`,
  placeIn: ids => `array_position(ARRAY[${ids}]::bigint[], id::bigint)`,
  deleteFrom: table => `DELETE FROM ${table}`,
  listOf: rows => `VALUES ${rows}`,
  exact: column => column,
  // The binary form of values does not depend on settings, and servers in FIPS mode have no md5().
  checksumOf: values =>
    `('x' || left(encode(sha256(record_send(ROW(${values.join(', ')}))), 'hex'), 8))::bit(32)::bigint`,
};

/** For one transaction, because behind a pool the session also serves other clients. */
const LIMITS = [
  `SET LOCAL lock_timeout = '${LOCK_SECONDS_MAX}s'`,
  `SET LOCAL statement_timeout = '${STATEMENT_SECONDS_MAX}s'`,
];

/** The class of SQLSTATE for a wrong password, and for a connection that `pg_hba.conf` does not allow. */
const INVALID_AUTHORIZATION = '28';

/** `sqlState` is undefined for errors of the library, which have no codes. */
function causeOf(reason: string, sqlState: string | undefined): LoginFailure['cause'] {
  if (sqlState !== undefined) return sqlState.startsWith(INVALID_AUTHORIZATION) ? 'refused' : 'other';
  if (reason === 'The server does not support SSL connections') return 'no-tls';
  return reason === 'timeout expired' ? 'other' : 'refused';
}

export const logInToPostgresql: LogIn = async (address, { socket, tls }, { lost, woken }) => {
  const { host, port, database, login, connectTimeoutMs, sslMode } = address;
  const { Client, DatabaseError, types } = await import('pg');
  const bytes = types.getTypeParser(BYTEA);
  const client = new Client({
    // The library expects to open the socket itself, and uses the host only for the certificate.
    ...(socket && {
      stream: () => Object.assign(socket, { connect: () => queueMicrotask(() => socket.emit('connect')) }),
    }),
    host: tls?.servername ?? host,
    port,
    database,
    user: login.user,
    password: login.password,
    ssl: tls ? { ...tls, ...(sslMode === 'verify-ca' && { checkServerIdentity: () => undefined }) } : false,
    connectionTimeoutMillis: connectTimeoutMs,
    query_timeout: ANSWER_MS_MAX,
    types: { getTypeParser: (type: number) => (type === BYTEA ? bytes : (text: string) => text) },
  });
  client.on('error', () => {});
  try {
    await client.connect();
  } catch (error) {
    const reason = reasonOf(error);
    return failed({ cause: causeOf(reason, error instanceof DatabaseError ? error.code : undefined), reason });
  }
  client.on('error', error => lost(reasonOf(error)));
  client.on('end', () => lost('the connection to the database has ended'));
  client.on('notification', woken);
  let last: Promise<unknown> = Promise.resolve();
  /** The statements of one request are one transaction. Future versions of `pg` refuse a request while another one runs. */
  const run = async (statements: readonly string[]): Promise<readonly SqlAnswer[]> => {
    const next = last.then(() => client.query([...LIMITS, ...statements].join('; ')));
    last = next.catch(() => {});
    const answers = (await next) as unknown as readonly QueryResult[];
    return answers.slice(LIMITS.length).map(({ rows, rowCount }) => ({ rows, count: rowCount ?? 0 }));
  };
  /** A request with several statements cannot have parameters. */
  const query: Database['query'] = async (text, values = []) => {
    const quoted = values.map(value => (value === null ? 'NULL' : client.escapeLiteral(String(value))));
    let at = 0;
    return (await run([text.replace(/\?/g, mark => quoted[at++] ?? mark)]))[0]!;
  };
  /** Whether notifications reach this connection. Undefined: not known yet. */
  let isDirect: boolean | undefined;
  let lock = '';
  /**
   * Returns false behind a pool, where each statement may run on another connection: pools invent the number of the process. Also where
   * programs may use two-phase commit, because PostgreSQL cannot prepare a transaction that notifies the reader, and for partitioned tables,
   * whose triggers have the ids of the partitions.
   */
  const listen = async (table: string): Promise<boolean> => {
    const { rows } = await query(
      `SELECT pg_backend_pid() AS process, oid AS id, relkind AS kind, current_setting('max_prepared_transactions') AS prepared
       FROM pg_class WHERE oid = CAST(? AS regclass)`,
      [table],
    );
    const { process, id, kind, prepared } = rows[0]!;
    const { processID } = client as unknown as { readonly processID: number };
    if (Number(process) !== processID || kind === 'p' || prepared !== '0') return false;
    lock = `(${SLEEP_LOCK}, ${Number(id) | 0})`;
    // If this node is lost, the server releases the lock after 30 seconds.
    await query(`SET tcp_keepalives_idle = 15; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 3`);
    await query(`LISTEN ${WAKE_CHANNEL}`);
    return true;
  };
  return succeeded({
    dialect: DIALECT,
    query,
    transaction: async statements => {
      const answers = await run(['START TRANSACTION ISOLATION LEVEL READ COMMITTED', ...statements, 'COMMIT']);
      return answers.slice(1, -1);
    },
    quote: text => client.escapeLiteral(text),
    sleep: async table => {
      isDirect ??= await listen(table);
      return isDirect && (await query(`SELECT pg_try_advisory_lock${lock} AS mine`)).rows[0]!.mine === 't';
    },
    wake: async () => void (await query(`SELECT pg_advisory_unlock${lock}`)),
    close: () => client.end(),
  });
};
