import type { ShovelStatus } from '../../../admin/parameters/shovel-administration.ts';
import type { WebhookCounts } from '../../../broker/operators/shovel-row.ts';
import { noSuch } from '../../../broker/port/broker-error.ts';
import { SHOVEL } from '../../../service-definitions/shovel/consent.ts';
import { orRefuse, setterOf } from '../requests/broker-session.ts';
import { MONITOR_OR_POLICYMAKER } from '../requests/caller.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { fields, flag, optional, string, withDefault } from '../requests/fields.ts';
import { notFound } from '../requests/refusal.ts';
import { visible } from '../requests/vhost-scope.ts';
import { rabbitName } from '../rows/node-names.ts';
import { changeWork, findWork } from './agreed-work.ts';

/** The states that RabbitMQ's tools know. */
const RABBITMQ_STATES = {
  starting: 'starting',
  running: 'running',
  blocked: 'running',
  paused: 'terminated',
  terminated: 'terminated',
} as const satisfies Record<ShovelStatus['state'], string>;

/** RabbitMQ's fields, if known. `node` is the node that answers; it is shown if no node runs the shovel. */
function shovelJson(node: string, status: ShovelStatus) {
  const { vhost, name, state, reason, definition, sourceUri, destinationUri, run } = status;
  const { source, destination } = definition ?? {};
  const hasExchange = source?.queue === undefined && source?.table === undefined;
  return {
    name,
    vhost,
    type: 'dynamic',
    state: RABBITMQ_STATES[state],
    exact_state: state,
    reason,
    node: rabbitName(run?.node ?? node),
    timestamp: run === undefined ? undefined : timestampOf(run.sinceMs),
    src_protocol: source && (source.table?.addresses[0]?.kind ?? 'amqp091'),
    src_uri: sourceUri,
    src_table: source?.table?.name,
    src_queue: source?.queue,
    src_exchange: hasExchange ? source?.exchange : undefined,
    src_exchange_key: hasExchange ? source?.exchangeKey : undefined,
    dest_protocol: destination && (destination.push === undefined ? 'amqp091' : 'http'),
    dest_uri: destinationUri,
    dest_queue: destination?.queue,
    dest_exchange: destination?.exchange,
    dest_exchange_key: destination?.exchangeKey,
    forwarded: run?.forwarded,
    dropped: destination?.dropsUnroutable ? run?.dropped : undefined,
    pending: run?.pending,
    rows_waiting: run?.outbox?.waiting,
    rows_set_aside: run?.outbox?.aside,
    ...(run?.push && callsJson(run.push)),
  };
}

const callsJson = ({ callsPerSecond, failedCalls, resting, restingCount, lastAnswers }: WebhookCounts) => ({
  calls_per_second: Math.round(callsPerSecond * 10) / 10,
  failed_calls: failedCalls,
  endpoints_resting: restingCount,
  resting: resting.map(({ endpoint, sinceMs, reason }) => ({ endpoint, since: Math.round(sinceMs), reason })),
  last_answers: lastAnswers?.map(one => ({
    endpoint: one.endpoint,
    at: Math.round(one.atMs),
    accepted: one.isAccepted,
    answer: one.text,
  })),
});

export const timestampOf = (ms: number): string => new Date(ms).toISOString().slice(0, 19).replace('T', ' ');

const nodeOf = ({ broker }: Call): string => broker.serverInfo.nodeName;

async function shovelsFor({ management, caller }: Call): Promise<readonly ShovelStatus[]> {
  const sight = management.sightOf(caller.identity);
  return (await management.shovels.list()).map(one => sight.shovel(one));
}

const listShovels = action('monitoring', async (call: Call) =>
  ok(visible(call, await shovelsFor(call)).map(one => shovelJson(nodeOf(call), one))),
);

const oneShovel = action('monitoring', async (call: Call) => {
  const { vhost, name } = findWork(call, 'shovels');
  const found = (await shovelsFor(call)).find(one => one.vhost === vhost && one.name === name);
  if (found === undefined) throw notFound(noSuch(SHOVEL, { vhost, name }));
  return ok(shovelJson(nodeOf(call), found));
});

/** RabbitMQ's routes for shovels are closed to policymakers, who may create webhooks. */
const listWebhooks = action(MONITOR_OR_POLICYMAKER, async (call: Call) => {
  const { name } = call.query;
  const webhooks = (await shovelsFor(call)).filter(
    one => one.definition?.destination.push !== undefined && one.name === (name ?? one.name),
  );
  return ok(visible(call, webhooks).map(one => shovelJson(nodeOf(call), one)));
});

/** The answer contains a secret, which the definition shows to the same users. */
const secret = action(
  'policymaker',
  async (call: Call<{ endpoint: string | undefined; key: string | undefined; renew: boolean }>) => {
    const { endpoint, key, renew: isRenewed } = call.body;
    const found = await call.management.shovels.secret(
      findWork(call, 'shovels'),
      { endpoint, key, isRenewed },
      setterOf(call),
    );
    return ok({ ...orRefuse(found) });
  },
  fields({ endpoint: optional(string), key: optional(string), renew: withDefault(false, flag) }),
);

const resume = changeWork('shovels', 'resume');

function shovelIn(call: Call) {
  const { vhost, name } = findWork(call, 'shovels');
  return { vhost, shovel: name };
}

const deletion = changeWork('shovels', 'delete');
const deleteShovel = action(deletion.tag, async (call: Call<never>) => {
  orRefuse(await call.management.removals.checkContainer(shovelIn(call), call.query.shown));
  return deletion.run(call);
});

const previewRemoval = action(deletion.tag, async (call: Call) =>
  ok(orRefuse(await call.management.removals.ofContainer(shovelIn(call)))),
);

const allShovels = { about: 'Lists the [shovels](operate/shovels.md) and their states', GET: listShovels };

const allWebhooks = { about: 'Lists the [webhooks](use/webhooks.md) and their states', GET: listWebhooks };

export const SHOVELS = declared({
  '/warren/webhooks': allWebhooks,
  '/warren/webhooks/:vhost': allWebhooks,
  '/shovels': allShovels,
  '/shovels/:vhost': allShovels,
  '/shovels/vhost/:vhost/:name': {
    about: '`GET` returns a shovel, `DELETE` deletes it',
    GET: oneShovel,
    DELETE: deleteShovel,
  },
  '/warren/shovels/:vhost/:name/removal': {
    about:
      '[Counts the messages](reference/http-api.md#dry-runs) that would be deleted with the queue that a shovel has created',
    GET: previewRemoval,
  },
  '/shovels/vhost/:vhost/:name/restart': { about: 'Restarts a shovel', DELETE: resume },
  '/shovels/vhost/:vhost/:name/pause': {
    about: 'Pauses a shovel',
    PUT: changeWork('shovels', 'pause'),
  },
  '/shovels/vhost/:vhost/:name/resume': { about: 'Resumes a shovel', PUT: resume },
  '/warren/shovels/:vhost/:name/secret': {
    about:
      'Returns the secret with which a webhook shovel [signs](use/webhooks.md) its requests; with `key` or `endpoint`, the secret for that receiver',
    POST: secret,
  },
});
