import * as fc from 'fast-check';
import type { FailedAttempt } from '../../../src/message/failure-reason.ts';
import {
  LASTING,
  type NeededRelease,
  NOTES,
  type ProducerSequence,
  type PublishId,
  type StoredAgain,
  TRACKED_ID,
} from '../../../src/message/message-block.ts';
import { DeadLetterEnd, Settlement } from '../../../src/queue/commands/commands.ts';
import { NEVER_FAILED } from '../../../src/queue/commands/limits.ts';
import {
  type Deduplication,
  OVERFLOWS,
  RETRY_TYPES,
  type Retention,
} from '../../../src/queue/commands/queue-config.ts';
import type { StreamOffset } from '../../../src/queue/commands/stream-offset.ts';
import { type Action, type BatchStep, HISTORY_SLOTS, type Step } from './shard-actions.ts';

/** Dead letters of another shard are few among what is published. */
const deadLetter = fc.oneof({ weight: 4, arbitrary: fc.constant(undefined) }, fc.integer({ min: 1, max: 12 }));
/** Publishes that may come again, of three publishers. The last one does not tell what it knows. */
const producerSequence: fc.Arbitrary<ProducerSequence | undefined> = fc.oneof(
  { weight: 2, arbitrary: fc.constant(undefined) },
  fc
    .record({
      publisher: fc.constantFrom([1, 1] as const, [2, 2] as const, [3, LASTING] as const),
      number: fc.integer({ min: 1, max: 9 }),
      ahead: fc.integer({ min: 1, max: 9 }),
    })
    .map(({ publisher, number, ahead }) => {
      const settledTo = publisher[1] === LASTING ? 0 : Math.max(0, number - ahead);
      return { publisher, number, settledTo };
    }),
);
const queueSlot = fc.nat({ max: 2 });
/** Few texts, so that messages share them. */
const attempt: fc.Arbitrary<FailedAttempt | undefined> = fc.option(
  fc.record({
    worker: fc.constantFrom('', 'a', 'b'),
    reason: fc.constantFrom('', 'timeout after 30 s', 'timeout after 5 s'),
  }),
  { nil: undefined, freq: 2 },
);
/** Few commands name the history of a queue; see `Slots`. */
const slot = fc.oneof(
  { weight: 6, arbitrary: queueSlot },
  queueSlot.map(place => place + HISTORY_SLOTS),
);
const consumer = fc.nat({ max: 2 });
const creditFields = {
  prefetch: fc.constantFrom(0, 1, 3),
  through: fc.constantFrom(0, 2, 10, 1_000),
  bytesThrough: fc.constantFrom(0, 60, 100_000),
};

const priority = fc.constantFrom(undefined, undefined, 0, 1, 2, 3, 255);
/** Times to live of messages; most have none. */
const ttlMs = fc.constantFrom(undefined, undefined, undefined, 0, 2, 9);

/** Times before which a message must not be delivered; some are in the past. Shard time is a little more than the number of entries. */
const notBeforeMs = fc.oneof({ weight: 3, arbitrary: fc.constant(undefined) }, fc.integer({ min: 1, max: 60 }));

const timeMs = fc.nat({ max: 60 });
const notBeforeEachMs = fc.option(fc.array(timeMs, { minLength: 3, maxLength: 3 }), { nil: undefined, freq: 1 });

/** Few groups, so that many messages wait for others. 0: none. */
const group = fc.nat({ max: 3 });
/** Most messages are so, and take the shortest way. */
const PLAIN = {
  ttlMs: undefined,
  priority: 0,
  letter: undefined,
  producerSequence: undefined,
  notBeforeMs: undefined,
  notBeforeEachMs: undefined,
  isDeferred: false,
  ids: undefined,
  isReplayed: false,
  isMoved: false,
  isWhole: false,
  again: undefined,
  publishedMs: undefined,
  group: 0,
  isBarrier: false,
  needs: undefined,
};

const isReplayed = fc.nat({ max: 5 }).map(value => value === 5);
const isMoved = fc.nat({ max: 5 }).map(value => value === 5);
const isWhole = fc.nat({ max: 5 }).map(value => value === 5);
const again: fc.Arbitrary<StoredAgain | undefined> = fc.option(
  fc.record({
    deliveryCount: fc.constantFrom(0, 0, 1, 2, NEVER_FAILED),
    replaces: fc.option(fc.record({ queue: fc.integer({ min: 1, max: 3 }), entry: fc.integer({ min: 1, max: 20 }) }), {
      nil: undefined,
    }),
    isAboveLimit: fc.boolean(),
  }),
  { nil: undefined, freq: 1 },
);
/** Times of publishes, of which many are the same. */
const publishedMs = fc.constantFrom(undefined, 1, 2, 3);
const isBarrier = fc.nat({ max: 5 }).map(value => value === 5);

/** Few releases, so that most are needed and there. The last one is compared as text by mistake. */
const needs: fc.Arbitrary<NeededRelease | undefined> = fc.option(
  fc.record({ release: fc.constantFrom('1.9', '2', '1.10'), queue: fc.constantFrom(0, 0, 0, 1, 2) }),
  { nil: undefined, freq: 1 },
);
/** The name of a worker, with its release. A consumer without a name gets everything. */
const worker = fc.constantFrom(undefined, 'a', 'b@10.0.0.5', 'b@1.9', 'c@1.10.3', 'd@v2');

const digest = fc.tuple(fc.constant(1), fc.nat({ max: 1 }), fc.integer({ min: 1, max: 3 }));

/** Few ids, so that many come again; of two headers, and so that all tables have to be looked through. */
const ids: fc.Arbitrary<PublishId[] | undefined> = fc.option(
  fc.uniqueArray(
    fc.record({
      header: fc.constantFrom('order', 'payment', TRACKED_ID),
      digest,
    }),
    { minLength: 1, maxLength: 3, selector: ({ header }) => header },
  ),
  { nil: undefined, freq: 3 },
);

/** Where readers of streams begin; other queues do not care. */
const offsetArb: fc.Arbitrary<StreamOffset | undefined> = fc.oneof(
  fc.constantFrom(undefined, { from: 'first' as const }, { from: 'last' as const }, { from: 'next' as const }),
  fc.record({ from: fc.constant('offset' as const), offset: fc.integer({ min: -1, max: 12 }) }),
  fc.record({ from: fc.constant('time' as const), timeMs: fc.nat({ max: 40 }) }),
  fc.record({ from: fc.constant('age' as const), ageMs: fc.nat({ max: 20 }) }),
);

/** Each header has one window: a queue with a longer one could still have ids that the model has forgotten. */
const deduplication: fc.Arbitrary<Deduplication | undefined> = fc.constantFrom(
  undefined,
  { header: 'order' },
  { header: 'order', isLastKept: true },
  { header: 'order', isLastKept: true, delayMaxMs: 5 },
  { header: 'order', window: { ms: 6, idsMax: 2 } },
  { header: 'payment', window: { ms: 100, idsMax: 3 } },
);

const retentionArb: fc.Arbitrary<Retention> = fc.record({
  maxAgeMs: fc.constantFrom(undefined, undefined, 0, 4, 20),
  maxBytes: fc.constantFrom(undefined, undefined, 0, 90),
  maxMessages: fc.constantFrom(undefined, undefined, undefined, 0, 3),
});

const declareArb = fc.record({
  do: fc.constant('declare' as const),
  slot,
  autoDelete: fc.boolean(),
  singleActive: fc.boolean(),
  messageTtlMs: fc.constantFrom(undefined, undefined, 0, 1, 7),
  expiresMs: fc.constantFrom(undefined, undefined, 3, 12),
  stream: fc.option(retentionArb, { nil: undefined, freq: 2 }),
  deadLetter: fc.option(
    fc.record({
      exchange: fc.constant('letters'),
      routingKey: fc.constantFrom(undefined, 'dead'),
      atMostOnce: fc.nat({ max: 3 }).map(value => value === 3),
      declared: fc.constantFrom(undefined, 0, 5),
    }),
    { nil: undefined, freq: 2 },
  ),
  length: fc.option(
    fc.record({
      maxMessages: fc.constantFrom(undefined, 0, 1, 3),
      maxBytes: fc.constantFrom(undefined, undefined, 60),
      overflow: fc.constantFrom(...OVERFLOWS),
    }),
    { nil: undefined, freq: 2 },
  ),
  deliveryLimit: fc.constantFrom(undefined, undefined, 0, 1, 2),
  revision: fc.constantFrom(undefined, 1, 2, 3, 4, 5),
  maxPriority: fc.constantFrom(undefined, undefined, 1, 2, 255),
  defaultPriority: fc.constantFrom(undefined, 1),
  retries: fc.option(
    fc.record({
      type: fc.constantFrom(undefined, undefined, ...RETRY_TYPES),
      minMs: fc.constantFrom(undefined, 1, 2, 5),
      maxMs: fc.constantFrom(undefined, 4),
      multiplier: fc.constantFrom(undefined, 1, 3),
      jitter: fc.constantFrom(undefined, 50),
    }),
    { nil: undefined, freq: 2 },
  ),
  deduplication,
  history: fc.option(retentionArb, { nil: undefined, freq: 2 }),
  // One window: a queue that is to remember ends for longer may still have some that the model has forgotten.
  track: fc.constantFrom(undefined, { ms: 9, idsMax: 1_000 }),
  isGrouped: fc.boolean(),
  groupConcurrency: fc.constantFrom(undefined, 2, 3),
  fairTurns: fc.boolean(),
  rate: fc.option(fc.record({ perSecond: fc.constantFrom(20, 100, 500), burst: fc.constantFrom(1, 1, 3) }), {
    nil: undefined,
    freq: 1,
  }),
  groupRate: fc.constantFrom(undefined, undefined, 100, 300),
  rateMax: fc.constantFrom(undefined, undefined, 100),
  circuitBreaker: fc.constantFrom(undefined, undefined, 2, 3),
  sharedLimit: fc.constantFrom(undefined, undefined, undefined, 'bank'),
});

const barArb = fc.record({ do: fc.constant('bar' as const), consumer, isBarred: fc.boolean() });

export const actionArb: fc.Arbitrary<Action> = fc.oneof(
  {
    weight: 3,
    arbitrary: declareArb,
  },
  {
    weight: 4,
    arbitrary: fc.record({ slot: queueSlot, bytes: fc.nat({ max: 40 }) }).map(({ slot: only, bytes }) => ({
      do: 'enqueue' as const,
      slots: [only],
      bytes,
      ...PLAIN,
    })),
  },
  {
    weight: 12,
    arbitrary: fc.record({
      do: fc.constant('enqueue' as const),
      slots: fc.uniqueArray(slot, { minLength: 1, maxLength: 3 }),
      bytes: fc.nat({ max: 40 }),
      ttlMs,
      priority,
      letter: deadLetter,
      producerSequence,
      notBeforeMs,
      notBeforeEachMs,
      isDeferred: fc.boolean(),
      ids,
      isReplayed,
      isMoved,
      isWhole,
      again,
      publishedMs,
      group,
      isBarrier,
      needs,
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('consume' as const),
      slot,
      consumer,
      exclusive: fc.nat({ max: 5 }).map(value => value === 5),
      priority: fc.constantFrom(0, 0, 0, 2, -1),
      offset: offsetArb,
      worker,
      ...creditFields,
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constantFrom('credit' as const, 'grant' as const, 'drain' as const),
      consumer,
      ...creditFields,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant('withdraw' as const),
      consumer: fc.nat({ max: 5 }),
      first: fc.integer({ min: 1, max: 12 }),
      last: fc.constantFrom(0, 2, 10),
    }),
  },
  {
    weight: 8,
    arbitrary: fc.record({
      do: fc.constant('settle' as const),
      how: fc.constantFrom(...Object.values(Settlement).filter(how => how !== Settlement.lost)),
      pauseMs: fc.constantFrom(0, 1, 6),
      attempt,
      consumer: fc.nat({ max: 5 }),
      ranges: fc.array(fc.record({ first: fc.integer({ min: 1, max: 12 }), count: fc.integer({ min: 1, max: 6 }) }), {
        minLength: 1,
        maxLength: 3,
      }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constantFrom('cancel' as const, 'release' as const), consumer }) },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('get' as const),
      slot,
      consumer: fc.nat({ max: 5 }),
      autoSettle: fc.boolean(),
      position: fc.oneof({ weight: 3, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: fc.nat(9) }),
      entry: fc.oneof({ weight: 3, arbitrary: fc.constant(undefined) }, fc.integer({ min: 1, max: 20 })),
      worker,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ do: fc.constant('piece' as const), upload: fc.nat({ max: 1 }), bytes: fc.nat({ max: 20 }) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant('assemble' as const),
      upload: fc.nat({ max: 1 }),
      slots: fc.uniqueArray(slot, { minLength: 1, maxLength: 3 }),
      bytes: fc.nat({ max: 20 }),
      ttlMs,
      priority,
      letter: deadLetter,
      producerSequence,
      notBeforeMs,
      notBeforeEachMs,
      isDeferred: fc.boolean(),
      ids,
      isReplayed,
      isMoved,
      isWhole,
      again,
      publishedMs,
      group,
      isBarrier,
      needs,
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('note' as const),
      slot: queueSlot,
      consumer,
      number: fc.integer({ min: 1, max: 6 }),
      note: fc.constantFrom(...NOTES),
      bytes: fc.nat({ max: 20 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('letters-over' as const),
      through: fc.integer({ min: 1, max: 9 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constantFrom('purge' as const, 'count' as const), slot }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('pause' as const), slot, isPaused: fc.boolean() }) },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('rate' as const), slot, perSecond: fc.constantFrom(0, 40, 500) }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('permit' as const),
      slot: queueSlot,
      term: fc.constantFrom(1, 2, 2, 2),
      count: fc.integer({ min: 1, max: 5 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('status' as const), slot, id: digest, isCancelled: fc.boolean() }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('remember' as const),
      slot,
      ids: fc.array(fc.record({ digest, cameMs: fc.nat(60) }), { maxLength: 3 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc
      .record({
        slot,
        named: fc.array(fc.tuple(fc.nat(9), fc.integer({ min: 1, max: 20 })), { maxLength: 4 }),
        haveEntries: fc.boolean(),
      })
      .map(({ slot: of, named, haveEntries }) => ({
        do: 'remove' as const,
        slot: of,
        positions: named.map(([position]) => position),
        entries: haveEntries ? named.map(([, entry]) => entry) : undefined,
      })),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant('retry' as const),
      slot,
      positions: fc.array(fc.nat(5), { maxLength: 8 }),
      failures: fc.constantFrom(1, 1, 1, 2, 0),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('delete' as const), slot, ifUnused: fc.boolean(), ifEmpty: fc.boolean() }),
  },
);

const node = fc.nat({ max: 1 });

const batchArb: fc.Arbitrary<BatchStep> = fc.record({
  node,
  hasSeen: fc.boolean(),
  topology: fc.constantFrom(0, 0, 1, 3),
  actions: fc.array(actionArb, { minLength: 1, maxLength: 8 }),
});

export const stepArb: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({
      do: fc.constant('entry' as const),
      batches: fc.array(batchArb, { minLength: 1, maxLength: 3 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ do: fc.constantFrom('repeat' as const, 'skip' as const, 'late' as const), node }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constantFrom('fence' as const, 'late-fence' as const), node }) },
  {
    weight: 2,
    arbitrary: fc.record({ do: fc.constant('name-removed' as const), topologyIndex: fc.integer({ min: 1, max: 12 }) }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('continue' as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('cut-histories' as const), back: fc.nat({ max: 9 }) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('drop-records' as const),
      slot: fc.nat({ max: 2 }),
      areResults: fc.boolean(),
      backMs: fc.nat({ max: 6 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('drop-lost' as const), every: fc.integer({ min: 1, max: 3 }) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('configure' as const), settings: declareArb }) },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('letters-done' as const),
      how: fc.constantFrom(...Object.values(DeadLetterEnd)),
      numbers: fc.uniqueArray(fc.integer({ min: 1, max: 8 }), { minLength: 1, maxLength: 4 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ do: fc.constant('delivered-late' as const), byMs: fc.constantFrom(0, 5, 40) }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('stand-still' as const), isBehindLate: fc.boolean() }) },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant('letters-aside' as const),
      way: fc.constantFrom(0, 1, 255),
      numbers: fc.uniqueArray(fc.nat(8), { minLength: 1, maxLength: 6 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant('wait' as const),
      ms: fc.oneof({ weight: 9, arbitrary: fc.integer({ min: 1, max: 8 }) }, fc.constant(60_000)),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('restore' as const) }) },
);

/** One queue whose workers crash often, so that it has suspects. Other histories seldom lose a message twice. */
export const crashesArb: fc.Arbitrary<Step[]> = (() => {
  const entry = (...actions: Action[]): Step => ({
    do: 'entry',
    batches: [{ node: 0, hasSeen: true, topology: 0, actions }],
  });
  const lasting = { slot: 0, autoDelete: false, singleActive: false, expiresMs: undefined, stream: undefined };
  const settings = fc
    .tuple(declareArb, fc.constantFrom(1, 2, 4, 4, undefined), fc.nat({ max: 3 }))
    .map(([drawn, deliveryLimit, more]) => ({
      ...drawn,
      ...lasting,
      ...(more < 3 && { messageTtlMs: undefined, length: undefined, sharedLimit: undefined }),
      deliveryLimit,
    }));
  const job = fc
    .record({ group, needs })
    .map((drawn): Action => ({ do: 'enqueue', slots: [0], bytes: 1, ...PLAIN, ...drawn }));
  const restart = fc.record({ consumer, worker, prefetch: creditFields.prefetch }).map((drawn): Action[] => {
    const plain = { exclusive: false, priority: 0, through: 1_000, bytesThrough: 100_000, offset: undefined };
    return [
      { do: 'release', consumer: drawn.consumer },
      { do: 'consume', slot: 0, ...plain, ...drawn },
    ];
  });
  const step = fc.oneof(
    { weight: 8, arbitrary: restart.map(actions => entry(...actions)) },
    { weight: 3, arbitrary: barArb.map(action => entry(action)) },
    { weight: 2, arbitrary: job.map(action => entry(action)) },
    { weight: 4, arbitrary: actionArb.map(action => entry('slot' in action ? { ...action, slot: 0 } : action)) },
    { weight: 2, arbitrary: fc.constant<Step>({ do: 'restore' }) },
    { weight: 1, arbitrary: fc.constant<Step>({ do: 'wait', ms: 5_000 }) },
    { weight: 1, arbitrary: settings.map((changed): Step => ({ do: 'configure', settings: changed })) },
  );
  return fc
    .tuple(settings, fc.array(job, { minLength: 2, maxLength: 6 }), fc.array(step, { maxLength: 40, size: 'max' }))
    .map(([declared, jobs, steps]) => [entry(declared, ...jobs), ...steps]);
})();
