import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { Hold, type Holder } from '../../../src/client/consuming/hold.ts';
import { Message } from '../../../src/client/consuming/message.ts';
import { Attempt } from '../../../src/client/jobs/job.ts';
import { DeliverySchema } from '../../../src/gen/warren/v1/broker_pb.ts';
import { KEY_HEADER, RUN_HEADER } from '../../../src/message/job-key.ts';

it('a handler can read the run of a job with a key, and passes only its own headers on', () => {
  const field = (value: string) => ({ value: { case: 'string', value } as const });
  const headers = { [KEY_HEADER]: field('key'), [RUN_HEADER]: field('id'), customer: field('acme') };
  const delivery = create(DeliverySchema, { message: { messageId: 'id', headers } });
  const message = new Message(delivery, new Hold({} as Holder, delivery, 0), () => {});
  const job = new Attempt(message, undefined, 1, {} as ConstructorParameters<typeof Attempt>[3]);
  expect([job.headers[RUN_HEADER], { ...job.headers }]).toEqual(['id', { customer: 'acme' }]);
});
