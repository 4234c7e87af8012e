import { expect, it } from 'vitest';
import { FrameParser } from '../../../../src/protocols/amqp/frame-parser.ts';

it('keeps no input that follows an error', () => {
  const parser = new FrameParser(4_096);
  for (let i = 0; i < 10; i++) {
    parser.push(new Uint8Array(1_000).fill(0xff));
    while (parser.next() !== undefined);
    parser.retain();
  }
  expect(parser.error).toBeDefined();
  expect(parser.heldBytes).toBeLessThanOrEqual(1_000);
});
