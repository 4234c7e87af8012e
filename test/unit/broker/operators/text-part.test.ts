import { expect, it } from 'vitest';
import { meantPart, textPart } from '../../../../src/broker/operators/text-part.ts';

it.each([
  ['4711', 'account 47110', true],
  ['4711', 'account 4710', false],
  ['Müller', 'an MÜLLER und Söhne', true],
  ['müller', 'an Muller', false],
  ['a.c', 'abc', false],
  ['(ü', '1) (Ü', true],
  ['$5\\/', 'US$5\\/', true],
  ['Iban', 'no IBAN', true],
  ['zahlung 🙂', 'ZAHLUNG 🙂!', true],
])('finds %j in %j: %s', (part, text, isFound) => {
  const { isInText, isInBody } = textPart(part);
  expect([isInText(text), isInBody(Buffer.from(text))]).toEqual([isFound, isFound]);
});

it('finds letters that JSON writes as escapes', () => {
  const { isInBody } = textPart('Müller 🙂');
  expect(isInBody(Buffer.from(String.raw`{"name": "M\u00dcLLER \ud83d\ude42"}`))).toBe(true);
  expect(isInBody(Buffer.from(String.raw`{"name": "M\u00d6LLER \ud83d\ude42"}`))).toBe(false);
});

it.each([
  ['471', '{"order":471}', true],
  ['471', 'order-471', true],
  ['471', 'INV471', true],
  ['471', '{"order":4711}', false],
  ['471', '{"at":1799471000000}', false],
  ['471', '2026-12-01T10:00:00.471Z', false],
  ['471', '9b1d471c-3b7d-4bad-9bdd-2b0d7b3dcb6d', false],
  ['4711', '9b1deb4d-3b7d-4711-9bdd-2b0d7b3dcb6d#retry-2', false],
  ['471', '01ARZ3NDEKT471V4RRFFQ69G5F', false],
  ['471', '9b1d471c-3b7d-4bad-9bdd-2b0d7b3dcb6d has order 471', true],
  ['bad', '9b1d471c-3b7d-4bad-9bdd-2b0d7b3dcb6d', false],
  ['9b1d471c', '9b1d471c-3b7d-4bad-9bdd-2b0d7b3dcb6d', true],
  ['invo', 'processInvoices2026Again', true],
  ['job-1', 'job-10', true],
])('takes %j in %j for meant: %s', (part, text, isFound) => {
  const { isInText, isInBody } = meantPart(part);
  expect([isInText(text), isInBody(Buffer.from(text))]).toEqual([isFound, isFound]);
});
