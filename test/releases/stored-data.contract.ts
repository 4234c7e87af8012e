import { execFileSync } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ConsumeMessage, Message } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { at } from '../../src/http-api/paths.ts';
import { Code, Key } from '../../src/protocols/stream/spec.ts';
import { RETRIED } from '../harness/clients/retrying-worker.ts';
import { StreamClient } from '../harness/clients/stream-client.ts';
import { runHere, runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { LARGE_RESULT, WITHOUT_BATCHES } from '../harness/nodes/stored-batches.ts';
import {
  accountOf,
  DIRECTORIES,
  drain,
  EARLIER_RELEASES,
  FIRST_RELEASE,
  HELD,
  IN_PARTITIONS,
  isCircuitOpen,
  LARGE,
  LEFT_UNSETTLED,
  open,
  PROPERTIES,
  queueOfWebhook,
  RATE_MAX,
  RESTARTED_AFTER_MS,
  RESULT_PATH,
  storeStandby,
  UNPAID,
  WAITING,
  WEBHOOK_HOSTS,
  WEBHOOK_SECRET,
  WITHOUT_ADDITIONS,
  WITHOUT_DEPLOYS,
  WITHOUT_PARTITIONS,
  WITHOUT_PRIORITIES,
  WITHOUT_STANDBY,
  WITHOUT_TURNS,
  work,
} from '../harness/nodes/stored-data.ts';
import { BUNDLED, WITHOUT_JOB_QUEUES, WITHOUT_LEASES } from '../harness/nodes/stored-job-queues.ts';
import { SLOW_RATE, WITHOUT_JOB_TOOLS } from '../harness/nodes/stored-job-tools.ts';
import { readersPortOf, WITHOUT_READERS } from '../harness/nodes/stored-readers.ts';
import { RESTORED, WITHOUT_RESTORES } from '../harness/nodes/stored-restores.ts';
import { streamPortOf } from '../harness/nodes/stream-ports.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** Returns what the command prints when it asks the first node. The command must succeed. */
async function warren(cluster: ServerCluster, ...words: readonly string[]): Promise<string> {
  const { code, out, error } = await runHere([...words, '--address', `127.0.0.1:${cluster.nodes[0]!.grpc}`]);
  expect(code, error).toBe(0);
  return out;
}

interface Definitions {
  readonly [section: string]: unknown;
}

interface Setting {
  readonly setting: string;
}

interface Found {
  readonly queue: string;
}

interface Partition {
  readonly state: string;
  readonly messages: number;
}

interface States {
  readonly states: readonly object[];
}

/** All of its lists, whatever their order; the rest is about the program that wrote it. */
function contentOf(json: string): Definitions {
  // When the upgrade is finished, a queue with one partition becomes an ordinary one.
  const parsed = JSON.parse(json, (name, value) => (name === 'x-parts' && value === 1 ? undefined : value));
  const lists = Object.entries(parsed as Definitions).filter(([, value]) => Array.isArray(value));
  const sorted = (list: unknown): unknown[] =>
    (list as unknown[]).toSorted((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  return Object.fromEntries(lists.map(([section, list]) => [section, sorted(list)]));
}

/** The nodes go on an hour after the data was stored, because the states of ended jobs are kept for a year at most. */
function clockOf(directory: string) {
  const storedMs = statSync(join(directory, 'warren-0/formation')).mtimeMs;
  return {
    nodeArguments: ['--require', join(import.meta.dirname, '../harness/process/shifted-clock.cjs')],
    environment: { ...WEBHOOK_HOSTS, CLOCK_AHEAD_MS: `${storedMs + RESTARTED_AFTER_MS - Date.now()}` },
  };
}

/** Quorum queues have priorities since 9d97a566, and that of this message is lower than that of messages without one. */
const LOWER = 'with properties';
const BY_PRIORITY = [...LEFT_UNSETTLED.filter(body => body !== LOWER), LOWER];

/**
 * What three nodes must have on the recorded directories of a commit: as a cluster that can go back to that commit, or after the upgrade is
 * finished, so that all new behaviour is in force.
 */
export function itOpensStoredData(release: string, upgrade: 'finished' | 'not finished'): void {
  let directory: string;
  let cluster: ServerCluster;
  let standby: string | undefined;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'warren-stored-'));
    // A node that finds this file takes its directory for a copy that may lack data, and waits for another node.
    const withoutOwners = ['-C', directory, '--exclude=owner'];
    execFileSync('tar', [...withoutOwners, '-xzf', join(DIRECTORIES, `${release}.tar.gz`)]);
    cluster = await ServerCluster.start({ ...clockOf(directory), ...readersPortOf(release), nodesMax: 4, directory });
    if (upgrade === 'finished') {
      const names = cluster.nodes.map(({ name }) => name);
      // An upgrade is finished only when the standby has the new release, too.
      if (!WITHOUT_STANDBY.includes(release)) standby = await storeStandby(cluster);
      await warren(cluster, 'cluster', 'finish-upgrade');
      await Promise.all(names.map(name => cluster.stopNode(name)));
      for (const name of names) cluster.startNode(name);
      await Promise.all(names.map(name => cluster.serving(name)));
      const { version, newestVersion } = (await cluster.status()).upgrade;
      expect(version).toBe(newestVersion);
    }
  });
  afterAll(async () => {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  it('have its users, vhosts, permissions, limits, exchanges, queues and bindings', async () => {
    const exported = await warren(cluster, 'definitions', 'export');
    const recorded = readFileSync(join(DIRECTORIES, `${release}.json`), 'utf8');
    const mark = ',"quorum_priorities":false';
    expect(exported.includes(mark)).toBe(WITHOUT_PRIORITIES.includes(release));
    expect(contentOf(exported.replaceAll(mark, ''))).toEqual(contentOf(recorded));
  });

  it('have every message that was not settled, in order, with its properties and in one piece', async () => {
    const { client, channel } = await open(cluster, 0);
    const settled = await drain(channel, 'settled');
    expect(settled.map(({ body }) => body)).toEqual(
      WITHOUT_PRIORITIES.includes(release) ? LEFT_UNSETTLED : BY_PRIORITY,
    );
    expect(settled.find(({ body }) => body === 'with properties')?.properties).toMatchObject(PROPERTIES);
    expect((await drain(channel, 'large')).map(({ body }) => body)).toEqual([LARGE.toString()]);
    expect((await drain(channel, 'one-at-a-time')).map(({ body }) => body)).toEqual(['one']);
    expect(await drain(channel, 'passing')).toEqual([]);
    await client.close();
  });

  it('return messages of a consumer, marked, before those without one', async () => {
    const { client, channel } = await open(cluster, 1);
    const found = await eventually('all messages to be ready', async () => {
      const { messageCount } = await channel.checkQueue('held');
      return messageCount === HELD.length + WAITING.length && drain(channel, 'held');
    });
    expect(found.map(({ body, redelivered }) => [body, redelivered])).toEqual([
      ...HELD.map(body => [body, true]),
      ...WAITING.map(body => [body, false]),
    ]);
    await client.close();
  });

  it('drop the message whose time is over, and keep the one that lives for years', async () => {
    const { client, channel } = await open(cluster, 2);
    await eventually('one message to be left', async () => {
      const { messageCount } = await channel.checkQueue('expiring');
      return messageCount === 1;
    });
    const left = await drain(channel, 'expiring');
    expect(left.map(({ body, properties }) => [body, properties.expiration])).toEqual([
      ['there for years', '315360000000'],
    ]);
    await client.close();
  });

  it('have the stream from where it had been cut off, under the same offsets', async () => {
    const { client, channel } = await open(cluster, 0);
    const { messageCount } = await channel.checkQueue('read');
    expect(messageCount).toBeGreaterThan(50);
    await channel.prefetch(500);
    const read: (readonly [offset: number, body: string])[] = [];
    const take = (message: ConsumeMessage | null): void => {
      const { headers } = message!.properties;
      read.push([headers?.['x-stream-offset'] as number, message!.content.toString().replace(/\.+$/, '')]);
    };
    await channel.consume('read', take, { arguments: { 'x-stream-offset': 'first' } });
    await eventually('the whole stream', () => read.length === messageCount);
    const offsets = Array.from({ length: messageCount }, (_, i) => 200 - messageCount + i);
    expect(read).toEqual(offsets.map(offset => [offset, `read ${offset}`]));
    await client.close();
  });

  it('know its user by the same password, and route by its bindings as before', async () => {
    const keeper = { user: 'keeper', password: 'kept over every release', vhost: 'shop' };
    const { client, channel } = await open(cluster, 2, keeper);
    channel.publish('events', 'order.back', Buffer.from('a new return'), { headers: { kind: 'return' } });
    await channel.waitForConfirms();
    const [orders, returns] = [await drain(channel, 'shop.orders'), await drain(channel, 'shop.returns')];
    expect(orders.map(({ body }) => body)).toEqual(['an order', 'a return', 'a new return']);
    expect(returns.map(({ body }) => body)).toEqual(['a return', 'a new return']);
    await client.close();
  });

  if (release === FIRST_RELEASE) return;

  it('have dead letters, priorities, limits by policy, and what was held back until now', async () => {
    const { client, channel } = await open(cluster, 0);
    const [deadLetter] = await drain(channel, 'failed');
    expect(deadLetter).toMatchObject({ body: 'in vain', properties: { headers: { 'x-first-death-queue': 'tried' } } });
    const bodies = async (queue: string) => (await drain(channel, queue)).map(({ body }) => body);
    expect(await bodies('urgent')).toEqual(['priority 9', 'priority 5', 'priority 1']);
    expect(await bodies('short')).toEqual(['b', 'c']);
    await eventually('the delayed message', async () => (await channel.checkQueue('due')).messageCount === 1);
    expect(await bodies('due')).toEqual(['held back']);
    await client.close();
  });

  if (EARLIER_RELEASES.includes(release)) return;

  it('have what was delayed, what is paused, and the ids by which duplicates are known', async () => {
    const { client, channel } = await open(cluster, 0);
    const delayed = await eventually('what rested', async () => {
      const { messageCount } = await channel.checkQueue('retried');
      return messageCount === 2 && drain(channel, 'retried');
    });
    expect(delayed.map(({ body, redelivered }) => [body, redelivered])).toEqual([
      ['has failed', true],
      ['for later', false],
    ]);
    expect(await channel.get('paused')).toBe(false);
    await warren(cluster, 'queues', 'resume', 'paused');
    expect((await drain(channel, 'paused')).map(({ body }) => body)).toEqual(['stays']);
    channel.sendToQueue('once', Buffer.from('again'), { headers: { 'x-deduplication-header': 'payment-4711' } });
    await channel.waitForConfirms();
    expect((await drain(channel, 'once')).map(({ body }) => body)).toEqual(['known']);
    await client.close();
  });

  it('have groups in their order, and what came into a queue that remembers', async () => {
    const { client, channel } = await open(cluster, 0);
    const first = await eventually<Message>('first message', () => channel.get('grouped'));
    expect([`${first.content}`, await channel.get('grouped')]).toEqual(['first', false]);
    channel.ack(first);
    expect((await drain(channel, 'grouped')).map(({ body }) => body)).toEqual(['second']);
    const came: string[] = [];
    await channel.prefetch(10);
    const fromFirst = { arguments: { 'x-stream-offset': 'first' } };
    await channel.consume('amq.history.remembered', message => void came.push(`${message!.content}`), fromFirst);
    await eventually('the history', () => came.length === 1);
    expect(came).toEqual(['acknowledged']);
    await client.close();
  });

  if (WITHOUT_TURNS.includes(release)) return;

  it('have groups that take turns, with several messages out and one that waits for the others', async () => {
    const { client, channel } = await open(cluster, 0);
    const take = async () => {
      const taken: Message[] = [];
      for (let one = await channel.get('in-turn'); one !== false; one = await channel.get('in-turn')) taken.push(one);
      for (const one of taken) channel.ack(one);
      return taken.map(({ content }) => `${content}`);
    };
    expect([await take(), await take(), await take()]).toEqual([['a1', 'b1', 'a2'], ['a3'], ['a, when all are done']]);
    await client.close();
  });

  it('have the rates and the reasons of failures that were set, and the queue that moved', async () => {
    const rateOf = async () => {
      const settings = JSON.parse(await warren(cluster, 'queues', 'settings', 'limited', '--json')) as Setting[];
      return settings.find(({ setting }) => setting === 'x-rate-limit');
    };
    expect(await rateOf()).toMatchObject({ value: 50, source: 'operator' });
    await warren(cluster, 'queues', 'rate', 'limited', 'default');
    expect(await rateOf()).toMatchObject({ value: RATE_MAX, source: 'operator policy' });
    const found = JSON.parse(await warren(cluster, 'messages', 'search', 'has failed', '--json')) as Found[];
    expect(found.filter(({ queue }) => queue === 'failing')).toMatchObject([{ failure: 'invalid IBAN' }]);
    const { client, channel } = await open(cluster, 0);
    expect((await drain(channel, 'relocated')).map(({ body }) => body)).toEqual(['in its new shard']);
    await client.close();
  });

  if (WITHOUT_PARTITIONS.includes(release)) return;

  it('know how jobs ended, their results, and how far the others have come', async () => {
    const statesOf = (id: string): Promise<States> =>
      cluster.ask(client => client.api('GET', `${at('warren/messages/:vhost/:id', '/', id)}?queue=tracked`));
    const expected = {
      done: { state: 'done', attempts: 1, result: { payload: '17 pages' } },
      failed: { state: 'failed', attempts: 1, reason: 'no such customer' },
      'half done': { state: 'waiting', attempts: 1, progress: 'page 8' },
      cancelled: { state: 'cancelled' },
      waiting: { state: 'waiting', attempts: 0 },
    };
    for (const [id, state] of Object.entries(expected)) expect(await statesOf(id)).toMatchObject({ states: [state] });
    const { client, channel } = await open(cluster, 1);
    const [half, waiting, ...more] = await drain(channel, 'tracked');
    expect(half).toMatchObject({ body: 'half done', properties: { headers: { 'x-progress': 'page 8' } } });
    expect([waiting!.body, more]).toEqual(['waiting', []]);
    await client.close();
  });

  it('have the last message with each id, which a newer one replaces', async () => {
    const { client, channel } = await open(cluster, 0);
    const seen = JSON.parse(await warren(cluster, 'messages', 'peek', 'last', '--json')) as { readonly body: string }[];
    expect(seen.map(({ body }) => body)).toEqual(['last change']);
    channel.sendToQueue('last', Buffer.from('newer change'), { headers: { 'x-deduplication-header': 'customer-7' } });
    await channel.waitForConfirms();
    expect((await drain(channel, 'last')).map(({ body }) => body)).toEqual(['newer change']);
    await client.close();
  });

  it('have the open circuit, which closes when jobs succeed', async () => {
    expect(await isCircuitOpen(cluster)).toBe(true);
    const { client, channel } = await open(cluster, 2);
    const paid: string[] = [];
    await channel.consume('provider-down', message => {
      paid.push(`${message!.content}`);
      channel.ack(message!);
    });
    await eventually('all payments', () => paid.length >= UNPAID.length);
    expect(paid.toSorted()).toEqual(UNPAID);
    await eventually('the circuit to close', async () => !(await isCircuitOpen(cluster)));
    await client.close();
  });

  it('have the messages that a queue has left in its former shard before those in its new one', async () => {
    const { client, channel } = await open(cluster, 0);
    expect(await channel.checkQueue('left-behind')).toMatchObject({ messageCount: 4 });
    const found = await drain(channel, 'left-behind');
    expect(found.map(({ body }) => body)).toEqual(['stays 1', 'stays 2', 'moves 1', 'moves 2']);
    await eventually('the queue to move again', async () => {
      await warren(cluster, 'queues', 'relocate', 'left-behind');
      return true;
    });
    await client.close();
  });

  it('have the messages of all partitions, and those of each group in order', async () => {
    expect((await partitionsOf('in-parts')).map(({ state }) => state)).toEqual(['running', 'running', 'running']);
    const { client, channel } = await open(cluster, 1);
    const found = (await drain(channel, 'in-parts')).map(({ body }) => body);
    const byAccount = (a: string, b: string): number => accountOf(a).localeCompare(accountOf(b));
    expect(found.toSorted(byAccount)).toEqual(IN_PARTITIONS.toSorted(byAccount));
    await client.close();
  });

  it('have the partition that is closing until it is empty, and the queue whose number of partitions has returned to one', async () => {
    const partitions = await partitionsOf('closing');
    expect(partitions.map(({ state, messages }) => [state, messages > 0])).toEqual([
      ['running', true],
      ['running', true],
      ['leaving', true],
    ]);
    const { client, channel } = await open(cluster, 1);
    const found = (await drain(channel, 'closing')).map(({ body }) => body);
    expect(found.toSorted()).toEqual(IN_PARTITIONS.toSorted());
    await eventually('two parts to be left', async () => (await partitionsOf('closing')).length === 2);
    expect(await partitionsOf('whole-again')).toMatchObject([{ messages: 1 }]);
    expect((await partitionsOf('whole-again', '2')).length).toBe(2);
    expect((await drain(channel, 'whole-again')).map(({ body }) => body)).toEqual(['in one part']);
    await client.close();
  });

  async function partitionsOf(queue: string, ...count: readonly string[]): Promise<readonly Partition[]> {
    return JSON.parse(await warren(cluster, 'queues', 'parts', queue, ...count, '--json')) as readonly Partition[];
  }

  if (WITHOUT_STANDBY.includes(release)) return;

  it('are followed by their standby, which can take over', async () => {
    expect(standby ?? (await storeStandby(cluster))).toBe('warren-3');
    expect(readFileSync(cluster.logFile('warren-3'), 'utf8')).not.toContain('to take this node in');
    await cluster.stopNode('warren-3');
    const words = ['cluster', 'take-over', '--config', join(directory, 'warren-3.yaml')];
    expect(execFileSync(process.execPath, [PROGRAM, ...words], { encoding: 'utf8' })).toContain(
      'can continue the cluster',
    );
  });

  if (WITHOUT_DEPLOYS.includes(release)) return;

  it('have the limit that two queues share', async () => {
    const { client, channel } = await open(cluster, 0);
    const held: Message[] = [];
    const done: string[] = [];
    for (const queue of ['transfers', 'refunds']) await channel.consume(queue, message => void held.push(message!));
    while (done.length < 6) {
      await eventually('two deliveries', () => held.length >= 2);
      expect(await warren(cluster, 'shared-limits', 'list')).toContain('bank');
      expect(held.length).toBe(2);
      for (const message of held.splice(0)) {
        channel.ack(message);
        done.push(`${message.content}`);
      }
    }
    expect(done.toSorted()).toEqual(['refunds', 'transfers'].flatMap(queue => [1, 2, 3].map(job => `${queue} ${job}`)));
    await client.close();
  });

  it('keep a job for the release that it needs', async () => {
    const earlier = await work(cluster, 'needy', '1.42');
    await eventually('the job without a need', () => earlier.done.length > 0);
    const later = await work(cluster, 'needy', '1.43');
    await eventually('the job with a need', () => later.done.length > 0);
    expect([earlier.done, later.done]).toEqual([['needs none'], ['needs 1.43']]);
    await Promise.all([earlier.client.close(), later.client.close()]);
  });

  it('give no job to the release that an operator has stopped', async () => {
    const earlier = await work(cluster, 'deployed', '1.42');
    const stopped = await work(cluster, 'deployed', '1.43');
    const { client, channel } = await open(cluster, 0);
    for (let i = 0; i < 100; i++) channel.sendToQueue('deployed', Buffer.from('after the deploy'));
    await eventually('all jobs', () => earlier.done.length + stopped.done.length >= 100);
    expect(stopped.done).toEqual([]);
    await Promise.all([client, earlier.client, stopped.client].map(one => one.close()));
  });

  it('have the priorities of a quorum queue, and the turns that an operator has changed', async () => {
    const { client, channel } = await open(cluster, 0);
    expect((await drain(channel, 'ranked')).map(({ body }) => body)).toEqual([
      'priority 9',
      'no priority',
      'priority 1',
    ]);
    const taken: string[] = [];
    for (let one = await channel.get('exports'); one !== false; one = await channel.get('exports'))
      taken.push(`${one.content}`);
    expect(taken).toEqual(['a1', 'b1', 'a2']);
    await client.close();
  });

  it('sign the calls of a webhook with the same secrets, and those of a webhook without a secret not at all', async () => {
    const secretOf = async (...words: readonly string[]): Promise<string> =>
      /whsec_\S+/.exec(await warren(cluster, 'shovels', 'secret', 'signed', ...words))![0];
    expect(await secretOf('--endpoint', 'https://customer.example/in')).toBe(
      'whsec_/vJprsFmDN0Ecx9ZmMiOOFUxcvw0XsTrj7fPu8QFmtc=',
    );
    expect(await warren(cluster, 'definitions', 'export')).toContain(WEBHOOK_SECRET);
    const endpoint = createServer().listen(0, '127.0.0.1');
    await once(endpoint, 'listening');
    const callback = `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}/in`;
    const { client, channel } = await open(cluster, 0);
    const callOf = async (queue: string) => {
      channel.sendToQueue(queue, Buffer.from('an invoice'), { headers: { callback } });
      const [{ headers }, response] = (await once(endpoint, 'request')) as [IncomingMessage, ServerResponse];
      response.end();
      return headers;
    };
    const key = Buffer.from((await secretOf('--endpoint', callback)).slice('whsec_'.length), 'base64');
    const signed = await callOf('signed');
    const text = `${signed['webhook-id']}.${signed['webhook-timestamp']}.an invoice`;
    expect(signed['webhook-signature']).toBe(`v1,${createHmac('sha256', key).update(text).digest('base64')}`);
    // Release 0.4.0 gives each new webhook a secret.
    expect('webhook-signature' in (await callOf('unsigned'))).toBe(!WITHOUT_ADDITIONS.includes(release));
    await client.close();
    endpoint.closeAllConnections();
    endpoint.close();
  });

  if (WITHOUT_ADDITIONS.includes(release)) return;

  it('apply an additive policy next to the ordinary one', async () => {
    const { client, channel } = await open(cluster, 0);
    channel.sendToQueue('added', Buffer.from('the second'));
    await expect(channel.waitForConfirms()).rejects.toThrow('nacked');
    expect((await drain(channel, 'added')).map(({ body }) => body)).toEqual(['the first']);
    await client.close();
  });

  it('have the final result that belongs to no message', async () => {
    expect(await cluster.ask(client => client.api('GET', RESULT_PATH))).toMatchObject({ results: [{ payload: '42' }] });
    await expect(cluster.ask(client => client.api('PUT', RESULT_PATH, { payload: '43' }))).rejects.toThrow('final');
  });

  it('have the message of a paused webhook for an exchange', async () => {
    const { client, channel } = await open(cluster, 0);
    expect((await drain(channel, (await queueOfWebhook(cluster))!)).map(({ body }) => body)).toEqual(['an invoice']);
    await client.close();
  });

  if (WITHOUT_READERS.includes(release)) return;

  it('have the offset of a reader and the last id of a named publisher', async () => {
    const client = await StreamClient.open(streamPortOf(cluster.nodes[0]!));
    expect(await client.query(Key.queryOffset, 'ledger', 'auditor')).toEqual({ code: Code.ok, value: 1 });
    expect(await client.query(Key.queryPublisherSequence, 'ledger', 'till')).toEqual({ code: Code.ok, value: 8 });
    client.socket.destroy();
  });

  it('have the attempts of a job whose retries were published', async () => {
    const { states } = await cluster.ask(client => client.api('GET', at('warren/messages/:vhost/:id', '/', 'charge')));
    expect(states).toMatchObject([{ queue: 'tasks', state: 'waiting', attempts: 2, reason: RETRIED }]);
  });

  if (WITHOUT_JOB_QUEUES.includes(release)) return;

  it('have a job queue with its states, its result, its ids and the mark of a cancelled job', async () => {
    const client = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`);
    const jobs = await client.jobs('receipts');
    const ids = ['done', 'failed', 'cancelled', 'waiting'];
    const states = () => Promise.all(ids.map(async id => (await jobs.job(id).status()).state));
    expect([await states(), await jobs.job('done').result()]).toEqual([ids, 42]);
    for (const id of ids) await jobs.publish(id, { id });
    expect(await states()).toEqual(['done', 'failed', 'waiting', 'waiting']);
    expect(await client.existingQueue('receipts.failed').count()).toMatchObject({ messages: 1 });
    await client.close();
  });

  it('have all messages of a stream and of a history with bundles', async () => {
    const { client, channel } = await open(cluster, 0);
    await warren(cluster, 'messages', 'replay', 'bundled-history', '--offset', `0-${BUNDLED.length - 1}`);
    await channel.prefetch(BUNDLED.length);
    const readers = { 'bundled-stream': { 'x-stream-offset': 'first' }, 'bundled-history': {} };
    for (const [queue, given] of Object.entries(readers)) {
      const bodies: string[] = [];
      await channel.consume(queue, message => bodies.push(String(message!.content)), { arguments: given });
      await expect.poll(() => bodies).toEqual(BUNDLED);
    }
    await client.close();
  });

  if (WITHOUT_LEASES.includes(release)) return;

  it('return a running job with its step and its only attempt, and know why a result is missing', async () => {
    const client = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`);
    const jobs = await client.jobs<string, string>('debits', { attempts: 1 });
    jobs.work((_, { step }) => step('debit', () => 'again'));
    expect(await jobs.job('running').result()).toBe('by the first worker');
    expect(await jobs.job('large').status()).toMatchObject({
      state: 'done',
      reason: expect.stringContaining('the result is dropped'),
    });
    await client.close();
  });

  if (WITHOUT_RESTORES.includes(release)) return;

  it('have a restored stream, and cancel a job that was revoked while it ran', async () => {
    const { client, channel } = await open(cluster, 0);
    await channel.prefetch(1);
    const first = await new Promise<ConsumeMessage | null>(resolve => {
      void channel.consume('restored-stream', resolve, { arguments: { 'x-stream-offset': 'first' } });
    });
    expect(String(first?.content)).toBe(RESTORED);
    const path = `${at('warren/messages/:vhost/:id', '/', 'revoked')}?queue=revoked-tasks` as const;
    const states = async () => (await cluster.ask(client => client.api('GET', path))).states;
    await expect.poll(states).toMatchObject([{ state: 'cancelled' }]);
    await client.close();
  });

  if (WITHOUT_JOB_TOOLS.includes(release)) return;

  it('have a slow rate, the counts of attempts, and the stack trace of a dead letter', async () => {
    const settings = JSON.parse(await warren(cluster, 'queues', 'settings', 'reminders', '--json')) as Setting[];
    expect(settings.find(({ setting }) => setting === 'x-rate-limit')).toMatchObject({ value: SLOW_RATE });
    const path = `${at('queues/:vhost/:queue', '/', 'payouts')}?attempts=true` as const;
    const { done, failed } = (await cluster.ask(client => client.api('GET', path))).attempts!;
    expect([done, failed].map(counts => counts.reduce((sum, count) => sum + count))).toEqual([1, 2]);
    const { client, channel } = await open(cluster, 0);
    const [letter] = await drain(channel, 'payouts.failed');
    expect(letter?.properties.headers?.['x-failure-trace']).toContain('payOut');
    await client.close();
  });

  it('keep the key, the name, the attempts and the stack trace of a job that waits for its retry', async () => {
    const client = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`);
    const jobs = await client.jobs<string, unknown>('payouts');
    const path = at('warren/queues/:vhost/:queue/messages/:position/stack-trace', '/', 'payouts', '2');
    expect(JSON.stringify(await cluster.ask(asked => asked.api('GET', path)))).toContain('payOut');
    const again = await Promise.all(['done', 'retried'].map(key => jobs.publish('again', { key })));
    expect(again.map(({ isDuplicate }) => isDuplicate)).toEqual([false, true]);
    expect(await jobs.retry({ state: 'delayed' })).toBe(1);
    jobs.work((data, { name, attempt, maxAttempts }) => [data, name, attempt, maxAttempts]);
    expect(await jobs.job('retried').result()).toEqual(['retried', 'payout', 2, 2]);
    await client.close();
  });

  if (WITHOUT_BATCHES.includes(release)) return;

  it('finish a batch with the stored results, after its part on hold is retried', async () => {
    const client = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`);
    const reports = await client.jobs('reports');
    const pages = await client.jobs<string, string>('pages');
    expect(await reports.job('report').batch()).toEqual({ done: 2, failed: 1, total: 3 });
    const sent = Promise.withResolvers<unknown[]>();
    pages.work(async (data, job) => {
      if (job.name === 'send') sent.resolve([data, ...(await Array.fromAsync(job.partResults()))]);
      return `${data} again`;
    });
    expect(await pages.retry({ state: 'failed' })).toBe(1);
    expect(await sent.promise).toEqual(['to the auditor', LARGE_RESULT, 'held again', 'small']);
    await client.stop({ timeoutMs: 10_000 });
  });

  it('have only the last job with a key, which still holds that key', async () => {
    const client = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`);
    const jobs = await client.jobs<string, unknown>('index');
    expect(await jobs.publish('third', { key: 'page' })).toMatchObject({ isDuplicate: true });
    expect(await jobs.counts()).toMatchObject({ waiting: 1 });
    jobs.work((data, { key, id }) => [data, key, id === key]);
    expect(await jobs.job('page').result()).toEqual(['newer', 'page', false]);
    await client.close();
  });

  it('keep a message at its delivery limit until its queue for failed messages exists', async () => {
    const { client, channel } = await open(cluster, 0);
    expect(await channel.get('at-limit')).toBe(false);
    await channel.assertQueue('at-limit.failed');
    expect(`${(await eventually<Message>('the dead letter', () => channel.get('at-limit.failed'))).content}`).toBe(
      'kept',
    );
    await client.close();
  });
}

/** `of`: the backup that the release has written, or one that this release makes from a data directory of that release. */
export function itRestoresBackup(release: string, of: 'cluster' | 'directory'): void {
  it('brings its messages into a new cluster', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'warren-stored-'));
    const files = of === 'cluster' ? ['backup'] : ['--exclude=owner', 'warren-0'];
    execFileSync('tar', ['-C', directory, '-xzf', join(DIRECTORIES, `${release}.tar.gz`), ...files]);
    const cluster = await RunningCluster.start(1);
    try {
      if (of === 'directory') {
        const words = ['backup', join(directory, 'backup'), '--from-directory', join(directory, 'warren-0')];
        expect(await runHere(words)).toMatchObject({ code: 0, error: '' });
      }
      expect(await runWarren(cluster, 'restore', join(directory, 'backup'))).toMatchObject({ code: 0, error: '' });
      const channel = await (await cluster.connect('guest')).createChannel();
      const order = WITHOUT_PRIORITIES.includes(release) ? LEFT_UNSETTLED : BY_PRIORITY;
      expect((await drain(channel, 'settled')).map(({ body }) => body)).toEqual(order);
      expect((await drain(channel, 'large')).map(({ body }) => body)).toEqual([LARGE.toString()]);
    } finally {
      await cluster.stop();
      rmSync(directory, { recursive: true, force: true });
    }
  });
}
