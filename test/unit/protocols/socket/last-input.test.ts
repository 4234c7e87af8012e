import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { amqpServer } from '../../../../src/protocols/amqp/amqp-server.ts';
import { LAST_INPUT_MS } from '../../../../src/protocols/socket/last-input.ts';
import { MemoryBroker } from '../../../harness/broker/memory-broker.ts';
import { expectTranscript, openConnection } from '../../../harness/clients/amqp-transcript.ts';
import { listen } from '../../../harness/clients/client-port.ts';
import { connectionSlots } from '../../../harness/clients/connection-slots.ts';
import { HELLO_BYTES, spoken } from '../../../harness/clients/raw-amqp-client.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

it('answers connection.close after the frames that wait behind a request', async () => {
  const connection = await openConnection();
  await expectTranscript(
    connection,
    `
    > 1 queue.declare queue=q
    < 1 queue.declare-ok queue=q
    > 1 basic.publish routingKey=q body=job
    > 1 basic.get queue=q
    < 1 basic.get-ok deliveryTag=1 routingKey=q body=job
    ! delay
    > 1 queue.declare queue=r
    > 1 basic.publish routingKey=r body=result
    > 1 basic.ack deliveryTag=1
    > 0 connection.close replyCode=200
    ! release
    < 1 queue.declare-ok queue=r
    < 0 connection.close-ok
    = settle 1 1-1
    * closing
    * left
    `,
  );
  expect(['q', 'r'].map(name => connection.broker.queues.get(name)!.ready.length)).toEqual([0, 1]);
});

/** A worker takes the job of the queue `jobs`. */
async function workerWithJob() {
  const broker = new MemoryBroker();
  const clock = new ManualClock();
  const warnings: string[] = [];
  const logger = { info() {}, warn: (_: object, text: string) => warnings.push(text), error() {} };
  const server = amqpServer({}, { broker, clock, logger, slots: connectionSlots() });
  const socket = connect(await listen(server), '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  let received = '';
  socket.on('data', chunk => {
    received += chunk;
  });
  const say = (...lines: readonly string[]): Promise<unknown> =>
    new Promise(resolve => socket.write(Buffer.concat(lines.map(spoken)), resolve));
  socket.write(HELLO_BYTES);
  await say('1 queue.declare queue=jobs', '1 basic.publish routingKey=jobs body=work', '1 basic.consume queue=jobs');
  while (!received.includes('work')) await once(socket, 'data');
  const ready = (queue: string): number | undefined => broker.queues.get(queue)?.ready.length;
  return { broker, clock, server, socket, warnings, say, ready };
}

const COMMITTED = [
  '1 queue.declare queue=results',
  '1 tx.select',
  '1 basic.publish routingKey=results body=done',
  '1 basic.ack deliveryTag=1',
  '1 tx.commit',
];

it.each(['close', 'end', 'reset'])('commits a transaction that is followed by a %s', async how => {
  const { server, socket, say, ready } = await workerWithJob();
  await say(...COMMITTED, ...(how === 'close' ? ['0 connection.close replyCode=200'] : []));
  if (how === 'reset') socket.resetAndDestroy();
  else socket.end();
  await expect.poll(() => server.size).toBe(0);
  expect([ready('jobs'), ready('results')]).toEqual([0, 1]);
});

it('returns the job of a worker that has gone, if its last input waits for too long', async () => {
  const { broker, clock, server, socket, warnings, say, ready } = await workerWithJob();
  broker.hold({ kind: 'alarm', text: 'low on disk' });
  await say(...COMMITTED);
  socket.resetAndDestroy();
  await expect
    .poll(() => {
      clock.advance(LAST_INPUT_MS.consumer / 3);
      return server.size;
    })
    .toBe(0);
  expect([ready('jobs'), ready('results')]).toEqual([1, 0]);
  expect(warnings).toEqual([expect.stringMatching(/its last input is dropped, .* for 30 s$/)]);
});
