import { expect } from 'vitest';
import { incarnation, type NodeId, type QueueId } from '../../../src/lib/ids.ts';
import { NEWEST_VERSION, VERSIONS } from '../../../src/lib/versions.ts';
import { writeCommand, writeContinue } from '../../../src/queue/commands/command-table.ts';
import type { ShardEffects } from '../../../src/queue/commands/effects.ts';
import type { StepShares } from '../../../src/queue/commands/limits.ts';
import { compareEffects, compareState } from '../../simulation/shards/model/compare.ts';
import { messagesIn } from '../../simulation/shards/model/model-losses.ts';
import type { ModelListener } from '../../simulation/shards/model/model-state.ts';
import { ShardModel } from '../../simulation/shards/model/shard-model.ts';
import { checkInvariants } from './invariants.ts';
import { type BatchStep, HISTORY_SLOTS, nodeOf, Slots, type Step, writeOf } from './shard-actions.ts';
import { enqueue, newMachine, ShardDriver, type Write } from './shard-driver.ts';
import { pendingNameRemovals } from './shard-views.ts';

const NOBODY_LISTENS: ModelListener = {
  entered: () => {},
  passedOver: () => {},
  handedOut: () => {},
  returned: () => {},
  letGo: () => {},
  departed: () => {},
  executed: () => {},
  queueDeleted: () => {},
  deadLetterDelivered: () => {},
};

/** Runs steps on a driver; after each one everything that can be asked is what a naive model says. */
export class ShardRunner {
  readonly driver: ShardDriver;
  readonly model: ShardModel;
  readonly #slots = new Slots();
  readonly #lastBatch = new Map<NodeId, Uint8Array>();
  /** A batch of an incarnation that was fenced, on its way since then. */
  readonly #lateBatch = new Map<NodeId, Uint8Array>();
  /** Live bytes by entry, as the journal counts them. */
  readonly #live = new Map<number, number>();
  /** Ids of queues that are deleted. */
  readonly #deleted = new Set<QueueId>();
  #bodies = 0;

  constructor(shares?: StepShares, version = NEWEST_VERSION) {
    this.driver = new ShardDriver(shares);
    this.driver.machine = newMachine(shares, version);
    const fail = (message: string): never => {
      throw new Error(message);
    };
    this.model = new ShardModel(NOBODY_LISTENS, fail, shares, version);
  }

  run(step: Step): void {
    const { driver } = this;
    if (step.do === 'restore') {
      driver.restore();
      this.#checkState();
      return;
    }
    const effects = this.#apply(step);
    const expected = this.model.follow(driver.index, driver.log.get(driver.index)!, effects);
    expect(compareEffects(expected, effects)).toBeUndefined();
    this.#account(effects);
    this.#checkState();
    for (let slot = 0; slot < HISTORY_SLOTS; slot++) {
      const id = this.#slots.id(slot);
      if (this.model.tombstones.has(id)) this.#deleted.add(id);
    }
  }

  #apply(step: Exclude<Step, { do: 'restore' }>): ShardEffects {
    const { driver } = this;
    switch (step.do) {
      case 'entry':
        return driver.apply(...step.batches.map(batch => this.#batch(batch)));
      case 'continue':
        return driver.lead(writeContinue);
      case 'cut-histories':
        return driver.lead(out =>
          writeCommand(out, { kind: 'cut-histories', through: Math.max(0, driver.index - step.back) }),
        );
      case 'drop-records': {
        const { version, timeMs } = driver.machine;
        const cut = { queue: this.#slots.id(step.slot), areResults: step.areResults, throughMs: timeMs - step.backMs };
        return driver.lead(
          version < VERSIONS.v74 ? writeContinue : out => writeCommand(out, { kind: step.do, ...cut }),
        );
      }
      case 'drop-lost': {
        const isLost = (number: number): boolean => number % step.every === 0;
        const drops = [...this.model.queues].map(([queue, found]): Write => {
          const positions = messagesIn(found)
            .map(({ place }) => place)
            .filter(isLost);
          const letters = [...(this.model.letters.boxes.get(queue)?.letters.keys() ?? [])].filter(isLost);
          return out => writeCommand(out, { kind: step.do, queue, positions, letters });
        });
        return driver.lead(writeContinue, ...(driver.machine.version < VERSIONS.v75 ? [] : drops));
      }
      case 'wait':
        driver.waitedMs += step.ms;
        return driver.lead(writeContinue);
      case 'configure':
        return driver.lead(writeOf(step.settings, this.#slots, 0));
      case 'letters-done':
      case 'letters-aside': {
        const boxes = [...driver.machine.deadLetterBoxes()];
        const box = boxes[this.#bodies % Math.max(boxes.length, 1)];
        if (box === undefined) return driver.lead(writeContinue);
        const numbers = step.numbers.map(number => Math.max(1, box.lastNumber - number));
        return driver.lead(out => {
          if (step.do === 'letters-done')
            writeCommand(out, { kind: 'letters-done', queue: box.queue, how: step.how, numbers });
          else writeCommand(out, { kind: 'letters-aside', queue: box.queue, cause: step.way, numbers });
        });
      }
      case 'delivered-late': {
        const queues = [...this.model.queues.values()];
        const queue = queues[this.#bodies % Math.max(queues.length, 1)];
        if (queue === undefined) return driver.lead(writeContinue);
        const held = queue.consumers.flatMap(consumer => [...consumer.held.values()]);
        const groups = [...new Set(held.flatMap(({ messageGroup }) => messageGroup ?? []))];
        const report = { queue: queue.id, byMs: step.byMs, sentMs: driver.machine.timeMs, groups };
        return driver.lead(out => writeCommand(out, { kind: 'delivered-late', ...report }));
      }
      case 'stand-still':
        driver.isBehindLate = step.isBehindLate;
        return driver.lead(writeContinue);
      case 'name-removed': {
        const [queue] = pendingNameRemovals(driver.machine);
        if (queue === undefined) return driver.lead(writeContinue);
        return driver.lead(out =>
          writeCommand(out, { kind: 'name-removed', queue: queue.id, topologyIndex: step.topologyIndex }),
        );
      }
      case 'fence': {
        const node = nodeOf(step);
        const { incarnation: ended } = driver.sender(node);
        this.#lateBatch.set(node, driver.batchAt(node, 1, [enqueue('late', this.#slots.id(0))]));
        driver.restart(node);
        // It may take a while until the shard hears of it: a fence that comes later is one of an earlier incarnation.
        return this.#bodies % 3 === 0
          ? driver.lead(writeContinue)
          : driver.lead(out => writeCommand(out, { kind: 'fence', node, incarnation: ended }));
      }
      case 'late-fence': {
        const node = nodeOf(step);
        const earlier = incarnation(driver.sender(node).incarnation - 1);
        return earlier === 0
          ? driver.lead(writeContinue)
          : driver.lead(out => writeCommand(out, { kind: 'fence', node, incarnation: earlier }));
      }
      case 'repeat':
        return driver.apply(...[...this.#lastBatch.values()].slice(0, 1 + step.node));
      case 'late':
        return driver.apply(...[...this.#lateBatch.values()].slice(0, 1 + step.node));
      case 'skip': {
        const node = nodeOf(step);
        return driver.apply(driver.batchAt(node, driver.sender(node).nextSequence + 1, [enqueue('lost')]));
      }
    }
  }

  #batch(step: BatchStep): Uint8Array {
    const { driver, model } = this;
    const node = nodeOf(step);
    const sender = driver.sender(node);
    if (step.hasSeen) sender.seenThrough = sender.nextSequence - 1;
    sender.topologyIndex += step.topology;
    const writes = step.actions.map((action, i) => {
      if (action.do === 'declare') {
        const id = this.#slots.id(action.slot);
        // Until all nodes know that the queue is deleted, one may still declare it. Then its id is never used again.
        const isKnownDeleted = this.#deleted.has(id) && !model.tombstones.has(id);
        if (isKnownDeleted || (i % 2 === 0 && model.tombstones.has(id))) this.#slots.renew(action.slot);
      }
      return writeOf(action, this.#slots, this.#bodies++);
    });
    const batch = driver.batch(node, writes);
    this.#lastBatch.set(node, batch);
    return batch;
  }

  #checkState(): void {
    const { driver, model } = this;
    checkInvariants(driver.machine);
    expect(compareState(model, driver.machine)).toBeUndefined();
    expect(this.#counted()).toEqual([...this.#live].sort(([a], [b]) => a - b));
  }

  #account(effects: ShardEffects): void {
    const { bodiesAdded, bodiesReleased } = effects;
    for (const [i, entry] of bodiesAdded.entries.entries()) this.#add(entry, bodiesAdded.bytes[i]!);
    for (const [i, entry] of bodiesReleased.entries.entries()) this.#add(entry, -bodiesReleased.bytes[i]!);
  }

  #add(entry: number, bytes: number): void {
    const sum = (this.#live.get(entry) ?? 0) + bytes;
    expect(sum).toBeGreaterThanOrEqual(0);
    if (sum === 0) this.#live.delete(entry);
    else this.#live.set(entry, sum);
  }

  #counted(): [number, number][] {
    const counted = new Map<number, number>();
    for (const { entries, accounted } of this.driver.machine.liveReferences(0, Number.MAX_SAFE_INTEGER)) {
      for (const [i, entry] of entries.entries()) counted.set(entry, (counted.get(entry) ?? 0) + accounted[i]!);
    }
    return [...counted].sort(([a], [b]) => a - b);
  }
}
