import { expect, it } from 'vitest';
import { parseConfig } from '../../../../src/node/config/config.ts';

const tracingOf = (tracing: object, environment: Record<string, string> = {}) => {
  const parsed = parseConfig({ tracing }, environment);
  return parsed.ok ? parsed.value.tracing : parsed.error;
};

it('reports nothing unless a collector is named', () => {
  expect(tracingOf({})).toEqual({ endpoint: '', headers: {}, authorityFile: '', perSecond: 1_000, link: '' });
});

it.each([
  ['http://collector:4318', 'http://collector:4318/v1/traces'],
  ['http://collector:4318/', 'http://collector:4318/v1/traces'],
  ['https://example.com/otlp/v1/traces', 'https://example.com/otlp/v1/traces'],
  ['https://example.com/api/v2/otlp', 'https://example.com/api/v2/otlp/v1/traces'],
])('understands the address %s, with the path for spans or without it', (endpoint, wanted) => {
  expect(tracingOf({ endpoint })).toMatchObject({ endpoint: wanted });
});

it('takes headers from the environment, too', () => {
  const environment = {
    WARREN_TRACING_ENDPOINT: 'http://c:4318',
    WARREN_TRACING_HEADERS: 'authorization=Basic YTpi==',
  };
  expect(tracingOf({}, environment)).toMatchObject({ headers: { authorization: 'Basic YTpi==' } });
});

it.each([
  [{ endpoint: 'collector:4318' }, '"tracing.endpoint" is "collector:4318"; it must begin with http:// or https://'],
  [{ endpoint: '4318' }, '"tracing.endpoint" is "4318"; it must begin with http:// or https://'],
  [{ headers: { a: 'b' } }, '"tracing.headers" has no effect without "tracing.endpoint"'],
  [{ authorityFile: 'ca.pem' }, '"tracing.authorityFile" has no effect without "tracing.endpoint"'],
  [
    { endpoint: 'http://c', headers: { 'a b': 'secret' } },
    '"tracing.headers" has the header "a b", which cannot be sent',
  ],
  [{ endpoint: 'http://c', headers: { a: 'x\ny' } }, '"tracing.headers" has the header "a", which cannot be sent'],
  [{ link: 'javascript:alert("{trace}")' }, expect.stringContaining('"tracing.link" must be an address')],
  [{ link: 'https://traces.example/' }, expect.stringContaining('contains {trace}')],
])('refuses %j', (given, sentence) => {
  expect(tracingOf(given)).toEqual(sentence);
});
