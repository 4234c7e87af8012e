import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  isTopicFilter,
  matches,
  mayMatch,
  sharedFilter,
  toBindingKey,
  toFilter,
  toRoutingKey,
  toTopic,
} from '../../../../../src/protocols/mqtt/packets/topics.ts';
import { runs } from '../../../../harness/runs.ts';

it.each([
  ['a', true],
  ['/', true],
  ['#', true],
  ['+', true],
  ['+/+/#', true],
  ['a/#', true],
  ['', false],
  ['a#', false],
  ['a/#/b', false],
  ['a+', false],
  ['a/+b', false],
])('%s is a topic filter: %s', (filter, expected) => {
  expect(isTopicFilter(filter)).toBe(expected);
});

// 4.7 of the specification.
it.each([
  ['sport/tennis/player1/#', 'sport/tennis/player1', true],
  ['sport/tennis/player1/#', 'sport/tennis/player1/score/wimbledon', true],
  ['sport/#', 'sport', true],
  ['sport/#', 'sports', false],
  ['sport/tennis/+', 'sport/tennis/player1/ranking', false],
  ['sport/+', 'sport', false],
  ['sport/+', 'sport/', true],
  ['+/+', '/finance', true],
  ['/+', '/finance', true],
  ['+', '/finance', false],
  ['#', '$SYS/x', false],
  ['+/monitor/Clients', '$SYS/monitor/Clients', false],
  ['$SYS/#', '$SYS/x', true],
  ['a/*/c', 'a/b/c', false],
  ['ACCOUNTS', 'Accounts', false],
])('%s matches %s: %s', (filter, topic, expected) => {
  expect(matches(filter, topic)).toBe(expected);
});

it('a filter that matches a topic may match whatever the topic begins with', async () => {
  const textArb = fc.string({ maxLength: 8, unit: fc.constantFrom('a', 'b', '/', '$') });
  const filterArb = fc
    .array(fc.constantFrom('a', 'b', '', '+', '$'), { minLength: 1, maxLength: 4 })
    .chain(levels => fc.constantFrom(levels.join('/'), [...levels, '#'].join('/')));
  await fc.assert(
    fc.property(filterArb, textArb, fc.nat({ max: 8 }), (filter, topic, length) => {
      fc.pre(matches(filter, topic));
      expect(mayMatch(filter, topic.slice(0, length))).toBe(true);
    }),
    { numRuns: runs(2_000) },
  );
});

it.each([
  ['a/+', 'a/b/c/d', false],
  ['a/+/c/#', 'a/x/y/z', false],
  ['+/b/#', '$a/b/c', false],
  ['b/#', 'a/b', false],
])('%s may match what begins with %s: %s', (filter, beginning, expected) => {
  expect(mayMatch(filter, beginning)).toBe(expected);
});

it.each([
  ['cities/london', 'cities.london'],
  ['spBv1.0/group/DBIRTH', 'spBv1/0.group.DBIRTH'],
  ['/', '.'],
])('topic %s is routing key %s', (topic, key) => {
  expect([toRoutingKey(topic), toTopic(key)]).toEqual([key, topic]);
});

it('wildcards become those of topic exchanges', () => {
  expect(toBindingKey('a/+/#')).toBe('a.*.#');
  expect(toFilter('a.*.#')).toBe('a/+/#');
});

it.each([
  ['a/b', 'not-shared'],
  ['$share/g/a/+', { group: 'g', filter: 'a/+' }],
  ['$share/g//', { group: 'g', filter: '/' }],
  ['$share/g', undefined],
  ['$share//a', undefined],
  ['$share/g+/a', undefined],
  ['$share/g/a#', undefined],
])('%s is shared as %o', (filter, expected) => {
  expect(sharedFilter(filter)).toEqual(expected);
});
