import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { Collector, type CollectorOptions } from '../../../../src/node/tracing/collector.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';
import { SpanCollector } from '../../../harness/nodes/span-collector.ts';

const ENVELOPE = { head: '{"resourceSpans":[', tail: ']}' };
const BODY = Buffer.alloc(0);

let server: SpanCollector;
const open: Collector[] = [];

beforeEach(async () => {
  server = await SpanCollector.start();
});

afterEach(async () => {
  for (const collector of open.splice(0)) collector.close();
  await server.close();
});

function collectorOf(to: SpanCollector, more: Partial<CollectorOptions> = {}): Collector {
  const options = {
    url: `${to.url}/v1/traces`,
    headers: {},
    authorityFile: '',
    timeoutMs: 60_000,
    envelope: ENVELOPE,
    ...more,
  };
  const collector = new Collector(options, new SystemClock());
  open.push(collector);
  return collector;
}

describe('a request to the collector', () => {
  it('is JSON, with the headers of the configuration', async () => {
    const answer = await collectorOf(server, { headers: { authorization: 'Bearer x' } }).send(BODY);
    expect(answer).toEqual({ kind: 'accepted', rejected: 0, reason: '' });
    expect(server.asked).toMatchObject([{ authorization: 'Bearer x', 'content-type': 'application/json' }]);
  });

  it('may be accepted in part', async () => {
    server.answer = { status: 200, body: { partialSuccess: { rejectedSpans: '3', errorMessage: 'too old' } } };
    expect(await collectorOf(server).send(BODY)).toEqual({ kind: 'accepted', rejected: 3, reason: 'too old' });
    server.answer = { status: 200, body: { partialSuccess: {} } };
    expect(await collectorOf(server).send(BODY)).toEqual({ kind: 'accepted', rejected: 0, reason: '' });
  });

  it.each([202, 204])('is accepted with status %d', async status => {
    server.answer = { status };
    expect(await collectorOf(server).send(BODY)).toEqual({ kind: 'accepted', rejected: 0, reason: '' });
  });

  it.each([429, 502, 503, 504])('can be repeated after status %d', async status => {
    server.answer = { status, headers: { 'retry-after': '7' } };
    const reason = `the collector answers ${status}`;
    expect(await collectorOf(server).send(BODY)).toEqual({ kind: 'unavailable', reason, retryAfterMs: 7_000 });
    server.answer = { status, headers: { 'retry-after': 'Fri, 31 Dec 1999 23:59:59 GMT' } };
    expect(await collectorOf(server).send(BODY)).toEqual({ kind: 'unavailable', reason });
  });

  it.each([301, 400, 401, 413, 500])('is refused for good with status %d', async status => {
    server.answer = { status, headers: { location: `${server.url}/elsewhere` } };
    const reason = `the collector answers ${status}`;
    expect(await collectorOf(server).send(BODY)).toEqual({ kind: 'refused', reason });
    expect(server.asked).toHaveLength(1);
  });

  it('can be repeated if there is no answer, or no server', async () => {
    server.answer = 'silent';
    const answer = await collectorOf(server, { timeoutMs: 50 }).send(BODY);
    expect(answer).toEqual({ kind: 'unavailable', reason: 'no answer within 0.05 s' });
    const { url } = server;
    await server.close();
    const refused = await collectorOf(server, { url: `${url}/v1/traces` }).send(BODY);
    expect(refused).toEqual({ kind: 'unavailable', reason: expect.stringContaining('ECONNREFUSED') });
    await server.open();
  });

  it('goes to a collector with a certificate of a private authority, and to no other one', async () => {
    const certificates = new Certificates();
    const { certificateFile, keyFile, authorityFile } = certificates.tls;
    const secured = await SpanCollector.start({ cert: readFileSync(certificateFile), key: readFileSync(keyFile) });
    expect(await collectorOf(secured, { authorityFile }).send(BODY)).toMatchObject({ kind: 'accepted' });
    expect(await collectorOf(secured).send(BODY)).toMatchObject({ kind: 'unavailable' });
    expect(secured.asked).toHaveLength(1);
    await secured.close();
    certificates.remove();
  });
});
