import { writeFileSync } from 'node:fs';
import { BUILT_IN_PLUGINS } from '../../broker/port/rabbitmq-plugins.ts';
import { RABBITMQ_VERSION } from '../../broker/port/rabbitmq-version.ts';
import { at } from '../../http-api/paths.ts';
import { activePlugins, OPTIONAL_PLUGINS, pluginsFile, pluginsIn } from '../../node/config/enabled-plugins.ts';
import { unlessQuiet } from './output.ts';
import { ApiFault, type OwnNode } from './own-node.ts';
import { EXIT, Fault, type Tool, type Tools } from './tool.ts';
import type { Words } from './words.ts';

/**
 * The global parameter with the plugins that were enabled by name. It exists once a plugin was disabled, and only changes what `list`
 * shows, so that tools see the effect of `disable`.
 */
const ENABLED = at('/global-parameters/:name', 'enabled_plugins');
const KNOWN = [...BUILT_IN_PLUGINS, ...OPTIONAL_PLUGINS.keys()];

/** Returns all plugins if none was disabled, or if no node answers, as in the build of an image. */
async function enabledByName(node: OwnNode): Promise<readonly string[]> {
  try {
    const { value } = await node.ask('GET', ENABLED);
    return Array.isArray(value) ? BUILT_IN_PLUGINS.filter(name => value.includes(name)) : BUILT_IN_PLUGINS;
  } catch {
    return BUILT_IN_PLUGINS;
  }
}

/** Returns false if the local node does not answer. As with RabbitMQ, that is an error only with `--online`. */
async function enableOnly(
  node: OwnNode,
  names: readonly string[],
  before: readonly string[],
  words: Words,
): Promise<boolean> {
  if (names.length === before.length && names.every(name => before.includes(name))) return true;
  try {
    await node.ask('PUT', ENABLED, { body: { value: names } });
    return true;
  } catch (error) {
    if (error instanceof ApiFault || node.dataDir === undefined || words.options.has('online')) throw error;
    return false;
  }
}

/** The built-in plugins, and the optional ones that are on. */
const present = ({ config }: OwnNode): readonly string[] => [...BUILT_IN_PLUGINS, ...activePlugins(config)].sort();

/** Writes the optional plugins to `enabled_plugins`, and returns whether they have changed. `active` are those that are on now. */
function writeOptional(node: OwnNode, wanted: readonly string[], active: readonly string[]): boolean {
  const path = pluginsFile(node.config);
  const before = (path === undefined ? undefined : pluginsIn(path)) ?? [];
  const added = wanted.filter(name => !active.includes(name) && !before.includes(name));
  const kept = before.filter(name => !active.includes(name) || wanted.includes(name));
  if (added.length === 0 && kept.length === before.length) return false;
  const settings = new Set(added.map(name => OPTIONAL_PLUGINS.get(name)!).map(one => `${one.path}: ${one.value}`));
  const remedy = added.length === 0 ? '' : `; add ${[...settings].join(' and ')} to the settings of the node`;
  if (path === undefined) throw new Fault(EXIT.software, `this node reads no enabled_plugins${remedy}`);
  try {
    writeFileSync(path, `[${[...kept, ...added].join(',')}].\n`);
  } catch (error) {
    throw new Fault(EXIT.software, `${(error as Error).message}${remedy}`);
  }
  return true;
}

/** Returns the plugins that are not wanted, but stay on whatever `enabled_plugins` says. */
function keptBySettings({ config }: OwnNode, wanted: readonly string[]): readonly string[] {
  const wantedSettings = wanted.map(name => OPTIONAL_PLUGINS.get(name));
  return activePlugins(config).filter(name => {
    const setting = OPTIONAL_PLUGINS.get(name)!;
    return !wantedSettings.includes(setting) && !config.settings.includes(setting);
  });
}

/** `all` are the plugins that `--all` stands for. */
function change(
  verb: string,
  changed: (before: readonly string[], named: readonly string[]) => readonly string[],
  all: readonly string[] = BUILT_IN_PLUGINS,
): Tool {
  return {
    usage: '[<plugin> ...]',
    options: ['online', 'offline', 'all'],
    run: async (node, words) => {
      const named = words.options.has('all') ? all : words.rest;
      const before = await enabledByName(node);
      const active = activePlugins(node.config);
      const after = changed([...before, ...active], named);
      const isOptional = (name: string): boolean => OPTIONAL_PLUGINS.has(name);
      const builtIn = after.filter(name => !isOptional(name));
      if (!(await enableOnly(node, builtIn, before, words))) {
        const left = before.filter(name => named.includes(name) && !builtIn.includes(name));
        if (left.length > 0) node.warnings.push(`still enabled: ${left.join(', ')} (the node does not answer)`);
      }
      const isWritten = writeOptional(node, after.filter(isOptional), active);
      const kept = keptBySettings(node, after).filter(name => named.includes(name));
      if (kept.length > 0) node.warnings.push(`still enabled: ${kept.join(', ')} (by the settings of the node)`);
      return unlessQuiet(
        words,
        [
          `${verb} plugins on node ${node.name}:`,
          ...named,
          'The following plugins have been configured:',
          ...BUILT_IN_PLUGINS.map(name => `  ${name}`),
          `Applying plugin configuration to ${node.name}...`,
          isWritten ? 'The change takes effect at the next start of the node.' : 'Plugin configuration unchanged.',
        ].join('\n'),
      );
    },
  };
}

const withDependents = (names: readonly string[]): readonly string[] =>
  names.includes('rabbitmq_stream') ? [...names, 'rabbitmq_stream_management'] : names;

function checkKnown(names: readonly string[]): readonly string[] {
  const unknown = names.filter(name => !KNOWN.includes(name));
  if (unknown.length === 0) return names;
  throw new Fault(EXIT.software, `plugins not found: ${unknown.join(', ')}. There are ${KNOWN.join(', ')}`);
}

function listText(words: Words, node: OwnNode, byName: readonly string[]): string {
  const enabled = [...byName, ...activePlugins(node.config)];
  const { options, formatter } = words;
  const pattern = patternOf(words.rest[0] ?? '');
  const shown = present(node).filter(name => pattern.test(name) && (!options.has('enabled') || enabled.includes(name)));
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
    ` | Status: * = running on ${node.name}`,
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
    run: async (node, words) => listText(words, node, await enabledByName(node)),
  },
  enable: change('Enabling', (before, named) => {
    const wanted = checkKnown(named);
    return KNOWN.filter(name => before.includes(name) || wanted.includes(name));
  }),
  disable: change('Disabling', (before, named) => before.filter(name => !withDependents(named).includes(name)), KNOWN),
  set: change('Enabling', (_before, named) => checkKnown(named)),
  is_enabled: {
    usage: '<plugin> [<plugin> ...]',
    options: ['online', 'offline'],
    heading: ({ rest }, node) => `Asking node ${node.name} if plugin ${rest.join(', ')} is enabled...`,
    run: async (node, words) => {
      const { rest } = words;
      const missing = rest.filter(name => !present(node).includes(name));
      if (missing.length === 0) return unlessQuiet(words, `Plugin ${rest.join(', ')} is enabled on node ${node.name}`);
      throw new Fault(EXIT.unavailable, `Plugin ${missing.join(', ')} is not enabled on node ${node.name}`);
    },
  },
};
