import { at } from '../../http-api/paths.ts';
import { type Row, tableText } from './output.ts';
import { type OwnNode, orMissing, orNothing } from './own-node.ts';
import { EXIT, type Tools } from './tool.ts';

/** Reports a missing virtual host or user in RabbitMQ's words and order. */
async function checkUserAndVhost(node: OwnNode, user: string, vhost: string): Promise<void> {
  await orMissing(
    node.ask('GET', at('/vhosts/:vhost', vhost)),
    EXIT.unavailable,
    `Virtual host ${vhost} does not exist`,
  );
  await orMissing(node.ask('GET', at('/users/:user', user)), EXIT.noUser, `User ${user} does not exist`);
}

const ofVhost = (node: OwnNode, vhost: string, kind: 'permissions' | 'topic-permissions'): Promise<readonly Row[]> =>
  orMissing(
    node.ask('GET', `${at('/vhosts/:vhost', vhost)}/${kind}`),
    EXIT.data,
    `Virtual host '${vhost}' does not exist`,
  );

const ofUser = (node: OwnNode, user: string, kind: 'permissions' | 'topic-permissions'): Promise<readonly Row[]> =>
  orMissing(node.ask('GET', `${at('/users/:user', user)}/${kind}`), EXIT.unavailable, `User "${user}" does not exist`);

export const PERMISSION_TOOLS: Tools = {
  list_permissions: {
    heading: ({ vhost }) => `Listing permissions for vhost "${vhost}" ...`,
    run: async (node, words) =>
      tableText(words, ['user', 'configure', 'write', 'read'], await ofVhost(node, words.vhost, 'permissions')),
  },
  list_user_permissions: {
    usage: '<username>',
    heading: ({ rest: [user] }) => `Listing permissions for user "${user}" ...`,
    run: async (node, words) =>
      tableText(words, ['vhost', 'configure', 'write', 'read'], await ofUser(node, words.rest[0]!, 'permissions')),
  },
  set_permissions: {
    usage: '<username> <conf> <write> <read>',
    heading: ({ rest: [user], vhost }) => `Setting permissions for user "${user}" in vhost "${vhost}" ...`,
    run: async (node, { rest: [user, configure, write, read], vhost }) => {
      await checkUserAndVhost(node, user!, vhost);
      await node.ask('PUT', at('/permissions/:vhost/:user', vhost, user!), { body: { configure, write, read } });
    },
  },
  clear_permissions: {
    usage: '<username>',
    heading: ({ rest: [user], vhost }) => `Clearing permissions for user "${user}" in vhost "${vhost}" ...`,
    run: async (node, { rest: [user], vhost }) => {
      await checkUserAndVhost(node, user!, vhost);
      await orNothing(node.ask('DELETE', at('/permissions/:vhost/:user', vhost, user!)));
    },
  },
  list_topic_permissions: {
    heading: ({ vhost }) => `Listing topic permissions for vhost "${vhost}" ...`,
    run: async (node, words) =>
      tableText(words, ['user', 'exchange', 'write', 'read'], await ofVhost(node, words.vhost, 'topic-permissions')),
  },
  list_user_topic_permissions: {
    usage: '<username>',
    heading: ({ rest: [user] }) => `Listing topic permissions for user "${user}" ...`,
    run: async (node, words) =>
      tableText(words, ['vhost', 'exchange', 'write', 'read'], await ofUser(node, words.rest[0]!, 'topic-permissions')),
  },
  set_topic_permissions: {
    usage: '<username> <exchange> <write> <read>',
    heading: ({ rest: [user, exchange], vhost }) =>
      `Setting topic permissions on "${exchange}" for user "${user}" in vhost "${vhost}" ...`,
    run: async (node, { rest: [user, exchange, write, read], vhost }) => {
      await checkUserAndVhost(node, user!, vhost);
      await node.ask('PUT', at('/topic-permissions/:vhost/:user', vhost, user!), { body: { exchange, write, read } });
    },
  },
  clear_topic_permissions: {
    usage: '<username> [<exchange>]',
    heading: ({ rest: [user, exchange], vhost }) =>
      `Clearing topic permissions${exchange === undefined ? '' : ` on "${exchange}"`} for user "${user}" in vhost "${vhost}" ...`,
    run: async (node, { rest: [user, exchange], vhost }) => {
      await checkUserAndVhost(node, user!, vhost);
      const all = at('/topic-permissions/:vhost/:user', vhost, user!);
      await orNothing(node.ask('DELETE', exchange === undefined ? all : `${all}/${encodeURIComponent(exchange)}`));
    },
  },
};
