import { EventEmitter, once } from 'node:events';
import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { Server, ServerCredentials, type ServerDuplexStream, type sendUnaryData, status } from '@grpc/grpc-js';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Consumer } from '../../../src/client/consuming/consumer.ts';
import { JobQuestions } from '../../../src/client/job-state/job-questions.ts';
import { Link } from '../../../src/client/link/link.ts';
import type { ConsumeRequest, ConsumeResponse } from '../../../src/gen/warren/v1/broker_pb.ts';
import { grpcMethod, METHODS } from '../../../src/grpc-wire/service-methods.ts';
import { SystemClock } from '../../../src/lib/clock.ts';
import { callError, toServiceError } from '../../../src/protocols/grpc/status.ts';
import { delay } from '../../harness/waiting.ts';

type Call = ServerDuplexStream<ConsumeRequest, ConsumeResponse>;
type Response = NonNullable<MessageInitShape<typeof METHODS.consume.output>['response']>;

const NO_LEASE = toServiceError(callError(status.FAILED_PRECONDITION, 'NO_LEASE', 'the lease has expired'));
const stored = (number: bigint): Response => ({ case: 'progressStored', value: { first: number, last: number } });

/** A worker's job, from a node that the test plays. The node renews no lease. */
async function runningJob() {
  const node = new EventEmitter();
  const [opened, renewal] = [once(node, 'open'), once(node, 'renew')];
  const server = new Server();
  server.addService(
    {
      hello: grpcMethod(METHODS.describeQueue),
      consume: grpcMethod(METHODS.consume),
      renew: grpcMethod(METHODS.renewLease),
    },
    {
      hello: (_: unknown, reply: sendUnaryData<unknown>) => reply(null, create(METHODS.describeQueue.output)),
      consume: (call: Call) => call.once('data', () => node.emit('open', call)),
      renew: (_: unknown, reply: sendUnaryData<unknown>) => node.emit('renew', reply),
    },
  );
  const port = await new Promise(resolve =>
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, bound) => resolve(bound)),
  );
  const options = { login: 'guest:guest', vhost: '/', name: undefined, tls: undefined, timeoutMs: 300_000 };
  const link = new Link({ ...options, addresses: [`127.0.0.1:${port}`], onError() {} }, new SystemClock());
  onTestFinished(() => {
    link.destroy();
    server.forceShutdown();
  });
  const consumer = new Consumer({ link, questions: new JobQuestions(link) }, 'q', { isOfWorker: true }, () => {});
  const first = consumer.next();
  const [call] = (await opened) as [Call];
  const respond = (response: Response) => call.write(create(METHODS.consume.output, { response }));
  const deliver = (number: bigint) =>
    respond({ case: 'deliveries', value: { deliveries: [{ message: {}, number, receipt: number }] } });
  respond({ case: 'opened', value: { leaseTimeoutMs: 0n } });
  deliver(1n);
  const job = (await first).value!;
  return { job, call, consumer, respond, deliver, renewal };
}

/** The clock jumps as after a block of the event loop. Responses that are read next seem to be fresh. */
function block(ms = 65_000): void {
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + ms);
  onTestFinished(() => clock.mockRestore());
}

it('begins a step at once while the node is heard', async () => {
  const { job, call, respond } = await runningJob();
  const charge = vi.fn();
  const step = job.step('charge', charge);
  expect(charge).toHaveBeenCalled();
  await once(call, 'data');
  respond(stored(1n));
  await step;
});

it.each([3_000, 6_000, 65_000])(
  'begins no step after a block of %i ms that is followed by the end of the stream',
  async ms => {
    const { job, call, renewal } = await runningJob();
    block(ms);
    call.emit('error', { code: status.UNAVAILABLE });
    const [reply] = await renewal;
    const charge = vi.fn();
    const step = job.step('charge', charge);
    reply(NO_LEASE);
    await expect(step).rejects.toMatchObject({ code: 'CANCELLED' });
    expect(charge).not.toHaveBeenCalled();
  },
);

it('begins no step after a block before it has read that the stream has ended', async () => {
  const { job, call, renewal } = await runningJob();
  call.emit('error', { code: status.UNAVAILABLE });
  block(6_000);
  const charge = vi.fn();
  const step = job.step('charge', charge);
  (await renewal)[0](NO_LEASE);
  await expect(step).rejects.toMatchObject({ code: 'CANCELLED' });
  expect(charge).not.toHaveBeenCalled();
});

it('hands out no job, which could block again, while a step waits for proof', async () => {
  const { job, call, consumer, deliver, respond } = await runningJob();
  block(6_000);
  const begun: string[] = [];
  const step = job.step('charge', () => begun.push('step'));
  const next = consumer.next().then(() => begun.push('job'));
  let saves = 0n;
  call.on('data', () => delay(30).then(() => respond(stored(++saves))));
  deliver(2n);
  await Promise.all([step, next]);
  expect(begun).toEqual(['step', 'job']);
});

it.each([6_000, 65_000])(
  'takes no answer to a request from before a block of %i ms as proof that it has the job',
  async ms => {
    const { job, call, respond } = await runningJob();
    const earlier = job.step('reserve', () => {});
    await once(call, 'data');
    block(ms);
    respond(stored(1n));
    await earlier;
    const charge = vi.fn();
    const step = job.step('charge', charge);
    await once(call, 'data');
    expect(charge).not.toHaveBeenCalled();
    respond(stored(2n));
    await once(call, 'data');
    expect(charge).toHaveBeenCalled();
    respond(stored(3n));
    await step;
  },
);

it('begins the steps of a job at once that is delivered after a long silence', async () => {
  const { call, consumer, deliver, respond } = await runningJob();
  block();
  deliver(2n);
  const charge = vi.fn();
  const step = (await consumer.next()).value!.step('charge', charge);
  expect(charge).toHaveBeenCalled();
  await once(call, 'data');
  respond(stored(1n));
  await step;
});
