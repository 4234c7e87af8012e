import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, expect, it } from 'vitest';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { parseConfig } from '../../../../src/node/config/config.ts';
import { Tracing } from '../../../../src/node/tracing/tracing.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';
import { SpanCollector } from '../../../harness/nodes/span-collector.ts';
import { valueOrError } from '../../../harness/results.ts';

const certificates = new Certificates();
const { certificateFile, keyFile, authorityFile } = certificates.tls;

afterAll(() => certificates.remove());

const log = { info() {}, warn() {}, error() {}, debug() {} };

async function open(endpoint: string, authority: string): Promise<Tracing | string> {
  const parsed = parseConfig({ tracing: { endpoint, authorityFile: authority } }, {});
  if (!parsed.ok) throw new Error(parsed.error);
  return Tracing.open(parsed.value, new SystemClock(), log as never).then(valueOrError);
}

it.each<[string, (pem: string) => string | Buffer]>([
  ['text', pem => pem],
  ['text with a byte order mark and CRLF', pem => `\ufeff${pem.replaceAll('\n', '\r\n')}`],
  ['binary (DER)', pem => new X509Certificate(pem).raw],
])('trusts a collector by the certificate of its authority as %s', async (_, form) => {
  const file = `${authorityFile}.form`;
  writeFileSync(file, form(readFileSync(authorityFile, 'utf8')));
  const collector = await SpanCollector.start({ cert: readFileSync(certificateFile), key: readFileSync(keyFile) });
  const tracing = await open(collector.url, file);
  if (typeof tracing === 'string') throw new Error(tracing);
  const parent = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16) };
  tracing.tracer.begin({ parent, operation: 'publish', destination: 'orders', attributes: [] })({});
  await tracing.close(60_000);
  expect(tracing.facts()).toMatchObject({ collector: new URL(collector.url).host, sent: 1, lost: 0, omitted: 0 });
  expect(collector.spans).toMatchObject([{ name: 'publish orders', parentSpanId: parent.spanId }]);
  await collector.close();
});

it('says what is wrong with the file', async () => {
  expect(await open('https://c', '/missing.pem')).toMatch(/"tracing.authorityFile" \/missing.pem .*ENOENT/);
  expect(await open('https://c', keyFile)).toMatch(/holds no certificate/);
});
