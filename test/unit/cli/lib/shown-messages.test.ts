import { expect, it } from 'vitest';
import { CONTENT_COLUMNS } from '../../../../src/cli/lib/shown-messages.ts';
import { jsonTable, textTable } from '../../../../src/cli/lib/table.ts';
import type { Message } from '../../../../src/http-api/messages.ts';
import { fromJsonText } from '../../../../src/lib/exact-json.ts';

it('people read in a few words why a message died, and programs all that its headers say', () => {
  const answer = `{
    "properties": {
      "headers": {
        "customer": 9007199254740993,
        "x-last-death-queue": "payments",
        "x-last-death-reason": "rejected",
        "x-failure-reason": "invalid IBAN DE44"
      }
    },
    "died": { "queue": "payments", "reason": "rejected" }
  }`;
  const rows = [fromJsonText(answer) as Message];
  const columns = CONTENT_COLUMNS.filter(({ name }) => ['died', 'failure', 'headers'].includes(name));
  expect(textTable(columns, rows).split('\n')[1]).toBe(
    'rejected in payments  invalid IBAN DE44  {"customer":9007199254740993}',
  );
  expect(jsonTable(columns, rows)).toContain(
    '"headers":{"customer":9007199254740993,"x-last-death-queue":"payments","x-last-death-reason":"rejected",',
  );
});
