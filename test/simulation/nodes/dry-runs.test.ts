import { expect, it } from 'vitest';
import type { KeptOrder } from '../../../src/admin/messages/kept-messages.ts';
import type { SearchOrder } from '../../../src/admin/messages/search-order.ts';
import type { RedriveOrder } from '../../../src/admin/tasks/redrives.ts';
import type { QueuedMessageRow } from '../../../src/broker/operators/queued-message.ts';
import type { Result } from '../../../src/broker/port/broker.ts';
import { DEFAULT_VHOST as vhost } from '../../../src/broker/port/names.ts';
import { order } from '../../../src/broker/session/declaring/queue-orders.ts';
import { type QueuedJobState, STATE_FILTERS } from '../../../src/http-api/job-states.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import type { RedriveKind } from '../../../src/service-definitions/requests/redrive-request.ts';
import type { TaskKey } from '../../../src/service-definitions/task.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { seeds } from '../../harness/runs.ts';
import type { ShellClient } from './shell-cluster.ts';
import { bodiesIn, endOfTask } from './task-controllers.ts';
import { Scene } from './watched-scene.ts';
import { pick } from './workload/worker.ts';

/** Draws queues with jobs in all states, and filters. A dry run changes nothing, and counts what the operation then takes. */

const CASES = 15;
const DAY_MS = 86_400_000;
const OPERATIONS = ['delete', 'redrive', 'move', 'retry', 'replay'] as const;
const KINDS = ['ready', 'running', 'retried', 'delayed', 'deferred', 'published-retry', 'dead', 'orphan'] as const;
const CUSTOMERS = ['acme', 'bolt', 'cord'];
const user = 'guest';

const STATES: Readonly<Record<string, QueuedJobState>> = {
  retried: 'retrying',
  'published-retry': 'retrying',
  delayed: 'scheduled',
  deferred: 'scheduled',
  dead: 'failed',
  orphan: 'failed',
};
const bodyOf = ({ block }: QueuedMessageRow): string => Buffer.from(decodeMessageBlock(block).body).toString();
const stateOf = (row: QueuedMessageRow): QueuedJobState => STATES[bodyOf(row).split(' ')[0]!] ?? 'waiting';

class Case {
  readonly #scene: Scene;
  readonly #queue: string;
  readonly #random;
  readonly #management;
  readonly #timesMs: number[] = [];

  constructor(scene: Scene, queue: string) {
    this.#scene = scene;
    this.#queue = queue;
    this.#random = scene.shell.random;
    this.#management = scene.watched.management;
  }

  #maybe<Value>(chance: number, draw: () => Value): Value | undefined {
    return this.#random.next() < chance ? draw() : undefined;
  }

  /** Jobs that run or have failed come first, so that the worker gets them. */
  async fill(worker: ShellClient): Promise<void> {
    const [scene, random] = [this.#scene, this.#random];
    await scene.queue(this.#queue, {
      'x-delayed-retry-min': int(DAY_MS),
      'x-history-max-age': text('7D'),
      ...this.#maybe(0.4, () => ({ 'x-group-header': text('group') })),
      ...this.#maybe(0.6, () => ({ 'x-track': text('1D') })),
    });
    const kinds = Array.from({ length: random.integer(5, 40) }, () => pick(random, KINDS));
    const isTaken = (kind: string): boolean => kind === 'running' || kind === 'retried';
    for (const [i, kind] of [...kinds.filter(isTaken), ...kinds.filter(one => !isTaken(one))].entries()) {
      await this.#publish(kind, i, isTaken(kind) ? i : random.integer(0, 5));
      const got = isTaken(kind) && (await worker.get(this.#queue));
      if (kind === 'retried' && typeof got === 'object') worker.settle(got, 'return');
      await scene.shell.world.run(this.#maybe(0.2, () => 8_000) ?? 10);
    }
    if (random.next() < 0.5) await this.#pause();
    await scene.shell.world.run(3_000);
  }

  #pause() {
    return this.#scene.done(this.#management.orderQueue(vhost, this.#queue, order('pause', true)));
  }

  async #publish(kind: (typeof KINDS)[number], i: number, group: number): Promise<void> {
    const { client, shell } = this.#scene;
    const nowMs = Math.round(client.node.clock.wallMs());
    const tomorrow: FieldValue = { type: 'int64', value: BigInt(nowMs + DAY_MS) };
    const died = (queue: string) => ({ 'x-first-death-queue': text(queue), 'x-last-death-queue': text(queue) });
    const headers = table({
      customer: text(pick(this.#random, CUSTOMERS)),
      group: text(`${group}`),
      ...(kind === 'delayed' && { 'x-opt-delivery-time': tomorrow }),
      ...((kind === 'deferred' || kind === 'published-retry') && { 'x-opt-deferred-time': tomorrow }),
      ...(kind === 'dead' && died('target')),
      ...(kind === 'orphan' && died('deleted')),
    });
    const messageId = kind === 'published-retry' ? `job-${this.#random.integer(0, i)}#retry-${i + 1}` : `job-${i}`;
    const properties = encodeProperties({ headers, messageId, type: pick(this.#random, ['pay', 'mail']) });
    await shell.world.until('it may publish', () => client.connection.mayPublish);
    client.publish(this.#queue, `${kind} ${i}`, '', { headers: () => headers, properties });
    await shell.world.until('it is confirmed', () => client.unanswered === 0);
    this.#timesMs.push(nowMs);
  }

  #filter() {
    const random = this.#random;
    return {
      where: this.#maybe(0.3, () => ({ customer: pick(random, CUSTOMERS) })),
      name: this.#maybe(0.3, () => pick(random, ['pay', 'mail'])),
      text: this.#maybe(0.2, () => pick(random, ['', 'e', '1', 'retr'])),
      sinceMs: this.#maybe(0.2, () => pick(random, this.#timesMs)),
      untilMs: this.#maybe(0.3, () => pick(random, this.#timesMs) + 4_000),
    };
  }

  async #rows(): Promise<readonly QueuedMessageRow[]> {
    const request = { vhost, queue: this.#queue, from: undefined, count: 1_000, bodyBytesMax: 100 };
    const { rows } = await this.#scene.done(this.#management.messages.browse(request));
    return rows.map(row => ({ ...row, cameMs: undefined }));
  }

  async #done(started: Promise<Result<TaskKey>>): Promise<number | undefined> {
    const { shell } = this.#scene;
    const task = await this.#scene.done(started);
    await shell.world.until('the bulk operation ends', () => endOfTask(shell, task) !== undefined);
    expect(endOfTask(shell, task)!.state).toBe('done');
    return endOfTask(shell, task)!.done;
  }

  async checkQueue(kind: RedriveKind, about: string): Promise<void> {
    const [random, { redrives }] = [this.#random, this.#management];
    const before = await this.#rows();
    const search: SearchOrder = {
      key: '#',
      ...this.#filter(),
      whereAny: this.#maybe(0.2, () => ({ group: ['1', '2', '3'] })),
      also: this.#maybe(0.2, () => [{ text: pick(random, ['d', '2']) }]),
      jobState: kind === 'retry' ? undefined : this.#maybe(0.4, () => pick(random, STATE_FILTERS)),
    };
    const positions = this.#maybe(0.2, () => Array.from({ length: 6 }, () => `${random.integer(0, before.length)}`));
    const to = kind === 'move' ? 'target' : kind === 'redrive' ? this.#maybe(0.3, () => 'target') : undefined;
    const count = this.#maybe(0.3, () => random.integer(1, 6));
    const asked: RedriveOrder = {
      vhost,
      queue: this.#queue,
      user,
      to,
      count,
      ...(positions ? { positions } : { search }),
    };
    const why = `${about}: ${kind} ${JSON.stringify(asked)}`;
    const dry = await this.#scene.done(redrives.dryRun(kind, asked, undefined));
    expect([dry.next, await this.#rows()], why).toEqual([undefined, before]);
    const done = await this.#done(kind === 'move' ? redrives.move({ ...asked, to: 'target' }) : redrives[kind](asked));
    const after = new Map((await this.#rows()).map(row => [bodyOf(row), row]));
    const isTaken = (row: QueuedMessageRow): boolean =>
      kind === 'retry' ? row.restsUntilMs !== after.get(bodyOf(row))!.restsUntilMs : !after.has(bodyOf(row));
    const taken = before.filter(isTaken);
    const states = taken.map(stateOf).map((state, _, all) => [state, all.filter(one => one === state).length]);
    expect([done, taken.length, Object.fromEntries(states)], why).toEqual([dry.messages, dry.messages, dry.states]);
    if (kind === 'retry')
      expect(
        taken.map(bodyOf).filter(body => !body.startsWith('retried')),
        why,
      ).toEqual([]);
    if (kind !== 'delete' || positions !== undefined) return;
    if (search.text === '') expect([taken, dry.request.count], why).toEqual([[], 0]);
    if ((search.sinceMs ?? search.untilMs) !== undefined && search.jobState === undefined)
      expect(taken.filter(row => row.restsUntilMs !== undefined).map(bodyOf), why).toEqual([]);
  }

  async checkReplay(about: string): Promise<void> {
    const { replays } = this.#management;
    const before = await this.#rows();
    const messages: KeptOrder = this.#filter();
    const asked = { vhost, queue: this.#queue, user, to: 'target', messages, rate: undefined };
    const why = `${about}: replay ${JSON.stringify(messages)}`;
    const dry = await this.#scene.done(replays.dryRun(asked, undefined));
    expect([dry.next, await this.#rows(), await bodiesIn(this.#scene.shell, 'target')], why).toEqual([
      undefined,
      before,
      [],
    ]);
    expect(await this.#done(replays.start(asked)), why).toBe(dry.found);
  }
}

it.each(seeds(10))('a dry run changes nothing, and has the count of the real run, with seed %i', async seed => {
  const scene = await Scene.begin({ seed, nodes: 1 });
  await scene.queue('target');
  for (let i = 0; i < CASES; i++) {
    const one = new Case(scene, `source-${i}`);
    await one.fill(await scene.shell.client('node-0', 'worker'));
    const operation = OPERATIONS[i % OPERATIONS.length]!;
    const about = `seed ${seed}, case ${i}`;
    await (operation === 'replay' ? one.checkReplay(about) : one.checkQueue(operation, about));
    await scene.done(scene.client.session.purgeQueue('target'));
  }
});
