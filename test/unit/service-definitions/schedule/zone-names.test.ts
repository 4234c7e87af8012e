import { expect, it } from 'vitest';
import { zoneWarning } from '../../../../src/service-definitions/schedule/zone-names.ts';

const cron = '0 9 * * *';

it.each([
  ['BST', 'Asia/Dhaka (UTC+06:00 all year)'],
  ['est', '(UTC-05:00 all year)'],
  ['CST', 'America/Chicago (UTC-06:00 in January, UTC-05:00 in July)'],
])('says what the zone %s means', (zone, meant) => {
  expect(zoneWarning({ cron, zone })).toContain(meant);
});

it('does not warn of full names, of UTC, and of the unused zone of an interval', () => {
  for (const zone of ['Europe/London', 'Japan', 'UTC', undefined]) expect(zoneWarning({ cron, zone })).toBeUndefined();
  expect(zoneWarning({ every: '1h', zone: 'XYZ' })).toBeUndefined();
});
