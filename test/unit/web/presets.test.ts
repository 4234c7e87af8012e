import { expect, it } from 'vitest';
import { Pattern } from '../../../src/broker/policies/pattern.ts';
import { PRESETS } from '../../../src/cli/lib/presets.ts';
import { PRESETS as PAGE } from '../../../web/src/pages/user/presets.ts';

it('presets of users are the same in the web UI and on the command line', () => {
  const ofPage = Object.entries(PAGE).map(([name, { tags, patterns }]) => [name, { tags, patterns }]);
  expect(Object.fromEntries(ofPage)).toEqual(PRESETS);
});

/** As declared by a worker of Celery 5.2.6 and a program that waits for results. */
const DECLARED = [
  ...['celery', 'celery.pidbox', 'celeryev', 'reply.celery.pidbox', 'w@host.celery.pidbox'],
  ...['5e0cf74f-7e30-3ede-9b20-2ad15678cc58', 'celeryev.2af54bf6-38bd-4e53-ac4d-4027ae269197'],
];

it("the preset for Celery permits declaring Celery's own queues and exchanges, and no others", () => {
  const { configure, write } = PRESETS.celery.patterns;
  const permitted = (pattern: string) => {
    const parsed = Pattern.parse(pattern);
    return [...DECLARED, 'amq.default', 'orders'].filter(name => parsed.ok && parsed.value.matches(name));
  };
  expect([permitted(configure), permitted(write)]).toEqual([DECLARED, [...DECLARED, 'amq.default']]);
});
