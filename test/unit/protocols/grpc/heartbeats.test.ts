import { expect, it } from 'vitest';
import { HEARTBEAT_MS, HEARTBEATS } from '../../../../src/grpc-wire/heartbeats.ts';
import { errorInfoOf, loginMetadata } from '../../../harness/clients/grpc-client.ts';
import { consuming, deliveries, GrpcPort, message } from '../../../harness/clients/grpc-port.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

const clock = new ManualClock();
const grpc = new GrpcPort(undefined, clock);

it('ends the streams of a client whose heartbeats have stopped, and no others', async () => {
  const metadata = loginMetadata();
  metadata.set(HEARTBEATS, '1');
  const [beating, plain] = [grpc.connect(metadata), grpc.connect()];
  for (const name of ['q', 'other']) await beating.call('declareQueue', { name });
  const [consumer, earlier] = [await consuming(beating, 'q'), await consuming(plain, 'other')];
  const publisher = beating.publish();
  publisher.send({ messages: [message('q')] });
  await consumer.until(() => deliveries(consumer).length === 1);
  await publisher.until(() => publisher.responses.length === 1);
  const streams = [consumer, publisher];
  const beat = async (isAnswered: boolean): Promise<void> => {
    if (isAnswered) for (const stream of streams) stream.send({});
    // The answer follows the heartbeats on the same connection.
    await beating.call('describeQueue', { name: 'q' });
    const counts = streams.map(({ responses }) => responses.length);
    clock.advance(HEARTBEAT_MS);
    for (const [i, one] of streams.entries())
      await one.until(() => one.responses.length > counts[i]! || one.error !== undefined);
  };
  for (let i = 0; i < 20; i++) await beat(true);
  for (let i = 0; i < 14; i++) await beat(false);
  expect(streams.map(({ error }) => error)).toEqual([undefined, undefined]);
  await beat(false);
  await beat(false);
  expect(streams.map(({ error }) => errorInfoOf(error!)?.reason)).toEqual(['NO_HEARTBEAT', 'NO_HEARTBEAT']);
  await expect.poll(() => plain.call('describeQueue', { name: 'q' })).toMatchObject({ messageCount: 1n });
  expect([earlier.error, earlier.responses.length]).toEqual([undefined, 1]);
});
