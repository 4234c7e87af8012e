import { describe, expect, it } from 'vitest';
import { parseDatabaseAddress } from '../../../../src/service-definitions/shovel/database-address.ts';
import { valueOrError } from '../../../harness/results.ts';

describe('the URI of a database', () => {
  it('has the usual port, and is shown without its login', () => {
    const address = parseDatabaseAddress('postgres://warren:s%3Acret@db.example/shop?sslmode=verify-full');
    expect(valueOrError(address)).toMatchObject({
      kind: 'postgresql',
      host: 'db.example',
      port: 5432,
      database: 'shop',
      login: { user: 'warren', password: 's:cret' },
      tls: { isVerified: true },
      shown: 'postgres://db.example/shop',
    });
    expect(valueOrError(parseDatabaseAddress('mariadb://warren@[::1]:3307/shop'))).toMatchObject({
      kind: 'mysql',
      host: '::1',
      port: 3307,
      login: { user: 'warren', password: '' },
      sslMode: 'prefer',
      tls: { isVerified: false },
    });
  });

  it.each([
    ['ssl=true', ['ssl']],
    ['sslmode=require&ssl-mode=REQUIRED&connection_timeout=5', ['ssl-mode']],
    ['cacertfile=/ca.pem', ['cacertfile']],
    ['sslmode=prefer&certfile=/c.pem&verify=yes', ['certfile', 'verify']],
    ['sslmode=verify-ca&cacertfile=/ca.pem', []],
    ['sslmode=require&cacertfile=/ca.pem', ['cacertfile']],
    ['sslmode=require&verify=verify_peer', ['verify']],
    ['sslmode=verify-full&verify=verify_none', []],
    ['sslmode=verify-full&verify=verify_peer', []],
    ['sslmode=verify-full&cacertfile=/ca.pem&certfile=/c.pem&keyfile=/k.pem', []],
  ])('names the parameters in ?%s that have no effect', (query, ignored) => {
    const address = parseDatabaseAddress(`postgresql://warren@db/shop?${query}`);
    expect(valueOrError(address)).toMatchObject({ ignored });
  });

  it.each([
    ['amqp://warren@db/shop', /must begin with postgresql:/],
    ['postgresql://db/shop', /user is missing/],
    ['postgresql://warren@/shop', /host is missing/],
    ['postgresql://warren@db', /name of the database is missing/],
    ['postgresql://warren@db:70000/shop', /out of range/],
    ['postgresql://warren@db/shop?sslmode=required', /sslmode must be one of/],
    ['postgresql://warren@db/shop?sslmode=verify-ca', /needs cacertfile=/],
    ['postgresql://%E0%A4%A@db/shop', /not encoded correctly/],
    ['postgresql://warren:s@cret@db/shop', /write @ as %40/],
    ['postgresql://warren:s/cret#@db/shop', /write @ as %40/],
  ])('%s is refused', (uri, fault) => {
    expect(parseDatabaseAddress(uri)).toEqual({ ok: false, error: expect.stringMatching(fault) });
  });
});
