import { describe, expect, it } from 'vitest';
import { type Argument, hasEffect } from '../../../../src/broker/arguments/argument.ts';
import { CONSUMER_ARGUMENTS, checkConsumerArguments } from '../../../../src/broker/arguments/consumer-arguments.ts';
import { acceptedSince } from '../../../../src/broker/arguments/earlier-arguments.ts';
import { checkQueueArguments } from '../../../../src/broker/arguments/queue-argument-checks.ts';
import { QUEUE_ARGUMENTS } from '../../../../src/broker/arguments/queue-arguments.ts';
import { QueueSettings } from '../../../../src/broker/gateway/queue-settings.ts';
import { Parameters } from '../../../../src/broker/policies/parameters.ts';
import { ByteWriter } from '../../../../src/lib/bytes.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { FieldTable, FieldValue } from '../../../../src/message/field-table.ts';
import { writeQueueConfig } from '../../../../src/queue/commands/queue-config-codec.ts';
import { declareQueueIn, emptyTopology, int, table, text } from '../../../harness/broker/metadata.ts';

const q = { kind: 'queue', vhost: '/', name: 'q' } as const;
const KINDS = ['queues', 'streams'] as const;
type Kind = (typeof KINDS)[number];

/** Arguments that some others need to have an effect. */
const COMPANIONS: Readonly<Record<Kind, FieldTable>> = {
  queues: table({
    'x-dead-letter-exchange': text('x'),
    'x-max-length': int(1),
    'x-message-deduplication': { type: 'boolean', value: true },
    'x-cache-ttl': int(1),
    'x-history-max-age': text('1D'),
    'x-rate-limit': int(1),
    'x-track': text('1D'),
  }),
  streams: table({ 'x-queue-type': text('stream') }),
};

function valuesOf({ value: { form, choices, example } }: Argument): FieldValue[] {
  if (choices !== undefined) return choices.map(text);
  if (form === 'boolean') return [{ type: 'boolean', value: true }];
  return [form === 'number' ? int(2) : text(example ?? 'first')];
}

const ofKinds = (known: readonly Argument[]): (readonly [string, string, Kind, Argument])[] =>
  known.flatMap(argument =>
    KINDS.map(kind => {
      const outcome = hasEffect(argument[kind]) ? 'effective' : argument[kind];
      return [argument.name, outcome, kind, argument] as const;
    }),
  );

/** The type decides of which kind a queue is. */
const OF_KINDS = QUEUE_ARGUMENTS.filter(({ name }) => name !== 'x-queue-type');

/** Arguments that go with some others only. */
function companionsOf(kind: keyof typeof COMPANIONS, name: string): FieldTable {
  if (kind === 'queues' && /^x-(group-(?!header)|on-failure)/.test(name))
    return table({ 'x-group-header': text('account') });
  if (kind === 'queues' && name === 'x-deduplication-keep')
    return table({ 'x-message-deduplication': { type: 'boolean', value: true } });
  return kind === 'queues' && name === 'x-parts' ? new Map() : COMPANIONS[kind];
}

const CODES = { effective: undefined, ignored: undefined, refused: 'not-implemented', 'of-others': 'invalid' } as const;

describe('the table of arguments', () => {
  it.each(ofKinds(OF_KINDS))('says of %s that it is %s for %s, and so it is', (name, outcome, kind, argument) => {
    for (const value of valuesOf(argument)) {
      const code = checkQueueArguments(q, new Map([...companionsOf(kind, name), [name, value]]))?.code;
      expect(code).toBe(argument.unchecked === 'all' ? undefined : CODES[outcome as keyof typeof CODES]);
    }
  });

  it.each(ofKinds(CONSUMER_ARGUMENTS))(
    'says of %s of a consumer that it is %s for %s, and so it is',
    (name, outcome, kind, argument) => {
      for (const value of valuesOf(argument)) {
        const code = checkConsumerArguments(q, table({ [name]: value }), COMPANIONS[kind])?.code;
        expect(code).toBe(CODES[outcome as keyof typeof CODES]);
      }
    },
  );

  const settings = new QueueSettings(new Parameters({ beforeParameterChange: () => {}, beforePolicyChange: () => {} }));
  const { topology } = emptyTopology();
  let made = 0;
  const settingsOf = (received: FieldTable) => {
    const queue = declareQueueIn(topology, `q${made++}`, { durable: true, arguments: received });
    const { name: _, ...config } = settings.of(queue);
    return { config, timeoutMs: settings.consumerTimeoutMs(queue), timeHeader: settings.deliveryTimeHeader(queue) };
  };

  it('has no argument that sends a format after 15 to nodes of releases before 0.4.0', () => {
    const version = VERSIONS.v71 - 1;
    const parameters = new Parameters({ beforeParameterChange: () => {}, beforePolicyChange: () => {} });
    const during = new QueueSettings(parameters, () => version);
    const accepted = OF_KINDS.filter(argument => acceptedSince(argument) <= version);
    const formats = ofKinds(accepted)
      .filter(([, outcome]) => outcome === 'effective')
      .flatMap(([name, , kind, argument]) =>
        valuesOf(argument).map(value => {
          const received = new Map([...companionsOf(kind, name), [name, value]]);
          const out = new ByteWriter();
          writeQueueConfig(
            out,
            during.of(declareQueueIn(topology, `q${made++}`, { durable: true, arguments: received })),
          );
          return out.finish()[0]!;
        }),
      );
    expect(Math.max(...formats)).toBe(15);
  });

  // The partitions of a queue have the same settings, and group 0 has their shards.
  it.each(ofKinds(OF_KINDS).filter(([name, outcome]) => outcome === 'effective' && name !== 'x-parts'))(
    'calls %s %s for %s, and a queue with it has other settings',
    (name, _, kind, argument) => {
      const without = new Map([...companionsOf(kind, name)].filter(([other]) => other !== name));
      const plain = settingsOf(without);
      const asked = valuesOf(argument).map(value => settingsOf(new Map([...without, [name, value]])));
      expect(asked.filter(one => JSON.stringify(one) !== JSON.stringify(plain))).not.toEqual([]);
    },
  );
});
