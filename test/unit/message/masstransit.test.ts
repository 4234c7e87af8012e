import { expect, it } from 'vitest';
import { firstLifeOf } from '../../../src/message/first-life.ts';
import { faultMs, faultQueueOf } from '../../../src/message/masstransit.ts';
import { table, text } from '../../harness/broker/metadata.ts';

it('reads the time of a fault', () => {
  const read = (time: string) => faultMs(table({ 'MT-Fault-Timestamp': text(time) }));
  for (let ms = 0; ms < 5e12; ms += 1_987_654_321)
    expect(read(new Date(ms).toISOString().replace('Z', '4567Z'))).toBe(ms);
  expect(read('yesterday')).toBeUndefined();
});

it.each(['rabbitmq://host/charges', 'rabbitmqs://host:5671/shop/charges?bind=true&queue=a/b', 'queue:charges'])(
  'finds the queue in the address %s',
  address => expect(faultQueueOf(table({ 'MT-Fault-InputAddress': text(address) }), '')).toBe('charges'),
);

it('restores a failed message without the headers of its fault', () => {
  const own = { customer: text('acme') };
  const fault = { 'MT-Reason': text('fault'), 'MT-Fault-Message': text('declined'), 'MT-Redelivery-Count': text('2') };
  expect(firstLifeOf({ headers: table({ ...own, ...fault }) }, 'charges_error', '', () => true)).toEqual({
    queue: 'charges',
    exchange: 'charges',
    routingKey: '',
    properties: { headers: table(own) },
  });
});
