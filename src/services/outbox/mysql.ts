import type { Connection, ResultSetHeader } from 'mysql2/promise';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { DatabaseAddress } from '../../service-definitions/shovel/database-address.ts';
import { tlsOptions } from '../../service-definitions/shovel/tls-options.ts';
import { dial } from '../dial/dial.ts';
import {
  ANSWER_MS_MAX,
  type Database,
  type DatabaseListener,
  type Dialect,
  LOCK_SECONDS_MAX,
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

export async function openMysql(
  { host, port, database, login, connectTimeoutMs, tls }: DatabaseAddress,
  { lost }: DatabaseListener,
): Promise<Result<Database, string>> {
  const options = tls === undefined ? succeeded(undefined) : await tlsOptions({ host, tls });
  if (!options.ok) return options;
  const { createConnection } = await import('mysql2/promise');
  const dialed = await dial({ host, port }, { timeoutMs: connectTimeoutMs }).then(succeeded, error =>
    failed(reasonOf(error)),
  );
  if (!dialed.ok) return dialed;
  const name = options.value?.servername ?? host;
  let connection: Connection | undefined;
  try {
    connection = await createConnection({
      // The library gives TLS no name for an IP address. Node.js then checks the certificate against `_host`, or else against "localhost".
      stream: Object.assign(dialed.value, { _host: name }),
      host: name,
      port,
      database,
      user: login.user,
      password: login.password,
      ...(options.value !== undefined && {
        ssl: { ...options.value, verifyIdentity: options.value.rejectUnauthorized },
      }),
      connectTimeout: connectTimeoutMs,
      charset: 'utf8mb4',
      multipleStatements: true,
      // Bodies may be binary. All other values are read as texts.
      typeCast: field => (field.name === 'body' ? field.buffer() : field.string('utf8')),
    });
    connection.on('error', error => lost(reasonOf(error)));
    connection.on('end', () => lost('the connection to the database has ended'));
    const opened = connection;
    const query: Database['query'] = async (sql, values = []) => {
      const [answer] = await opened.query({ sql, values: [...values], timeout: ANSWER_MS_MAX });
      return answerOf(answer as MysqlResult);
    };
    for (const statement of SESSION) await query(statement);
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
    dialed.value.destroy();
    if ((error as NodeJS.ErrnoException).code === NEEDS_TLS)
      return failed('this user needs TLS: add ?sslmode=require to the URI');
    return failed(reasonOf(error));
  }
}
