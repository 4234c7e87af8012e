import { expect, it } from 'vitest';
import {
  parseSearchCursor,
  type SearchCursor,
  searchCursorText,
} from '../../../../src/admin/messages/search-course.ts';

const PLACE: SearchCursor = { begunMs: 1_700_000_000_000, failed: [12, 7], stage: 1, queue: 40, from: undefined };

it.each<SearchCursor>([PLACE, { ...PLACE, failed: [], from: { priority: 5, position: 17 } }])(
  'writes the place of a search as text, and reads it: %j',
  place => expect(parseSearchCursor(searchCursorText(place))).toEqual(place),
);

it.each(['', '17', '1-9-0--', '1-1-1-a.b-', '1-1-1--5', `1-1-1--${'7.'.repeat(101)}`])('refuses %j', text =>
  expect(parseSearchCursor(text)).toBeUndefined(),
);
