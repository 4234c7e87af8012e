import { writeFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { RABBITMQ_VERSION } from '../../broker/port/rabbitmq-version.ts';
import { at } from '../../http-api/paths.ts';
import type { ImportResult } from '../../http-api/settings.ts';
import { longJsonText, parseLongJson } from '../../lib/exact-json.ts';
import { decodeText, readTextFile } from '../../node/config/text-input.ts';
import { inform } from '../lib/command.ts';
import { tableText, unlessQuiet } from './output.ts';
import { orMissing } from './own-node.ts';
import { parsed } from './parameters.ts';
import { EXIT, Fault, type Tool, type Tools } from './tool.ts';

const SKIPPED: readonly ImportResult['outcome'][] = ['unsupported', 'dangling', 'differs'];

/** The mode of files with password hashes, which only their owner can read. */
const PRIVATE = 0o600;

/** Returns a command that restarts or deletes a shovel. */
const shovelTool = (verb: string, ending: string): Tool => ({
  usage: '<name>',
  heading: ({ rest: [name], vhost }) => `${verb} shovel ${name} in vhost ${vhost}`,
  run: async (node, { rest: [name], vhost }) => {
    const missing = `there is no shovel ${name} in vhost ${vhost}`;
    await orMissing(
      node.ask('DELETE', `${at('/shovels/vhost/:vhost/:name', vhost, name!)}${ending}`),
      EXIT.unavailable,
      missing,
    );
  },
});

const RESTART_LINK: Tool = {
  usage: '<link_id>',
  heading: ({ rest: [id], vhost }) => `Restarting federation link ${id} in vhost ${vhost}`,
  run: async (node, { rest: [id], vhost }) => {
    const path = at('/federation-links/vhost/:vhost/:id/:node/restart', vhost, id!, node.name);
    await orMissing(node.ask('DELETE', path), EXIT.unavailable, `there is no federation link ${id} in vhost ${vhost}`);
  },
};

/** Commands for queues, connections and the cluster. */
export const OBJECT_TOOLS: Tools = {
  restart_shovel: shovelTool('Restarting', '/restart'),
  delete_shovel: shovelTool('Deleting', ''),
  restart_federation_link: RESTART_LINK,
  purge_queue: {
    usage: '<queue>',
    heading: ({ rest: [queue], vhost }) => `Purging queue '${queue}' in vhost '${vhost}' ...`,
    run: async (node, { rest: [queue], vhost }) => {
      const path = at('/queues/:vhost/:queue/contents', vhost, queue!);
      await orMissing(node.ask('DELETE', path), EXIT.unavailable, 'not_found');
    },
  },
  delete_queue: {
    usage: '<queue_name>',
    options: ['if-empty', 'if-unused'],
    heading: ({ rest: [queue], vhost }) => `Deleting queue '${queue}' on vhost '${vhost}' ...`,
    run: async (node, { rest: [queue], vhost, options }) => {
      const only = [...options.keys()].map(name => `${name}=true`).join('&');
      const path = at('/queues/:vhost/:queue', vhost, queue!);
      const { messages = 0 } = await orMissing(node.ask('GET', path), EXIT.usage, 'Queue not found');
      await node.ask('DELETE', `${path}?${only}`);
      return `Queue was successfully deleted with ${messages} ready messages\n`;
    },
  },
  close_connection: {
    usage: '<connection> <explanation>',
    heading: ({ rest: [name, reason] }) => `Closing connection ${name}, reason: ${reason}...`,
    run: async (node, { rest: [name, reason] }) => {
      const asked = node.ask('DELETE', at('/connections/:connection', name!), { headers: { 'x-reason': reason! } });
      await orMissing(asked, EXIT.unavailable, `there is no connection ${name}`);
    },
  },
  close_all_connections: {
    usage: '<explanation>',
    options: ['global'],
    heading: ({ rest: [reason], vhost, options }) =>
      `Closing all connections in ${options.has('global') ? 'all vhosts' : `vhost ${vhost}`}, reason: ${reason}...`,
    run: async (node, { rest: [reason], vhost, options }) => {
      const all = await node.ask('GET', '/connections');
      const wanted = all.filter(row => options.has('global') || row.vhost === vhost);
      for (const { name } of wanted) {
        await node.ask('DELETE', at('/connections/:connection', String(name)), { headers: { 'x-reason': reason! } });
      }
      return `Closed ${wanted.length} connections\n`;
    },
  },
  list_feature_flags: {
    usage: '[<column> ...]',
    heading: () => 'Listing feature flags ...',
    run: async (node, words) =>
      tableText(words, words.rest.length > 0 ? words.rest : ['name', 'state'], await node.ask('GET', '/feature-flags')),
  },
  enable_feature_flag: {
    usage: '<all | feature_flag>',
    heading: ({ rest: [flag] }) =>
      flag === 'all' ? 'Enabling all feature flags ...' : `Enabling feature flag "${flag}" ...`,
    run: async (node, { rest: [flag] }) => {
      const missing = `This feature flag is not supported by node ${node.name}`;
      await orMissing(node.ask('PUT', at('/feature-flags/:flag/enable', flag!), { body: {} }), EXIT.usage, missing);
    },
  },
  set_cluster_name: {
    usage: '<name>',
    heading: ({ rest: [name] }) => `Setting cluster name to ${name} ...`,
    run: async (node, { rest: [name] }) => {
      await node.ask('PUT', '/cluster-name', { body: { name } });
    },
  },
  export_definitions: {
    usage: '<file>',
    options: ['format'],
    heading: ({ rest: [file] }) => `Exporting definitions in JSON to a file at "${file}" ...`,
    run: async (node, { rest: [file] }) => {
      const text = `${longJsonText(await node.ask('GET', '/definitions', { parse: parseLongJson }))}\n`;
      if (file === '-') return text;
      writeFileSync(file!, text, { mode: PRIVATE });
      return undefined;
    },
  },
  import_definitions: {
    usage: '<file>',
    options: ['format', 'skip-if-unchanged'],
    heading: ({ rest: [file] }) => `Importing definitions in JSON from a file at "${file}" ...`,
    run: async (node, words) => {
      const input = words.rest[0] === '-' ? decodeText(await buffer(process.stdin)) : readTextFile(words.rest[0]!);
      if (!input.ok) throw new Fault(EXIT.data, `File ${words.rest[0]} ${input.error}`);
      const body = parsed(input.value, parseLongJson);
      const { results } = (await node.ask('POST', '/definitions?results=true', { body }))!;
      const skipped = results.filter(({ outcome }) => SKIPPED.includes(outcome));
      for (const { item, detail } of skipped) inform(`Not imported: ${item}: ${detail}`);
      for (const { item, outcome, detail } of results)
        if (item.startsWith('parameter ') && !SKIPPED.includes(outcome) && detail)
          node.warnings.push(`${item}: ${detail}`);
      return unlessQuiet(words, 'The definitions are imported.');
    },
  },
  version: { run: () => Promise.resolve(`${RABBITMQ_VERSION}\n`) },
};
