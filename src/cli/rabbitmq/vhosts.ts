import { at } from '../../http-api/paths.ts';
import { tableText } from './output.ts';
import { ApiFault, type OwnNode, orMissing, orNothing } from './own-node.ts';
import { EXIT, type Tool, type Tools } from './tool.ts';

const ONLY_NEW = { 'if-none-match': '*' };

/** The HTTP API gives the creator of a virtual host all permissions in it. RabbitMQ's tools do not. */
async function addVhost(node: OwnNode, vhost: string, body: Readonly<Record<string, unknown>>): Promise<void> {
  try {
    await node.ask('PUT', at('/vhosts/:vhost', vhost), { body, headers: ONLY_NEW });
  } catch (error) {
    if (error instanceof ApiFault && error.httpStatus === 412) return;
    throw error;
  }
  const { name } = await node.ask('GET', '/whoami');
  await orNothing(node.ask('DELETE', at('/permissions/:vhost/:user', vhost, name)));
}

const tracing = (isOn: boolean): Tool => ({
  heading: ({ vhost }) => `${isOn ? 'Starting' : 'Stopping'} tracing for vhost "${vhost}" ...`,
  run: async (node, { vhost }) => {
    await orMissing(node.ask('GET', at('/vhosts/:vhost', vhost)), EXIT.data, `Virtual host '${vhost}' does not exist`);
    await node.ask('PUT', at('/vhosts/:vhost', vhost), { body: { tracing: isOn } });
    return `Trace ${isOn ? 'enabled' : 'disabled'} for vhost ${vhost}\n`;
  },
});

const protection = (isOn: boolean): Tool => ({
  usage: '<vhost>',
  run: async (node, { rest: [vhost] }) => {
    const path = at('/vhosts/:vhost/deletion/protection', vhost!);
    await orMissing(node.ask(isOn ? 'POST' : 'DELETE', path), EXIT.data, `Virtual host '${vhost}' does not exist`);
  },
});

export const VHOST_TOOLS: Tools = {
  list_vhosts: {
    usage: '[<column> ...]',
    heading: () => 'Listing vhosts ...',
    run: async (node, words) =>
      tableText(words, words.rest.length > 0 ? words.rest : ['name'], await node.ask('GET', '/vhosts')),
  },
  add_vhost: {
    usage: '<vhost>',
    options: ['description', 'tags', 'default-queue-type'],
    heading: ({ rest: [vhost] }) => `Adding vhost "${vhost}" ...`,
    run: async (node, { rest: [vhost], options }) => {
      const given = ['description', 'tags', 'default-queue-type'].map(name => [
        name.replaceAll('-', '_'),
        options.get(name),
      ]);
      await addVhost(node, vhost!, Object.fromEntries(given));
    },
  },
  delete_vhost: {
    usage: '<vhost>',
    heading: ({ rest: [vhost] }) => `Deleting vhost "${vhost}" ...`,
    run: async (node, { rest: [vhost] }) => {
      const missing = `Virtual host '${vhost}' does not exist`;
      await orMissing(node.ask('DELETE', at('/vhosts/:vhost', vhost!)), EXIT.data, missing);
    },
  },
  set_vhost_tags: {
    usage: '<vhost> [<tag> ...]',
    heading: ({ rest: [vhost, ...tags] }) => `Setting tags for virtual host "${vhost}" to [${tags.join(', ')}] ...`,
    run: async (node, { rest: [vhost, ...tags] }) => {
      const missing = `Virtual host "${vhost}" does not exist`;
      await orMissing(node.ask('GET', at('/vhosts/:vhost', vhost!)), EXIT.data, missing);
      await node.ask('PUT', at('/vhosts/:vhost', vhost!), { body: { tags: tags.join(',') } });
    },
  },
  enable_vhost_protection_from_deletion: protection(true),
  disable_vhost_protection_from_deletion: protection(false),
  // The names in RabbitMQ itself; those above are in its documentation.
  enable_vhost_deletion_protection: protection(true),
  disable_vhost_deletion_protection: protection(false),
  trace_on: tracing(true),
  trace_off: tracing(false),
};
