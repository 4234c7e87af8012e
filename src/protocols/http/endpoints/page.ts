import type { GivenValue } from '../../../admin/parameters/explained-settings.ts';
import { QUEUE_NUMBERS } from '../../../admin/rows/queue-numbers.ts';
import { hasEffect, isEffective } from '../../../broker/arguments/argument.ts';
import { QUEUE_ARGUMENTS } from '../../../broker/arguments/queue-arguments.ts';
import { policyKeyOf } from '../../../broker/policies/policy-keys.ts';
import type { Broker } from '../../../broker/port/broker.ts';
import { succeeded } from '../../../lib/result.ts';
import { authenticate, isOfPage } from '../requests/authentication.ts';
import { Caller } from '../requests/caller.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { fields, string } from '../requests/fields.ts';
import { fieldJson } from '../requests/json.ts';
import { badRequest } from '../requests/refusal.ts';
import { clusterJson } from '../rows/cluster-state.ts';
import { findQueue } from './queues.ts';

const login = fields({ username: string, password: string });
type Login = ReturnType<typeof login.read>;

/** `endsAtMs` is the time at which the token of the login expires. */
const who = ({ user, tags, identity: { endsAtMs } }: Caller, { traceLink }: Pick<Call, 'traceLink'>) =>
  ok({
    name: user,
    tags: [...tags],
    endsAtMs: Number.isFinite(endsAtMs) ? endsAtMs : null,
    traceLink: traceLink ?? null,
  });

async function callerOf(broker: Broker, { username, password }: Login, peerAddress: string): Promise<Caller> {
  const credentials = succeeded({ user: username, proof: password });
  const caller = new Caller(await authenticate(broker, credentials, peerAddress), peerAddress);
  caller.require('management');
  return caller;
}

const logIn = action(
  'anybody',
  async call => {
    const { broker, management, caller, body, sessions, headers, isSecure } = call;
    if (!isOfPage(headers)) throw badRequest('the header x-warren-page is missing');
    const user = await callerOf(broker, body, caller.peerAddress);
    // A client with a token sends it with each request until it expires, so it needs no session.
    if (Number.isFinite(user.identity.endsAtMs)) return who(user, call);
    const text = sessions.begin(user.identity, management.administration.view);
    return { ...who(user, call), headers: { 'set-cookie': sessions.cookie(text, isSecure) } };
  },
  login,
);

/** Checks a name and a password. It begins no session, because other requests have their own credentials. */
const checkLogin = action(
  'anybody',
  async ({ broker, caller, body }) => {
    await callerOf(broker, body, caller.peerAddress);
    return ok('ok');
  },
  login,
);

const logOut = action('anybody', async ({ management, sessions, headers, isSecure }: Call) => {
  if (!isOfPage(headers)) throw badRequest('the header x-warren-page is missing');
  await sessions.end(headers.cookie as string | undefined, management);
  return { ...NO_CONTENT, headers: { 'set-cookie': sessions.cookie(undefined, isSecure) } };
});

/** RabbitMQ's fields, and the addresses of the issuer. */
const tellIssuer = action('anybody', ({ issuer }: Call) =>
  ok(
    issuer === undefined
      ? { oauth_enabled: false }
      : {
          oauth_enabled: true,
          oauth_client_id: issuer.clientId,
          oauth_provider_url: issuer.issuer,
          oauth_scopes: issuer.scopes,
          authorization_endpoint: issuer.authorizationUrl,
          token_endpoint: issuer.tokenUrl,
          end_session_endpoint: issuer.logoutUrl,
          oauth_authorization_endpoint_params: issuer.parameters,
        },
  ),
);

const givenJson = ({ value, source, policy }: GivenValue) => ({
  value: fieldJson(value),
  source,
  policy: policy ?? null,
});

/** The settings of a queue as `warren queues settings` shows them. */
const listSettings = action('management', async (call: Call) => {
  const { parameters } = call.management;
  const queue = findQueue(call);
  const { counts } = (await call.management.queueRows([queue]))(queue);
  return ok(
    parameters.settingsOf(queue, counts?.rateLimit).map(({ name, obstacle, overrides, ...given }) => ({
      setting: name,
      ...givenJson(given),
      no_effect: obstacle ?? null,
      overrides: overrides?.map(givenJson),
    })),
  );
});

/** Lists the arguments of new queues. */
const listArguments = action('management', () =>
  ok(
    QUEUE_ARGUMENTS.filter(isEffective).map(argument => {
      const { name, label, meaning, unit, value, queues, streams } = argument;
      return {
        name,
        policy_key: policyKeyOf(argument) ?? null,
        label,
        meaning,
        form: value.form,
        unit: unit ?? null,
        choices: value.choices ?? null,
        queues: hasEffect(queues),
        streams: hasEffect(streams),
        operator_policies: argument.policy?.ofOperators === true,
      };
    }),
  ),
);

/** Describes the numbers in the row of a queue. */
const listNumbers = action('management', () =>
  ok(
    Object.values(QUEUE_NUMBERS).map(({ json, unit, meaning, page }) => ({
      field: json,
      unit: unit ?? ('messages' as const),
      meaning,
      panel: page?.[0] ?? null,
      title: page?.[1] ?? null,
    })),
  ),
);

/** Requests that only the web UI sends; RabbitMQ's API does not have most of them. */
export const PAGE = declared({
  '/login': { about: 'Checks a user name and a password', POST: checkLogin },
  '/auth': {
    about:
      'Returns the OAuth 2.0 settings with which the web UI gets its [tokens](operate/oauth2.md#login-to-the-web-ui)',
    GET: tellIssuer,
  },
  '/warren/session': {
    about: '`GET` returns the user who is logged in, `POST` logs in to the web UI with a cookie, `DELETE` logs out',
    POST: logIn,
    GET: action('management', (call: Call) => who(call.caller, call)),
    DELETE: logOut,
  },
  '/warren/cluster': {
    about: 'Returns the nodes, shards and message totals of the cluster, as `warren status --json` shows them',
    GET: action('management', async ({ management, caller }: Call) =>
      ok(clusterJson(await management.state(), caller.has('monitoring'))),
    ),
  },
  '/warren/queue-arguments': {
    about:
      'Lists the supported queue [arguments](reference/arguments.md), each with its label, meaning, unit and allowed values',
    GET: listArguments,
  },
  '/warren/queue-numbers': {
    about: 'Lists the [statistics](reference/queue-metrics.md) that queues have, each with its meaning and unit',
    GET: listNumbers,
  },
  '/warren/queues/:vhost/:queue/settings': {
    about: 'Lists the effective settings of a queue, and whether each comes from an argument or a policy',
    GET: listSettings,
  },
});
