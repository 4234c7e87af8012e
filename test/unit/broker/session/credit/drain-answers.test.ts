import { expect, it } from 'vitest';
import { ClientCredit } from '../../../../../src/broker/session/credit/client-credit.ts';
import { SocketCredit } from '../../../../../src/broker/session/credit/socket-credit.ts';
import { SocketWindows } from '../../../../../src/broker/session/credit/socket-windows.ts';
import { ManualClock } from '../../../../harness/manual-clock.ts';

it('ends a drain whose credit at the shard grew between a request and its answer', () => {
  const answers: ((last: number | undefined) => void)[] = [];
  /** The last delivery that other limits permit, such as the prefetch of the session. */
  let permitted = 0;
  const limits = { messagesMax: 100, bytesMax: 5_000, bytesFirst: 5_000, nodeBytesMax: 5_000 };
  const windows = new SocketWindows(limits, new ManualClock());
  const window = windows.open(() => {});
  const credit: ClientCredit = new ClientCredit(
    new SocketCredit(windows, window),
    {
      renew: () => void credit.limit(permitted),
      askForRest: onLast => {
        credit.limit(permitted);
        answers.push(onLast);
      },
    },
    0,
  );
  let isDrained = false;
  credit.set(10, () => {
    isDrained = true;
  });
  permitted = 100;
  credit.limit(permitted);
  // The shard has used all the credit of the first request, which was none. Then the queue has seven messages.
  answers.shift()!(undefined);
  for (let number = 1; number <= 7; number++) credit.received(number);
  while (answers.length > 0) answers.shift()!(7);
  expect(isDrained).toBe(true);
});
