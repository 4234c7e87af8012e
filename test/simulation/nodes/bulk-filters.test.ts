import { expect, it } from 'vitest';
import type { SearchOrder } from '../../../src/admin/messages/search-order.ts';
import type { QueuePosition } from '../../../src/broker/operators/queued-message.ts';
import type { Result } from '../../../src/broker/port/broker.ts';
import { DEFAULT_VHOST as vhost } from '../../../src/broker/port/names.ts';
import { fieldsIn } from '../../../src/cli/lib/request-fields.ts';
import { SEARCH_FLAGS } from '../../../src/cli/lib/search-flags.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { searchOrder } from '../../../src/protocols/http/requests/search-fields.ts';
import type { TaskKey } from '../../../src/service-definitions/task.ts';
import { keptOf, searchOf } from '../../../web/src/pages/queue/search-fields.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { type Filter, type Known, KnownMessages, type Operation } from '../../harness/operators/known-messages.ts';
import { seeds } from '../../harness/runs.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { endOfTask } from './task-controllers.ts';
import { WatchedCluster } from './watched-cluster.ts';

/**
 * Publishes messages over weeks, and runs bulk operations with random filters. A plain list knows the true times and texts. A deletion takes
 * no message that the filter does not name, the other operations skip none, and all of them count the doubtful ones.
 */

const CASES = 50;
const OPERATIONS: readonly Operation[] = ['delete', 'delete', 'move', 'redrive', 'replay'];
const user = 'guest';

class Run {
  readonly #cluster: ShellCluster;
  readonly #client: ShellClient;
  readonly #management;
  readonly #list: KnownMessages;

  constructor(cluster: ShellCluster, client: ShellClient) {
    this.#cluster = cluster;
    this.#client = client;
    this.#management = new WatchedCluster(cluster).management;
    this.#list = new KnownMessages(cluster.random.fork('messages'));
  }

  get #nowMs(): number {
    return this.#client.node.clock.wallMs();
  }

  async fill(): Promise<void> {
    const [client, { world, random }] = [this.#client, this.#cluster];
    const history = { 'x-history-max-age': text('10Y') };
    await client.declare('source', { arguments: table(history) });
    await client.declare('target');
    // More pauses than a shard keeps times, and sometimes fewer.
    for (let pauses = random.integer(100, 600); pauses > 0; pauses--) {
      client.node.clock.wallAheadMs += Math.round(6_000 * 10 ** (4 * random.next() ** 3));
      for (let count = random.integer(1, 2); count > 0; count--) {
        await world.run(random.integer(0, 9) === 0 ? random.integer(1, 2_000) : 20);
        await world.until('it may publish', () => client.connection.mayPublish);
        const { known, properties, headers } = this.#list.draw(this.#nowMs);
        client.publish('source', known.body, '', { properties, headers: () => headers });
        await world.until('it is confirmed', () => client.unanswered === 0);
        known.confirmedMs = this.#nowMs;
      }
    }
    await world.run(3_000);
  }

  async check(operation: Operation, about: string): Promise<void> {
    const filter = this.#list.filter(operation, this.#nowMs);
    const why = `${about}: ${operation} ${JSON.stringify(filter)}`;
    const taken = await (operation === 'replay' ? this.#replay(filter, why) : this.#take(operation, filter, why));
    const { all, queued } = this.#list;
    const verdicts = (operation === 'replay' ? all : [...queued]).map(known => ({
      known,
      ...this.#list.verdict(known, operation, filter),
      isTaken: taken.bodies.has(known.body),
    }));
    const wrong = verdicts.filter(({ must, may, isTaken }) => (isTaken ? !may : must));
    expect(wrong.slice(0, 3), why).toEqual([]);
    const untold = verdicts.filter(({ isNamed, isTaken }) => isNamed !== undefined && isNamed !== isTaken);
    expect(taken.told, `the doubtful messages in ${why}`).toBeGreaterThanOrEqual(untold.length);
    if (operation !== 'replay') for (const { known, isTaken } of verdicts) if (isTaken) queued.delete(known);
  }

  async #take(operation: Exclude<Operation, 'replay'>, filter: Filter, why: string) {
    const { redrives } = this.#management;
    const isCertain = operation === 'delete';
    const search = this.#typed(filter);
    const shown = await this.#found({ ...search, isCertain });
    const inPage = searchOrder(searchOf(fieldsOfPage(filter)) ?? {});
    expect(await this.#found({ ...inPage, isCertain }), `the web UI in ${why}`).toEqual(shown);
    const order = { vhost, queue: 'source', user, search };
    const notes = await this.#ended(
      isCertain ? redrives.delete(order) : redrives[operation]({ ...order, to: 'target' }),
    );
    const left = new Set(await this.#found({}));
    const gone = [...this.#list.queued].map(({ body }) => body).filter(body => !left.has(body));
    expect(gone, `the dry run of ${why}`).toEqual(shown);
    expect(await this.#emptiedTarget(), why).toEqual(isCertain ? [] : gone);
    return { bodies: new Set(gone), told: notes.reduce((sum, note) => sum + Number.parseInt(note, 10), 0) };
  }

  async #replay(filter: Filter, why: string) {
    const { kept, replays } = this.#management;
    const { sinceMs, untilMs, where, key, text, match } = this.#typed(filter);
    const messages = { sinceMs, untilMs, where, key, text, match };
    const place = { vhost, queue: 'source', from: undefined };
    const dry = await this.#answer(kept.count(place, messages));
    const inPage = await this.#answer(kept.count(place, searchOrder(keptOf(fieldsOfPage(filter)))));
    await this.#ended(replays.start({ ...place, to: 'target', user, messages, rate: undefined }));
    const bodies = await this.#emptiedTarget();
    expect([dry.found, inPage.found], `the dry runs of ${why}`).toEqual([bodies.length, bodies.length]);
    return { bodies: new Set(bodies), told: dry.inexact ?? 0 };
  }

  /** The order that the command line sends. An age starts again with each request, so it becomes its time here. */
  #typed({ sinceMs, untilMs, isAge, customer, isExact, isPart, ...texts }: Filter): SearchOrder {
    const time = (ms: number | undefined) => ms && (isAge ? `${this.#nowMs - ms}ms` : new Date(ms).toISOString());
    const flags = {
      ...texts,
      [isAge ? 'newer-than' : 'since']: time(sinceMs),
      [isAge ? 'older-than' : 'until']: time(untilMs),
      where: customer && `customer=${customer}`,
      exact: isExact ? '' : undefined,
      part: isPart ? '' : undefined,
    };
    const given = new Map(Object.entries(flags).filter((flag): flag is [string, string] => flag[1] !== undefined));
    const { olderThanMs, newerThanMs, ...order } = searchOrder(fieldsIn(SEARCH_FLAGS, given));
    const before = (ageMs: number | undefined) => ageMs && this.#nowMs - ageMs;
    return { ...order, sinceMs: before(newerThanMs) ?? order.sinceMs, untilMs: before(olderThanMs) ?? order.untilMs };
  }

  async #found(order: SearchOrder, queue = 'source'): Promise<Known['body'][]> {
    const bodies: string[] = [];
    let from: QueuePosition | undefined;
    do {
      const request = { vhost, queue, from, count: 200, bodyBytesMax: 100 };
      const page = await this.#answer(this.#management.messages.find(request, order));
      bodies.push(...page.rows.map(({ block }) => Buffer.from(decodeMessageBlock(block).body).toString()));
      from = page.next;
    } while (from !== undefined);
    return bodies;
  }

  async #emptiedTarget(): Promise<string[]> {
    const bodies = await this.#found({}, 'target');
    await this.#answer(this.#client.session.purgeQueue('target'));
    return bodies;
  }

  async #ended(started: Promise<Result<TaskKey>>): Promise<readonly string[]> {
    const task = await this.#answer(started);
    await this.#cluster.world.until('the bulk operation ends', () => endOfTask(this.#cluster, task) !== undefined);
    const end = endOfTask(this.#cluster, task)!;
    expect(end).toMatchObject({ state: 'done', remarks: [] });
    return end.notes ?? [];
  }

  async #answer<Value>(asked: Promise<Result<Value>>): Promise<Value> {
    const answer = await this.#cluster.world.answer('the answer', asked);
    if (!answer.ok) throw new Error(JSON.stringify(answer.error));
    return answer.value;
  }
}

/** The fields of the search form. Its one tick for an exact match is off for a search of parts. */
const fieldsOfPage = ({ sinceMs, untilMs, customer, isExact, isPart, text, key, reason, failure }: Filter) => ({
  ...(sinceMs && { since: String(sinceMs) }),
  ...(untilMs && { until: String(untilMs) }),
  ...(customer && { header: 'customer', value: customer }),
  ...((isExact || (!isPart && (customer ?? text))) && { exact: 'true' }),
  ...JSON.parse(JSON.stringify({ text, key, reason, failure })),
});

it.each(seeds(10))('bulk operations take the messages that their filters name, with seed %i', async seed => {
  const cluster = await ShellCluster.formed({ seed, nodes: 1 });
  const run = new Run(cluster, await cluster.client('node-0'));
  await run.fill();
  for (let i = 0; i < CASES; i++)
    await run.check(OPERATIONS[cluster.random.integer(0, OPERATIONS.length - 1)]!, `seed ${seed}, case ${i}`);
});
