import { BUILT_IN_PLUGINS } from '../../broker/port/rabbitmq-plugins.ts';
import { RABBITMQ_VERSION } from '../../broker/port/rabbitmq-version.ts';
import { unlessQuiet } from './output.ts';
import type { OwnNode } from './own-node.ts';
import { EXIT, Fault, type Tool, type Tools } from './tool.ts';
import type { Words } from './words.ts';

/**
 * The global parameter with the plugins that were enabled by name. It exists once a plugin was disabled, and only changes what `list`
 * shows, so that tools see the effect of `disable`.
 */
const ENABLED = '/global-parameters/enabled_plugins';

/** Returns all plugins if none was disabled, or if no node answers, as in the build of an image. */
async function enabledByName(node: OwnNode): Promise<readonly string[]> {
  try {
    const { value } = (await node.ask('GET', ENABLED)) as { readonly value: unknown };
    return Array.isArray(value) ? BUILT_IN_PLUGINS.filter(name => value.includes(name)) : BUILT_IN_PLUGINS;
  } catch {
    return BUILT_IN_PLUGINS;
  }
}

async function enableOnly(node: OwnNode, names: readonly string[], before: readonly string[]): Promise<void> {
  if (names.length === before.length && names.every(name => before.includes(name))) return;
  await node.ask('PUT', ENABLED, { body: { value: names } });
}

function change(
  verb: string,
  changed: (before: readonly string[], named: readonly string[]) => readonly string[],
): Tool {
  return {
    usage: '[<plugin> ...]',
    options: ['online', 'offline', 'all'],
    run: async (node, words) => {
      const named = words.options.has('all') ? BUILT_IN_PLUGINS : words.rest;
      const before = await enabledByName(node);
      await enableOnly(node, changed(before, named), before);
      return unlessQuiet(
        words,
        [
          `${verb} plugins on node ${node.name}:`,
          ...named,
          'The following plugins have been configured:',
          ...BUILT_IN_PLUGINS.map(name => `  ${name}`),
          `Applying plugin configuration to ${node.name}...`,
          'Plugin configuration unchanged.',
        ].join('\n'),
      );
    },
  };
}

function checkKnown(names: readonly string[]): readonly string[] {
  const unknown = names.filter(name => !BUILT_IN_PLUGINS.includes(name));
  if (unknown.length === 0) return names;
  throw new Fault(EXIT.software, `plugins not found: ${unknown.join(', ')}. There are ${BUILT_IN_PLUGINS.join(', ')}`);
}

function listText(words: Words, nodeName: string, enabled: readonly string[]): string {
  const { options, formatter } = words;
  const pattern = patternOf(words.rest[0] ?? '');
  const shown = BUILT_IN_PLUGINS.filter(
    name => pattern.test(name) && (!options.has('enabled') || enabled.includes(name)),
  );
  if (formatter === 'json') {
    const plugins = shown.map(name => ({
      name,
      enabled: enabled.includes(name) ? 'enabled' : 'implicit',
      running: true,
      running_version: RABBITMQ_VERSION,
      version: RABBITMQ_VERSION,
    }));
    return `${JSON.stringify({ status: 'running', format: 'normal', plugins })}\n`;
  }
  if (options.has('minimal')) return shown.map(name => `${name}\n`).join('');
  const width = Math.max(...shown.map(({ length }) => length));
  const legend = [
    ' Configured: E = explicitly enabled; e = implicitly enabled',
    ` | Status: * = running on ${nodeName}`,
    ' |/',
  ];
  const lines = shown.map(name => `[${enabled.includes(name) ? 'E' : 'e'}*] ${name.padEnd(width)} ${RABBITMQ_VERSION}`);
  return [...legend, ...lines].map(line => `${line}\n`).join('');
}

function patternOf(text: string): RegExp {
  try {
    return new RegExp(text);
  } catch {
    throw new Fault(EXIT.usage, `${text} is no regular expression`);
  }
}

export const PLUGIN_TOOLS: Tools = {
  list: {
    usage: '[<pattern>]',
    options: ['enabled', 'implicitly-enabled', 'minimal', 'verbose', 'online', 'offline'],
    heading: ({ rest: [pattern = '.*'] }) => `Listing plugins with pattern "${pattern}" ...`,
    run: async (node, words) => listText(words, node.name, await enabledByName(node)),
  },
  enable: change('Enabling', (before, named) => {
    const wanted = checkKnown(named);
    return BUILT_IN_PLUGINS.filter(name => before.includes(name) || wanted.includes(name));
  }),
  disable: change('Disabling', (before, named) => before.filter(name => !named.includes(name))),
  set: change('Enabling', (_before, named) => checkKnown(named)),
  is_enabled: {
    usage: '<plugin> [<plugin> ...]',
    options: ['online', 'offline'],
    heading: ({ rest }, node) => `Asking node ${node.name} if plugin ${rest.join(', ')} is enabled...`,
    run: async (node, words) => {
      const { rest } = words;
      const missing = rest.filter(name => !BUILT_IN_PLUGINS.includes(name));
      if (missing.length === 0) return unlessQuiet(words, `Plugin ${rest.join(', ')} is enabled on node ${node.name}`);
      throw new Fault(EXIT.unavailable, `Plugin ${missing.join(', ')} is not enabled on node ${node.name}`);
    },
  },
};
