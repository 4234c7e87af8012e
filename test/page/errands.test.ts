import { type ConfirmChannel, connect, type GetMessage, type Message } from 'amqplib';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { follow } from '../harness/page/browser.ts';
import { PageTest } from '../harness/page/page-test.ts';
import { eventually } from '../harness/waiting.ts';

const CLICKS_MAX = 3;
const FAILED = 3_000;

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start({ WARREN_TRACING_LINK: 'https://traces.example/trace/{trace}' });
});

afterAll(() => test.stop());

/** Opens the overview, from which all tasks begin. Mouse actions are counted from now on. */
async function begin(): Promise<Page> {
  const page = await test.open('/');
  await page.evaluate(`
    window.clicks = 0;
    addEventListener('click', event => { if (event.detail > 0) window.clicks++; }, true);
  `);
  return page;
}

const clicksIn = (page: Page): Promise<number> => page.evaluate('window.clicks');

/** A client that has a name, and what it does until it is closed. */
async function client(name: string, work: (channel: ConfirmChannel) => Promise<void>): Promise<() => Promise<void>> {
  const connection = await connect(test.cluster.url('warren-0'), { clientProperties: { connection_name: name } });
  const channel = await connection.createConfirmChannel();
  await work(channel);
  return () => connection.close();
}

it('finds the queue that grows, and why', async () => {
  await test.fill('long, but at rest', Array(500).fill('x'));
  await test.fill('orders', []);
  let timer: NodeJS.Timeout | undefined;
  const leave = await client('shop', async channel => {
    const taken: Message[] = [];
    await channel.prefetch(1);
    await channel.consume('orders', message => void taken.push(message!));
    timer = setInterval(() => {
      for (let i = 0; i < 5; i++) channel.sendToQueue('orders', Buffer.from('x'));
      for (const message of taken.splice(0)) channel.ack(message);
    }, 100);
  });
  const page = await begin();
  await page.getByRole('link', { name: 'Queues', exact: true }).first().click();
  await page.getByRole('button', { name: 'Growth/s' }).click();
  const first = page.getByRole('table', { name: 'Queues' }).getByRole('row').nth(1);
  await first.getByRole('link', { name: 'orders' }).click();
  await page.getByText(/^Backlog [\d,]+, growing by \d+\/s \(in \d+\/s, out [\d.]+\/s\)\.$/).waitFor();
  expect(await clicksIn(page)).toBeLessThanOrEqual(CLICKS_MAX);
  clearInterval(timer);
  await leave();
});

it('finds the client that hangs, and since when', async () => {
  await test.fill('invoices', Array(20).fill('x'));
  const leave = [
    await client('works', async channel => {
      await channel.assertQueue('mails');
      await channel.consume('mails', message => channel.ack(message!));
    }),
    await client('hangs', async channel => {
      await channel.prefetch(5);
      await channel.consume('invoices', () => {});
    }),
  ];
  const page = await begin();
  await page.getByRole('link', { name: /^Unacknowledged/ }).click();
  await page.getByRole('table', { name: 'Queues' }).getByRole('link', { name: 'invoices' }).click();
  const reason = page.getByText(
    /^The consumer is at its prefetch limit: .* has held an unacknowledged message for \d+ s/,
  );
  await reason.waitFor();
  const consumer = page.getByRole('table', { name: 'Consumers' }).getByRole('row').nth(1);
  expect(await consumer.getByRole('cell').allTextContents()).toEqual(
    expect.arrayContaining(['hangs', '5', expect.stringMatching(/^\d+ s$/)]),
  );
  await reason.getByRole('link', { name: 'hangs' }).click();
  await page.getByRole('heading', { name: 'hangs' }).waitFor();
  expect(await clicksIn(page)).toBeLessThanOrEqual(CLICKS_MAX);
  for (const close of leave) await close();
});

it('finds the failed payment of a customer among others, and sends it back to work', async () => {
  await test.asClient(async channel => {
    await channel.assertQueue('payments.failed');
    await channel.assertQueue('payments', { deadLetterExchange: '', deadLetterRoutingKey: 'payments.failed' });
    const fail = async (customer: number): Promise<void> => {
      channel.sendToQueue('payments', Buffer.from('{"sum": 12}'), { headers: { customer } });
      await channel.waitForConfirms();
      const message = await eventually('the payment', () => channel.get('payments'));
      channel.reject(message as GetMessage, false);
    };
    for (const customer of [4710, 4711, 4712]) await fail(customer);
    for (let i = 0; i < FAILED; i++) channel.sendToQueue('payments.failed', Buffer.from('x'));
    await channel.waitForConfirms();
  });
  await eventually('the dead letters', async () => (await test.ready('payments.failed')) === FAILED + 3);
  const page = await begin();
  await page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Failed messages' }).click();
  const row = page.getByRole('table', { name: 'Dead-letter queues' }).getByRole('row').nth(1);
  await row.getByText(/^rejected in payments, \d+ s ago$/).waitFor();
  // Pasted with what was around it.
  await page.keyboard.type('4711 ');
  await page.keyboard.press('Enter');
  await page.getByText(`1 found among ${(FAILED + 3).toLocaleString('en')}.`).waitFor();
  await page.getByRole('button', { name: 'Send back…' }).click();
  await page.getByRole('dialog', { name: 'Send back 1 message' }).getByText('“4711”').waitFor();
  await page.getByRole('button', { name: 'Send 1 back' }).click();
  await page.getByText('Sent back 1 message.').waitFor();
  expect(await clicksIn(page)).toBeLessThanOrEqual(CLICKS_MAX);
  const back = await test.asClient(channel => channel.get('payments'));
  const sentBack = [expect.objectContaining({ queue: 'payments', reason: 'rejected', user: 'guest' })];
  expect((back as GetMessage).properties.headers).toEqual({ customer: 4711, 'x-sent-back': sentBack });
  expect(await test.ready('payments.failed')).toBe(FAILED + 2);
});

it.each([
  [
    'In queue lost',
    async (channel: ConfirmChannel) => void channel.sendToQueue('lost', Buffer.from('{"payment": "A-4711"}')),
  ],
  [
    'Delayed by exchange later',
    async (channel: ConfirmChannel) => {
      await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } });
      channel.publish('later', 'pay', Buffer.from('x'), { messageId: 'a-4711', headers: { 'x-delay': 3_600_000 } });
    },
  ],
  [
    'Past messages of done',
    async (channel: ConfirmChannel) => {
      await channel.assertQueue('done', { arguments: { 'x-history-max-age': '1D' } });
      channel.sendToQueue('done', Buffer.from('x'), { headers: { payment: 'a-4711' } });
      await channel.waitForConfirms();
      await channel.purgeQueue('done');
    },
  ],
])('finds a payment wherever it is: %s', async (place, send) => {
  await test.fill('lost', Array(200).fill('x'));
  await test.asClient(async channel => {
    await send(channel);
    await channel.waitForConfirms();
  });
  const page = await begin();
  await page.getByRole('button', { name: /^Go to/ }).click();
  await page.keyboard.type('a-4711');
  await page.getByRole('option', { name: 'Find messages with “a-4711”' }).click();
  const found = page.getByRole('region', { name: place });
  await found.locator('summary').click();
  await found.locator('.message').waitFor();
  expect(await clicksIn(page)).toBeLessThanOrEqual(CLICKS_MAX);
  await page.getByText(/^\d found among [\d,]+\./).waitFor();
  await page.close();
});

it('tells what became of a job by its id', async () => {
  await test.asClient(async channel => {
    await channel.assertQueue('tracked', { arguments: { 'x-track': '1D' } });
    channel.sendToQueue('tracked', Buffer.from('x'), { messageId: 'job-4712' });
    await channel.waitForConfirms();
    const message = (await eventually('the job', () => channel.get('tracked'))) as GetMessage;
    channel.publish('', `amq.result.${message.fields.deliveryTag}`, Buffer.from('17 pages'));
    channel.ack(message);
    await channel.waitForConfirms();
  });
  const page = await test.open('/search?text=job-4712');
  const state = page.getByRole('region', { name: 'State of message job-4712' });
  await state.getByText('done').waitFor();
  await state.getByText('17 pages').waitFor();
});

it('sends a failed payment back to work where the search has found it', async () => {
  await test.asClient(async channel => {
    await channel.assertQueue('fees.failed');
    await channel.assertQueue('fees', { deadLetterExchange: '', deadLetterRoutingKey: 'fees.failed' });
    channel.sendToQueue('fees', Buffer.from('x'), { messageId: 'fee-4711' });
    await channel.waitForConfirms();
    channel.reject((await eventually('the fee', () => channel.get('fees'))) as GetMessage, false);
    await channel.checkQueue('fees');
  });
  await eventually('the dead letter', async () => (await test.ready('fees.failed')) === 1);
  const page = await test.open('/search?text=fee-4711');
  const found = page.getByRole('region', { name: 'Dead-lettered to fees.failed' });
  await found.locator('summary').click();
  await found.getByRole('button', { name: 'Send this back…' }).click();
  await page.getByRole('button', { name: 'Send 1 back' }).click();
  await page.getByText('Sent back 1 message.').waitFor();
  await found.locator('summary').waitFor({ state: 'detached' });
  expect(await test.ready('fees')).toBe(1);
});

it('sends one with changes, after which there is no second one, and the others that match back', async () => {
  await test.asClient(async channel => {
    await channel.assertQueue('letters.failed');
    await channel.assertQueue('letters', { deadLetterExchange: '', deadLetterRoutingKey: 'letters.failed' });
    for (const n of [1, 2, 3]) {
      const at = { '!': 'timestamp', value: 1_700_000_000 };
      // Only the beginning of the first one comes with what is found.
      const body = JSON.stringify({ n, ...(n === 1 && { text: `${'long '.repeat(1_000)}farewell` }) });
      channel.sendToQueue('letters', Buffer.from(body), { headers: { at }, messageId: `letter ${n}` });
    }
    await channel.waitForConfirms();
    for (let i = 0; i < 3; i++) {
      channel.reject((await eventually('a letter', () => channel.get('letters'))) as GetMessage, false);
    }
    await channel.checkQueue('letters');
  });
  await eventually('the dead letters', async () => (await test.ready('letters.failed')) === 3);
  const page = await test.open('/queues/%2F/letters.failed?tab=messages&value=letter+2');
  await page.getByText('1 found among 3.').waitFor();
  await page.locator('.messages summary').click();
  await page.getByText('Dead-lettered in letters: rejected by a consumer').waitFor();
  await page.getByRole('button', { name: 'Edit and send as new…' }).click();
  expect(await page.getByLabel('Payload').inputValue()).toBe('{\n  "n": 2\n}');
  await page.getByLabel('Payload').fill('{"n":4}');
  await page.getByRole('button', { name: 'Send, then delete the original' }).click();
  await page.getByText('Sent as new, and the original is deleted.').waitFor();
  await page.getByText('0 found among 2.').waitFor();
  await page.getByLabel('Value').fill('');
  await page.getByLabel('In the header').fill('at');
  await page.keyboard.press('Enter');
  await page.getByText('2 found among 2.').waitFor();
  await page.reload();
  await page.getByText('2 found among 2.').waitFor();
  await page.locator('.messages summary').first().click();
  await page.locator('.messages pre').getByText('farewell').waitFor();
  await page.getByRole('button', { name: 'Send this back…' }).click();
  await page.getByRole('button', { name: 'Send 1 back' }).click();
  await page.getByText('1 found among 1.').waitFor();
  await page.getByRole('button', { name: 'Send back…' }).click();
  await page.getByRole('dialog', { name: 'Send back 1 message' }).getByText('a header at').waitFor();
  await page.getByRole('button', { name: 'Send 1 back' }).click();
  await page.getByText('0 found among 0.').waitFor();
  const found = await test.asClient(async channel => {
    const all = [await channel.get('letters'), await channel.get('letters'), await channel.get('letters')];
    return all.map(message => message && [JSON.parse(String(message.content)).n, message.properties.headers!.at]);
  });
  const at = { '!': 'timestamp', value: 1_700_000_000 };
  expect(found).toEqual([4, 1, 3].map(n => [n, at]));
});

it('shows others a task, but only users who may consume from its queue see its conditions and can stop it', async () => {
  await test.asClient(async channel => {
    await channel.assertQueue('slow');
    for (let i = 0; i < 300; i++) channel.sendToQueue('slow', Buffer.from('x'), { headers: { customer: 4711 } });
    await channel.waitForConfirms();
  });
  await test.fill('elsewhere', []);
  await test.http.ask('PUT', '/api/users/ann', { password: 'ann', tags: 'management' });
  await test.http.ask('PUT', '/api/permissions/%2F/ann', { configure: '', write: '', read: '^other$' });
  const order = { to: 'elsewhere', rate: 1, where: { customer: 4711 } };
  const { json } = await test.http.ask('POST', '/api/queues/%2F/slow/redrive', order);
  const tasks = (await test.open('/', test.address(), 'ann')).getByRole('region', { name: 'Bulk operations' });
  await tasks.getByText('slow').first().waitFor();
  expect(await tasks.textContent()).not.toContain('4711');
  const own = (await test.open('/')).getByRole('region', { name: 'Bulk operations' });
  await own.getByText('customer = 4711').waitFor();
  await own.getByRole('button', { name: 'Stop' }).click();
  await tasks.getByText('stopped').waitFor();
  expect(await tasks.getByRole('button').count()).toBe(0);
  await test.http.ask('DELETE', `/api/warren/jobs/${(json as { readonly id: string }).id}`);
});

it('limits all queues of a kind, and says before what that costs', async () => {
  for (const queue of ['tmp.a', 'tmp.b', 'kept']) await test.fill(queue, Array(30).fill('x'));
  const page = await begin();
  await follow(page, 'Policies');
  await page.getByRole('button', { name: 'New…' }).first().click();
  await page.getByLabel('Name').fill('short-lived');
  await page.getByLabel('Pattern').fill('^tmp\\.');
  await page.getByLabel('Add a setting').selectOption('x-max-length');
  await page.getByLabel(/^Maximum length$/).fill('10');
  await page.getByText('40 messages would be deleted now').waitFor();
  await page.getByRole('button', { name: 'Create' }).click();
  await eventually('the limit', async () => (await test.ready('tmp.a')) + (await test.ready('tmp.b')) === 20);
  expect(await test.ready('kept')).toBe(30);
  expect(await clicksIn(page)).toBeLessThanOrEqual(CLICKS_MAX);
});

it('sends single messages to another queue, and deletes others, after a question', async () => {
  await test.fill('mixed', ['good', 'bad', 'good', 'odd']);
  await test.fill('elsewhere', []);
  const page = await test.open('/queues/%2F/mixed?tab=messages');
  const choose = async (text: string): Promise<void> => {
    const rows = page.locator('.messages .kept').filter({ hasText: text });
    await rows.first().waitFor();
    for (const row of await rows.all()) await row.getByRole('checkbox').check();
  };
  await choose('good');
  await page.getByText('2 messages selected').waitFor();
  await page.getByRole('button', { name: 'Send back…' }).click();
  // The messages are no dead letters, so they need a queue.
  await page.getByText(/^2 stay: /).waitFor();
  expect(await page.getByRole('button', { name: 'Send 0 back' }).isDisabled()).toBe(true);
  await page.getByLabel('To queue').fill('elsewhere');
  await page.getByRole('button', { name: 'Send 2 back' }).click();
  await page.getByText('Sent back 2 messages.').waitFor();
  await choose('bad');
  await page.getByRole('button', { name: 'Delete…' }).last().click();
  await page.getByText('Delete 1 selected message?').waitFor();
  await page.getByRole('button', { name: 'Delete 1', exact: true }).click();
  await page.getByText('Deleted 1 message.').waitFor();
  await expect.poll(() => page.locator('.messages code').allTextContents()).toEqual(['odd']);
  expect([await test.ready('mixed'), await test.ready('elsewhere')]).toEqual([1, 2]);
});

describe('policies', () => {
  it('limit the queues under a filter with three clicks, and a hand on the keyboard', async () => {
    for (const queue of ['short.a', 'short.b', 'long']) await test.fill(queue, Array(30).fill('x'));
    const page = await begin();
    await page.getByRole('link', { name: 'Queues', exact: true }).first().click();
    await page.getByRole('heading', { name: 'Queues' }).waitFor();
    await page.keyboard.press('/');
    await page.keyboard.type('short.');
    await page.getByRole('link', { name: 'Limit these…' }).click();
    await page.getByText('Maximum length: enter a number').waitFor();
    await page.keyboard.type('10');
    const preview = page.getByRole('region', { name: 'Effect' });
    await page.getByText('2 queues would be full and refuse new messages.').waitFor();
    await preview.getByText(/short\.a.* · Maximum length: not set → 10 messages/).waitFor();
    await page.getByRole('button', { name: 'Create' }).click();
    await page.getByText('The policy short-limit is set.').waitFor();
    expect(await test.http.get('/api/warren/additive-policies/%2F/short-limit')).toMatchObject({
      definition: { 'max-length': 10, overflow: 'reject-publish' },
    });
    expect(await test.ready('short.a')).toBe(30);
    expect(await clicksIn(page)).toBeLessThanOrEqual(CLICKS_MAX);
    await page.close();
  });

  it('limit queues where they are', async () => {
    await test.http.ask('PUT', '/api/vhosts/aside', {});
    await test.http.ask('PUT', '/api/permissions/aside/guest', { configure: '.*', write: '.*', read: '.*' });
    await test.http.ask('PUT', '/api/queues/aside/only.here', { durable: true });
    const page = await test.open('/queues?filter=only.');
    await page.getByRole('link', { name: 'only.here' }).waitFor();
    await page.getByRole('link', { name: 'Limit these…' }).click();
    await page.getByText('Maximum length: enter a number').waitFor();
    await page.keyboard.type('10');
    await page.getByText('Applies to 1 queue, and changes the settings of 1.').waitFor();
    expect(await page.getByRole('dialog').getByLabel('Virtual host').inputValue()).toBe('aside');
    await page.close();
    await test.http.ask('DELETE', '/api/vhosts/aside');
  });

  it('say that they would delete queues, and replace no other policy', async () => {
    await test.fill('asleep', Array(30).fill('x'));
    const old = { pattern: '^nothing$', definition: { 'max-length': 5 } };
    await test.http.ask('PUT', '/api/policies/%2F/taken', old);
    const page = await test.open('/policies');
    await page.getByRole('button', { name: 'New…' }).first().click();
    await page.getByLabel('Name').fill('taken');
    await page.getByLabel('Pattern').fill('^asleep$');
    await page.getByLabel('Add a setting').selectOption('x-expires');
    await page.getByLabel('Queue expiry (seconds)').waitFor();
    await page.keyboard.type('5');
    const preview = page.getByRole('region', { name: 'Effect' });
    await page.getByText('1 queue with 30 messages would be deleted after 5 s without use.').waitFor();
    await preview.getByText('Queue expiry: not set → 5 s').waitFor();
    await page.getByRole('button', { name: 'Create' }).click();
    await page.getByText('A policy called taken exists already. Nothing was changed.').waitFor();
    expect(await test.http.get('/api/policies/%2F/taken')).toMatchObject(old);
    await page.getByLabel('Apply to').selectOption('exchanges');
    await page.getByLabel('Add a setting').selectOption('alternate-exchange');
    await page.getByLabel('Alternate exchange').waitFor();
    await page.close();
  });
});

it('leads from a message to its trace', async () => {
  const id = '4bf92f3577b34da6a3ce929d0e0e4736';
  await test.asClient(async channel => {
    await channel.assertQueue('traced');
    const headers = { traceparent: `00-${id}-00f067aa0ba902b7-01` };
    channel.sendToQueue('traced', Buffer.from('x'), { headers });
    await channel.waitForConfirms();
  });
  const page = await test.open('/queues/%2F/traced?tab=messages');
  await page.locator('.messages summary').click();
  const link = page.getByRole('link', { name: 'Trace', exact: true });
  expect(await link.getAttribute('href')).toBe(`https://traces.example/trace/${id}`);
});
