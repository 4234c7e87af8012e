import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { DatabaseAddress, DatabaseKind, SslMode } from '../../service-definitions/shovel/database-address.ts';
import { tlsOptions } from '../../service-definitions/shovel/tls-options.ts';
import { dial } from '../dial/dial.ts';
import { type Database, type DatabaseListener, type LogIn, reasonOf } from './database.ts';
import { logInToMysql } from './mysql.ts';
import { logInToPostgresql } from './postgresql.ts';

const LOG_IN: Readonly<Record<DatabaseKind, LogIn>> = { postgresql: logInToPostgresql, mysql: logInToMysql };

/** The connections that each mode tries, in this order (PostgreSQL's manual, "Connection Strings", `sslmode`). */
const ATTEMPTS: Readonly<Record<SslMode, readonly ('plain' | 'tls')[]>> = {
  disable: ['plain'],
  allow: ['plain', 'tls'],
  prefer: ['tls', 'plain'],
  require: ['tls'],
  'verify-ca': ['tls'],
  'verify-full': ['tls'],
};

/** Connects to a database and logs in. */
export async function openDatabase(
  address: DatabaseAddress,
  listener: DatabaseListener,
): Promise<Result<Database, string>> {
  const { kind, host, port, sslMode, connectTimeoutMs } = address;
  const tls = await tlsOptions(address);
  if (!tls.ok) return tls;
  // As in libpq, a host that begins with a slash is the directory of a Unix-domain socket, which has no TLS.
  const isLocal = kind === 'postgresql' && host.startsWith('/');
  const attempts = ATTEMPTS[isLocal ? 'disable' : sslMode];
  const reasons = new Set<string>();
  for (const attempt of attempts) {
    const dialed = isLocal
      ? succeeded(undefined)
      : await dial({ host, port }, { timeoutMs: connectTimeoutMs }).then(succeeded, failed);
    if (!dialed.ok) {
      reasons.add(reasonOf(dialed.error));
      break;
    }
    const link = { socket: dialed.value, tls: attempt === 'tls' ? tls.value : undefined };
    const opened = await LOG_IN[kind](address, link, listener);
    if (opened.ok) return opened;
    dialed.value?.destroy();
    const { cause, reason } = opened.error;
    if (cause !== 'no-tls' || attempts.length === 1) reasons.add(reason);
    // A database that is slow or busy for a moment must not get a connection without TLS, which would stay for days.
    if (cause === 'other' && attempt === 'tls') break;
  }
  return failed([...reasons].join('; '));
}
