import { beforeEach, describe, expect, it } from 'vitest';
import { utf8Encode } from '../../../../src/lib/bytes.ts';
import { encodeProperties } from '../../../../src/message/properties.ts';
import { Unconfirmed } from '../../../../src/services/ends/unconfirmed.ts';
import type { PumpedMessage } from '../../../../src/services/pump/ends.ts';

const messageOf = (text: string, messageId = 'm'): PumpedMessage => {
  const body = utf8Encode(text);
  return {
    exchange: 'x',
    routingKey: 'k',
    properties: encodeProperties({ messageId }),
    body: [body],
    bodyBytes: body.length,
  };
};

let unconfirmed: Unconfirmed;
let outcomes: (string | undefined)[];

beforeEach(() => {
  unconfirmed = new Unconfirmed();
  outcomes = [];
});

function publish(...messages: readonly PumpedMessage[]): void {
  for (const message of messages) {
    const at = outcomes.push('open') - 1;
    unconfirmed.add(message, refusal => {
      outcomes[at] = refusal;
    });
  }
}

describe('what was published to another broker', () => {
  it('is decided one by one, or up to a number', () => {
    publish(messageOf('a'), messageOf('b'), messageOf('c'), messageOf('d'));
    unconfirmed.decided(2, false, true);
    expect(outcomes).toEqual(['open', undefined, 'open', 'open']);
    unconfirmed.decided(3, true, false);
    expect(outcomes).toEqual([expect.stringMatching(/refuses/), undefined, expect.stringMatching(/refuses/), 'open']);
  });

  it('is not safe if it came back, though it is confirmed among others', () => {
    publish(messageOf('a'), messageOf('b'), messageOf('c'));
    unconfirmed.returned(messageOf('b'));
    unconfirmed.decided(3, true, true);
    expect(outcomes).toEqual([undefined, 'no queue takes it', undefined]);
  });

  it('is told apart by its properties, which may be what it is routed by', () => {
    publish(messageOf('a', '1'), messageOf('a', '2'));
    unconfirmed.returned(messageOf('a', '2'));
    unconfirmed.decided(2, true, true);
    expect(outcomes).toEqual([undefined, 'no queue takes it']);
  });

  it('is sent again rather than lost where it is not clear what came back', () => {
    publish(messageOf('a', '1'), messageOf('a', '2'), messageOf('b'));
    unconfirmed.returned(messageOf('a', 'written again'));
    unconfirmed.decided(3, true, true);
    expect(outcomes).toEqual(['no queue takes it', 'no queue takes it', undefined]);
  });
});

it('a refused message is not unroutable, although a return may have meant it', () => {
  publish(messageOf('a'), messageOf('a'));
  unconfirmed.returned(messageOf('a'));
  unconfirmed.decided(1, false, false);
  expect(outcomes[0]).toMatch(/a queue is full/);
});
