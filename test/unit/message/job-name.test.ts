import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { celeryResultOf, jobNameOf } from '../../../src/message/job-name.ts';

interface Given {
  readonly type?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

function nameOf({ headers = {}, body = '', ...properties }: Given) {
  const table = new Map(Object.entries(headers).map(([name, value]) => [name, { type: 'string', value } as const]));
  return jobNameOf({ ...properties, headers: table }, Buffer.from(body));
}

const ENVELOPE = JSON.stringify(
  {
    messageId: '181c0000-6393-3630-36a4-08daf4e7c6da',
    sourceAddress: 'rabbitmq://localhost/shop?temporary=true',
    messageType: ['urn:message:Shop.Contracts:SubmitOrder', 'urn:message:Shop.Contracts:ICommand'],
    message: { orderId: 1 },
  },
  undefined,
  2,
);
const LARAVEL = String.raw`{"uuid":"9b2f","displayName":"App\\Jobs\\SendInvoice","job":"Illuminate\\Queue\\CallQueuedHandler@call","data":{"command":"O:20`;

it.each<[Given, string | undefined]>([
  [{ type: 'order.paid', headers: { __TypeId__: 'Order' } }, 'order.paid'],
  [{ headers: { __TypeId__: 'com.shop.Order' } }, 'com.shop.Order'],
  [{ headers: { 'MT-MessageType': 'urn:message:Shop:Pay;urn:message:Shop:ICommand' } }, 'Shop:Pay'],
  [{ body: ENVELOPE }, 'Shop.Contracts:SubmitOrder'],
  [{ body: LARAVEL }, String.raw`App\Jobs\SendInvoice`],
  [{ body: '{"pattern":"order_created","data":{"id":' }, 'order_created'],
  [{ body: '{"pattern":{"cmd":"sum"},"data":[1,2],"id":"a"}' }, '{"cmd":"sum"}'],
  [{ headers: { task: 'shop.charge', id: '1', shadow: 'charge by card' }, type: 'other' }, 'charge by card'],
  [{ headers: { task: 'tidy up' } }, undefined],
  [{ body: '{"displayName":"Ada","age":36}' }, undefined],
  [{ body: '{"shirt":{"pattern":"dots","data":1}}' }, undefined],
  [{ body: '{"messageType":["greeting"]}' }, undefined],
  [{ type: '', body: '\xff\x00' }, undefined],
])('finds the name in %j', (given, name) => expect(nameOf(given)?.name).toBe(name));

it.each([
  ['()', '{}', ''],
  ['(263,)', '{}', '263'],
  [`[263, 'a, b)']`, `{'currency': 'EUR', 'tags': {'a': (1, 2)}}`, `263, 'a, b)', currency='EUR', tags={'a': (1, 2)}`],
  ['<hidden>', '{}', '<hidden>'],
])("shows Celery's arguments %s and %s as a call", (argsrepr, kwargsrepr, call) => {
  const headers = { task: 'shop.charge', id: 'payment-1', argsrepr, kwargsrepr };
  expect(nameOf({ headers })).toEqual({ name: 'shop.charge', id: 'payment-1', arguments: call });
});

const meta = (status: string, result: string): string =>
  `{"status": "${status}", "result": ${result}, "traceback": null, "children": [], "date_done": null, "task_id": "1"}`;

it.each([
  [meta('SUCCESS', '{"paid": 12345678901234567890}'), '{"paid": 12345678901234567890}'],
  [meta('SUCCESS', String.raw`"Gr\u00fc\u00dfe \u001b \\u00fc"`), String.raw`"Grüße \u001b \\u00fc"`],
  [meta('FAILURE', '{"exc_type": "KeyError", "exc_message": ["iban"], "exc_module": "builtins"}'), 'KeyError: iban'],
  [meta('RETRY', '{"exc_type": "OSError", "exc_message": [111, "refused"]}'), 'OSError: 111, refused'],
  [meta('FAILURE', '{"exc_type": "Timeout", "exc_message": []}'), 'Timeout'],
  [meta('PROGRESS', '{"done": 3}'), 'PROGRESS: {"done": 3}'],
  ['{"status": "SUCCESS", "result": 1}', undefined],
  ['paid', undefined],
])('shows the result %s', (json, shown) => expect(celeryResultOf(json, false)).toBe(shown));

it('shows the beginning of a long result', () => {
  expect(celeryResultOf('{"status": "SUCCESS", "result": [1, 2', true)).toBe('[1, 2');
});

it('accepts each beginning of a body or a result', async () => {
  const texts = fc.oneof(fc.constantFrom(ENVELOPE, LARAVEL, meta('FAILURE', '{"exc_type": "A"}')), fc.json());
  await fc.assert(
    fc.property(texts, fc.nat(300), (text, length) => {
      const body = text.slice(0, length);
      expect([undefined, nameOf({ body: text })?.name]).toContain(nameOf({ body })?.name);
      expect(['undefined', 'string']).toContain(typeof celeryResultOf(body, true));
    }),
  );
});
