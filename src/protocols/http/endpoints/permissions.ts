import type { PermissionRecord, TopicPermissionRecord } from '../../../broker/access/access-records.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, created, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { fields, string } from '../requests/fields.ts';
import { answerList } from '../requests/list-answer.ts';
import { badRequest, notFound } from '../requests/refusal.ts';
import { compareTexts, exchangeNamed } from '../requests/vhost-scope.ts';
import { findUser, permission } from './users.ts';
import { findVhost } from './vhosts.ts';

type AnyPermission = PermissionRecord | TopicPermissionRecord;

const permissionJson = <Permission extends AnyPermission>({ kind: _, ...permission }: Permission) => permission;

/** Lists all permissions, or those of the user or the vhost in the path. */
function answerPermissions<Permission extends AnyPermission>(call: Call, all: readonly Permission[]) {
  const { user, vhost } = call.path;
  if (user !== undefined) findUser(call);
  if (vhost !== undefined) findVhost(call);
  return answerList(call, {
    items: all.filter(one => (user ?? one.user) === one.user && (vhost ?? one.vhost) === one.vhost),
    rowOf: one => permissionJson(one),
    nameOf: one => one.user,
    compare: (a, b) => compareTexts(a.vhost, b.vhost) || compareTexts(a.user, b.user),
  });
}

const listPermissions = action('administrator', (call: Call) =>
  answerPermissions(call, call.management.administration.view.permissions()),
);
const listTopicPermissions = action('administrator', (call: Call) =>
  answerPermissions(call, call.management.administration.view.topicPermissions()),
);

function findPermission({ management, path }: Call): PermissionRecord {
  const found = management.administration.view.permission(path.user!, path.vhost!);
  if (found === undefined) throw notFound(`permission of user '${path.user}' in virtual host '${path.vhost}'`);
  return found;
}

/** Throws if the user or the vhost does not exist, in RabbitMQ's words. */
function checkEnds({ management, path }: Call<unknown>): void {
  const { view } = management.administration;
  if (view.user(path.user!) === undefined || view.vhost(path.vhost!) === undefined) {
    throw badRequest('vhost_or_user_not_found');
  }
}

const setPermission = action(
  'administrator',
  async call => {
    checkEnds(call);
    const { user, vhost } = call.path as { readonly user: string; readonly vhost: string };
    const { administration } = call.management;
    const isThere = administration.view.permission(user, vhost) !== undefined;
    const { configure, write, read } = call.body;
    orRefuse(await administration.setPermissions({ user, vhost, configure, write, read }));
    return isThere ? NO_CONTENT : created();
  },
  permission,
);

const clearPermission = action('administrator', async (call: Call) => {
  const { user, vhost } = findPermission(call);
  orRefuse(await call.management.administration.clearPermissions({ user, vhost }));
  return NO_CONTENT;
});

/** Returns the topic permissions of a user in a vhost. Each exchange may have its own. */
function topicPermissionsOf({ management, path }: Call): TopicPermissionRecord[] {
  const exchange = path.exchange === undefined ? undefined : exchangeNamed(path.exchange);
  const found = management.administration.view
    .topicPermissions()
    .filter(one => one.user === path.user && one.vhost === path.vhost && (exchange ?? one.exchange) === one.exchange);
  if (found.length === 0) throw notFound(`topic permission of user '${path.user}' in virtual host '${path.vhost}'`);
  return found;
}

const setTopicPermission = action(
  'administrator',
  async call => {
    checkEnds(call);
    const { user, vhost } = call.path as { readonly user: string; readonly vhost: string };
    const { administration } = call.management;
    const { write, read } = call.body;
    const exchange = exchangeNamed(call.body.exchange);
    const isThere = administration.view.topicPermission(user, vhost, exchange) !== undefined;
    orRefuse(await administration.setTopicPermissions({ user, vhost, exchange, write, read }));
    return isThere ? NO_CONTENT : created();
  },
  fields({ exchange: string, write: string, read: string }),
);

const clearTopicPermissions = action('administrator', async (call: Call) => {
  for (const { user, vhost, exchange } of topicPermissionsOf(call)) {
    orRefuse(await call.management.administration.clearTopicPermissions({ user, vhost, exchange }));
  }
  return NO_CONTENT;
});

const showTopicPermissions = action('administrator', (call: Call) => ok(topicPermissionsOf(call).map(permissionJson)));

const somePermissions = { about: 'Lists the permissions of users to configure, write and read', GET: listPermissions };
const someTopicPermissions = {
  about: 'Lists the topic permissions, which restrict routing keys on topic exchanges',
  GET: listTopicPermissions,
};

export const PERMISSIONS = declared({
  '/permissions': somePermissions,
  '/users/:user/permissions': somePermissions,
  '/vhosts/:vhost/permissions': somePermissions,
  '/permissions/:vhost/:user': {
    about: '`GET` returns the permissions of a user in a virtual host, `PUT` sets them, `DELETE` removes them',
    GET: action('administrator', (call: Call) => ok(permissionJson(findPermission(call)))),
    PUT: setPermission,
    DELETE: clearPermission,
  },
  '/topic-permissions': someTopicPermissions,
  '/users/:user/topic-permissions': someTopicPermissions,
  '/vhosts/:vhost/topic-permissions': someTopicPermissions,
  '/topic-permissions/:vhost/:user': {
    about:
      '`GET` lists the topic permissions of a user in a virtual host, `PUT` sets those for one exchange, `DELETE` removes all',
    GET: showTopicPermissions,
    PUT: setTopicPermission,
    DELETE: clearTopicPermissions,
  },
  '/topic-permissions/:vhost/:user/:exchange': {
    about: 'Returns the topic permissions of a user for one exchange',
    GET: showTopicPermissions,
    DELETE: clearTopicPermissions,
  },
});
