import { at } from '../../http-api/paths.ts';
import { type Row, tableText } from './output.ts';
import { type OwnNode, orMissing } from './own-node.ts';
import { checkVhost, parsed } from './parameters.ts';
import { EXIT, Fault, type Tools } from './tool.ts';
import type { Words } from './words.ts';

type Limits = Readonly<Record<string, number>>;

const OF_VHOSTS = ['max-connections', 'max-queues'];
const OF_USERS = ['max-channels', 'max-connections'];

/** In RabbitMQ, -1 means no limit. A tool that sets a limit to -1 must find it again, so missing limits are shown as -1. */
const limitsText = (names: readonly string[], limits: Limits | undefined): string =>
  JSON.stringify(Object.fromEntries(limits === undefined ? [] : names.map(name => [name, limits[name] ?? -1])));

/** Returns a text, or the JSON in which RabbitMQ's tools wrap it. */
const said = ({ formatter }: Words, text: string): string =>
  formatter === 'json' ? `${JSON.stringify({ result: 'ok', value: text })}\n` : `${text}\n`;

const allLimits = async (
  node: OwnNode,
  words: Words,
  of: 'vhost' | 'user',
  names: readonly string[],
): Promise<string> => {
  const all = await node.ask('GET', `/${of}-limits`);
  const rows: readonly Row[] = all.map(row => ({
    [of]: 'user' in row ? row.user : row.vhost,
    limits: limitsText(names, row.value),
  }));
  return tableText(words, [of, 'limits'], rows);
};

/** Refuses unknown limits before the others are set. */
function checkLimits(names: readonly string[], value: unknown): Limits {
  const given = typeof value === 'object' && value !== null ? Object.entries(value) : [];
  const wrong = given.find(([name, limit]) => !names.includes(name) || !Number.isInteger(limit));
  if (given.length > 0 && wrong === undefined) return value as Limits;
  const found = wrong === undefined ? JSON.stringify(value) : `${wrong[0]}: ${JSON.stringify(wrong[1])}`;
  throw new Fault(
    EXIT.unavailable,
    `Validation failed\n\nlimits are whole numbers of ${names.join(', ')}, not ${found}`,
  );
}

const noUser = (user: string): string => `User "${user}" does not exist`;

export const LIMIT_TOOLS: Tools = {
  list_vhost_limits: {
    options: ['global'],
    heading: ({ vhost, options }) =>
      options.has('global') ? 'Listing limits for all vhosts ...' : `Listing limits for vhost "${vhost}" ...`,
    run: async (node, words) => {
      if (words.options.has('global')) return allLimits(node, words, 'vhost', OF_VHOSTS);
      await checkVhost(node, words.vhost);
      const [found] = await node.ask('GET', at('/vhost-limits/:vhost', words.vhost));
      return found === undefined ? tableText(words, [], []) : said(words, limitsText(OF_VHOSTS, found.value));
    },
  },
  set_vhost_limits: {
    usage: '<definition>',
    heading: ({ rest: [definition], vhost }) => `Setting vhost limits to "${definition}" for vhost "${vhost}" ...`,
    run: async (node, { rest: [definition], vhost }) => {
      const value = checkLimits(OF_VHOSTS, parsed(definition!));
      await checkVhost(node, vhost);
      await node.ask('PUT', at('/parameters/:component/:vhost/:name', 'vhost-limits', vhost, 'limits'), {
        body: { value },
      });
    },
  },
  clear_vhost_limits: {
    heading: ({ vhost }) => `Clearing vhost "${vhost}" limits ...`,
    run: async (node, { vhost }) => {
      const path = at('/parameters/:component/:vhost/:name', 'vhost-limits', vhost, 'limits');
      await orMissing(node.ask('DELETE', path), EXIT.unavailable, 'Parameter does not exist');
    },
  },
  list_user_limits: {
    options: ['global', 'user'],
    heading: ({ options }) =>
      options.has('global')
        ? 'Listing limits for all users ...'
        : `Listing limits for user "${options.get('user') ?? 'guest'}" ...`,
    run: async (node, words) => {
      if (words.options.has('global')) return allLimits(node, words, 'user', OF_USERS);
      const user = words.options.get('user') ?? 'guest';
      const asked = orMissing(node.ask('GET', at('/user-limits/:user', user)), EXIT.unavailable, noUser(user));
      const [found] = await asked;
      return said(words, limitsText(OF_USERS, found?.value));
    },
  },
  set_user_limits: {
    usage: '<username> <definition>',
    heading: ({ rest: [user, definition] }) => `Setting user limits to "${definition}" for user "${user}" ...`,
    run: async (node, { rest: [user, definition] }) => {
      const limits = checkLimits(OF_USERS, parsed(definition!));
      for (const [name, value] of Object.entries(limits)) {
        const path = at('/user-limits/:user/:limit', user!, name);
        await orMissing(node.ask('PUT', path, { body: { value } }), EXIT.unavailable, noUser(user!));
      }
    },
  },
  clear_user_limits: {
    usage: '<username> <limit_type>',
    heading: ({ rest: [user, limit] }) =>
      `Clearing ${limit === 'all' ? 'all limits' : `"${limit}" limit`} for user "${user}" ...`,
    run: async (node, { rest: [user, limit] }) => {
      for (const name of limit === 'all' ? OF_USERS : [limit!]) {
        const path = at('/user-limits/:user/:limit', user!, name);
        await orMissing(node.ask('DELETE', path), EXIT.unavailable, noUser(user!));
      }
    },
  },
};
