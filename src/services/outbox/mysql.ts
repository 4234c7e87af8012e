import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Connection, ResultSetHeader } from 'mysql2/promise';
import { SystemClock } from '../../lib/clock.ts';
import { failed, succeeded } from '../../lib/result.ts';
import {
  ANSWER_MS_MAX,
  type Database,
  type Dialect,
  LOCK_SECONDS_MAX,
  type LogIn,
  type LoginFailure,
  reasonOf,
  type SqlAnswer,
  type SqlRow,
  STATEMENT_SECONDS_MAX,
} from './database.ts';

const DIALECT: Dialect = {
  msOf: column => `CAST(UNIX_TIMESTAMP(${column}) * 1000 AS SIGNED)`,
  placeIn: ids => `FIELD(id, ${ids})`,
  // Without the hint, the server scans a small table, and waits for each row that is not committed.
  deleteFrom: table => `DELETE ${table} FROM ${table} FORCE INDEX (PRIMARY)`,
  listOf: rows => rows,
  // Even `utf8mb4_bin` ignores trailing spaces.
  exact: column => `CAST(CONVERT(${column} USING utf8mb4) AS BINARY)`,
  checksumOf: values => `CRC32(CONCAT_WS(',', ${values.map(value => `IFNULL(CRC32(${value}), '')`).join(', ')}))`,
};

/**
 * READ COMMITTED, because the statements of other levels also lock gaps between rows, and inserts wait for them. With an empty mode, the
 * backslashes in quoted values have their usual meaning. The server forgets a lost reader after `wait_timeout`. Only MariaDB runs
 * the first comment, and only MySQL the second one.
 */
const SESSION = [
  'SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED',
  `SET SESSION sql_mode = '', wait_timeout = 60,
     innodb_lock_wait_timeout = ${LOCK_SECONDS_MAX}, lock_wait_timeout = ${LOCK_SECONDS_MAX}
     /*M! , max_statement_time = ${STATEMENT_SECONDS_MAX} */ /*!50708 , max_execution_time = ${STATEMENT_SECONDS_MAX * 1_000} */`,
];

type MysqlResult = ResultSetHeader | readonly SqlRow[];

const answerOf = (answer: MysqlResult): SqlAnswer =>
  'affectedRows' in answer ? { rows: [], count: answer.affectedRows } : { rows: answer, count: answer.length };

/** The error of the client if the user's password may be sent only over TLS. That is the default of MySQL 8. */
const NEEDS_TLS = 'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED';

const ENDED = 'the connection to the database has ended';
const CAUSES = new Map<string | undefined, LoginFailure['cause']>([
  ['HANDSHAKE_NO_SSL_SUPPORT', 'no-tls'],
  ['HANDSHAKE_SSL_ERROR', 'refused'],
]);

const PROTOCOL_VERSION = 10;
const CLIENT_SSL = 0x800;

/**
 * Whether the server's greeting (HandshakeV10) lacks TLS. The greeting stays in the socket. The library would end such a connection, and after
 * `max_connect_errors` of those the server blocks the host.
 */
async function lacksTls(socket: Socket, timeoutMs: number): Promise<boolean> {
  const late = (): void => void socket.destroy(new Error(`no answer within ${timeoutMs / 1_000} s`));
  await once(socket, 'readable').finally(new SystemClock().after(timeoutMs, late));
  const greeting: Buffer | null = socket.read();
  if (greeting === null) throw new Error(ENDED);
  socket.unshift(greeting);
  // The flags follow the server's version, the connection's id, eight random bytes and a filler.
  const flagsAt = greeting.indexOf(0, 5) + 14;
  const hasFlags = greeting[4] === PROTOCOL_VERSION && flagsAt >= 19 && flagsAt + 2 <= greeting.length;
  return hasFlags && (greeting.readUInt16LE(flagsAt) & CLIENT_SSL) === 0;
}

export const logInToMysql: LogIn = async (address, { socket, tls }, { lost }) => {
  const { host, port, database, login, connectTimeoutMs, sslMode } = address;
  const { createConnection } = await import('mysql2/promise');
  const name = tls?.servername ?? host;
  let connection: Connection | undefined;
  try {
    const isOptional = sslMode === 'allow' || sslMode === 'prefer';
    const ssl = tls && isOptional && (await lacksTls(socket!, connectTimeoutMs)) ? undefined : tls;
    connection = await createConnection({
      // The library gives TLS no name for an IP address. Node.js then checks the certificate against `_host`, or else against "localhost".
      stream: socket && Object.assign(socket, { _host: name }),
      host: name,
      port,
      database,
      user: login.user,
      password: login.password,
      ...(ssl && { ssl: { ...ssl, verifyIdentity: sslMode === 'verify-full' } }),
      connectTimeout: connectTimeoutMs,
      charset: 'utf8mb4',
      multipleStatements: true,
      // Bodies may be binary. All other values are read as texts.
      typeCast: field => (field.name === 'body' ? field.buffer() : field.string('utf8')),
    });
    connection.on('error', () => {});
    const opened = connection;
    const query: Database['query'] = async (sql, values = []) => {
      const [answer] = await opened.query({ sql, values: [...values], timeout: ANSWER_MS_MAX });
      return answerOf(answer as MysqlResult);
    };
    for (const statement of SESSION) await query(statement);
    connection.on('error', error => lost(reasonOf(error)));
    connection.on('end', () => lost(ENDED));
    return succeeded({
      dialect: DIALECT,
      query,
      transaction: async statements => {
        const sql = ['START TRANSACTION', ...statements, 'COMMIT'].join('; ');
        const [answers] = await opened.query({ sql, timeout: ANSWER_MS_MAX });
        return (answers as unknown as readonly MysqlResult[]).slice(1, -1).map(answerOf);
      },
      quote: text => opened.escape(text),
      sleep: async () => false,
      wake: async () => {},
      close: () => opened.end(),
    });
  } catch (error) {
    connection?.destroy();
    const { code } = error as NodeJS.ErrnoException;
    const reason =
      code === NEEDS_TLS
        ? 'this user needs TLS: enable it in the database, and do not set sslmode=disable'
        : reasonOf(error);
    return failed({ cause: CAUSES.get(code) ?? 'other', reason });
  }
};
