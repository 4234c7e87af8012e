import { InternalClient } from '../../broker/internal/internal-client.ts';
import { streamOrHistoryOf } from '../../broker/operators/kept-stream.ts';
import { replayedJob } from '../../broker/operators/replayed-job.ts';
import { noRoomIn, storeAgain } from '../../broker/operators/store-again.ts';
import type { HoldReason, InternalBroker } from '../../broker/port/broker.ts';
import { brokerErrorText } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { STAYS, stayTexts } from '../../http-api/dry-runs.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { mayHaveSteps, restartedProperties, STEPS_WARNING } from '../../message/restarted-tasks.ts';
import type { ReplayRequest } from '../../service-definitions/requests/replay-request.ts';
import type { TaskEnd } from '../../service-definitions/task.ts';
import type { Opened, PumpTarget, TargetListener } from '../pump/ends.ts';
import { Pump } from '../pump/pump.ts';
import { TaskRun, type TaskRunDependencies, type WantedTask } from '../task/task-run.ts';
import { BEGINNING, type ReplayCursor, ReplaySequences } from './replay-sequences.ts';
import { type KeptMessage, StreamSource } from './stream-source.ts';

/**
 * A replay removes nothing from its stream, so the stream has no record of how far it is. The target's shard has that
 * record instead (R31). A replay publishes in order, so a lost worker has published everything up to a certain message.
 *
 * 1. The producer sequence of each copy contains the task, the number of messages so far, and the offset of this
 *    message (`replay-sequences.ts`). The shard keeps only the last one of a task.
 * 2. The next worker waits until the shard has fenced the last one (R24), so that no more copies can arrive.
 * 3. It asks for the last publish of the task, and continues after it.
 *
 * If a queue may refuse messages, it gets the next message only when it has accepted the last one.
 */

export interface ReplayDependencies extends TaskRunDependencies {
  readonly broker: InternalBroker;
  /** Releases the claim, so that the next worker continues. */
  readonly giveUp: () => void;
}

const warning = (count: number, what: string): readonly string[] =>
  count === 0 ? [] : [`${count} ${count === 1 ? 'was' : 'were'} ${what}`];

/** The maximum number of messages in flight. */
const IN_FLIGHT_MAX = 1_000;

/** Publishes copies of a stream's messages to a queue, each exactly once and in their order. */
export class Replay extends TaskRun<KeptMessage> {
  readonly #deps: ReplayDependencies;
  readonly #request: ReplayRequest;
  readonly #sequences: ReplaySequences;
  /** The progress after the last published message. */
  #cursor: ReplayCursor = BEGINNING;
  #source: StreamSource | undefined;
  /** The number of messages that are older than others with their ids in the queue. */
  #outdated = 0;
  /** Whether a Celery task was replayed whose next steps may be dropped as duplicates. */
  #hasSteps = false;
  /** Offsets of messages that were refused, although later ones may have arrived. */
  readonly #refused: number[] = [];

  constructor(wanted: WantedTask, deps: ReplayDependencies) {
    super(wanted, deps);
    this.#deps = deps;
    this.#request = this.task.order.request as unknown as ReplayRequest;
    this.#sequences = new ReplaySequences(this.task.id);
    this.start();
  }

  protected override warnings(end: TaskEnd['state'] | undefined): readonly string[] {
    const { missed = 0, undecided = 0 } = this.#source ?? {};
    const { next } = this.#cursor;
    const refused = this.#refused.join(', ');
    const warnings = [
      ...warning(missed, 'deleted before the replay reached them'),
      ...warning(
        undecided,
        `left out: the queue does not remember whether ${undecided === 1 ? 'it was' : 'they were'} done`,
      ),
      ...warning(this.#outdated, 'left out: the queue has newer messages with their ids or keys'),
      ...(this.#hasSteps ? [STEPS_WARNING] : []),
    ];
    if (end === undefined || end === 'done' || next === 0) return warnings;
    return [...warnings, `the replay ended at offset ${next - 1}${refused === '' ? '' : `, without ${refused}`}`];
  }

  protected override notes(): readonly string[] {
    return stayTexts({ [STAYS.attempt]: this.#source?.attempts ?? 0 });
  }

  /** There is nothing to return, because messages stay in the stream. */
  protected override async released(): Promise<void> {}

  protected override async begin(): Promise<void> {
    const { task, gateway } = this;
    const { vhost, order } = task;
    const { from, to } = this.#request;
    const kept = streamOrHistoryOf(gateway, vhost, order.queue);
    const target = gateway.topology.queue(vhost, order.to!);
    if (!kept.ok || kept.value.id !== from) return this.end('failed', `the history of '${order.queue}' is gone`);
    if (target?.id !== to) return this.end('failed', `queue '${order.to}' is gone`);
    const { worker: last } = task;
    const { node, incarnation } = gateway.self;
    const before = last === undefined || (last.node === node && last.incarnation === incarnation) ? undefined : last;
    const { publisher } = this.#sequences;
    const known = await this.responseTo(() => this.#deps.ask('last-publish', target, { publisher, after: before }));
    if (known === undefined) return;
    if (known.last !== undefined) this.#cursor = this.#sequences.placeAfter(known.last);
    this.doneBefore = this.#cursor.done;
    if (task.isStopped) this.end('stopped');
    else if (await this.enter([])) await this.#pumpFrom(kept.value, target);
  }

  async #pumpFrom(stream: QueueRecord, target: QueueRecord): Promise<void> {
    const { clock } = this;
    const { ranges, rate, repeatsSteps: _, ...search } = this.#request;
    const window = (): number => (this.#isOneByOne(target) ? 1 : IN_FLIGHT_MAX);
    const options = { stream, name: this.task.order.queue, ranges, search, next: this.#cursor.next, rate, window };
    const { ask } = this.#deps;
    const pump = new Pump<KeptMessage>(
      {
        settleWhen: 'safe',
        prefetch: IN_FLIGHT_MAX,
        countMax: undefined,
        reconnectPauseMs: undefined,
        closesSource: 'never',
      },
      {
        clock,
        openSource: async listener => {
          this.#source = new StreamSource(options, { ask, clock, responseTo: this.responseTo }, listener);
          return succeeded(this.#source);
        },
        openTarget: listener => this.#openTarget(target, listener),
        changed: () => {},
        finished: () => this.end('done'),
      },
    );
    this.pump = pump;
    pump.start();
  }

  /**
   * Whether each message waits for the result of the previous one. If the target may refuse messages, none may overtake a refused one. If
   * groups or ids determine the partitions (R34), the last message that has arrived would otherwise not prove that the earlier ones have.
   */
  #isOneByOne(target: QueueRecord): boolean {
    const { length, groupHeader, deduplication } = this.gateway.settings.of(target);
    const isScattered = target.partCount !== undefined && (groupHeader ?? deduplication) !== undefined;
    return isScattered || length !== undefined;
  }

  async #openTarget(target: QueueRecord, listener: TargetListener): Promise<Opened<PumpTarget<KeptMessage>>> {
    let isClosed = false;
    // Reasons other than an alarm last only for moments.
    const held = (reason: HoldReason | undefined): void =>
      listener.held(reason?.kind === 'alarm' ? reason.text : undefined);
    const ended = (): void => {
      if (!isClosed) this.#deps.giveUp();
    };
    const opened = await InternalClient.open(this.#deps.broker, { vhost: target.vhost }, ended, held);
    if (!opened.ok) return failed(brokerErrorText(opened.error));
    const client = opened.value;
    held(client.hold);
    return succeeded({
      publish: (message, decided) => void this.#publish(target, message).then(decided),
      close: () => {
        isClosed = true;
        client.close();
      },
    });
  }

  /** Returns the reason if the message is not accepted now. */
  async #publish(target: QueueRecord, message: KeptMessage): Promise<string | undefined> {
    const { tag: offset, properties, expirationMs: ttlMs, body } = message;
    const { repeatsSteps } = this.#request;
    this.#hasSteps ||= !repeatsSteps && mayHaveSteps(properties, body.at(-1)!);
    const before = this.#cursor;
    this.#cursor = { ...before, next: offset + 1, done: before.done + 1 };
    const isReplayed = this.gateway.settings.historyOf(target)?.id === this.#request.from;
    const own = replayedJob(this.gateway, target, properties, [this.task.vhost, this.task.id, offset]);
    const stored = await storeAgain(this.gateway, target, {
      exchange: utf8Encode(message.exchange),
      routingKey: utf8Encode(message.routingKey),
      properties: own?.properties ?? restartedProperties(properties, this.task.id, repeatsSteps),
      body,
      ttlMs,
      producerSequence: this.#sequences.of(offset, before),
      isReplayed,
      replayOf: isReplayed ? own?.replayOf : undefined,
      again: { deliveryCount: 0, isRestart: true },
    });
    if (stored.ok && stored.value !== 'full') {
      if (stored.value === 'outdated') this.#outdated++;
      return undefined;
    }
    const why = stored.ok ? noRoomIn(target) : brokerErrorText(stored.error);
    // The message is sent again when there is room.
    if (stored.ok && this.#cursor.next === offset + 1) this.#cursor = { ...before, refusals: before.refusals + 1 };
    else {
      this.#refused.push(offset);
      void this.fail(why);
    }
    return why;
  }
}
