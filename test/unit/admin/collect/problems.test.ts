import { expect, it } from 'vitest';
import { outboxProblems } from '../../../../src/admin/collect/outbox-problems.ts';
import { type ProblemReport, problemsIn } from '../../../../src/admin/collect/problems.ts';
import { webhookProblems } from '../../../../src/admin/collect/webhook-problems.ts';
import { nextStepText } from '../../../../src/broker/operators/problem.ts';
import { consumerId, incarnation, nodeId, queueId } from '../../../../src/lib/ids.ts';

const client = { name: 'a:1 -> b:2', clientName: 'mailer', lastReason: 'no IBAN' };
const holders = { of: async () => () => client };
const told = (...reports: readonly ProblemReport[]) => problemsIn(reports, holders as never);
const textsOf = async (...reports: readonly ProblemReport[]): Promise<string[]> =>
  (await told(...reports)).map(({ level, text }) => `${level}: ${text}`);

const BACKLOG = {
  vhost: '/',
  queue: 'mail',
  ready: 9_000,
  behind: 0,
  consumers: 2,
  rateLimit: undefined,
  grownBy: 4_000,
  overMs: 300_000,
};

it('reports queues without a consumer, and queues that grow', async () => {
  const backlog = { ...BACKLOG, queue: 'orders', ready: 208_165, consumers: 0, grownBy: undefined };
  expect(await textsOf({ backlogs: [backlog, BACKLOG] })).toEqual([
    'warning: queue orders has 208,165 messages and no consumer',
    'warning: queue mail grows faster than its 2 consumers empty it: 9,000 messages, 4,000 more than 5 minutes ago',
  ]);
});

it('reports a leased job without progress, and misses no worker whose lease is in another partition', async () => {
  const queue = { vhost: '/', queue: 'mail' };
  const silentLeases = [{ ...queue, worker: 'mailer', messages: 1, sinceMs: 0 }];
  const backlogs = [{ ...BACKLOG, consumers: 0, grownBy: undefined }];
  expect(await textsOf({ backlogs }, { silentLeases, dividedLeases: [queue] })).toEqual([
    'warning: client mailer holds 1 message of queue mail by a lease, and it has made no progress since 1970-01-01T00:00:00Z',
  ]);
});

it('advises how to empty a queue that grows', async () => {
  const holder = { node: nodeId(1), incarnation: incarnation(1), consumer: consumerId(1) };
  const backlogs = [
    BACKLOG,
    { ...BACKLOG, rateLimit: 0.5 },
    { ...BACKLOG, behind: 8_999 },
    { ...BACKLOG, consumers: 1, holder },
  ];
  const found = (await Promise.all(backlogs.map(backlog => told({ backlogs: [backlog] })))).flat();
  expect(found.map(nextStepText)).toEqual([
    'start more consumers, or find out what slows them down',
    'it delivers at most 0.5 messages per second; double the rate: warren queues rate mail 1',
    'more consumers do not help, because most messages wait for others of their group: warren queues groups mail',
    'it holds a possible poison message, whose earlier consumers crashed, and gets no other message until it acknowledges this one: check whether it still works',
  ]);
  expect(found.at(-1)?.text).toBe('client mailer holds up queue mail: 9,000 messages, 4,000 more than 5 minutes ago');
});

it('names a queue once, although its partitions have several leaders', async () => {
  const about = { vhost: '/', queue: 'mail', sinceMs: 0 };
  const partition = { backlogs: [BACKLOG], pausedQueues: [about], failingQueues: [about] };
  expect(await textsOf(partition, partition)).toEqual([
    expect.stringContaining('queue mail has been paused'),
    expect.stringContaining('the circuit of queue mail is open'),
    expect.stringContaining('18,000 messages, 8,000 more than 5 minutes ago'),
  ]);
});

it('says why messages fail, if consumers have given a reason', async () => {
  const about = { vhost: '/', queue: 'mail' };
  const consumer = { node: nodeId(1), incarnation: incarnation(1), consumer: consumerId(1) };
  const found = await told({
    failingQueues: [
      { ...about, sinceMs: 0, reason: 'bank is closed' },
      { ...about, consumer },
    ],
  });
  expect(found.map(({ text, failure }) => `${text}${failure?.text}`)).toEqual([
    'the circuit of queue mail is open, because all of its messages have failed since 1970-01-01T00:00:00Z; most frequent reason: bank is closed',
    'client mailer fails the messages of queue mail that others process, and gets one at a time; last reason: no IBAN',
  ]);
});

it('gives commands that run as they stand, in any virtual host and with any name', async () => {
  const paused = (vhost: string, queue: string) => ({ vhost, queue, sinceMs: 0 });
  const found = await told({
    pausedQueues: [paused('/', 'mail'), paused('shop', "it's $HOME"), paused('a b', '-x')],
    backlogs: [{ ...BACKLOG, vhost: 'shop', consumers: 0, grownBy: undefined }],
  });
  expect(found.map(({ command, ofDeadLetters }) => command ?? ofDeadLetters?.command)).toEqual([
    'warren queues resume mail',
    `warren queues resume --vhost shop 'it'\\''s $HOME'`,
    "warren queues resume --vhost 'a b' -- -x",
    'warren messages redrive --vhost shop mail',
  ]);
});

it('names clients that keep messages, their number and since when', async () => {
  const sinceMs = Date.UTC(2026, 0, 2, 3, 4, 5, 678);
  const client = { connection: 'a:1 -> b:2', clientName: 'mailer', user: 'app', vhost: '/', held: 300, sinceMs };
  expect(await told({ silentClients: [client] })).toMatchObject([
    {
      text: 'client mailer of user app holds 300 messages, and has acknowledged none since 2026-01-02T03:04:05Z',
      about: { kind: 'connection', name: 'a:1 -> b:2' },
    },
  ]);
});

it('names each user whose clients publish without confirms once', async () => {
  const publisher = { user: 'app', vhost: 'shop', clientName: undefined, queue: 'jobs' };
  const found = await told({ unconfirmedPublishers: [publisher] }, {}, { unconfirmedPublishers: [publisher] });
  expect(found).toMatchObject([
    {
      level: 'note',
      text: 'a client of user app publishes to queue jobs without confirms: its messages can be lost',
      about: { kind: 'queue', vhost: 'shop', name: 'jobs' },
    },
  ]);
});

it('names each user whose publishes the upgrade will refuse once, with the queues of all nodes', async () => {
  const to = (queue: string) => ({ unpermittedPublishers: [{ user: 'mailer', vhost: '/', queues: [queue] }] });
  expect(await told(to('payments'), {}, to('invoices'))).toMatchObject([
    {
      level: 'warning',
      text: expect.stringMatching(/^user mailer publishes to job queues invoices, payments in virtual host \/ /),
      about: { kind: 'user', name: 'mailer' },
    },
  ]);
});

it('names each queue with automatic acknowledgement once', async () => {
  const client = { user: 'app', vhost: 'shop', clientName: 'mailer', queue: 'jobs' };
  const found = await told({ autoAckClients: [client] }, {}, { autoAckClients: [client] });
  expect(found).toMatchObject([
    {
      level: 'note',
      text: 'client mailer of user app acknowledges messages of queue jobs automatically: delivered messages are lost if it crashes',
      about: { kind: 'queue', vhost: 'shop', name: 'jobs' },
    },
  ]);
});

it('adds up dead letters of deleted queues, and names the command for them', async () => {
  const left = { vhost: '/', exchange: 'gone', deadLetters: 600, reason: 'their exchange does not exist' };
  expect(await told({ left: [left] }, { left: [left] })).toMatchObject([
    {
      level: 'warning',
      text: '1,200 dead letters of deleted queues cannot be sent: their exchange does not exist',
      command: 'warren dead-letters list',
    },
  ]);
});

it('warns of failed messages that were dropped, and notes those above a limit', async () => {
  const drop = { vhost: '/', queue: 'jobs', dropped: 1, reason: 'rejected by consumers', isFailure: true };
  const wanted = { ...drop, queue: 'latest', dropped: 5, reason: 'too many', isFailure: false };
  const dropping = [wanted, drop].map((one, i) => ({ ...one, id: queueId(i + 1), total: undefined }));
  expect(await textsOf({ dropping })).toEqual([
    'note: queue latest has dropped 5 messages: too many',
    'warning: queue jobs has dropped 1 message: rejected by consumers',
  ]);
});

const BY_POLICY = { isSizeOwn: false, isSizeMax: false, isTimeDefault: false, place: 'policy' } as const;

it('says how long a queue remembers message ids', async () => {
  const forgetful = { vhost: '/', queue: 'payments', knownMs: 42_000.48, wantedMs: 300_000, ...BY_POLICY };
  const found = await told({
    forgetful: [
      forgetful,
      { ...forgetful, queue: 'mails', knownMs: 488.767333984375, isSizeOwn: true, place: 'argument' },
    ],
  });
  expect(found.map(({ text, next }) => [text, next])).toEqual([
    [
      'queue payments remembers message ids for 42 s instead of 5 minutes',
      'set a higher cache-size in a policy (at most 500,000,000); until then, later duplicates are stored',
    ],
    [
      'queue mails remembers message ids for 488 ms instead of 5 minutes',
      'its argument x-cache-size takes precedence over policies: declare the queue again with a higher value (at most 500,000,000), which deletes its messages, ids and job states; until then, later duplicates are stored',
    ],
  ]);
});

it('says how long a queue keeps job states and results', async () => {
  const short = { vhost: '/', queue: 'jobs', knownMs: 42_000, wantedMs: 300_000, ...BY_POLICY };
  expect(await told({ shortTracking: [short, short] })).toMatchObject([
    {
      level: 'warning',
      text: 'queue jobs keeps job states or results for 42 s instead of 5 minutes, because it has reached x-track-max',
      next: 'set a higher track-max in a policy (at most 500,000,000); until then, the oldest are deleted early',
    },
  ]);
});

it('reports rows of databases that are not published', async () => {
  const nowMs = Date.UTC(2026, 0, 2, 3, 4, 5);
  const row = {
    vhost: 'shop',
    name: 'books',
    consent: '',
    forwarded: 0,
    pending: 0,
    sourceUri: '',
    destinationUri: '',
  };
  const running = {
    ...row,
    consent: '',
    state: 'running',
    sinceMs: 0,
    table: 'warren_outbox',
    reason: undefined,
  } as const;
  const counts = { waiting: 1_200, aside: 2, oldestMs: nowMs - 61_000 };
  const shovels = [
    { ...running, outbox: counts },
    { ...running, outbox: { waiting: 1, aside: 0, oldestMs: nowMs - 59_000 } },
    { ...running, state: 'starting', reason: 'connection refused' } as const,
    { ...running, table: undefined, state: 'starting' } as const,
  ];
  expect(await textsOf({ outboxes: outboxProblems(shovels, nowMs, 20) })).toEqual([
    'warning: shovel books: 1,200 rows of table warren_outbox wait to be published, the oldest since 2026-01-02T03:03:04Z',
    'warning: shovel books: 2 rows of table warren_outbox cannot be published',
  ]);
  expect(outboxProblems(shovels, nowMs, 1)).toHaveLength(1);
});

it('reports HTTP endpoints that do not work, and messages that none accepts', async () => {
  const nowMs = Date.UTC(2026, 0, 2, 3, 4, 5);
  const row = { vhost: 'shop', name: 'hooks', forwarded: 0, pending: 0, sourceUri: '', destinationUri: '' };
  const running = { ...row, consent: '', state: 'running', sinceMs: 0, reason: undefined } as const;
  const calls = { callsPerSecond: 1, failedCalls: 0, resting: [], restingCount: 0, keeper: undefined };
  const resting = { endpoint: 'https://a.example', sinceMs: nowMs - 61_000, reason: '503' };
  const shovels = [
    {
      ...running,
      push: {
        ...calls,
        resting: [resting],
        restingCount: 3,
        queue: 'orders',
        keeper: 'orders',
        keptReason: '410 Gone',
      },
    },
    { ...running, push: { ...calls, resting: [{ ...resting, sinceMs: nowMs - 59_000 }], restingCount: 1 } },
    { ...running, state: 'starting', reason: "'push.hosts' allows no calls", push: calls } as const,
    { ...running, state: 'starting' } as const,
  ];
  expect(await textsOf({ pushes: webhookProblems(shovels, nowMs, 20) })).toEqual([
    'warning: shovel hooks: https://a.example, and 2 more have not worked since 2026-01-02T03:03:04Z',
    'warning: queue orders keeps messages of shovel hooks that no endpoint accepts, because it has no dead-letter exchange',
  ]);
  expect((await told({ pushes: webhookProblems(shovels, nowMs, 2) })).map(({ failure }) => failure)).toEqual([
    { text: '; last reason: 503', vhost: 'shop', queues: ['orders'] },
    { text: '; last reason: 410 Gone', vhost: 'shop', queues: ['orders'] },
  ]);
  expect(webhookProblems(shovels, nowMs, 1)).toHaveLength(1);
});

it('adds up lost messages of an exchange, and says how to find out why', async () => {
  const lost = { vhost: 'shop', exchange: 'events', count: 30, keys: ['order.eu'], isUsual: false };
  const usual = { ...lost, exchange: 'amq.topic', isUsual: true };
  const found = await told({ losingExchanges: [lost] }, { losingExchanges: [{ ...lost, count: 12 }, usual] });
  expect(found).toMatchObject([
    {
      level: 'warning',
      text: '42 messages of exchange events reached no queue in the last 10 minutes and are lost; last routing key: order.eu',
      command: 'warren trace-route --vhost shop events order.eu',
      about: { kind: 'exchange', vhost: 'shop', name: 'events', key: 'order.eu' },
    },
    { level: 'note' },
  ]);
});

it('reports a shovel that does not start once', async () => {
  const shovel = { vhost: 'shop', name: 'hooks', reason: 'connection refused', sinceMs: 0 };
  const stalled = { ...shovel, kind: 'shovel' } as const;
  expect(await textsOf({ stalled: [stalled, stalled] })).toEqual([
    'error: shovel hooks has made no progress since 1970-01-01T00:00:00Z: connection refused',
  ]);
});

it('reports forgotten publishers once for all shards', async () => {
  const reports = [42_000, 12_000].map(knownMs => ({ forgottenPublishers: [{ knownMs }] }));
  expect(await textsOf(...reports)).toEqual([
    expect.stringContaining(
      'warning: a shard has forgotten a publisher after 12 s, because it remembers only 5,000 publishers',
    ),
  ]);
});
