import { describe, expect, it } from 'vitest';
import type { Publish } from '../../../../../src/broker/port/broker.ts';
import { type FieldTable, type FieldValue, textOf } from '../../../../../src/message/field-table.ts';
import { ID_HEADER, KEY_HEADER, RUN_HEADER } from '../../../../../src/message/job-key.ts';
import { decodeMessageBlock } from '../../../../../src/message/message-block.ts';
import { decodeProperties, encodeProperties } from '../../../../../src/message/properties.ts';
import { int, table, text } from '../../../../harness/broker/metadata.ts';
import { plainPublish } from '../../../../harness/broker/plain-publish.ts';
import { begin, Client, countOf, gateway } from '../../../../harness/broker/session-client.ts';

/** Workers copy the headers of a job into its retry, or into the next job. These must not decide about the new message. */

type Fields = Record<string, FieldValue>;

const DEDUPLICATES: Fields = { 'x-message-deduplication': { type: 'boolean', value: true } };
const JOBS: Fields = { ...DEDUPLICATES, 'x-cache-ttl': int(3_600_000), 'x-track': text('1h') };
const ownId = (number: number): string => `00000000-0000-8000-8000-00000000000${number}`;

async function queueWith(settings: Fields) {
  begin();
  const client = await Client.connect();
  await client.declare('jobs', { arguments: table(settings) });
  let consumer = 0;
  return {
    async publish(messageId: string | undefined, headers: FieldTable, more: Partial<Publish> = {}): Promise<void> {
      const properties = encodeProperties({ ...(messageId && { messageId }), headers });
      const publish = plainPublish('jobs', 'x', { sequence: 0 });
      client.session.publish({ ...publish, properties, headers: () => headers, ...more });
      await gateway.settle();
    },
    /** Takes the next job, and returns its headers. */
    async take(): Promise<{ readonly headers: FieldTable; finish(): Promise<void> }> {
      const { content, handle, number } = (await client.get('jobs', ++consumer)) ?? expect.unreachable('no job waits');
      return {
        headers: decodeProperties(decodeMessageBlock(content).properties)!.headers!,
        finish() {
          client.session.settle(handle, number, number, 'settle');
          return client.flush();
        },
      };
    },
  };
}

const task = (id: string, more: Fields = {}) => table({ task: text('pay'), id: text(id), retries: int(0), ...more });
const retried = (headers: FieldTable): FieldTable => new Map(headers).set('retries', int(1));

describe("Celery's retry", () => {
  it.each<[string, Fields]>([
    ['a job queue', JOBS],
    ['a queue that deduplicates by the task id', { ...JOBS, 'x-deduplication-header': text('id') }],
    ['a queue without x-track', DEDUPLICATES],
  ])('without a message id is stored in %s, unlike a repeated task', async (_, settings) => {
    const jobs = await queueWith(settings);
    for (let i = 0; i < 2; i++) await jobs.publish(undefined, task('a', { [ID_HEADER]: text('a') }));
    const first = await jobs.take();
    expect(await countOf('jobs')).toBe('0/0');
    await jobs.publish(undefined, retried(first.headers));
    expect(await countOf('jobs')).toBe('1/0');
  });

  it('replaces no newer change', async () => {
    const jobs = await queueWith({ ...DEDUPLICATES, 'x-deduplication-keep': text('last') });
    const change = (id: string) => jobs.publish(undefined, task(id, { [ID_HEADER]: text('customer') }));
    await change('old');
    const old = await jobs.take();
    await change('new');
    await jobs.publish(undefined, retried(old.headers));
    await old.finish();
    expect((await jobs.take()).headers.get('id')).toEqual(text('new'));
  });

  it('is stored for each job with one key, because the task has the id of its job', async () => {
    const jobs = await queueWith({ ...JOBS, 'x-deduplication-header': text('message-id') });
    const ids: unknown[] = [];
    for (const number of [1, 2]) {
      await jobs.publish('key', task('key'), { isKeyed: true, ownId: ownId(number) });
      const first = await jobs.take();
      await jobs.publish(`${textOf(first.headers.get('id'))}#retry-1`, retried(first.headers));
      await first.finish();
      const retry = await jobs.take();
      ids.push(textOf(retry.headers.get('id')));
      await retry.finish();
    }
    expect(ids).toEqual([ownId(1), ownId(2)]);
  });
});

it('a job with the headers of a failed job with a key is deduplicated by its own id', async () => {
  const jobs = await queueWith(JOBS);
  const headers = table({
    'x-death': { type: 'array', value: [{ type: 'table', value: table({ queue: text('jobs') }) }] },
    [KEY_HEADER]: text('key'),
    [RUN_HEADER]: text(ownId(1)),
    [ID_HEADER]: text('refund'),
  });
  for (let i = 0; i < 2; i++) await jobs.publish('refund', headers);
  expect(await countOf('jobs')).toBe('1/0');
});
