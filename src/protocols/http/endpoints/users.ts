import type { Management } from '../../../admin/management.ts';
import { type AccessCommandOf, checkAccessCommand } from '../../../broker/access/access-commands.ts';
import { HASHINGS, type UserRecord } from '../../../broker/access/access-records.ts';
import type { UserChange } from '../../../broker/access/administration.ts';
import { splitNames } from '../../../lib/typed-values.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, created, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { type Field, fields, oneOf, optional, pairs, string, strings, withDefault } from '../requests/fields.ts';
import { answerList } from '../requests/list-answer.ts';
import { mustBeNew } from '../requests/only-new.ts';
import { badRequest, notFound, refusalOf } from '../requests/refusal.ts';
import { compareTexts } from '../requests/vhost-scope.ts';

const userJson = ({ user, password, tags, limits }: UserRecord) => ({
  name: user,
  password_hash: password?.hash ?? '',
  hashing_algorithm: password?.hashing ?? HASHINGS[0],
  tags: [...tags],
  limits: { 'max-connections': limits.connectionsMax, 'max-channels': limits.channelsMax },
});

const answerUsers = (call: Call, items: readonly UserRecord[]) =>
  answerList(call, {
    items,
    rowOf: userJson,
    nameOf: ({ user }) => user,
    compare: (a, b) => compareTexts(a.user, b.user),
  });

const listUsers = action('administrator', (call: Call) =>
  answerUsers(call, call.management.administration.view.users()),
);

const listUsersWithoutPermissions = action('administrator', (call: Call) => {
  const { view } = call.management.administration;
  const permitted = new Set(view.permissions().map(({ user }) => user));
  return answerUsers(
    call,
    view.users().filter(({ user }) => !permitted.has(user)),
  );
});

export function findUser({ management, path }: Call): UserRecord {
  const record = management.administration.view.user(path.user!);
  if (record === undefined) throw notFound({ code: 'no-user', user: path.user! });
  return record;
}

/** Tags as a list, or as names separated by commas. */
export const tags: Field<readonly string[]> = (value, name) => {
  const list = typeof value === 'string' ? splitNames(value) : strings(value, name);
  return list.filter(tag => tag !== '');
};

/** The patterns of a permission. */
export const permission = fields({ configure: string, write: string, read: string });

const userBody = fields({
  tags: optional(tags),
  password: optional(string),
  password_hash: optional(string),
  hashing_algorithm: withDefault(HASHINGS[0], oneOf(...HASHINGS)),
  /** Permissions of a new user by vhost. An existing user keeps its permissions, as in RabbitMQ. */
  permissions: withDefault([], pairs(permission)),
});

const putUser = action(
  'administrator',
  async ({ management, path, body, headers }) => {
    const user = path.user!;
    const { administration } = management;
    if (body.tags === undefined) throw badRequest('tags_not_present');
    const isThere = administration.view.user(user) !== undefined;
    const permissions = isThere ? [] : body.permissions.map(([vhost, patterns]) => ({ user, vhost, ...patterns }));
    for (const wanted of permissions) checkPermission(management, wanted);
    orRefuse(
      await administration.putUser({
        user,
        mustBeNew: mustBeNew({ headers }),
        tags: body.tags,
        password: passwordOf(body),
      }),
    );
    for (const wanted of permissions) orRefuse(await administration.setPermissions(wanted));
    return isThere ? NO_CONTENT : created();
  },
  userBody,
);

/** Throws for an invalid permission before the user is created. */
function checkPermission(
  { administration }: Management,
  wanted: Omit<AccessCommandOf<'set-permissions'>, 'kind'>,
): void {
  if (administration.view.vhost(wanted.vhost) === undefined) throw badRequest('vhost_or_user_not_found');
  const error = checkAccessCommand({ kind: 'set-permissions', ...wanted });
  if (error !== undefined) throw refusalOf(error);
}

/** Returns the new password or its hash. A user without one, or with an empty one, cannot log in with a password. */
function passwordOf({
  password,
  password_hash: hash,
  hashing_algorithm: hashing,
}: ReturnType<typeof userBody.read>): UserChange['password'] & {} {
  if (password !== undefined && hash !== undefined) throw badRequest('give either a password or a password_hash');
  if (password !== undefined) return password === '' ? 'none' : { clear: password };
  return hash === undefined || hash === '' ? 'none' : { hashing, hash };
}

const deleteUser = action('administrator', async (call: Call) => {
  orRefuse(await call.management.administration.deleteUser(findUser(call).user));
  return NO_CONTENT;
});

const deleteUsers = action(
  'administrator',
  async ({ management, body }) => {
    const { administration } = management;
    for (const user of body.users) {
      if (administration.view.user(user) !== undefined) orRefuse(await administration.deleteUser(user));
    }
    return NO_CONTENT;
  },
  fields({ users: strings }),
);

/** Shows the steps of a login with each method, and the resulting permissions. */
const explainLogin = action(
  'administrator',
  async ({ management, path, body }) => {
    const user = path.user!;
    if (body.password !== undefined) management.operator?.did({ event: 'user.login.tested', object: user });
    const methods = await management.logins.explain(user, body.password);
    const { view } = management.administration;
    const rights = methods.find(({ steps }) => steps.every(({ isRight }) => isRight))?.rights ?? [];
    return ok({
      methods: methods.map(({ method, steps }) => ({
        method,
        steps: steps.map(({ name, result, isRight }) => ({ name, result, right: isRight })),
      })),
      tags: [...new Set(rights.flatMap(user => view.user(user)?.tags ?? []))],
      permissions: view
        .permissions()
        .filter(({ user }) => rights.includes(user))
        .map(({ user, vhost, configure, write, read }) => ({ user, vhost, configure, write, read })),
    });
  },
  fields({ password: optional(string) }),
);

export const USERS = declared({
  '/users': { about: 'Lists all users', GET: listUsers },
  '/users/without-permissions': {
    about: 'Lists the users that have no permissions in any virtual host',
    GET: listUsersWithoutPermissions,
  },
  '/users/bulk-delete': { about: 'Deletes several users', POST: deleteUsers },
  '/auth/hash_password/:password': {
    about: 'Returns a salted hash of a password, for the field `password_hash` of a user',
    GET: action('administrator', ({ management, path }: Call) =>
      ok({ ok: management.administration.hashOf(path.password!) }),
    ),
  },
  '/warren/users/:user/explain': {
    about:
      'Tests a login, and returns the result of each step and the permissions of the user; without `password`, the password is not checked',
    POST: explainLogin,
  },
  '/users/:user': {
    about: '`GET` returns a user, `PUT` creates or changes it, `DELETE` deletes it',
    GET: action('administrator', (call: Call) => ok(userJson(findUser(call)))),
    PUT: putUser,
    DELETE: deleteUser,
  },
});
