import { beforeEach, describe, expect, it } from 'vitest';
import { begin, Client, countOf, gateway } from '../../../../harness/broker/session-client.ts';

beforeEach(() => begin());

/** A client that grants credit for the queue `q`, which has this number of messages. */
async function consuming(messages: number, more: { autoAck?: boolean } = {}): Promise<Client> {
  const client = await Client.connect();
  await client.declare('q');
  for (let i = 1; i <= messages; i++) client.publish('q', String(i));
  await client.consume('q', 1, { window: 0, isCredited: true, ...more });
  return client;
}

const bodies = ({ taken }: Client): string => taken.map(({ body }) => body).join(' ');

/** The socket takes everything, until nothing more comes. */
async function takeAll(client: Client): Promise<void> {
  for (let before = -1; before < client.taken.length;) {
    before = client.taken.length;
    await client.flush();
  }
}

describe('credit that a client grants', () => {
  it('is all that a consumer gets, whatever it has settled', async () => {
    const client = await consuming(5);
    await takeAll(client);
    expect(bodies(client)).toBe('');
    client.session.setCredit(1, 2);
    await takeAll(client);
    client.session.settle(1, 1, 2, 'settle');
    await takeAll(client);
    expect(bodies(client)).toBe('1 2');
    client.session.setCredit(1, 10);
    await takeAll(client);
    expect(bodies(client)).toBe('1 2 3 4 5');
  });

  it('is used up by a message at a time without a command for each', async () => {
    const client = await consuming(100);
    const before = gateway.wakes;
    for (let left = 100; left > 0; left--) {
      client.session.setCredit(1, 50);
      await client.flush();
    }
    expect(client.taken).toHaveLength(100);
    expect(gateway.wakes - before).toBeLessThan(50);
  });

  it('may be taken back: what comes all the same returns unmarked', async () => {
    const client = await consuming(0);
    client.session.setCredit(1, 10);
    await gateway.settle();
    client.publish('q', 'late');
    client.session.setCredit(1, 0);
    await takeAll(client);
    expect(bodies(client)).toBe('');
    client.session.setCredit(1, 1);
    await takeAll(client);
    expect(client.taken).toMatchObject([{ body: 'late', redelivered: false, deliveryCount: 0 }]);
  });

  it.each([0, 3, 40])('ends when the queue has no more of %d messages, if the client wants to know', async count => {
    const client = await consuming(count);
    let ends = 0;
    client.session.setCredit(1, 100, () => ends++);
    await takeAll(client);
    expect({ taken: client.taken.length, ends }).toEqual({ taken: count, ends: 1 });
    client.publish('q', 'later');
    await takeAll(client);
    expect(client.taken).toHaveLength(count);
    expect(await countOf('q')).toBe('1/1');
    client.session.setCredit(1, 1);
    await takeAll(client);
    expect(client.taken.at(-1)!.body).toBe('later');
  });

  it('ends when it is used up, too', async () => {
    const client = await consuming(40);
    let ends = 0;
    client.session.setCredit(1, 30, () => ends++);
    await takeAll(client);
    expect({ taken: client.taken.length, ends }).toEqual({ taken: 30, ends: 1 });
  });

  it('counts for what is settled by itself', async () => {
    const client = await consuming(5, { autoAck: true });
    client.session.setCredit(1, 2);
    await takeAll(client);
    expect(bodies(client)).toBe('1 2');
    expect(await countOf('q')).toBe('3/1');
  });

  it('is not used by a message that the client refuses', async () => {
    const client = await consuming(3);
    client.isRefused = body => body === '1';
    client.session.setCredit(1, 2);
    await takeAll(client);
    expect(bodies(client)).toBe('2 3');
  });
});
