import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  DEATHS_MAX,
  type DeadLetter,
  type Death,
  type DeathReason,
  deadLetterOf,
  isCycle,
  PROPERTIES_BYTES_MAX,
  withPastDeaths,
} from '../../../src/message/death-headers.ts';
import { withBlindKeys } from '../../../src/message/delay-header.ts';
import type { FieldTable, FieldValue } from '../../../src/message/field-table.ts';
import { type BasicProperties, decodeProperties, encodeProperties } from '../../../src/message/properties.ts';
import { propertiesArb, tableArb } from '../../harness/clients/amqp-arbitraries.ts';
import { shownFields } from '../../harness/clients/raw-amqp-client.ts';

/** Text is a string, a number int32, a bigint int64, an object a table; anything else is given with its type. */
type Sample = string | number | bigint | FieldValue | readonly Sample[] | { readonly [name: string]: Sample };

function field(sample: Sample): FieldValue {
  if (typeof sample === 'string') return { type: 'string', value: sample };
  if (typeof sample === 'number') return { type: 'int32', value: sample };
  if (typeof sample === 'bigint') return { type: 'int64', value: sample };
  if (Array.isArray(sample)) return { type: 'array', value: sample.map(field) };
  if ('type' in sample) return sample as FieldValue;
  return { type: 'table', value: table(sample as { readonly [name: string]: Sample }) };
}

const table = (samples: { readonly [name: string]: Sample }): FieldTable =>
  new Map(Object.entries(samples).map(([name, sample]) => [name, field(sample)]));

/** A queue in which the message dies, the exchange that it then goes to, and the queue's `x-dead-letter-routing-key`. */
type Stop = readonly [queue: string, reason: DeathReason, exchange: string, key?: string | undefined];

/** Published to the default exchange, or to another one, and then from stop to stop, always at second 7. */
function afterDeaths(published: BasicProperties, stops: readonly Stop[], exchange = '', routingKey = 'q1') {
  let at: DeadLetter & { readonly exchange: string } = {
    properties: encodeProperties(published),
    headers: published.headers ?? new Map(),
    routingKey,
    moreRoutingKeys: [],
    exchange,
  };
  for (const [queue, reason, deadLetterExchange, deadLetterRoutingKey] of stops) {
    const death: Death = { ...at, queue, reason, timeMs: 7_999, deadLetterExchange, deadLetterRoutingKey };
    at = { ...deadLetterOf(at.properties, death), exchange: deadLetterExchange };
  }
  return { ...at, properties: decodeProperties(at.properties)! };
}

/** What RabbitMQ 3.10 does not write yet. */
function withoutLastDeath({ headers, ...properties }: BasicProperties): BasicProperties {
  return { headers: new Map([...headers!].filter(([name]) => !name.startsWith('x-last-death-'))), ...properties };
}

/** The queues of `x-death`. */
function deathsOf({ headers }: BasicProperties): unknown[] {
  const deaths = headers?.get('x-death');
  if (deaths?.type !== 'array') return [];
  return deaths.value.map(entry => {
    const queue = entry.type === 'table' ? entry.value.get('queue') : undefined;
    return queue?.type === 'string' ? queue.value : undefined;
  });
}

/** A list of deaths as RabbitMQ writes them, damaged in any way; or anything else. */
const deathsArb = fc
  .array(fc.tuple(tableArb, fc.subarray(['queue', 'reason', 'count']), fc.constantFrom('q1', 'w')))
  .chain(entries => {
    const tables = entries.map(([rubbish, names, queue]): FieldValue => {
      const sound = table({ queue, reason: 'expired', count: 3n });
      return { type: 'table', value: new Map([...rubbish, ...[...sound].filter(([name]) => names.includes(name))]) };
    });
    return tableArb.chain(rubbish =>
      fc.constantFrom<FieldValue>(field([...tables, ...rubbish.values()]), ...rubbish.values()),
    );
  });

const rejected: readonly Stop[] = [['q1', 'rejected', 'x1']];
const expired: readonly Stop[] = [['q1', 'expired', 'x1']];
const FIRST = 'x-first-death-exchange:string(),x-first-death-queue:string(q1),x-first-death-reason';
const NEW =
  'count:int64(1),reason:string(rejected),queue:string(q1),time:timestamp(7),exchange:string(),routing-keys:array([string(q1)])';
const NEW_BEFORE_OTHERS =
  'count:int64(1),exchange:string(),queue:string(q1),reason:string(rejected),routing-keys:array([string(q1)]),time:timestamp(7)';

/** Properties of dead letters as RabbitMQ 3.10.8 delivered them, from classic and quorum queues alike. */
const RECORDED: readonly (readonly [string, BasicProperties, readonly Stop[], string])[] = [
  ['without headers', {}, rejected, `headers={x-death:array([table({${NEW}})]),${FIRST}:string(rejected)}`],
  [
    'with other properties',
    {
      headers: table({ z: 1, a: 'b', 'x-first-death-queue': 'other', 'x-d': 1 }),
      expiration: '60000',
      deliveryMode: 2,
      messageId: 'id',
      timestamp: 5n,
    },
    rejected,
    `headers={a:string(b),x-d:int32(1),x-death:array([table({${NEW},original-expiration:string(60000)})]),${FIRST}:string(rejected),z:int32(1)} deliveryMode=2 messageId=id timestamp=5`,
  ],
  [
    'expired',
    { expiration: '1' },
    expired,
    `headers={x-death:array([table({${NEW.replace('rejected', 'expired')},original-expiration:string(1)})]),${FIRST}:string(expired)}`,
  ],
  [
    'over its delivery limit',
    { headers: table({ a: 1 }), expiration: '60000' },
    [['q1', 'delivery_limit', 'x1']],
    `headers={a:int32(1),x-death:array([table({${NEW.replace('rejected', 'delivery_limit')},original-expiration:string(60000)})]),${FIRST}:string(delivery_limit)}`,
  ],
  [
    'rejected and sent back by a wait queue, three times',
    {},
    [1, 2, 3].flatMap((): Stop[] => [
      ['q1', 'rejected', 'x1'],
      ['q2', 'expired', 'x2'],
    ]),
    `headers={x-death:array([table({count:int64(3),exchange:string(x1),queue:string(q2),reason:string(expired),routing-keys:array([string(q1)]),time:timestamp(7)}),table({count:int64(3),exchange:string(),queue:string(q1),reason:string(rejected),routing-keys:array([string(q1)]),time:timestamp(7)})]),${FIRST}:string(rejected)}`,
  ],
  [
    'with CC',
    { headers: table({ CC: ['cc', 5, 'cc2'], n: 1 }) },
    rejected,
    `headers={CC:array([string(cc),int32(5),string(cc2)]),n:int32(1),x-death:array([table({${NEW.replace('string(q1)])', 'string(q1),string(cc),string(cc2)])')}})]),${FIRST}:string(rejected)}`,
  ],
  [
    'with CC, from a queue with x-dead-letter-routing-key',
    { headers: table({ CC: ['cc', 5, 'cc2'], n: 1 }) },
    [['q1', 'rejected', 'x1', 'dl']],
    `headers={n:int32(1),x-death:array([table({${NEW.replace('string(q1)])', 'string(q1),string(cc),string(cc2)])')}})]),${FIRST}:string(rejected)}`,
  ],
];

/** The same for what clients published with an `x-death` of their own, or of the message that they had received. */
const PUBLISHED_AGAIN: readonly (readonly [string, Sample, string])[] = [
  [
    'by amqplib, which makes the count an int8',
    [
      {
        count: { type: 'int8', value: 3 },
        reason: 'rejected',
        queue: 'q1',
        time: { type: 'timestamp', value: 6n },
        exchange: 'e',
        'routing-keys': ['r'],
      },
    ],
    'table({count:int64(4),exchange:string(e),queue:string(q1),reason:string(rejected),routing-keys:array([string(r)]),time:timestamp(6)})',
  ],
  [
    'after another death',
    [
      { count: 3, reason: 'expired', queue: 'w' },
      { reason: 'rejected', queue: 'q1', count: 4, extra: 'x' },
    ],
    'table({count:int64(5),extra:string(x),queue:string(q1),reason:string(rejected)}),table({count:int32(3),reason:string(expired),queue:string(w)})',
  ],
  [
    'for another reason',
    [{ count: 3n, reason: 'expired', queue: 'q1' }],
    `table({${NEW_BEFORE_OTHERS}}),table({count:int64(3),reason:string(expired),queue:string(q1)})`,
  ],
  [
    'without a count',
    [{ reason: 'rejected', queue: 'q1' }],
    'table({count:int64(1),queue:string(q1),reason:string(rejected)})',
  ],
  [
    'with two counts: the first one holds',
    [
      { reason: 'rejected', queue: 'q1', count: 2 },
      { reason: 'rejected', queue: 'q1', count: 9 },
    ],
    'table({count:int64(3),queue:string(q1),reason:string(rejected)})',
  ],
  ['with an empty list', [], `table({${NEW_BEFORE_OTHERS}})`],
  ['with a text', 'x', `table({${NEW}})`],
  ['with a table', { a: 1 }, `table({${NEW}})`],
  ['with nothing', { type: 'void' }, `table({${NEW}})`],
];

describe('a dead letter', () => {
  it.each(RECORDED)('has the properties that RabbitMQ gives it: %s', (_name, published, stops, recorded) => {
    expect(shownFields(withoutLastDeath(afterDeaths(published, stops).properties))).toBe(recorded);
  });

  it.each(PUBLISHED_AGAIN)('is counted on when a client publishes it again: %s', (_name, deaths, recorded) => {
    const { headers } = withoutLastDeath(afterDeaths({ headers: table({ 'x-death': deaths }) }, rejected).properties);
    expect(shownFields({ headers })).toBe(`headers={x-death:array([${recorded}])}`);
  });

  it('remembers where it came from, and what it was published with there', () => {
    const published = { headers: table({ CC: ['c1', 'c2'] }), expiration: '5000' };
    const stops: readonly Stop[] = [
      ['q1', 'expired', 'x1'],
      ['q2', 'expired', 'x2', 'k2'],
    ];
    const { properties, routingKey } = afterDeaths(published, stops, 'top', 'first');
    expect(routingKey).toBe('k2');
    const keys = 'routing-keys:array([string(first),string(c1),string(c2)])';
    expect(shownFields(withoutLastDeath(properties))).toBe(
      `headers={x-death:array([table({count:int64(1),exchange:string(x1),queue:string(q2),reason:string(expired),${keys},time:timestamp(7)}),table({count:int64(1),reason:string(expired),queue:string(q1),time:timestamp(7),exchange:string(top),${keys},original-expiration:string(5000)})]),x-first-death-exchange:string(top),x-first-death-queue:string(q1),x-first-death-reason:string(expired)}`,
    );
  });

  it('tells its first and its last death, as RabbitMQ 4 does', () => {
    const stops: readonly Stop[] = [
      ['q1', 'expired', 'x1'],
      ['q2', 'maxlen', 'x2'],
      ['q3', 'rejected', 'x3'],
    ];
    const { headers } = afterDeaths({}, stops).properties;
    expect(shownFields({ headers: new Map([...headers!].filter(([name]) => name !== 'x-death')) })).toBe(
      'headers={x-first-death-exchange:string(),x-first-death-queue:string(q1),x-first-death-reason:string(expired),x-last-death-exchange:string(x2),x-last-death-queue:string(q3),x-last-death-reason:string(rejected)}',
    );
  });

  it('goes by its own key and those of CC, or by the one that its queue gives it', () => {
    const published = { headers: table({ CC: ['cc', 5, 'cc2'] }) };
    expect(afterDeaths(published, rejected)).toMatchObject({ routingKey: 'q1', moreRoutingKeys: ['cc', 'cc2'] });
    const rerouted = afterDeaths(published, [['q1', 'rejected', 'x1', 'dl']]);
    expect(rerouted).toMatchObject({ routingKey: 'dl', moreRoutingKeys: [] });
  });

  it.each([undefined, Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 7)])(
    'goes by the keys of BCC, too, until a queue gives it another key (sections: %s)',
    sections => {
      const stored = encodeProperties({ headers: table({ CC: ['cc'] }), ...(sections && { sections }) });
      const published = decodeProperties(withBlindKeys(stored, ['cc', 'blind', 'ü']))!;
      const twice = afterDeaths(published, [...rejected, ['q2', 'rejected', 'x2']]);
      expect(twice).toMatchObject({ moreRoutingKeys: ['cc', 'blind', 'ü'] });
      expect(shownFields({ headers: twice.properties.headers })).not.toContain('blind');
      const rerouted = afterDeaths(published, [
        ['q1', 'rejected', 'x1', 'dl'],
        ['q2', 'rejected', 'x2'],
      ]);
      expect(rerouted).toMatchObject({ routingKey: 'dl', moreRoutingKeys: [] });
      expect(rerouted.properties.sections).toEqual(sections);
    },
  );

  it('has its last death first, then the others from new to old', () => {
    const stops: readonly Stop[] = [
      ['a', 'expired', ''],
      ['b', 'expired', ''],
      ['c', 'rejected', ''],
      ['d', 'maxlen', ''],
      ['b', 'expired', ''],
    ];
    expect(deathsOf(afterDeaths({}, stops).properties)).toEqual(['b', 'd', 'c', 'a']);
  });

  it('counts deaths that are listed one by one', () => {
    const old = (queue: string) => ({ queue, reason: 'expired', exchange: 'x' });
    const deaths = [old('q1'), old('q1'), old('q2'), old('q1'), old('q3'), old('q2')];
    const { properties } = afterDeaths({ headers: table({ 'x-death': deaths }) }, [['q1', 'expired', 'x1']]);
    const entries = properties.headers?.get('x-death');
    expect(entries?.type === 'array' && entries.value.map(each => shownFields({ each }))).toEqual([
      'each=table({count:int64(4),exchange:string(x),queue:string(q1),reason:string(expired)})',
      'each=table({exchange:string(x),queue:string(q2),reason:string(expired),count:int64(2)})',
      'each=table({queue:string(q3),reason:string(expired),exchange:string(x)})',
    ]);
  });

  it('remembers its last 100 deaths', () => {
    const entry = (number: number): Sample => ({ queue: `w${number}`, reason: 'expired' });
    const deaths = Array.from({ length: 2_000 }, (_, number) => entry(number));
    const names = deathsOf(afterDeaths({ headers: table({ 'x-death': deaths }) }, rejected).properties);
    expect(names).toEqual(['q1', ...deaths.slice(0, DEATHS_MAX - 1).map((_, number) => `w${number}`)]);
  });

  it('forgets earlier deaths, and then its own, when the frame of its headers would be full', () => {
    const deaths = [{ queue: 'w', reason: 'expired', note: 'n'.repeat(2_000) }];
    const withText = (bytes: number): BasicProperties =>
      afterDeaths({ headers: table({ text: 't'.repeat(bytes), 'x-death': deaths }) }, rejected).properties;
    expect(deathsOf(withText(PROPERTIES_BYTES_MAX - 3_000))).toEqual(['q1', 'w']);
    expect(deathsOf(withText(PROPERTIES_BYTES_MAX - 2_100))).toEqual(['q1']);
    const full = { headers: table({ text: 't'.repeat(PROPERTIES_BYTES_MAX - 50) }), expiration: '5' };
    expect(afterDeaths(full, rejected).properties).toEqual({ headers: full.headers });
  });

  it('is sound whatever a client has put into its headers', async () => {
    const keyArb = fc.constantFrom(undefined, 'dl');
    const foreign = ([name]: readonly [string, FieldValue]): boolean => !/^x-(first-|last-)?death|^CC$/.test(name);
    await fc.assert(
      fc.property(propertiesArb, deathsArb, keyArb, ({ expiration: _, ...published }, deaths, key) => {
        const headers = new Map(published.headers).set('x-death', deaths);
        const deadLetter = afterDeaths({ ...published, headers }, [['q1', 'expired', 'x1', key]]);
        const properties = deadLetter.properties;
        expect(deadLetter.headers).toEqual(properties.headers);
        expect(deathsOf(properties)[0]).toBe('q1');
        expect(deathsOf(properties)).not.toContain(undefined);
        expect(isCycle(deadLetter.headers, 'q1')).toBe(true);
        expect({ ...properties, headers: new Map([...properties.headers!].filter(foreign)) }).toEqual({
          ...published,
          headers: new Map([...headers].filter(foreign)),
        });
      }),
    );
  });
});

describe('a cycle', () => {
  it.each<readonly [string, readonly (readonly [queue: string, reason: DeathReason])[], boolean]>([
    ['is none when the message has not died there', [['b', 'expired']], false],
    [
      'is a message that comes back by expiry alone',
      [
        ['b', 'expired'],
        ['a', 'expired'],
      ],
      true,
    ],
    [
      'is one that comes back because queues are full',
      [
        ['b', 'maxlen'],
        ['a', 'maxlen'],
      ],
      true,
    ],
    [
      'is none when clients have given it back too often',
      [
        ['b', 'expired'],
        ['a', 'delivery_limit'],
      ],
      false,
    ],
    [
      'is none when it was rejected there',
      [
        ['b', 'expired'],
        ['a', 'rejected'],
      ],
      false,
    ],
    [
      'is none when it was rejected since',
      [
        ['d', 'expired'],
        ['c', 'rejected'],
        ['b', 'expired'],
        ['a', 'expired'],
      ],
      false,
    ],
    [
      'is one when it was rejected only before',
      [
        ['b', 'expired'],
        ['a', 'expired'],
        ['c', 'rejected'],
      ],
      true,
    ],
  ])('%s', (_name, lastToFirst, expected) => {
    const stops = [...lastToFirst].reverse().map(([queue, reason]): Stop => [queue, reason, '']);
    expect(isCycle(afterDeaths({}, stops).headers, 'a')).toBe(expected);
  });

  it('starts again when the message is published again or moved', () => {
    const [a, b]: readonly Stop[] = [
      ['a', 'expired', ''],
      ['b', 'expired', ''],
    ];
    const deaths = [
      { count: 1, reason: 'expired', queue: 'b', also: 'x' },
      { count: 1, reason: 'expired', queue: 'a' },
    ];
    const published = { headers: withPastDeaths(table({ 'x-death': deaths })) };
    expect(published.headers).toEqual(table({ 'x-death': deaths }));
    const leadsTo = (queue: string, ...stops: readonly Stop[]) => isCycle(afterDeaths(published, stops).headers, queue);
    expect([leadsTo('a', a!), leadsTo('b', a!)]).toEqual([true, false]);
    expect([leadsTo('a', a!, b!), leadsTo('b', a!, b!)]).toEqual([true, true]);
  });

  it('is not made up from headers of another form', () => {
    expect(isCycle(undefined, 'a')).toBe(false);
    expect(isCycle(table({ 'x-death': 'a' }), 'a')).toBe(false);
    expect(isCycle(table({ 'x-death': ['x', { queue: 'a', reason: 'expired' }] }), 'a')).toBe(false);
  });
});

it.each([
  ['maxlen', false],
  ['expired', false],
  ['rejected', true],
] as const)('a retry leaves its delay to the queue only if a worker has had it: %s', (reason, isKept) => {
  const { properties } = afterDeaths({ headers: table({ warren_queue_delays: 'noon' }) }, [['q1', reason, 'dlx']]);
  expect(properties.headers!.has('warren_queue_delays')).toBe(isKept);
});
