import type { OutboxCounts } from '../../broker/operators/shovel-row.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { PublishNumber } from '../../message/publish-numbers.ts';
import { readerTableOf } from '../../service-definitions/shovel/outbox-schema.ts';
import type { Database, SqlRow, SqlValue } from './database.ts';
import type { FullLane } from './lanes.ts';
import { PUBLISHER_BITS } from './published-mark.ts';
import type { PublishedRow } from './published-rows.ts';
import type { ClaimedRow, OutboxRow } from './row.ts';

/** Another reader may take the table when the present one was silent for this time. */
export const SILENCE_SECONDS_MAX = 30;
/** The maximum number of rows in one step, and the size up to which a body is read together with its row. */
export const STEP_ROWS_MAX = 500;
const SHORT_BODY_BYTES = 4_096;
/** The maximum number of rows that are counted. */
export const COUNT_MAX = 100_000;

/** The checksum of a row covers the length of its body, and this number of characters, so that no statement reads gigabytes. */
const CHECKED_BODY_LENGTH = 65_536;

const ID_MASK = 2 ** PUBLISHER_BITS - 1;
/** The mark in the column `publisher`. A negative column has no cluster's mark. */
const MARK = `(publisher >> ${PUBLISHER_BITS})`;

/** The reasons for which a reader ends. The next one publishes the rows as they are then. */
export const REPLACED = 'another reader has taken over the table';
export const CHANGED = 'rows that waited were changed';

/** A row that can be claimed. Behind a proxy, it may come from a replica that is late, so it may be gone. */
export interface Candidate extends FullLane {
  readonly id: string;
}

/** The changes of one transaction. */
export interface OutboxStep {
  readonly wanted: readonly Candidate[];
  /** The claim before the first wanted row. */
  readonly after: PublishNumber;
  /** Rows that are published, and are deleted. */
  readonly published: readonly PublishedRow[];
  /** Rows that are published, stay for a standby, and get the mark. */
  readonly kept: readonly PublishedRow[];
  readonly mark: number;
  /** Rows that can never be published, and why. */
  readonly aside: readonly (readonly [row: ClaimedRow, reason: string])[];
}

/**
 * The statements of the only reader of an outbox.
 *
 * A changed row must be a new publish, because shards would take it for a repeat of the old one. It may be changed while no reader runs.
 * So a claim stores the publisher's id minus a checksum of the row, as a negative number, and each read adds the present checksum. A
 * changed row then has another publisher, and keeps its number, which is its place in its group.
 */
export class OutboxTable {
  readonly #database: Database;
  readonly #table: string;
  readonly #readers: string;
  readonly #token: string;
  readonly #checksum: string;
  /** The id of the publisher of a claimed row. */
  readonly #publisher: string;
  readonly #columns: string;
  #hasChecksums = false;

  /** `token` distinguishes this connection from all others. */
  constructor(database: Database, table: string, token: string) {
    this.#database = database;
    this.#table = table;
    this.#readers = readerTableOf(table);
    this.#token = token;
    const { msOf, checksumOf } = database.dialect;
    const body = ['OCTET_LENGTH(body)', `SUBSTR(body, 1, ${CHECKED_BODY_LENGTH})`];
    const content = checksumOf(['content_type', 'headers', 'message_id', 'group_id', msOf('deliver_at'), ...body]);
    // With a sum, rows whose destination is corrected alike keep a common publisher. Shards remember only 1,000 publishers.
    this.#checksum = `(${checksumOf(['exchange', 'routing_key'])} + ${content})`;
    this.#publisher = `((ABS(publisher) + CASE WHEN publisher < 0 THEN ${this.#checksum} ELSE 0 END) & ${ID_MASK})`;
    this.#columns = `id, exchange, routing_key, content_type, headers, message_id, group_id,
      ${msOf('deliver_at')} AS deliver_ms, ${msOf('created_at')} AS created_ms,
      ${this.#publisher} AS publisher, ${MARK} AS mark, publish_no,
      OCTET_LENGTH(body) AS body_bytes, CASE WHEN OCTET_LENGTH(body) <= ${SHORT_BODY_BYTES} THEN body END AS body`;
  }

  /**
   * Makes this connection the last of these readers, and returns undefined, or the reason why it cannot be the reader. An earlier connection
   * of any of them loses the table. After a failover, nodes of the former site may still run: they do not know the last reader.
   */
  async enter(readers: readonly string[]): Promise<string | undefined> {
    const { count } = await this.#database.query(
      `UPDATE ${this.#readers} SET reader = ?, token = ?, seen_at = CURRENT_TIMESTAMP
       WHERE reader IS NULL OR reader IN (${placeholders(readers.length)})
         OR seen_at < CURRENT_TIMESTAMP - INTERVAL '${SILENCE_SECONDS_MAX}' SECOND`,
      [readers.at(-1)!, this.#token, ...readers],
    );
    if (count > 0) return undefined;
    const { rows } = await this.#database.query(`SELECT reader FROM ${this.#readers}`);
    if (rows.length === 0) return `${this.#readers} has no row: INSERT INTO ${this.#readers} (id) VALUES (1)`;
    const other = textOf(rows[0]!.reader) ?? 'a shovel that is ending';
    return `${this.#table} is read by ${other}; when that reader ends, this shovel takes over within a minute`;
  }

  /** Returns whether this connection is still the reader. */
  async stay(): Promise<boolean> {
    const { count } = await this.#database.query(
      `UPDATE ${this.#readers} SET seen_at = CURRENT_TIMESTAMP WHERE token = ?`,
      [this.#token],
    );
    return count > 0;
  }

  async leave(): Promise<void> {
    await this.#database.query(`UPDATE ${this.#readers} SET reader = NULL, token = NULL WHERE token = ?`, [
      this.#token,
    ]);
  }

  /** From now on, claims have checksums. So do earlier claims, unless their rows have this mark and are not published again. */
  async useChecksums(mark: number): Promise<void> {
    if (this.#hasChecksums) return;
    this.#hasChecksums = true;
    const set = `SET publisher = ${this.#stored(`(publisher & ${ID_MASK})`)}`;
    await this.#read(`UPDATE ${this.#table} ${set} WHERE publisher > 0 AND ${MARK} <> ${mark} AND ${this.#isReader()}`);
  }

  /** The column `publisher` of a row that a publisher claims. */
  #stored(id: string | number): string {
    return this.#hasChecksums ? `-((${id} + ${ID_MASK + 1} - ${this.#checksum}) & ${ID_MASK})` : `${id}`;
  }

  /** Returns rows that were claimed with a higher number than `after`, in the order of their numbers. */
  claimed(after: number, countMax: number): Promise<readonly ClaimedRow[]> {
    return this.#claimed(` AND publish_no > ${after}`, ` LIMIT ${countMax}`);
  }

  /** Returns whether one of these rows was changed or deleted. */
  async isChanged(rows: readonly ClaimedRow[]): Promise<boolean> {
    const found = await this.#claimed(` AND id IN (${idsOf(rows)})`);
    const known = new Set(rows.map(row => JSON.stringify(row)));
    return found.length < rows.length || found.some(row => !known.has(JSON.stringify(row)));
  }

  async #claimed(condition: string, limit = ''): Promise<readonly ClaimedRow[]> {
    const where = `publish_no IS NOT NULL AND error IS NULL${condition}`;
    return (await this.#read(this.#claimsWhere(where) + limit)).map(claimedRowOf);
  }

  #claimsWhere(condition: string): string {
    return `SELECT ${this.#columns} FROM ${this.#table} WHERE ${condition} ORDER BY publish_no, id`;
  }

  /** Reads in a transaction that begins with a change. Proxies send other queries to replicas, which may be late. */
  async #read(statement: string): Promise<readonly SqlRow[]> {
    const [, { rows } = { rows: [] }] = await this.#database.transaction([this.#presence(), statement]);
    return rows;
  }

  /** The first statement of a transaction. It also keeps other readers out until the end of the transaction. */
  #presence(): string {
    return `UPDATE ${this.#readers} SET seen_at = CURRENT_TIMESTAMP WHERE token = '${this.#token}'`;
  }

  /** With `EXISTS`, MySQL makes a join of an update, which then waits for uncommitted rows that it does not change. */
  #isReader(): string {
    return `(SELECT COUNT(*) FROM ${this.#readers} WHERE token = '${this.#token}') > 0`;
  }

  /**
   * The condition for these rows, if they are unchanged. An id alone is not enough: after a table was truncated or restored, new rows get the
   * ids of rows that this reader still remembers.
   */
  #isOneOf(rows: readonly PublishedRow[]): string {
    const numbers = rows.map(({ number }) => number).join(', ');
    const publishers = [...new Set(rows.map(({ publisher }) => publisher))].join(', ');
    return `id IN (${idsOf(rows)}) AND publish_no IN (${numbers}) AND ${this.#publisher} IN (${publishers})`;
  }

  /** Returns new rows in the order of their ids, without the rows of the given lanes. */
  async next(countMax: number, without: readonly FullLane[]): Promise<readonly Candidate[]> {
    const { listOf, exact } = this.#database.dialect;
    const values: SqlValue[] = [];
    const groups = without.flatMap(({ group }) => group ?? []);
    const others = without.filter(({ group }) => group === undefined);
    let condition = 'publish_no IS NULL AND error IS NULL';
    if (groups.length > 0) {
      condition += ` AND (group_id IS NULL OR ${exact('group_id')} NOT IN (${listOf(placeholders(groups.length, '(?)'))}))`;
      values.push(...groups);
    }
    if (others.length > 0) {
      condition += ` AND (group_id IS NOT NULL OR (${exact('exchange')}, ${exact('routing_key')}) NOT IN (${listOf(placeholders(others.length, '(?, ?)'))}))`;
      values.push(...others.flatMap(({ exchange, routingKey }) => [exchange, routingKey]));
    }
    const search = `SELECT id, exchange, routing_key, group_id FROM ${this.#table} WHERE ${condition} ORDER BY id LIMIT ${countMax}`;
    return (await this.#database.query(search, values)).rows.map(candidateOf);
  }

  /** Returns the rows that it has claimed, or the reason why this connection must not continue. */
  async step({
    wanted,
    after,
    published,
    kept,
    mark,
    aside,
  }: OutboxStep): Promise<Result<readonly ClaimedRow[], string>> {
    const database = this.#database;
    const statements = [this.#presence()];
    const change = (what: string, condition: string): void => {
      statements.push(`${what} WHERE ${condition} AND ${this.#isReader()}`);
    };
    if (published.length > 0) change(database.dialect.deleteFrom(this.#table), this.#isOneOf(published));
    for (const [row, reason] of aside) {
      const set = `SET error = ${database.quote(reason)}, publisher = NULL, publish_no = NULL`;
      change(`UPDATE ${this.#table} ${set}`, this.#isOneOf([row]));
    }
    const removalsEnd = statements.length;
    if (kept.length > 0) {
      const marked = `${this.#publisher} + ${BigInt(mark) << BigInt(PUBLISHER_BITS)}`;
      change(`UPDATE ${this.#table} SET publisher = ${marked}`, `${this.#isOneOf(kept)} AND ${MARK} <> ${mark}`);
    }
    if (wanted.length > 0) {
      const ids = idsOf(wanted);
      const number = `${after.number} + ${database.dialect.placeIn(ids)}`;
      const set = `SET publisher = ${this.#stored(after.publisher)}, publish_no = ${number}`;
      change(`UPDATE ${this.#table} ${set}`, `id IN (${ids}) AND publish_no IS NULL AND error IS NULL`);
      statements.push(this.#claimsWhere(`id IN (${ids}) AND publish_no > ${after.number} AND error IS NULL`));
    }
    const answers = await database.transaction(statements);
    if (answers[0]!.count === 0) return failed(REPLACED);
    const removed = answers.slice(1, removalsEnd).reduce((sum, { count }) => sum + count, 0);
    if (removed < published.length + aside.length) return failed(CHANGED);
    return succeeded(wanted.length === 0 ? [] : answers.at(-1)!.rows.map(claimedRowOf));
  }

  /** Returns undefined if the row was changed or deleted in the meantime. */
  async body(row: ClaimedRow): Promise<Uint8Array | undefined> {
    const statement = `SELECT body FROM ${this.#table} WHERE ${this.#isOneOf([row])} AND OCTET_LENGTH(body) = ${row.bodyBytes}`;
    const { rows } = await this.#database.query(statement);
    return bytesOf((rows[0] ?? (await this.#read(statement))[0])?.body);
  }

  /**
   * `claimed`: the rows that this reader has claimed, and not published. The age of rows is measured with the clock of the database, which
   * may differ from that of this node.
   */
  async counts(nowMs: number, claimed: readonly OutboxRow[]): Promise<OutboxCounts> {
    const { msOf } = this.#database.dialect;
    const { rows } = await this.#database.query(
      `SELECT COUNT(*) - COUNT(error) AS waiting, COUNT(error) AS aside, ${msOf('CURRENT_TIMESTAMP')} AS now_ms,
         ${msOf('MIN(CASE WHEN error IS NULL THEN created_at END)')} AS first_ms
       FROM (SELECT error, created_at FROM ${this.#table} WHERE publish_no IS NULL ORDER BY id LIMIT ${COUNT_MAX}) AS first_rows`,
    );
    const { waiting, aside, now_ms, first_ms } = rows[0]!;
    const firstMs = claimed.reduce(
      (first, { createdMs }) => Math.min(first, createdMs),
      numberOf(first_ms) ?? Infinity,
    );
    return {
      waiting: Math.min(COUNT_MAX, Number(waiting) + claimed.length),
      aside: Number(aside),
      oldestMs: firstMs === Infinity ? undefined : nowMs - (Number(now_ms) - firstMs),
    };
  }
}

const placeholders = (count: number, mark = '?'): string => Array.from({ length: count }, () => mark).join(', ');

/** Ids are digits, as databases send them, so they can stand in statements. */
const idsOf = (rows: readonly Pick<OutboxRow, 'id'>[]): string => rows.map(({ id }) => id).join(', ');

type Value = SqlRow[string] | undefined;

const textOf = (value: Value): string | undefined => (typeof value === 'string' ? value : undefined);

const numberOf = (value: Value): number | undefined =>
  value === null || value === undefined ? undefined : Number(value);

/** Copies the bytes, because they are part of a larger answer of the database. */
const bytesOf = (value: Value): Uint8Array | undefined =>
  typeof value === 'string' ? utf8Encode(value) : (value && new Uint8Array(value)) || undefined;

const candidateOf = (row: SqlRow): Candidate => ({
  id: textOf(row.id)!,
  exchange: textOf(row.exchange) ?? '',
  routingKey: textOf(row.routing_key) ?? '',
  group: textOf(row.group_id),
});

const claimedRowOf = (row: SqlRow): ClaimedRow => ({
  ...rowOf(row),
  publisher: Number(row.publisher),
  number: Number(row.publish_no),
  mark: Number(row.mark),
});

function rowOf(row: SqlRow): OutboxRow {
  return {
    ...candidateOf(row),
    contentType: textOf(row.content_type),
    headers: textOf(row.headers),
    messageId: textOf(row.message_id),
    deliverMs: numberOf(row.deliver_ms),
    createdMs: Number(row.created_ms),
    bodyBytes: Number(row.body_bytes),
    body: bytesOf(row.body),
  };
}
