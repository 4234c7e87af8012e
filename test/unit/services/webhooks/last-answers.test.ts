import { expect, it } from 'vitest';
import { ANSWERS_MAX, LastAnswers } from '../../../../src/services/webhooks/last-answers.ts';

it('has the last answer of each endpoint', () => {
  const answers = new LastAnswers();
  answers.add('a', '500 Internal Server Error', 1);
  answers.add('a', 204, 2);
  answers.add('b', 200, 3);
  answers.add('b', 'no answer within 20 s', 4);
  expect(answers.all()).toEqual([
    { endpoint: 'b', atMs: 4, isAccepted: false, text: 'no answer within 20 s' },
    { endpoint: 'a', atMs: 2, isAccepted: true, text: '204 No Content' },
  ]);
});

it('forgets the oldest answers, but no failure because of successes', () => {
  const answers = new LastAnswers();
  answers.add('failing', '404 Not Found', 0);
  for (let i = 0; i < 100; i++) answers.add(`working ${i}`, 200, i);
  const names = answers.all().map(({ endpoint }) => endpoint);
  expect(names).toEqual([
    'failing',
    ...Array.from({ length: ANSWERS_MAX }, (_, i) => `working ${100 - ANSWERS_MAX + i}`),
  ]);
});
