import { expect, it } from 'vitest';
import { checkQueueEquivalent } from '../../../../src/broker/topology/declarations.ts';
import { localManagement } from '../../../harness/broker/management.ts';
import { declareQueueIn, emptyTopology, int, queueNamed, table } from '../../../harness/broker/metadata.ts';

async function imported(given: object) {
  const { gateway, management } = localManagement();
  const result = await management.definitions.import(
    JSON.stringify({ queues: [{ name: 'q', arguments: given }] }),
    '/',
  );
  expect(result).toMatchObject({ ok: true, value: [{ outcome: 'created' }] });
  const findings = (await management.findings('/', 'ignored-argument')).map(({ text }) => text);
  return { gateway, queue: gateway.topology.queue('/', 'q')!, findings };
}

it.each([
  [{ 'x-max-retries': 3 }, 'queues have no such argument'],
  [{ 'x-max-lenght': 3 }, "queues have no such argument; did you mean 'x-max-length'?"],
  [{ 'x-Message_TTL': 3 }, "queues have no such argument; did you mean 'x-message-ttl'?"],
  [{ 'x-delivery-limit': '5' }, 'its value is invalid: "expected integer, got longstr"'],
  [{ 'x-consumer-timeout': -1 }, 'its value is invalid: {value_negative,-1}'],
  [{ 'x-consumer-timeout': 1, 'x-queue-type': 'stream' }, 'this type of queue has no consumer timeout'],
])('a queue with %o is created, and the findings say why the argument has no effect', async (given, why) => {
  const { gateway, queue, findings } = await imported(given);
  const [name] = Object.keys(given);
  expect(findings).toEqual([`argument '${name}' of queue 'q' has no effect: ${why}`]);
  expect(gateway.settings.policies.argumentsOf(queue).has(name!)).toBe(false);
});

it.each(['undefined', ''])('the type "%s" is no type', async type => {
  expect((await imported({ 'x-queue-type': type })).queue.arguments.size).toBe(0);
});

const q = { kind: 'queue', vhost: '/', name: 'q' } as const;

it.each(['x-consumer-timeout', 'x-max-retries'])('a redeclaration may have another %s, or none', name => {
  const queue = declareQueueIn(emptyTopology().topology, 'q', { arguments: table({ [name]: int(1) }) });
  for (const again of [table({ [name]: int(2) }), table({})])
    expect(checkQueueEquivalent(q, queueNamed('q', { arguments: again }), queue)).toBeUndefined();
});

it('a queue that is older than an argument can be redeclared with it', () => {
  const given = table({ 'x-max-length': int(1) });
  const older = { ...declareQueueIn(emptyTopology().topology, 'q'), ignoredArguments: given };
  expect(checkQueueEquivalent(q, queueNamed('q', { arguments: given }), older)).toBeUndefined();
});
