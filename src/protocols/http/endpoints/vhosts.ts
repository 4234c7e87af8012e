import { changeVhost } from '../../../admin/access-changes.ts';
import type { VhostRecord } from '../../../broker/access/access-records.ts';
import { DEFAULT_QUEUE_TYPES, defaultQueueTypeSetting } from '../../../broker/policies/vhost-settings.ts';
import type { QueueSums } from '../../../http-api/queues.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, created, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { fields, flag, oneOf, optional, string } from '../requests/fields.ts';
import { answerList } from '../requests/list-answer.ts';
import { notFound } from '../requests/refusal.ts';
import { compareTexts } from '../requests/vhost-scope.ts';
import { rabbitName } from '../rows/node-names.ts';
import { NO_QUEUES, sumsOf } from '../rows/queue-sums.ts';
import { tags } from './users.ts';

/** The data for the rows of vhosts, in addition to their records. */
interface VhostContext {
  readonly nodes: readonly string[];
  readonly sums: ReadonlyMap<string, QueueSums>;
}

async function vhostContext({ management, share }: Call, vhost?: string): Promise<VhostContext> {
  const { nodes } = await management.state();
  return {
    nodes: nodes.filter(({ up }) => up).map(({ name }) => rabbitName(name)),
    sums: await sumsOf(management, management.topology.queues(vhost), share.begin()),
  };
}

function vhostJson({ management }: Call, { vhost, description, tags }: VhostRecord, { nodes, sums }: VhostContext) {
  const queueType = management.parameters.usualQueueType(vhost);
  const isProtected = management.parameters.isProtected(vhost);
  return {
    name: vhost,
    description,
    tags: [...tags],
    // RabbitMQ shows `undefined` for a vhost without a default type.
    default_queue_type: queueType ?? 'undefined',
    protected_from_deletion: isProtected,
    metadata: {
      description,
      tags: [...tags],
      default_queue_type: queueType,
      ...(isProtected && { protected_from_deletion: true }),
    },
    tracing: management.parameters.isTraced(vhost),
    cluster_state: Object.fromEntries(nodes.map(name => [name, 'running'])),
    ...(sums.get(vhost) ?? NO_QUEUES),
  };
}

/** The web UI asks for names often, and the other fields need the numbers of all queues. */
const areNamesEnough = ({ query: { columns, sort } }: Call): boolean => columns === 'name' && sort === undefined;

const listVhosts = action('management', async (call: Call) => {
  const { management, caller } = call;
  const around = areNamesEnough(call) ? undefined : await vhostContext(call);
  const isMonitor = caller.has('monitoring');
  return answerList(call, {
    items: management.administration.view.vhosts().filter(({ vhost }) => isMonitor || caller.sees(vhost)),
    rowOf: record =>
      around === undefined ? ({ name: record.vhost } as ReturnType<typeof vhostJson>) : vhostJson(call, record, around),
    nameOf: ({ vhost }) => vhost,
    compare: (a, b) => compareTexts(a.vhost, b.vhost),
  });
});

export function findVhost({ management, path }: Call): VhostRecord {
  const record = management.administration.view.vhost(path.vhost!);
  if (record === undefined) throw notFound({ code: 'no-vhost', vhost: path.vhost! });
  return record;
}

const showVhost = action('administrator', async (call: Call) => {
  const record = findVhost(call);
  return ok(vhostJson(call, record, await vhostContext(call, record.vhost)));
});

/** Creates or changes a vhost. Its creator gets all permissions in it, if the cluster stores that user. */
const putVhost = action(
  'administrator',
  async ({ management, path, body, caller }) => {
    const vhost = path.vhost!;
    const { administration } = management;
    const isThere = administration.view.vhost(vhost) !== undefined;
    const { description, tags } = body;
    orRefuse(await changeVhost(management, { vhost, mustBeNew: !isThere, description, tags }));
    if (!isThere && administration.view.user(caller.user) !== undefined) {
      const all = { configure: '.*', write: '.*', read: '.*' };
      orRefuse(await administration.setPermissions({ user: caller.user, vhost, ...all }));
    }
    const type = DEFAULT_QUEUE_TYPES.find(known => known === body.default_queue_type);
    if (type !== undefined && type !== management.parameters.defaultQueueType(vhost)) {
      orRefuse(await management.parameters.put(defaultQueueTypeSetting(vhost, type)));
    }
    const { tracing = management.parameters.isTraced(vhost) } = body;
    if (tracing !== management.parameters.isTraced(vhost)) {
      orRefuse(await management.parameters.setTraced(vhost, tracing));
    }
    return isThere ? NO_CONTENT : created();
  },
  fields({
    tracing: optional(flag),
    description: optional(string),
    tags: optional(tags),
    default_queue_type: optional(oneOf(...DEFAULT_QUEUE_TYPES, 'undefined', '')),
  }),
);

const deleteVhost = action('administrator', async (call: Call) => {
  const { vhost } = findVhost(call);
  orRefuse(await call.management.removals.checkContainer({ vhost }, call.query.shown));
  orRefuse(await call.management.administration.deleteVhost(vhost));
  return NO_CONTENT;
});

const previewRemoval = action('administrator', async (call: Call) =>
  ok(orRefuse(await call.management.removals.ofContainer({ vhost: findVhost(call).vhost }))),
);

const protect = (isOn: boolean) =>
  action('administrator', async (call: Call) => {
    orRefuse(await call.management.parameters.setProtected(findVhost(call).vhost, isOn));
    return NO_CONTENT;
  });

export const VHOSTS = declared({
  '/vhosts': { about: 'Lists the virtual hosts that the caller can see', GET: listVhosts },
  '/vhosts/:vhost': {
    about: '`GET` returns a virtual host, `PUT` creates or changes it, `DELETE` deletes it with all its contents',
    GET: showVhost,
    PUT: putVhost,
    DELETE: deleteVhost,
  },
  '/warren/vhosts/:vhost/removal': {
    about: '[Counts the messages](reference/http-api.md#dry-runs) that would be deleted with a virtual host',
    GET: previewRemoval,
  },
  '/vhosts/:vhost/deletion/protection': {
    about: '`POST` protects a virtual host from deletion, `DELETE` lifts the protection',
    POST: protect(true),
    DELETE: protect(false),
  },
});
