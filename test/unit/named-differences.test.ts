import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { NAMED_DIFFERENCES } from '../harness/differential/named-differences.ts';

it('the manual has a row for each difference from RabbitMQ that the differential test allows', () => {
  const manual = readFileSync(new URL('../../docs/reference/rabbitmq-differences.md', import.meta.url), 'utf8');
  expect(NAMED_DIFFERENCES.map(({ row }) => row).filter(row => !manual.includes(`\n| ${row} |`))).toEqual([]);
});
