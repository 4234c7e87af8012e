/**
 * Routes for the commands of `warren` that RabbitMQ's routes cannot serve. RabbitMQ's routes admit more tags, show monitors only their own
 * virtual hosts, replace a whole user, and answer from caches. The routes here call the same functions as the released methods of gRPC,
 * with the same tags. Names travel in the body or the query, where any string is allowed.
 */

import { changeLimits, changeUser, changeVhost } from '../../../admin/access-changes.ts';
import { COMMAND_LISTS, type ListPage, listed } from '../../../admin/command-lists.ts';
import { explainToken } from '../../../admin/diagnostics/login-help.ts';
import { idOf } from '../../../admin/diagnostics/topology-graph.ts';
import { notClosedText } from '../../../admin/lists/connection-id.ts';
import type { Management } from '../../../admin/management.ts';
import { ADMINISTRATOR } from '../../../admin/parameters/agreed-work.ts';
import { policyChangeOf, type SettingsChange } from '../../../admin/parameters/policy-change.ts';
import { withinShown } from '../../../admin/parameters/policy-preview.ts';
import { HASHINGS } from '../../../broker/access/access-records.ts';
import { type JsonObject, jsonText } from '../../../broker/policies/json-value.ts';
import {
  ADDITIVE_POLICY,
  OPERATOR_POLICY,
  POLICY,
  type PolicyComponent,
} from '../../../broker/policies/parameter-records.ts';
import { policyValue } from '../../../broker/policies/policy.ts';
import type { Result } from '../../../broker/port/broker.ts';
import { tableToJson } from '../../../broker/records/json-arguments.ts';
import { failed } from '../../../lib/result.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, type HttpResponse, ok } from '../requests/endpoint.ts';
import {
  type BodyCheck,
  condition,
  fields,
  flag,
  integer,
  listOf,
  object,
  oneOf,
  optional,
  string,
  strings,
  withDefault,
} from '../requests/fields.ts';
import { notFound } from '../requests/refusal.ts';
import { checkFields } from '../requests/strict-request.ts';

async function* policies(management: Management, vhost: string | undefined, ...components: PolicyComponent[]) {
  for (const component of components) {
    const additive = component === ADDITIVE_POLICY;
    yield* listed(management.policies(component, vhost), row => ({
      ...row,
      definition: jsonText(row.definition),
      additive,
    }));
  }
}

const LISTS = {
  ...COMMAND_LISTS,
  policies: (management: Management, vhost?: string) => policies(management, vhost, POLICY, ADDITIVE_POLICY),
  'operator-policies': (management: Management, vhost?: string) => policies(management, vhost, OPERATOR_POLICY),
};

/** A row with its arguments as JSON text. */
type Written<Row> = { readonly [Field in keyof Row]: Field extends 'arguments' ? string : Row[Field] };
type RowIn<Pages> = Pages extends AsyncIterable<ListPage<infer Row>> ? Written<Row> : never;

async function answerPages<Pages extends AsyncIterable<ListPage<object>>>(
  pages: Pages,
): Promise<HttpResponse<ListPage<RowIn<Pages>>[]>> {
  const pieces: Uint8Array[] = [];
  for await (const page of pages) {
    const json = JSON.stringify(page, (_, value) => (value instanceof Map ? tableToJson(value) : value));
    pieces.push(Buffer.from(pieces.length === 0 ? json : `,${json}`));
  }
  return { status: 200, body: [Buffer.from('['), ...pieces, Buffer.from(']')] };
}

const list = action('monitoring', ({ management, caller, path, query }: Call) => {
  if (!Object.hasOwn(LISTS, path.list!)) throw notFound(`list '${path.list}'`);
  return answerPages(LISTS[path.list as keyof typeof LISTS](management, query.vhost, caller.identity));
});

const listParameters = action('administrator', ({ management, query }: Call) =>
  answerPages(listed(management.parameterRows(condition(query, 'global') ? 'cluster' : query), row => row)),
);

const graphQuery = fields({
  vhost: string,
  depth: integer(0),
  kind: optional(oneOf('queue', 'exchange')),
  name: withDefault('', string),
});

const showTopology = action('monitoring', async ({ management, query }: Call) => {
  const { vhost, depth, kind, name } = graphQuery.read(query);
  if (!management.topology.hasVhost(vhost)) throw notFound({ code: 'no-vhost', vhost });
  const graph = await management.topologyGraph({ vhost, around: kind && idOf(kind, name), depth });
  if (graph === undefined) throw notFound({ code: `no-${kind!}`, vhost, name });
  return ok({ ...graph, findings: await management.findings(vhost) });
});

/** `run` may resolve with warnings about parts of the change that have no effect. */
const change = <Body>(
  check: BodyCheck<Body>,
  run: (management: Management, body: Body) => Promise<Result<unknown>>,
) => ({ check, run });

/** Throws a `Refusal` if the change deletes more than its dry run has shown. */
async function checkLosses(management: Management, change: SettingsChange | undefined, shown: string | undefined) {
  if (change !== undefined && shown !== undefined)
    orRefuse(withinShown(await management.policyPreviews.warningsOf([change]), shown));
}

const CLEAR = fields({ clear: string });
const HASH = fields({ hashing: oneOf(...HASHINGS), hash: string });
const password = (value: unknown, name: string) =>
  value === 'none' ? value : ('clear' in object(value, name) ? CLEAR : HASH).read(value);

const [user, vhost, name] = [string, string, string];
const shown = optional(string);
const tagged = { mustBeNew: withDefault(false, flag), tags: optional(strings) };

const CHANGES = {
  user: change(fields({ user, password: optional(password), ...tagged }), changeUser),
  'delete-user': change(fields({ user }), ({ administration }, { user }) => administration.deleteUser(user)),
  vhost: change(fields({ vhost, description: optional(string), ...tagged }), changeVhost),
  'delete-vhost': change(fields({ vhost, shown }), async ({ administration, removals }, { vhost, shown }) => {
    const checked = await removals.checkContainer({ vhost }, shown);
    return checked.ok ? administration.deleteVhost(vhost) : checked;
  }),
  permissions: change(
    fields({ user, vhost, configure: string, write: string, read: string }),
    ({ administration }, body) => administration.setPermissions(body),
  ),
  'clear-permissions': change(fields({ user, vhost }), ({ administration }, body) =>
    administration.clearPermissions(body),
  ),
  'topic-permissions': change(
    fields({ user, vhost, exchange: string, write: string, read: string }),
    ({ administration }, body) => administration.setTopicPermissions(body),
  ),
  'clear-topic-permissions': change(fields({ user, vhost, exchange: optional(string) }), ({ administration }, body) =>
    administration.clearTopicPermissions(body),
  ),
  limits: change(
    fields({ of: oneOf('vhost', 'user'), name, limits: listOf(fields({ name, value: integer() })) }),
    (management, { of, name, limits }) =>
      changeLimits(
        management,
        of,
        name,
        limits.map(({ name, value }) => [name, value]),
      ),
  ),
  /** Without a value, the parameter is removed. */
  parameter: change(
    fields({ vhost: optional(string), component: withDefault('', string), name, value: optional(string), shown }),
    async (management, { value, shown, ...key }) => {
      const { parameters } = management;
      await checkLosses(management, policyChangeOf(key, value), shown);
      return value === undefined
        ? parameters.clearParameter(key)
        : parameters.setParameter({ ...key, value }, ADMINISTRATOR);
    },
  ),
  /** Without a value, the policy is removed. */
  policy: change(
    fields({ vhost, component: oneOf(POLICY, ADDITIVE_POLICY, OPERATOR_POLICY), name, value: optional(object), shown }),
    async (management, { value, shown, ...key }) => {
      const { parameters } = management;
      await checkLosses(management, { ...key, value: value && policyValue(value as JsonObject) }, shown);
      return value === undefined
        ? parameters.clear(key)
        : parameters.setPolicy(key.component, key, value as JsonObject);
    },
  ),
  shovel: change(
    fields({ vhost, name, change: oneOf('pause', 'resume', 'delete'), shown }),
    async ({ shovels, removals }, { change, shown, ...key }) => {
      const checked = await removals.checkContainer({ vhost: key.vhost, shovel: key.name }, shown);
      return checked.ok ? shovels[change](key, ADMINISTRATOR) : checked;
    },
  ),
  'close-connection': change(
    fields({ id: string, reason: withDefault('', string) }),
    async (management, { id, reason }) => {
      const outcome = await management.closeConnection(id, reason);
      if (outcome === 'closed') return { ok: true, value: undefined };
      return failed({ code: outcome === 'unreachable' ? 'unavailable' : 'invalid', text: notClosedText(id, outcome) });
    },
  ),
};

/** The body of `POST /warren/cli/changes`. */
export type Change = {
  [Kind in keyof typeof CHANGES]: { readonly kind: Kind } & Partial<Parameters<(typeof CHANGES)[Kind]['run']>[1]>;
}[keyof typeof CHANGES];

const KIND = fields({ kind: oneOf(...(Object.keys(CHANGES) as Change['kind'][])) });

const makeChange = action(
  'administrator',
  async ({ management, body: { kind, ...given } }: Call<Change>) => {
    const { check, run } = CHANGES[kind];
    checkFields(given, check);
    const warnings = orRefuse(await run(management, check.read(given) as never));
    return ok({ remarks: Array.isArray(warnings) ? warnings : [] });
  },
  // The other fields depend on the kind.
  {
    schema: { ...KIND.schema, additionalProperties: {} },
    read: body => ({ ...(body as Change), ...KIND.read(body) }) as Change,
  },
);

export const COMMAND_LINE = declared({
  '/warren/cli/lists/:list': {
    about: 'For the command line: lists objects of one kind, such as `connections`, in all virtual hosts',
    GET: list,
  },
  '/warren/cli/parameters': { about: 'For the command line: lists the runtime parameters', GET: listParameters },
  '/warren/cli/topology': {
    about: 'For the command line: returns the routing graph that `warren topology` shows',
    GET: showTopology,
  },
  '/warren/cli/changes': {
    about:
      'For the command line: changes a user, a virtual host, permissions, limits, a policy, a parameter or a shovel, or closes a connection',
    POST: makeChange,
  },
  '/warren/cli/check-broker': {
    about:
      'For the command line: tests whether this node can log in to another broker, and returns the error if it cannot',
    POST: action(
      'administrator',
      async call => ok({ problem: orRefuse(await call.management.shovels.checkBroker(call.body.uri)) }),
      fields({ uri: string }),
    ),
  },
  '/warren/cli/explain-token': {
    about: 'For the command line: returns the user and the permissions that an OAuth 2.0 token grants',
    POST: action(
      'administrator',
      async call => ok({ ...orRefuse(await explainToken(call.management.logins, call.body.token)) }),
      fields({ token: string }),
    ),
  },
});
