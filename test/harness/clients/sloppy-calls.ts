/** Generators for each function of `warren-client`. A function or an option without one fails the type check. */
import * as otel from '@opentelemetry/api';
import type { Arbitrary } from 'fast-check';
import * as fc from 'fast-check';
import type * as Client from '../../../src/client/client.ts';

const circle: Record<string, unknown> = {};
circle.self = circle;

export const WRONG_VALUES: readonly unknown[] = [
  null,
  undefined,
  true,
  false,
  Number.NaN,
  Number.POSITIVE_INFINITY,
  -1,
  -0,
  1.5,
  2 ** 32,
  1e300,
  2n ** 64n,
  '',
  '7',
  'x'.repeat(70_000),
  'a\n\0é\ud800',
  Symbol('wrong'),
  () => 1,
  [],
  [undefined],
  {},
  Object.create(null),
  circle,
  new Map([[1, 2]]),
  new Date(Number.NaN),
  new Date(-1),
  Promise.resolve(1),
  new Error('wrong'),
  new ArrayBuffer(3),
  new Response(),
];
const wrong = fc.constantFrom(...WRONG_VALUES);

const mostly = (good: Arbitrary<unknown>): Arbitrary<unknown> => fc.oneof({ arbitrary: good, weight: 3 }, wrong);
const one = (...good: unknown[]): Arbitrary<unknown> => mostly(fc.constantFrom(...good));

/** The generators of the single options, for each generator of an object with options. */
export const FIELDS_OF_OPTIONS = new Map<Arbitrary<unknown>, Record<string, Arbitrary<unknown>>>();

/** Draws a few of the options, so that a bad one is often alone. */
function options<Options>(all: Record<keyof NonNullable<Options>, Arbitrary<unknown>>): Arbitrary<unknown> {
  const entries = Object.entries<Arbitrary<unknown>>({ ...all, unknown: wrong }).map(([name, value]) =>
    fc.tuple(fc.constant(name), value),
  );
  const drawn = fc.oneof(
    { arbitrary: fc.array(fc.oneof(...entries), { maxLength: 3 }).map(Object.fromEntries), weight: 9 },
    wrong,
  );
  FIELDS_OF_OPTIONS.set(drawn, all);
  return drawn;
}

type Functions<Of> = {
  [Name in keyof Of & string]: Of[Name] extends (...args: never[]) => unknown ? Name : never;
}[keyof Of & string];
type Calls<Of> = Record<Functions<Of>, Arbitrary<unknown>[]>;

const flag = one(true, false);
const text = one('a', 'b');
const count = one(1, 5);
const time = one(0.5, 20);
const hour = one(3_600_000.5);
const age = one('1h');
const signal = mostly(fc.boolean().map(isAborted => (isAborted ? AbortSignal.abort() : new AbortController().signal)));
const table = mostly(
  fc.dictionary(fc.constantFrom('a', 'CC', 'x-delay', ''), one(1, 'a', [1], { a: null }), { maxKeys: 2 }),
);
const listener = one(
  () => {},
  () => Promise.reject(new Error('a listener fails')),
);
const stop = options<Client.StopOptions>({ timeoutMs: time });
const wait = options<Client.WaitOptions>({ signal });

export const body = mostly(
  fc.oneof(fc.string(), fc.jsonValue({ maxDepth: 2 }), fc.uint8Array(), fc.record({ part: wrong })),
);

export const publishOptions = options<Client.PublishOptions>({
  headers: table,
  messageId: text,
  group: text,
  correlationId: text,
  replyTo: text,
  type: text,
  appId: text,
  contentType: text,
  contentEncoding: text,
  priority: count,
  timestamp: one(new Date(0)),
  delayMs: time,
  expiresAfterMs: hour,
  mandatory: flag,
  signal,
});

const COMMON = {
  retryAfterMs: time,
  retryAfterMsMax: time,
  retryMultiplier: count,
  retryJitter: count,
  track: age,
  trackMax: count,
  cacheTtlMs: hour,
  cacheSize: count,
  deduplicationHeader: text,
  maxMessages: count,
  rateLimit: count,
  rateBurst: count,
  groupRateLimit: count,
  groupConcurrency: count,
  groupTurns: one('fair'),
  onFailure: one('hold'),
  circuitBreaker: count,
  groupHeader: text,
  maxPriority: count,
};

export const connectOptions = options<Client.ConnectOptions>({
  user: one('guest'),
  password: one('guest'),
  token: one(
    () => 'token',
    () => 7,
  ),
  vhost: one('/'),
  name: text,
  release: one('1.2'),
  tls: options<Client.TlsOptions>({ ca: text, cert: text, key: text, serverName: text }),
  // A connection takes about 20 ms on a busy machine, so `time` would make its outcome a matter of chance.
  timeoutMs: one(0.5, 5_000),
  otel: one(otel),
  stackTraces: one(true, false),
  onState: listener,
  onError: listener,
});

export const CALLS = {
  warren: {
    jobs: [
      text,
      options<Client.JobsOptions>({
        ...COMMON,
        attempts: count,
        schema: wrong,
        batches: flag,
        keepDone: age,
        keepFailed: age,
        keepFailedMax: count,
      }),
    ],
    queue: [
      text,
      options<Client.QueueOptions>({
        ...COMMON,
        durable: flag,
        autoDelete: flag,
        arguments: table,
        type: one('quorum', 'stream'),
        expiresMs: hour,
        messageTtlMs: hour,
        deadLetterExchange: text,
        deadLetterRoutingKey: text,
        deadLetterStrategy: one('at-most-once'),
        maxBytes: count,
        whenFull: one('drop-head'),
        singleActiveConsumer: flag,
        deliveryLimit: count,
        retryType: one('all'),
        maxAge: age,
        consumerTimeoutMs: hour,
        messageDeduplication: flag,
        deduplicationKeep: one('last'),
        deduplicationDelayMaxMs: time,
        deliveryTimeHeader: text,
        parts: count,
        sharedLimit: text,
        releaseStart: count,
        historyMaxAge: age,
        historyMaxBytes: count,
        historyMaxMessages: count,
      }),
    ],
    exchange: [
      text,
      one('direct'),
      options<Client.ExchangeOptions>({ durable: flag, autoDelete: flag, arguments: table }),
    ],
    existingQueue: [text],
    existingExchange: [text],
    stop: [stop],
    close: [],
  } satisfies Calls<Client.Warren>,
  queue: {
    publish: [body, publishOptions],
    publishAll: [mostly(fc.array(body, { maxLength: 3 })).filter(bodies => typeof bodies !== 'string'), publishOptions],
    consume: [
      options<Client.ConsumeOptions>({
        prefetch: count,
        exclusive: flag,
        priority: count,
        consumerTimeoutMs: hour,
        from: one('first', 0),
        name: text,
      }),
    ],
    bind: [one('amq.direct'), text, table],
    unbind: [one('amq.direct'), text, table],
    count: [],
    countUnfinished: [table],
    status: [text],
    watch: [text, wait],
    result: [text, wait],
    cancel: [text],
    purge: [],
    delete: [options<Parameters<Client.Queue['delete']>[0]>({ ifUnused: flag, ifEmpty: flag })],
  } satisfies Calls<Client.Queue>,
  exchange: {
    publish: [text, body, publishOptions],
    delete: [options<Parameters<Client.Exchange['delete']>[0]>({ ifUnused: flag })],
  } satisfies Calls<Client.Exchange>,
  consumer: { next: [], stop: [stop], close: [], return: [] } satisfies Calls<Client.Consumer>,
  message: {
    ack: [options<Parameters<Client.Message['ack']>[0]>({ result: body })],
    retry: [options<Client.RetryOptions>({ afterMs: time, counts: flag, reason: wrong })],
    reject: [options<Parameters<Client.Message['reject']>[0]>({ reason: wrong })],
    saveProgress: [body, options<Parameters<Client.Message['saveProgress']>[1]>({ percent: count })],
    step: [text, mostly(body.map(result => () => result))],
    stepKey: [text],
    text: [],
    json: [],
  } satisfies Calls<Client.Message>,
  jobs: {
    publish: [
      body,
      options<Client.JobOptions>({
        id: text,
        key: text,
        keepLast: flag,
        name: text,
        attempts: count,
        retryAfterMs: time,
        retryMultiplier: count,
        delayMs: time,
        group: text,
        priority: count,
        headers: table,
        signal,
      }),
    ],
    job: [text],
    work: [
      mostly(
        fc.tuple(fc.boolean(), body).map(
          ([fails, value]) =>
            () =>
              fails ? Promise.reject(value) : value,
        ),
      ),
      options<Client.WorkOptions>({
        concurrency: count,
        timeoutMs: time,
        isPermanent: one(() => true, JSON.parse),
        onEnd: one(() => {}, JSON.parse),
      }),
    ],
    workFailed: [one(() => {}, JSON.parse), options({ concurrency: count, timeoutMs: time })],
    counts: [],
    list: [options({ state: one('waiting', 'failed', 'done'), id: text, limit: count, after: one('failed:0') })],
    purge: [options({ state: one('failed', 'scheduled') })],
    publishAll: [one([1, 2], []), one(() => ({}), JSON.parse)],
    schedules: [],
    retry: [options({ state: one('failed', 'delayed'), id: text })],
    pause: [],
    resume: [],
    schedule: [
      text,
      options<Client.ScheduleOptions>({
        id: text,
        name: text,
        cron: one('0 3 1 1 *'),
        every: age,
        zone: one('UTC'),
        missed: one('none'),
      }),
      body,
    ],
    unschedule: [text],
  } satisfies Calls<Client.Jobs>,
  job: { result: [wait], status: [], watch: [wait], batch: [], cancel: [] } satisfies Calls<Client.JobHandle>,
  worker: { stop: [stop] } satisfies Calls<Client.Worker>,
};
