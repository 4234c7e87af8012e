import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  type DatabaseAddress,
  type DatabaseKind,
  parseDatabaseAddress,
} from '../../src/service-definitions/shovel/database-address.ts';
import { openDatabase } from '../../src/services/outbox/open-database.ts';
import { Certificates } from '../harness/nodes/certificates.ts';
import { OwnDatabase } from '../harness/nodes/own-database.ts';
import { valueOrError } from '../harness/results.ts';

const [own, other] = [new Certificates(), new Certificates()];
afterAll(() => [own, other].map(one => one.remove()));

/** The cipher of the session, as the database reports it. */
const CIPHER: Readonly<Record<DatabaseKind, string>> = {
  postgresql: 'SELECT cipher AS "Value" FROM pg_stat_ssl WHERE pid = pg_backend_pid()',
  mysql: "SHOW SESSION STATUS LIKE 'Ssl_cipher'",
};
const USERS: Readonly<Record<DatabaseKind, readonly string[]>> = {
  postgresql: ['CREATE USER only_tls', 'CREATE USER only_plain'],
  mysql: ['CREATE USER only_tls REQUIRE SSL', 'GRANT SELECT ON mysql.* TO only_tls'],
};
const HBA = ['host all root all trust', 'hostssl all only_tls all trust', 'hostnossl all only_plain all trust'];

describe.each<DatabaseKind>(['postgresql', 'mysql'])('%s', kind => {
  let database: OwnDatabase;
  beforeAll(async () => {
    database = await OwnDatabase.start(kind);
    const root = await database.connect();
    for (const statement of USERS[kind]) await root.query(statement);
    await root.close();
  });
  afterAll(() => database?.stop());

  /** Returns `tls`, `plain`, or why there is no connection. */
  async function connection(query: string, user = 'root'): Promise<string> {
    const address = valueOrError(parseDatabaseAddress(`${database.uri(user)}?${query}`)) as DatabaseAddress;
    const losses: string[] = [];
    const opened = await openDatabase(address, { lost: reason => losses.push(reason), woken: () => {} });
    if (!opened.ok) return opened.error;
    const { rows } = await opened.value.query(CIPHER[kind]);
    expect(losses).toEqual([]);
    await opened.value.close();
    return rows[0]!.Value ? 'tls' : 'plain';
  }

  describe('without TLS', () => {
    it.each(['', 'sslmode=disable', 'sslmode=allow', 'sslmode=prefer'])('is reached with ?%s', async query => {
      expect(await connection(query)).toBe('plain');
    });

    if (kind === 'mysql')
      it('sees no broken handshake, for which it would block the host', async () => {
        const root = await database.connect();
        const broken = async () => (await root.query("SHOW GLOBAL STATUS LIKE 'Aborted_connects'")).rows[0]!.Value;
        const before = await broken();
        await connection('');
        expect(await broken()).toBe(before);
        await root.close();
      });

    it.each(['require', 'verify-ca', 'verify-full'])('is not reached with sslmode=%s', async mode => {
      expect(await connection(`sslmode=${mode}&cacertfile=${own.tls.authorityFile}`)).toMatch(/does not support/);
    });

    it.each(['', 'sslmode=allow'])('gives only its own reason for a refusal with ?%s', async query => {
      expect(await connection(query, 'stranger')).toMatch(/^(role "stranger" does not exist|Access denied[^;]*)$/);
    });
  });

  describe('with a certificate for db.example', () => {
    beforeAll(() => database.enableTls(own.issue({ hosts: ['db.example'] }), { 'pg_hba.conf': HBA.join('\n') }));

    it.each([
      ['', 'tls'],
      ['sslmode=disable', 'plain'],
      ['sslmode=allow', 'plain'],
      ['sslmode=prefer', 'tls'],
      ['sslmode=require', 'tls'],
    ])('has with ?%s a connection that is %s', async (query, expected) => {
      expect(await connection(query)).toBe(expected);
    });

    it('is checked for its authority with verify-ca, and also for its name with verify-full', async () => {
      const [trusted, foreign] = [own, other].map(({ tls }) => `cacertfile=${tls.authorityFile}`);
      expect(await connection(`sslmode=verify-ca&${trusted}`)).toBe('tls');
      expect(await connection(`sslmode=verify-ca&${foreign}`)).toMatch(/certificate/);
      expect(await connection(`sslmode=verify-full&${trusted}`)).toMatch(/altnames/);
      expect(await connection(`sslmode=verify-full&${trusted}&server_name_indication=db.example`)).toBe('tls');
    });

    it('is reached with the parameters without effect that stored outboxes may have', async () => {
      expect(await connection('cacertfile=/missing.pem&verify=yes')).toBe('tls');
      expect(await connection(`sslmode=require&cacertfile=${other.tls.authorityFile}`)).toBe('tls');
    });

    it('gets TLS with sslmode=allow if the user needs it', async () => {
      expect(await connection('sslmode=allow', 'only_tls')).toBe('tls');
      expect(await connection('sslmode=disable', 'only_tls')).toMatch(/pg_hba|Access denied/);
    });

    if (kind === 'postgresql')
      it('gets no TLS by default if the user may not use it', async () => {
        expect(await connection('', 'only_plain')).toBe('plain');
        expect(await connection('sslmode=require', 'only_plain')).toMatch(/pg_hba/);
      });
  });
});
