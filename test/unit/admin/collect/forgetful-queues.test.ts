import { expect, it } from 'vitest';
import { isDefault, settingSourceIn, sizeAdvice } from '../../../../src/admin/collect/forgetful-queues.ts';
import type { FieldTable } from '../../../../src/message/field-table.ts';

const NONE = { policy: undefined, operatorPolicy: undefined };
const DECLARED: FieldTable = new Map([['x-track', { type: 'string', value: '7D' }]]);
const ofJobs = (given = {}) => ({ ...NONE, jobs: { given, defaults: 'track' in given ? {} : { track: '1D' } } });

it('knows whether a user has set a time, and where', () => {
  expect(isDefault(settingSourceIn(new Map(), ofJobs(), 'track'))).toBe(true);
  expect(settingSourceIn(new Map(), ofJobs({ track: '7D' }), 'track')).toBe('job settings');
  expect(settingSourceIn(DECLARED, ofJobs(), 'track')).toBe('job settings');
  expect(settingSourceIn(DECLARED, NONE, 'track')).toBe('argument');
});

it('advises only a step that is possible', () => {
  const place = settingSourceIn(new Map(), ofJobs(), 'track-max');
  expect(sizeAdvice({ isSizeOwn: false, isSizeMax: false, place }, 'track-max')).toContain('in its job settings');
  expect(sizeAdvice({ isSizeOwn: false, isSizeMax: true, place }, 'track-max')).toContain('several queues');
});
