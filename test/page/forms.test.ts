import { once } from 'node:events';
import { connect } from 'amqplib';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { follow } from '../harness/page/browser.ts';
import { go, PageTest } from '../harness/page/page-test.ts';

let test: PageTest;

beforeAll(async () => {
  test = await PageTest.start({ WARREN_PUSH_HOSTS: '127.0.0.1' });
});

afterAll(() => test.stop());

const ALL = { configure: '.*', write: '.*', read: '.*' };
const press = (page: Page, name: string): Promise<void> => page.getByRole('button', { name, exact: true }).click();
const closed = (page: Page): Promise<void> => page.getByRole('dialog').waitFor({ state: 'detached' });
const put = (path: string, body: object = {}) => test.http.ask('PUT', `/api/${path}`, body);

async function addUser(name: string, tags: string): Promise<void> {
  await put(`users/${name}`, { password: name, tags });
  await put(`permissions/%2F/${name}`, ALL);
}

it('lets a policymaker create a webhook, refuses a forbidden host, corrects its login, and resumes it', async () => {
  await addUser('maker', 'policymaker');
  const page = await test.open('/', test.address(), 'maker');
  await follow(page, 'Schedules');
  await page.getByText('None yet.').waitFor();
  await follow(page, 'Webhooks');
  await press(page, 'New webhook…');
  await page.getByLabel('Name').fill('hook');
  await page.getByLabel('Queue').fill('calls');
  await page.getByLabel('User').fill('maker');
  await page.getByLabel('Password').fill('wrong');
  await page.getByLabel('URL').fill('https://forbidden.test/in');
  await press(page, 'Create');
  await page.getByRole('alert').getByText('does not allow https://forbidden.test').waitFor();
  // The queue stays empty, so nothing is called.
  await page.getByLabel('URL').fill(test.address());
  await press(page, 'Create');
  await page.getByRole('heading', { level: 1, name: 'hook' }).waitFor();

  const state = async () => Object(await test.http.get('/api/shovels/vhost/%2F/hook')).exact_state;
  await press(page, 'Change…');
  await page.getByLabel('Password').fill('maker');
  await press(page, 'Save');
  await expect.poll(state).toBe('running');
  await press(page, 'Pause');
  await page.getByText('The webhook is paused').waitFor();
  await press(page, 'Change…');
  await press(page, 'Save and resume');
  await closed(page);
  await expect.poll(state).toBe('running');
  expect((await test.http.ask('DELETE', '/api/shovels/vhost/%2F/hook')).status).toBe(204);
});

it('drops spaces at the ends of a name, and deletes a queue that has them', async () => {
  const page = await test.open('/exchanges');
  await page.getByRole('button', { name: /^New exchange/ }).click();
  await page.getByRole('dialog').getByLabel('Name').pressSequentially(' two words ');
  await page.keyboard.press('Enter');
  await closed(page);
  expect(await test.http.get('/api/exchanges/%2F/two%20words')).toMatchObject({ name: 'two words' });

  await test.fill('pasted ', ['one']);
  await go(page, '/queues/%2F/pasted%20');
  await page.getByRole('button', { name: 'More' }).click();
  await page.getByRole('menuitem', { name: /^Delete/ }).click();
  await page.getByLabel('to continue').fill('pasted');
  await press(page, 'Delete the queue');
  await closed(page);
  expect((await test.http.ask('GET', '/api/queues/%2F/pasted%20')).status).toBe(404);
});

it('does not import a file without definitions', async () => {
  const page = await test.open('/definitions');
  const choose = (name: string, text: string) =>
    page
      .getByLabel('File with definitions')
      .setInputFiles({ name, mimeType: 'application/json', buffer: Buffer.from(text) });
  await choose('empty.json', '');
  await page.getByText('empty.json is empty.').waitFor();
  await choose('package.json', '{"name": "shop", "dependencies": {"amqplib": "1"}}');
  await page.getByText('package.json has no definitions').waitFor();
  await choose('lists.json', '{"queues": []}');
  await page.getByText('The file has nothing that can be imported').waitFor();
  expect(await page.getByRole('button', { name: 'Import', exact: true }).isDisabled()).toBe(true);
});

it('keeps the connections of a user with a new password, or closes them', async () => {
  await addUser('app', '');
  const client = await connect({
    port: Number(new URL(test.cluster.url('warren-0')).port),
    hostname: '127.0.0.1',
    username: 'app',
    password: 'app',
  });
  const ended = once(
    client.on('error', () => {}),
    'close',
  ).catch(() => {});
  await expect.poll(() => test.http.get('/api/connections/username/app')).toHaveLength(1);
  const page = await test.open('/users/app');
  for (const isClosing of [false, true]) {
    await client.createChannel();
    await press(page, 'Set password…');
    await page
      .getByText('Open connections stay logged in with the old password. The user has 1 connection now.')
      .waitFor();
    await page.getByLabel('Password', { exact: true }).fill(`new-${isClosing}`);
    await page.getByLabel('Close the connections of app').setChecked(isClosing);
    await press(page, 'Set the password');
    await closed(page);
  }
  await ended;
});

it('shows that a full queue refuses a message from a random exchange', async () => {
  await put('queues/%2F/full', { arguments: { 'x-max-length': 0, 'x-overflow': 'reject-publish' } });
  await put('exchanges/%2F/dice', { type: 'x-random' });
  await test.http.ask('POST', '/api/bindings/%2F/e/dice/q/full', {});
  const page = await test.open('/trace/%2F?exchange=dice&ask=1');
  await page.getByText("queue 'full' is full, so the publish is rejected").waitFor();
  await page.getByText(/chosen at random.*refuses the message/).waitFor();
});

it('adds permissions in a cluster without the virtual host /', async () => {
  await put('vhosts/shop');
  await put('users/clerk', { password: 'clerk', tags: '' });
  expect((await test.http.ask('DELETE', '/api/vhosts/%2F')).status).toBe(204);
  const page = await test.open('/users/clerk');
  // After a reload, the dialog is the first to ask for the virtual hosts.
  await page.reload();
  await page.getByRole('button', { name: 'Add…' }).first().click();
  await expect.poll(() => page.getByRole('dialog').getByLabel('Virtual host').inputValue()).toBe('shop');
  await press(page, 'Set');
  await closed(page);
  expect(await test.http.get('/api/users/clerk/permissions')).toMatchObject([{ vhost: 'shop', ...ALL }]);
});
