import { expect, it } from 'vitest';
import { StoredMessages } from '../../../../src/admin/messages/stored-messages.ts';
import { ByteWriter } from '../../../../src/lib/bytes.ts';
import { writeMessageBlock } from '../../../../src/message/message-block.ts';
import { encodeProperties } from '../../../../src/message/properties.ts';
import { int, table } from '../../../harness/broker/metadata.ts';
import { begin, Client, clock, countOf, gateway } from '../../../harness/broker/session-client.ts';

it('a backup is restored into all partitions of a queue, whose length limit then drops nothing', async () => {
  begin();
  const client = await Client.connect();
  await client.declare('q', { arguments: table({ 'x-parts': int(3), 'x-max-length': int(30) }) });
  const queries = { ask: async () => undefined, homes: () => [], shards: () => [] };
  const storer = new StoredMessages({ gateway, queries, clock }).storer();
  const out = new ByteWriter(100);
  const nothing = new Uint8Array(0);
  writeMessageBlock(out, { exchange: nothing, routingKey: nothing, properties: encodeProperties({}), body: [nothing] });
  const piece = { block: out.finish(), continues: false, expiresAtMs: undefined, gone: false };
  for (let i = 0; i < 10; i++) {
    const stored = await gateway.answer(
      storer.store({ vhost: '/', queue: 'q', exchange: undefined }, [piece, piece, piece]),
    );
    expect(stored).toEqual({ ok: true, value: { stored: 3, refused: 0 } });
  }
  expect(await countOf('q')).toBe('30/0');
});
