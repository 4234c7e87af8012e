import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { DatabaseKind } from '../../src/service-definitions/shovel/database-address.ts';
import { OUTBOX } from '../../src/service-definitions/shovel/outbox-schema.ts';
import type { Database } from '../../src/services/outbox/database.ts';
import { CHANGED, OutboxTable } from '../../src/services/outbox/outbox-table.ts';
import type { ClaimedRow } from '../../src/services/outbox/row.ts';
import { OwnDatabase } from '../harness/nodes/own-database.ts';
import { valueOrError } from '../harness/results.ts';

const PUBLISHER = 2 ** 48 - 5;
const MARK = 7;
const NOTHING = { wanted: [], after: { publisher: 1, number: 0 }, published: [], kept: [], mark: MARK, aside: [] };

describe.each<DatabaseKind>(['postgresql', 'mysql'])('a table in %s', kind => {
  let database: OwnDatabase;
  let shop: Database;
  let table: OutboxTable;

  beforeAll(async () => {
    database = await OwnDatabase.start(kind);
    shop = await database.createOutbox();
  });

  afterAll(async () => {
    await shop?.close();
    await database?.stop();
  });

  beforeEach(async () => {
    await shop.query(`TRUNCATE TABLE ${OUTBOX}`);
    table = new OutboxTable(shop, OUTBOX, 'token');
    await table.enter(['reader']);
  });

  /** Inserts a row, and claims it with the next number. */
  async function claim(number = 0, id = number + 1): Promise<ClaimedRow> {
    await shop.query(`INSERT INTO ${OUTBOX} (id, routing_key, body) VALUES (${id}, 'jobs', 'body ${id}')`);
    const wanted = await table.next(1, []);
    const [row] = valueOrError(await table.step({ ...NOTHING, wanted, after: { publisher: PUBLISHER, number } }));
    expect(row).toMatchObject({ publisher: PUBLISHER, number: number + 1 });
    return row as ClaimedRow;
  }

  const claimed = () => table.claimed(0, 10);

  it('leaves a row alone that has the id of an earlier one', async () => {
    await table.useChecksums(MARK);
    const earlier = await claim(0, 1);
    await shop.query(`TRUNCATE TABLE ${OUTBOX}`);
    const later = await claim(1, 1);
    await table.step({ ...NOTHING, published: [earlier], kept: [earlier], aside: [[earlier, 'too large']] });
    expect(await claimed()).toEqual([later]);
    await table.step({ ...NOTHING, kept: [later] });
    expect(await claimed()).toEqual([{ ...later, mark: MARK }]);
    expect(valueOrError(await table.step({ ...NOTHING, published: [later] }))).toEqual([]);
    expect(await claimed()).toEqual([]);
  });

  it.each([
    "exchange = 'other'",
    "routing_key = 'Jobs'",
    "exchange = 'jobs', routing_key = ''",
    "body = 'body 2'",
    "content_type = ''",
    `headers = '{"a": 1}'`,
    "message_id = 'm'",
    "group_id = 'g'",
    'deliver_at = CURRENT_TIMESTAMP',
  ])('takes a row for a new publish in the same place, and keeps it, after SET %s', async change => {
    await table.useChecksums(MARK);
    const old = await claim();
    await shop.query(`UPDATE ${OUTBOX} SET ${change}`);
    expect(await table.body(old)).toBeUndefined();
    expect(valueOrError(await table.step({ ...NOTHING, published: [old] }))).toBe(CHANGED);
    expect(valueOrError(await table.step({ ...NOTHING, kept: [old], aside: [[old, 'wrong']] }))).toBe(CHANGED);
    const [row] = await claimed();
    expect(row!.number).toBe(old.number);
    expect(row!.publisher).not.toBe(old.publisher);
    expect(valueOrError(await table.step({ ...NOTHING, published: [row!] }))).toEqual([]);
  });

  it('gives one publisher to rows whose destination is corrected alike', async () => {
    await table.useChecksums(MARK);
    for (const number of [0, 1]) await claim(number);
    await shop.query(`UPDATE ${OUTBOX} SET routing_key = 'other'`);
    const [one, other] = await claimed();
    expect(one!.publisher).toBe(other!.publisher);
  });

  it('claims as 0.4.0 does until it uses checksums, and then keeps those claims and marks', async () => {
    const stored = async () => (await shop.query(`SELECT publisher FROM ${OUTBOX} ORDER BY id`)).rows;
    const [waiting, kept] = [await claim(0), await claim(1)];
    expect(await stored()).toEqual(Array(2).fill({ publisher: String(PUBLISHER) }));
    await table.step({ ...NOTHING, kept: [kept] });
    await table.useChecksums(MARK);
    expect(await claimed()).toMatchObject([{ publisher: PUBLISHER }, { publisher: PUBLISHER, mark: MARK }]);
    // Later releases must compute the same checksum.
    expect((await stored())[0]).toEqual({
      publisher: { postgresql: '-281470401459621', mysql: '-281468164768490' }[kind],
    });
    await shop.query(`UPDATE ${OUTBOX} SET routing_key = 'other'`);
    expect(valueOrError(await table.step({ ...NOTHING, published: [waiting] }))).toBe(CHANGED);
  });

  it('passes over the rows of 10,000 groups and 10,000 destinations', async () => {
    const names = Array.from({ length: 10_000 }, (_, i) => `it's \\ ${i}?`);
    const rows = [names[5]!, null, 'other', names[7]!, 'jobs', 'other', 'jobs', null, names[9]!, 'other'];
    await shop.query(`INSERT INTO ${OUTBOX} (routing_key, group_id, body) VALUES ${Array(5).fill("(?, ?, '')")}`, rows);
    const without = names.flatMap(name => [undefined, name].map(group => ({ group, exchange: '', routingKey: name })));
    const found = await table.next(10, without);
    expect(found.flatMap(({ routingKey, group }) => [routingKey, group ?? null])).toEqual(rows.slice(4));
  });

  it('does not pass over names that differ from blocked ones in a trailing space', async () => {
    const rows = ['jobs', 'acme ', 'jobs ', null, 'jobs', 'äcme', 'jobs', 'acme', 'jobs', null];
    await shop.query(`INSERT INTO ${OUTBOX} (routing_key, group_id, body) VALUES ${Array(5).fill("(?, ?, '')")}`, rows);
    const without = ['acme', 'äcme', undefined].map(group => ({ group, exchange: '', routingKey: 'jobs' }));
    const found = await table.next(10, without);
    expect(found.flatMap(({ routingKey, group }) => [routingKey, group ?? null])).toEqual(rows.slice(0, 4));
  });

  it('does not wait for rows that are not committed', async () => {
    const slow = await open();
    await slow.query('START TRANSACTION');
    await slow.query(`INSERT INTO ${OUTBOX} (id, routing_key, body) VALUES (3, 'jobs', '')`);
    await table.useChecksums(MARK);
    const published: ClaimedRow[] = [];
    for (const number of [0, 1, 3, 4, 5, 6, 7, 8]) published.push(await claim(number));
    expect(valueOrError(await table.step({ ...NOTHING, kept: published }))).toEqual([]);
    const next = new OutboxTable(shop, `${kind === 'mysql' ? 'mysql' : 'public'}.${OUTBOX}`, 'token');
    await next.useChecksums(MARK + 1);
    expect(valueOrError(await next.step({ ...NOTHING, published }))).toEqual([]);
  });

  it('ends the wait for a locked row, and for a locked table, in the database', { timeout: 60_000 }, async () => {
    await shop.query(`INSERT INTO ${OUTBOX} (routing_key, body) VALUES ('jobs', '')`);
    await shop.query(
      'CREATE TABLE other (id INTEGER, exchange TEXT, routing_key TEXT, group_id TEXT, publish_no INTEGER, error TEXT)',
    );
    const [person, admin, first, second] = [await open(), await open(), await open(), await open()];
    await person.query('START TRANSACTION');
    await person.query(`UPDATE ${OUTBOX} SET body = 'changed'`);
    await admin.query('START TRANSACTION');
    await admin.query(kind === 'mysql' ? 'LOCK TABLES other WRITE' : 'LOCK TABLE other');
    const step = new OutboxTable(first, OUTBOX, 'token').step({ ...NOTHING, wanted: await table.next(1, []) });
    const search = new OutboxTable(second, 'other', 'token').next(1, []);
    await Promise.all([step, search].map(waiting => expect(waiting).rejects.toThrow(/lock (wait )?timeout/i)));
  });

  async function open(): Promise<Database> {
    const connection = await database.connect();
    onTestFinished(() => connection.close());
    return connection;
  }
});
