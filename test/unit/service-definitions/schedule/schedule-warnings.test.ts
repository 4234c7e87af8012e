import { expect, it } from 'vitest';
import { parseSchedule } from '../../../../src/service-definitions/schedule/definition.ts';
import { scheduleWarnings } from '../../../../src/service-definitions/schedule/schedule-warnings.ts';

const cron = '0 9 * * *';

it.each([
  ['BST', 'Asia/Dhaka (UTC+06:00 all year)'],
  ['est', '(UTC-05:00 all year)'],
  ['CST', 'America/Chicago (UTC-06:00 in January, UTC-05:00 in July)'],
])('says what the zone %s means', (zone, meant) => {
  expect(scheduleWarnings({ cron, zone })[0]).toContain(meant);
});

it('does not warn of full names, of UTC, and of the unused zone of an interval', () => {
  for (const zone of ['Europe/London', 'Japan', 'UTC', undefined]) expect(scheduleWarnings({ cron, zone })).toEqual([]);
  expect(scheduleWarnings({ every: '1h', zone: 'XYZ' })).toEqual([]);
});

it.each([
  ['0 3 * * ? *', "write '0 3 * * *'"],
  ['0 3 ? * MON-FRI *', "write '0 3 * * MON-FRI'"],
  ['0 3 ? * 2 *', 'with Sunday as weekday 0'],
  ['cron(0 3 1 * ? *)', "write '0 3 1 * *'"],
])('names the form of Amazon EventBridge in %s', (text, advice) => {
  const parsed = parseSchedule({ cron: text, key: 'jobs' });
  const [said] = parsed.ok ? scheduleWarnings({ cron: text }) : parsed.error;
  expect(said).toContain('Amazon EventBridge');
  expect(said).toContain(advice);
});

it('does not warn of expressions with seconds', () => {
  for (const text of ['0 0 3 * * ?', '0 0 3 ? * MON', '0 3 * * * *'])
    expect(scheduleWarnings({ cron: text })).toEqual([]);
});
