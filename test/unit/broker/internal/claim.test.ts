import { beforeEach, expect, it } from 'vitest';
import { claim, isClaimed } from '../../../../src/broker/internal/claim.ts';
import { InternalClient } from '../../../../src/broker/internal/internal-client.ts';
import { begin, gateway, service } from '../../../harness/broker/session-client.ts';

beforeEach(() => begin());

async function open(): Promise<InternalClient> {
  const opened = await InternalClient.open(service, { vhost: '/' }, () => {});
  if (!opened.ok) throw new Error(opened.error.code);
  return opened.value;
}

it('work is claimed by one client, every other one sees it, and it is free when that client is closed', async () => {
  const other = await open();
  const claimWork = () => gateway.answer(claim(service, { vhost: '/' }, 'work'));
  expect(isClaimed(other, 'work')).toBe(false);
  const holder = (await claimWork())!;
  expect([isClaimed(holder, 'work'), isClaimed(other, 'work')]).toEqual([true, true]);
  expect(await claimWork()).toBeUndefined();
  expect(isClaimed(other, 'work')).toBe(true);
  holder.close();
  await gateway.settle();
  expect(isClaimed(other, 'work')).toBe(false);
  expect(await claimWork()).toBeDefined();
});
