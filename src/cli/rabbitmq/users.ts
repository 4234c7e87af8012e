import type { UserRow } from '../../http-api/access.ts';
import { at } from '../../http-api/paths.ts';
import { SystemPasswordHasher } from '../../node/password-hasher.ts';
import { readNewPassword, readPassword } from '../lib/passwords.ts';
import { tableText, unlessQuiet } from './output.ts';
import { ApiFault, type OwnNode, orMissing } from './own-node.ts';
import { EXIT, Fault, type Tools } from './tool.ts';

const ONLY_NEW = { 'if-none-match': '*' };

const noUser = (user: string): string => `User "${user}" does not exist`;

/** Changes one property of a user. The API can only set all of them at once. */
async function changeUser(
  node: OwnNode,
  user: string,
  change: (row: UserRow) => Readonly<Record<string, unknown>>,
): Promise<undefined> {
  const row = await orMissing(node.ask('GET', at('/users/:user', user)), EXIT.noUser, noUser(user));
  await node.ask('PUT', at('/users/:user', user), { body: { tags: row.tags, ...change(row) } });
}

async function newPassword(user: string): Promise<string> {
  const password = await readNewPassword(user);
  if (password === undefined) throw new Fault(EXIT.usage, 'the two passwords differ');
  return password;
}

/** Whether the password is correct. A user without tags gets `not_authorised`. */
async function isRight(node: OwnNode, user: string, password: string): Promise<boolean> {
  try {
    await node.ask('GET', '/whoami', { login: `${user}:${password}` });
    return true;
  } catch (error) {
    if (!(error instanceof ApiFault) || error.httpStatus !== 401) throw error;
    return error.error === 'not_authorised';
  }
}

/** The expression with which Puppet's module checks a password. */
const PASSWORD_CHECK =
  /^\s*rabbit_access_control:check_user_pass_login\(list_to_binary\("(.*)"\), *list_to_binary\("(.*)"\)\)\.\s*$/s;

export const USER_TOOLS: Tools = {
  list_users: {
    heading: () => 'Listing users ...',
    run: async (node, words) => {
      const users = await node.ask('GET', '/users');
      return tableText(
        words,
        ['user', 'tags'],
        users.map(({ name, tags }) => ({ user: name, tags })),
      );
    },
  },
  add_user: {
    usage: '<username> [<password>]',
    heading: ({ rest: [user] }) => `Adding user "${user}" ...`,
    run: async (node, words) => {
      const user = words.rest[0]!;
      const password = words.rest[1] ?? (await newPassword(user));
      try {
        await node.ask('PUT', at('/users/:user', user), { body: { password, tags: [] }, headers: ONLY_NEW });
      } catch (error) {
        const isThere = error instanceof ApiFault && error.httpStatus === 412;
        throw isThere ? new Fault(EXIT.software, `User "${user}" already exists`) : error;
      }
      return unlessQuiet(
        words,
        "Done. Don't forget to grant the user permissions to some virtual hosts! See 'rabbitmqctl help set_permissions' to learn more.",
      );
    },
  },
  delete_user: {
    usage: '<username>',
    heading: ({ rest: [user] }) => `Deleting user "${user}" ...`,
    run: async (node, { rest: [user] }) => {
      await orMissing(node.ask('DELETE', at('/users/:user', user!)), EXIT.noUser, noUser(user!));
    },
  },
  authenticate_user: {
    usage: '<username> [<password>]',
    heading: ({ rest: [user] }) => `Authenticating user "${user}" ...`,
    run: async (node, { rest: [user, given] }) => {
      const password = given ?? (await readPassword(`Password of ${user}: `));
      if (await isRight(node, user!, password)) return 'Success\n';
      throw new Fault(EXIT.data, `Error: failed to authenticate user "${user}"\nuser '${user}' - invalid credentials`);
    },
  },
  change_password: {
    usage: '<username> [<password>]',
    heading: ({ rest: [user] }) => `Changing password for user "${user}" ...`,
    run: async (node, { rest: [user, given] }) => {
      const password = given ?? (await newPassword(user!));
      return changeUser(node, user!, () => ({ password }));
    },
  },
  hash_password: {
    usage: '[<cleartext_password>]',
    needsNoNode: true,
    heading: ({ rest: [given] }) =>
      given === undefined ? 'Will hash provided password' : `Will hash password ${given}`,
    run: async (_node, { rest: [given] }) => {
      const password = given ?? (await readPassword('Password: '));
      if (password === '') throw new Fault(EXIT.software, 'password cannot be an empty string');
      return `${new SystemPasswordHasher().hash(password).hash}\n`;
    },
  },
  clear_password: {
    usage: '<username>',
    heading: ({ rest: [user] }) => `Clearing password for user "${user}" ...`,
    run: (node, { rest: [user] }) => changeUser(node, user!, () => ({ password: '' })),
  },
  set_user_tags: {
    usage: '<username> [<tag> ...]',
    heading: ({ rest: [user, ...tags] }) => `Setting tags for user "${user}" to [${tags.join(', ')}] ...`,
    run: (node, { rest: [user, ...tags] }) =>
      changeUser(node, user!, ({ password_hash, hashing_algorithm }) => ({
        password_hash,
        hashing_algorithm,
        tags: tags.join(','),
      })),
  },
  eval: {
    usage: '<expr>',
    run: async (node, { rest: [expression] }) => {
      const [, user, password] = PASSWORD_CHECK.exec(expression!) ?? [];
      if (user === undefined) throw new Fault(EXIT.usage, 'there is no Erlang here: only passwords can be checked');
      return (await isRight(node, user, password!))
        ? `{ok,{user,<<"${user}">>,[],[{rabbit_auth_backend_internal,none}]}}\n`
        : `{refused,<<"${user}">>,"user '~s' - invalid credentials",[<<"${user}">>]}\n`;
    },
  },
};
