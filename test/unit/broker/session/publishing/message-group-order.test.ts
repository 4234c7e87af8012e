import { beforeEach, expect, it } from 'vitest';
import type { Publish, PublishEnd } from '../../../../../src/broker/port/broker.ts';
import { MessageGroupOrder } from '../../../../../src/broker/session/publishing/message-group-order.ts';
import { PublishNumbers } from '../../../../../src/message/publish-numbers.ts';
import { plainPublish } from '../../../../harness/broker/plain-publish.ts';

/** Messages at the shards, with the callbacks for their results. */
let sent: { readonly publish: Publish; readonly ended: (end: PublishEnd) => void }[];
let ended: string[];
let isRouted: boolean;
let order: MessageGroupOrder;
let numbers: PublishNumbers;

beforeEach(() => {
  sent = [];
  ended = [];
  isRouted = true;
  numbers = new PublishNumbers(() => 1);
  order = new MessageGroupOrder({
    publish: (publish, over) => {
      if (!isRouted) return 'unroutable';
      sent.push({ publish, ended: over });
      return 'routed';
    },
    ended: ({ routingKey }, result) => ended.push(`${routingKey} ${typeof result === 'string' ? result : result.code}`),
  });
});

const message = (routingKey: string): Publish => ({
  ...plainPublish(routingKey, 'x', { sequence: 0 }),
  producerSequence: numbers.next(),
});
const publish = (one: Publish, messageGroup: number, isAlone = true) => {
  const over = (end: PublishEnd) => ended.push(`${one.routingKey} ${end}`);
  const result = order.publish(one, [{ header: 'g', number: messageGroup }], { isAlone, ended: over });
  return typeof result === 'string' ? result : result.code;
};
const underWay = (): string[] => sent.map(({ publish }) => publish.routingKey);
const decide = (end: PublishEnd): void => sent.shift()!.ended(end);

it('the messages of a group go one after the other, those of others at once', () => {
  for (const key of ['a1', 'a2', 'b1', 'a3']) expect(publish(message(key), key.charCodeAt(0))).toBe('routed');
  expect(underWay()).toEqual(['a1', 'b1']);
  decide('taken');
  decide('taken');
  decide('taken');
  decide('gone');
  expect([underWay(), ended]).toEqual([[], ['a1 taken', 'b1 taken', 'a2 taken', 'a3 gone']]);
});

it('a refused message holds back later ones, until it is stored', () => {
  const [a1, a2, a3] = ['a1', 'a2', 'a3'].map(message) as [Publish, Publish, Publish];
  publish(a1, 7);
  publish(a2, 7);
  decide('refused');
  expect([ended.splice(0), publish(a3, 7), publish(a2, 7)]).toEqual([
    ['a1 refused', 'a2 refused', 'a2 unavailable'],
    'unavailable',
    'unavailable',
  ]);
  for (const one of [a1, a2, a3]) expect(publish(one, 7)).toBe('routed');
  for (let i = 0; i < 3; i++) decide('taken');
  expect(ended).toEqual(['a1 taken', 'a2 taken', 'a3 taken']);
});

it('a message does not pass refused ones that are published again after it', () => {
  const [a1, a2, a3] = ['a1', 'a2', 'a3'].map(message) as [Publish, Publish, Publish];
  for (const one of [a1, a2, a3]) publish(one, 7);
  decide('refused');
  expect([publish(a1, 7), publish(a3, 7), publish(a2, 7), publish(a3, 7)]).toEqual([
    'routed',
    'unavailable',
    'routed',
    'routed',
  ]);
  expect(underWay()).toEqual(['a1']);
});

it('messages of a group go together to queues that are not full at times, and none follows a refused one', () => {
  const [a1, a2, a3] = ['a1', 'a2', 'a3'].map(message) as [Publish, Publish, Publish];
  for (const one of [a1, a2]) publish(one, 7, false);
  expect(underWay()).toEqual(['a1', 'a2']);
  decide('refused');
  expect(publish(a3, 7, false)).toBe('unavailable');
  decide('refused');
  expect([a1, a2, a3].map(one => publish(one, 7, false))).toEqual(['routed', 'routed', 'routed']);
});

it('a refused message that its publisher gives up holds back no other', () => {
  const given = message('given up');
  publish(given, 7);
  decide('refused');
  numbers.over(given.producerSequence!);
  expect(publish(message('next'), 7)).toBe('routed');
});

it('a message without a queue holds back no other', () => {
  publish(message('a1'), 7);
  for (const key of ['a2', 'a3']) publish(message(key), 7);
  isRouted = false;
  decide('taken');
  expect(ended).toEqual(['a1 taken', 'a2 gone', 'a2 unroutable', 'a3 gone', 'a3 unroutable']);
  expect(publish(message('a4'), 7)).toBe('unroutable');
  isRouted = true;
  expect(publish(message('a5'), 7)).toBe('routed');
});
