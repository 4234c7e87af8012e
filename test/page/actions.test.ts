import { readFileSync } from 'node:fs';
import { connect } from 'amqplib';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { follow, NAMED_HOST } from '../harness/page/browser.ts';
import { go, PageTest } from '../harness/page/page-test.ts';
import { eventually } from '../harness/waiting.ts';

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start();
});

afterAll(() => test.stop());

const numbered = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i));
const press = (page: Page, name: string): Promise<void> => page.getByRole('button', { name, exact: true }).click();

async function choose(page: Page, name: string): Promise<void> {
  await press(page, 'More');
  await page.getByRole('menuitem', { name }).click();
}

describe('the actions of a queue', () => {
  it('are buttons if they are frequent, and in a menu if they are dangerous', async () => {
    await test.fill('busy', ['x']);
    const page = await test.open('/queues/%2F/busy');
    const buttons = page.locator('.heading').getByRole('button');
    await expect.poll(() => buttons.allTextContents()).toEqual(['Publish…', 'Move…', 'Pause', 'More']);
    const focused = () => page.locator(':focus').textContent();
    await page.getByRole('button', { name: 'More' }).press('Enter');
    const items = page.getByRole('menuitem');
    await expect.poll(() => items.allTextContents()).toEqual(['Show in topology', 'Rate limit…', 'Purge…', 'Delete…']);
    await page.keyboard.press('ArrowUp');
    expect(await focused()).toBe('Delete…');
    await page.keyboard.press('Enter');
    await page.getByRole('dialog', { name: 'Delete busy?' }).waitFor();
    await page.keyboard.press('Escape');
    await expect.poll(focused).toBe('More');
    for (const leave of [
      () => page.keyboard.press('Escape'),
      () => page.getByRole('heading', { name: 'busy' }).click(),
    ]) {
      await press(page, 'More');
      await page.getByRole('menu').waitFor();
      await leave();
      await page.getByRole('menu').waitFor({ state: 'detached' });
    }
    // The queue becomes a dead-letter queue.
    await test.asClient(channel =>
      channel.assertQueue('source', { deadLetterExchange: '', deadLetterRoutingKey: 'busy' }),
    );
    const sendBack = page.getByRole('button', { name: 'Send all back…' });
    await sendBack.waitFor();
    await test.fill('busy', []);
    await sendBack.waitFor({ state: 'detached' });
    await page.close();
  });
});

describe('moving messages', () => {
  it('takes 0 for no number of messages, not for all of them', async () => {
    await test.fill('from-0', numbered(3));
    await test.fill('to-0', []);
    const page = await test.open('/queues/%2F/from-0');
    await press(page, 'Move…');
    await page.getByLabel('To queue').fill('to-0');
    await page.getByLabel('How many').fill('0');
    await press(page, 'Move 0');
    await page.locator('input:invalid').waitFor();
    expect(await test.ready('from-0')).toBe(3);
    await page.getByLabel('How many').fill('2');
    await press(page, 'Move 2');
    await page.getByRole('region', { name: 'Bulk operations' }).getByText('2 of 2').waitFor();
    expect([await test.ready('from-0'), await test.ready('to-0')]).toEqual([1, 2]);
  });

  it('continues when its tab is closed, is visible to others, and ends on request', async () => {
    const all = 30_000;
    await test.fill('from-long', numbered(all));
    await test.asClient(channel =>
      channel.assertQueue('to-long', { deadLetterExchange: '', deadLetterRoutingKey: 'from-long' }),
    );
    const page = await test.open('/queues/%2F/from-long');
    await press(page, 'Send all back…');
    await page.getByLabel('To queue').fill('to-long');
    await page.getByLabel('Rate limit (messages/s)').fill('100');
    await press(page, 'Send all 30,000 back');
    await page.getByRole('region', { name: 'Bulk operations' }).waitFor();
    await page.close();
    const other = await test.open('/', test.address('warren-1'));
    const tasks = other
      .getByRole('region', { name: 'Bulk operations' })
      .getByRole('row')
      .filter({ hasText: 'from-long' });
    await tasks.getByText('running').waitFor();
    await tasks.getByRole('button', { name: 'Stop' }).click();
    await tasks.getByText('stopped').waitFor();
    const moved = await test.ready('to-long');
    expect(moved).toBeLessThan(all);
    expect(await test.ready('from-long')).toBe(all - moved);
  });
});

describe('purging', () => {
  it('counts messages that will be retried, because they are deleted, too', async () => {
    await test.asClient(async channel => {
      await channel.assertQueue('retrying', { arguments: { 'x-delayed-retry-min': 3_600_000 } });
      for (const body of numbered(3)) channel.sendToQueue('retrying', Buffer.from(body));
      await channel.waitForConfirms();
      const message = await channel.get('retrying');
      if (message === false) throw new Error('no message');
      channel.reject(message, true);
      // Closing the channel comes behind the rejection.
      await channel.close();
    });
    const page = await test.open('/queues?filter=retrying');
    await page.getByLabel('Select retrying').check();
    await press(page, 'Purge…');
    await page.getByText('3 messages will be deleted.').waitFor();
    await press(page, 'Cancel');
    await page.getByRole('link', { name: 'retrying' }).click();
    await choose(page, 'Purge…');
    await press(page, 'Delete 3 messages');
    await page.getByText('Purged retrying.').waitFor();
    await page.getByText('Delayed', { exact: true }).waitFor({ state: 'detached' });
  });
});

describe('many queues', () => {
  it('are deleted although the tab is closed and the node that does it is lost', async () => {
    const names = Array.from({ length: 600 }, (_, i) => `many-${i}`);
    await test.asClient(async channel => {
      await Promise.all(names.map(name => channel.assertQueue(name)));
    });
    const page = await test.open('/queues?filter=many-', test.address('warren-2'));
    await page.getByRole('link', { name: 'many-0', exact: true }).waitFor();
    await page.getByLabel('Select all').check();
    await page.getByText('600 queues selected').waitFor();
    await press(page, 'Delete…');
    await page.getByLabel('Type 600 to continue').fill('600');
    const begun = page.waitForResponse(/delete-queues(?!.*dry-run)/);
    await press(page, 'Delete 600 queues');
    const { id } = await (await begun).json();
    await page.close();
    test.cluster.kill('warren-2');
    const task = await eventually('the end of the task', async () => {
      const found = await test.http.get<{ ended_at?: number }>(`/api/warren/jobs/${id}`);
      return found.ended_at !== undefined && found;
    });
    expect(task).toMatchObject({ state: 'done', done: 600 });
    expect(await test.http.get('/api/queues?page=1&name=many-')).toMatchObject({ filtered_count: 0 });
    await test.cluster.serving('warren-2');
  });

  it('are deleted after a question that says what is lost, and asks for the name of a queue in use', async () => {
    await test.asClient(async channel => {
      await channel.assertQueue('refunds', { deadLetterExchange: '', deadLetterRoutingKey: 'refunds.failed' });
    });
    await test.fill('refunds.failed', ['a', 'b', 'c']);
    await test.fill('refunds.old', ['d']);
    const page = await test.open('/queues?filter=refunds.');
    await page.getByLabel('Select all').check();
    await page.getByText('2 queues selected').waitFor();
    await press(page, 'Delete…');
    await page.getByText('4 messages will be deleted.').waitFor();
    await page.getByText('This is the dead-letter queue of refunds.').waitFor();
    await press(page, 'Cancel');
    // The focus is back where it was.
    await page.locator(':focus', { hasText: 'Delete…' }).waitFor();
    await go(page, '/queues/%2F/refunds.failed');
    await choose(page, 'Delete…');
    await page.getByText('3 messages will be deleted.').waitFor();
    await page.getByText('This is the dead-letter queue of refunds.').waitFor();
    expect(await page.getByRole('button', { name: 'Delete the queue' }).isDisabled()).toBe(true);
    await page.getByLabel('Type refunds.failed to continue').fill('refunds.failed');
    await press(page, 'Delete the queue');
    await page.getByText('Deleted refunds.failed.').waitFor();
    expect((await test.http.ask('GET', '/api/queues/%2F/refunds.failed')).status).toBe(404);
  });

  it('are no longer selected when they do not fit the filter any more', async () => {
    await test.fill('fits', ['x']);
    const page = await test.open('/queues?filter=fits&only=messages_ready%3E0%2Cconsumers%3D0');
    await page.getByLabel('Select fits').check();
    await page.getByText('1 queue selected').waitFor();
    await test.fill('fits', []);
    await page.getByText('1 queue selected').waitFor({ state: 'detached' });
  });
});

describe('who wants something new', () => {
  it('changes nothing that is there, and cannot take the only administrator away', async () => {
    const page = await test.open('/users?filter=%2F%5Eg%2F');
    await page.getByRole('link', { name: 'guest' }).waitFor();
    await press(page, 'New user');
    await page.getByLabel('Name', { exact: true }).fill('guest');
    await page.getByLabel('Password').fill('guest');
    await press(page, 'Create');
    await page.getByText('A user called guest exists already.').waitFor();
    expect(await test.http.get('/api/users/guest')).toMatchObject({ tags: ['administrator'] });
    await go(page, '/users/guest');
    await press(page, 'Tags and limits…');
    await page.getByLabel(/^administrator/).uncheck();
    await page.getByText('You are the only administrator').waitFor();
    expect(await page.getByRole('button', { name: 'Save' }).isDisabled()).toBe(true);
    await press(page, 'Cancel');
    await page.getByRole('button', { name: 'Add…' }).first().click();
    await press(page, 'Set');
    await page.getByText('A permission in / exists already.').waitFor();
    await press(page, 'Cancel');
    await test.fill('growing', ['x']);
    await go(page, '/queues');
    await press(page, 'New queue');
    await page.getByLabel('Name', { exact: true }).fill('growing');
    await press(page, 'Create');
    await page.getByText('A queue called growing exists already.').waitFor();
  });
});

describe('the form for a new queue', () => {
  it('creates a job queue, and refuses a wrong setting and a name that exists', async () => {
    const page = await test.open('/queues');
    const create = async (settings: string): Promise<void> => {
      await page.getByLabel('Name', { exact: true }).fill('letters');
      await page.getByRole('dialog').getByLabel(/^Type/).selectOption('jobs');
      await page.getByLabel(/^Settings/).fill(settings);
      await press(page, 'Create');
    };
    await press(page, 'New queue');
    await create('{"message-ttl": 1}');
    await page.getByText("have no setting 'message-ttl'").waitFor();
    await create('{"delivery-limit": 4}');
    await page.getByText('Created letters.').waitFor();
    expect(await test.ready('letters.failed')).toBe(0);
    await page.waitForTimeout(4000);
    await go(page, '/queues');
    await press(page, 'New queue');
    await create('');
    await page.getByText('A queue called letters exists already.').waitFor();
    expect(await test.http.get('/api/parameters/job-settings/%2F/letters')).toMatchObject({
      value: { 'delivery-limit': 4 },
    });
  });
});

describe('the address says what the web UI shows', () => {
  it('forgets a selection when another filter hides the queues', async () => {
    await test.fill('selected-a', []);
    await test.fill('selected-b', []);
    const page = await test.open('/queues?filter=selected-a');
    await page.getByLabel('Select selected-a').check();
    await page.getByText('1 queue selected').waitFor();
    await page.getByRole('searchbox').fill('selected-b');
    await page.getByRole('link', { name: 'selected-b' }).waitFor();
    expect(await page.getByText('selected', { exact: false }).getByText('1 queue').count()).toBe(0);
  });

  it('has the filter of the address in its box, also after going back', async () => {
    const page = await test.open('/queues?filter=selected-a');
    await page.getByRole('link', { name: 'selected-a' }).waitFor();
    await go(page, '/queues?filter=selected-b');
    await page.getByRole('link', { name: 'selected-b' }).waitFor();
    expect(await page.getByRole('searchbox').inputValue()).toBe('selected-b');
    await page.goBack();
    await page.getByRole('link', { name: 'selected-a' }).waitFor();
    expect(await page.getByRole('searchbox').inputValue()).toBe('selected-a');
  });

  it('answers the question of each link to a trace', async () => {
    const page = await test.open('/trace?exchange=&key=selected-a');
    await page.getByRole('status').getByRole('link', { name: 'selected-a' }).waitFor();
    await go(page, '/trace?exchange=&key=selected-b');
    await page.getByRole('status').getByRole('link', { name: 'selected-b' }).waitFor();
    expect(await page.getByLabel('Routing key').inputValue()).toBe('selected-b');
  });

  it('limits lists to a virtual host in one tab alone', async () => {
    await test.http.ask('PUT', '/api/vhosts/shop');
    await test.http.ask('PUT', '/api/permissions/shop/guest', { configure: '.*', write: '.*', read: '.*' });
    await test.http.ask('PUT', '/api/queues/shop/till', { durable: true });
    const page = await test.open('/queues');
    await page.getByLabel('Virtual host', { exact: true }).selectOption('shop');
    await page.getByText('1 queue', { exact: true }).waitFor();
    const other = await page.context().newPage();
    await other.goto(`${test.address()}#/definitions`);
    const [whole] = await Promise.all([
      other.waitForEvent('download'),
      other.getByText('Download definitions.json').click(),
    ]);
    expect(JSON.parse(readFileSync(await whole.path(), 'utf8')).users).toHaveLength(1);
    await follow(page, 'Exchanges');
    await page.getByRole('heading', { name: 'Exchanges' }).waitFor();
    expect(page.url()).toContain('#/exchanges?vhost=shop');
    await follow(page, 'Definitions');
    await page.getByText('Only the virtual host shop,').waitFor();
    await follow(page, 'Topology');
    await page.getByRole('heading', { name: 'Topology' }).waitFor();
    expect(page.url()).toContain('#/topology?vhost=shop');
    await follow(page, 'Trace a message');
    await page.getByRole('heading', { name: 'Where would' }).waitFor();
    expect(page.url()).toContain('#/trace?vhost=shop');
    await page.getByRole('link', { name: 'Queues' }).click();
    await page.getByRole('link', { name: 'till' }).waitFor();
  });
});

describe('what is in use', () => {
  it('is unbound after a question that says what goes through it', async () => {
    await test.fill('bound', []);
    await test.asClient(channel => channel.bindQueue('bound', 'amq.direct', 'live'));
    const page = await test.open('/queues/%2F/bound');
    await page.getByRole('button', { name: /^Unbind/ }).click();
    await page.getByRole('dialog').getByText('messages per second').waitFor();
    await test.asClient(async channel => {
      channel.publish('amq.direct', 'live', Buffer.from('still routed'));
      await channel.waitForConfirms();
    });
    expect(await test.ready('bound')).toBe(1);
    await press(page, 'Unbind');
    await page.getByText('No exchange is bound to it.').or(page.getByText('Removed the binding')).first().waitFor();
  });

  it('is deleted after a question that says what goes through it', async () => {
    await test.asClient(async channel => {
      await channel.assertExchange('orders', 'fanout');
      await channel.bindQueue('bound', 'orders', '');
    });
    const page = await test.open('/exchanges/%2F/orders');
    await press(page, 'Delete…');
    await page.getByRole('dialog').getByText('messages per second, and has 1 binding.').waitFor();
  });

  it('loses its policy after a question that says for how many queues it holds', async () => {
    const policy = { pattern: '^selected-', definition: { 'max-length': 5 }, 'apply-to': 'queues' };
    await test.http.ask('PUT', '/api/policies/%2F/short', policy);
    const page = await test.open('/policies');
    await page.getByRole('button', { name: /^Remove/ }).click();
    await page.getByRole('dialog').getByText('It applies to 2 queues').waitFor();
    expect((await test.http.ask('GET', '/api/policies/%2F/short')).status).toBe(200);
  });

  it('loses its permissions after a question that says who is there', async () => {
    await test.http.ask('PUT', '/api/users/worker', { password: 'worker', tags: '' });
    await test.http.ask('PUT', '/api/permissions/%2F/worker', { configure: '.*', write: '.*', read: '.*' });
    const worker = await connect(test.cluster.url('warren-1').replace('guest:guest', 'worker:worker'));
    const page = await test.open('/users/worker');
    await page.getByRole('button', { name: /^Remove/ }).click();
    await page.getByRole('dialog').getByText('1 connection').waitFor();
    expect((await test.http.ask('GET', '/api/permissions/%2F/worker')).status).toBe(200);
    await worker.close();
  });
});

describe('a user who may only look', () => {
  it('is offered nothing else', async () => {
    await test.fill('watched', ['x']);
    await test.http.ask('PUT', '/api/users/watcher', { password: 'watcher', tags: 'monitoring' });
    await test.http.ask('PUT', '/api/permissions/%2F/watcher', { configure: '', write: '', read: '' });
    const page = await test.open('/queues', test.address(), 'watcher');
    await page.getByRole('link', { name: 'watched' }).click();
    await page.getByText('This queue has no consumers.').waitFor();
    for (const name of ['Publish…', 'Move…', 'Send all back…', 'Pause', 'Add…']) {
      expect(await page.getByRole('button', { name }).count()).toBe(0);
    }
    await press(page, 'More');
    await expect.poll(() => page.getByRole('menuitem').allTextContents()).toEqual(['Show in topology']);
    await go(page, '/queues');
    await page.getByRole('link', { name: 'watched' }).waitFor();
    expect(await page.getByRole('button', { name: 'New queue' }).count()).toBe(0);
    expect(await page.getByRole('checkbox').count()).toBe(0);
  });
});

describe('a user who may read an exchange', () => {
  it('is not offered to bind queues of others, nor pages for administrators', async () => {
    await test.fill('not-theirs', []);
    await test.asClient(channel => channel.bindQueue('not-theirs', 'amq.topic', 'a'));
    await test.http.ask('PUT', '/api/users/reader', { password: 'reader', tags: 'management' });
    await test.http.ask('PUT', '/api/permissions/%2F/reader', { configure: '', write: '', read: '.*' });
    const page = await test.open('/exchanges/%2F/amq.topic', test.address(), 'reader');
    await page.getByRole('link', { name: 'not-theirs' }).waitFor();
    expect(await page.getByRole('button', { name: /Unbind|Add/ }).count()).toBe(0);
    for (const path of ['/users', '/parameters', '/vhosts']) {
      await go(page, path);
      await page.getByText('You do not have the tag for this page.').waitFor();
      expect(await page.getByRole('button', { name: /^New/ }).count()).toBe(0);
    }
  });
});

describe('a session', () => {
  it('is the same in all tabs: none acts as another user, and one login serves them all', async () => {
    await test.http.ask('PUT', '/api/users/watcher', { password: 'watcher', tags: 'monitoring' });
    await test.http.ask('PUT', '/api/permissions/%2F/watcher', { configure: '', write: '', read: '' });
    const first = await test.open('/queues');
    const second = await first.context().newPage();
    const enter = async (user: string): Promise<void> => {
      await press(second, 'Sign out');
      await second.getByLabel('User').fill(user);
      await second.getByLabel('Password').fill(user);
      await press(second, 'Sign in');
      await second.locator('footer').getByText(user).waitFor();
    };
    await second.goto(test.address());
    await enter('watcher');
    await first.locator('footer').getByText('watcher').waitFor();
    await first.getByText('signed in as watcher, no longer as guest').waitFor();
    expect(await first.getByRole('button', { name: 'New queue' }).count()).toBe(0);
    await enter('guest');
    await first.getByRole('button', { name: 'New queue' }).waitFor();
  });

  it('is kept alive by people, not by the web UI that asks by itself', async () => {
    const page = await test.open('/');
    const next = async (): Promise<string | undefined> =>
      (await page.waitForRequest(/\/api\/overview\?lengths/)).headers()['x-warren-page'];
    await next();
    await expect.poll(next).toBe('poll');
    const counted = page.waitForRequest(request => request.headers()['x-warren-page'] === 'person');
    await page.keyboard.press('ArrowDown');
    await counted;
  });

  it('leaves a half-written form as it was when it ends', async () => {
    const page = await test.open('/queues');
    await press(page, 'New queue');
    await page.getByLabel('Name', { exact: true }).fill('half-written');
    await page.context().clearCookies();
    await press(page, 'Create');
    await page.getByLabel('Password').fill('guest');
    await page.getByLabel('User').fill('guest');
    await press(page, 'Sign in');
    await page.getByRole('dialog', { name: 'Sign in again' }).waitFor({ state: 'detached' });
    expect(await page.getByLabel('Name', { exact: true }).inputValue()).toBe('half-written');
    expect(await page.getByRole('alert').count()).toBe(0);
    await press(page, 'Create');
    await page.getByText('Created half-written.').waitFor();
  });

  it('leaves no refusal behind on the page after a new login', async () => {
    await test.fill('asked-for', []);
    const page = await test.open('/trace');
    await page.getByLabel('Routing key').fill('asked-for');
    let goOn = (): void => {};
    const isAsked = new Promise<void>(resolve => {
      goOn = resolve;
    });
    // The web UI must not notice the lost session before the user asks.
    await page.route('**/api/**', async route => {
      if (route.request().method() === 'GET') await isAsked;
      await route.continue();
    });
    await page.context().clearCookies();
    await press(page, 'Trace');
    goOn();
    await page.getByLabel('Password').fill('guest');
    await page.getByLabel('User').fill('guest');
    await press(page, 'Sign in');
    await page.getByRole('status').getByRole('link', { name: 'asked-for' }).waitFor();
    expect(await page.getByRole('alert').count()).toBe(0);
  });
});

describe('a message', () => {
  it('is copied whole at http:// with a host name, and can be downloaded', async () => {
    const body = `${'long '.repeat(200_000)}end`;
    await test.fill('large', [body, Buffer.from([0xff, 0, 0xfe])]);
    // At such a name, the browser is no local client, so it needs another user than `guest`.
    await test.http.ask('PUT', '/api/users/ann', { password: 'ann', tags: 'administrator' });
    await test.http.ask('PUT', '/api/permissions/%2F/ann', { configure: '.*', write: '.*', read: '.*' });
    const page = await test.open('/queues/%2F/large?tab=messages', test.address('warren-0', NAMED_HOST), 'ann');
    const message = page.locator('.messages details').first();
    await message.locator('summary').click();
    await message.getByRole('button', { name: 'Copy' }).click();
    await page.getByText('Copied 1 MB.').waitFor();
    await page.getByRole('button', { name: 'Publish…' }).click();
    await page.getByLabel('Payload').focus();
    await page.keyboard.press('Control+V');
    expect(await page.getByLabel('Payload').inputValue()).toBe(body);
    await press(page, 'Cancel');
    const [file] = await Promise.all([
      page.waitForEvent('download'),
      message.getByRole('button', { name: 'Download' }).click(),
    ]);
    expect(readFileSync(await file.path(), 'utf8')).toBe(body);
  });
});

describe('groups', () => {
  it('shows the longest ones of a queue, and leads to the clients that hold them up', async () => {
    const client = await connect(test.cluster.url('warren-1'));
    const channel = await client.createConfirmChannel();
    await channel.assertQueue('bookings', { arguments: { 'x-group-header': 'account' } });
    for (let i = 0; i < 3; i++) channel.sendToQueue('bookings', Buffer.from('a'), { headers: { account: 'DE-4711' } });
    await channel.waitForConfirms();
    await channel.consume('bookings', () => {}, { consumerTag: 'worker' });
    const page = await test.open('/queues/%2F/bookings');
    await page.getByRole('row', { name: /DE-4711 3 1 .*held for .* by worker/ }).waitFor();
    await page.getByText('Available', { exact: true }).waitFor();
    await page
      .getByRole('row', { name: /DE-4711/ })
      .getByRole('link', { name: 'worker' })
      .click();
    await page.getByRole('heading', { name: /127.0.0.1/ }).waitFor();
    await client.close();
  });
});

describe('lists and policies', () => {
  it('says before a limit for all queues of a kind is set how many messages it costs', async () => {
    await test.fill('cheap.one', numbered(50));
    await test.fill('cheap.two', numbered(5));
    const page = await test.open('/policies');
    await page.getByRole('button', { name: 'New…' }).first().click();
    await page.getByLabel('Name').fill('cheap');
    await page.getByLabel('Pattern').fill('^cheap');
    await page.getByLabel('Add a setting').selectOption('x-max-length');
    await page.getByLabel(/^Maximum length$/).fill('10');
    const preview = page.getByRole('region', { name: 'Effect' });
    await page.getByText('40 messages would be deleted now').waitFor();
    await preview.getByText('cheap.one · Maximum length: not set → 10 messages').waitFor();
    expect(await test.ready('cheap.one')).toBe(50);
    await press(page, 'Create');
    await eventually('the limit', async () => (await test.ready('cheap.one')) === 10);
    expect(await test.ready('cheap.two')).toBe(5);
  });

  it('filters by regular expressions, and saves a list in which texts are no formulas', async () => {
    for (const queue of ['=1+1', 'csv-a', 'csv-b', 'csv-10']) await test.fill(queue, []);
    const page = await test.open('/queues');
    await page.getByRole('searchbox').fill('/^(=|csv-[a-z]$)/');
    await page.getByText('3 of').waitFor();
    const [file] = await Promise.all([page.waitForEvent('download'), press(page, 'CSV')]);
    const lines = readFileSync(await file.path(), 'utf8')
      .replace('\uFEFF', '')
      .split('\r\n');
    const names = lines.map(line => line.split(',')[0]);
    expect([file.suggestedFilename(), names]).toEqual(['queues.csv', ['"Name"', `"'=1+1"`, '"csv-a"', '"csv-b"', '']]);
  });

  it('leads from a slow client to its queue, with its messages, and shows the selected columns', async () => {
    await test.fill('stuck', numbered(7));
    const client = await connect(test.cluster.url('warren-0'));
    const channel = await client.createChannel();
    await channel.prefetch(5);
    await channel.consume('stuck', () => {});
    const page = await test.open('/queues/%2F/stuck');
    const table = page.getByRole('table', { name: 'Consumers' });
    // They show a broken worker.
    for (const name of ['Done', 'Failed']) await table.getByRole('columnheader', { name }).waitFor();
    const row = table.getByRole('row').last();
    await row.getByRole('cell', { name: '5', exact: true }).nth(1).waitFor();
    await row.getByRole('link').click();
    const consumers = page.getByRole('table', { name: 'Consumers of a client' });
    await consumers.getByRole('link', { name: 'stuck' }).waitFor();
    await client.close();
    await go(page, '/queues');
    await page.getByText('Columns').click();
    await page.getByLabel('Column Consumers').uncheck();
    expect(await page.getByRole('columnheader', { name: 'Consumers' }).count()).toBe(0);
    await page.reload();
    await page.getByRole('columnheader', { name: 'Ready' }).waitFor();
    expect(await page.getByRole('columnheader', { name: 'Consumers' }).count()).toBe(0);
  });
});
