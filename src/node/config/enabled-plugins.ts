/** RabbitMQ's file `enabled_plugins`, which turns on the functions that are off by default. Settings take precedence over it. */
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { CLIENT_PORTS } from './client-ports.ts';
import { MOUNTED } from './conf-mounted.ts';
import type { Config } from './config.ts';
import { readTextFile, WrongInput } from './text-input.ts';
import type { UsedSetting } from './used-settings.ts';

const FILE = 'enabled_plugins';
const STREAM_PLUGINS = ['rabbitmq_stream', 'rabbitmq_stream_management'];
const EVENT_PLUGIN = 'rabbitmq_event_exchange';
const STREAM_PORT: UsedSetting = { path: 'listen.streamPort', value: `${CLIENT_PORTS.stream.port}`, origin: FILE };
const EVENTS: UsedSetting = { path: 'eventExchange', value: 'true', origin: FILE };

/** The plugins that are off by default, and the settings that they stand for. */
export const OPTIONAL_PLUGINS: ReadonlyMap<string, UsedSetting> = new Map([
  ...STREAM_PLUGINS.map(name => [name, STREAM_PORT] as const),
  [EVENT_PLUGIN, EVENTS],
]);

const given = ({ settings }: Config, path: string): string | undefined =>
  settings.find(setting => setting.path === path)?.value;

/** The path of the file, also if it does not exist. Undefined for a node that reads no files of RabbitMQ. */
export function pluginsFile(config: Config): string | undefined {
  const directory = given(config, MOUNTED);
  return directory ? join(directory, FILE) : undefined;
}

/**
 * The names in the file, which has the form `[rabbitmq_management,rabbitmq_stream].` Undefined if there is no such file. Throws `WrongInput`
 * if it cannot be read.
 */
export function pluginsIn(path: string): readonly string[] | undefined {
  if (!existsSync(path) || statSync(path).isDirectory()) return undefined;
  const input = readTextFile(path);
  if (!input.ok) throw new WrongInput(`${path} ${input.error}`);
  return input.value.replace(/%.*/g, '').match(/\w+/g) ?? [];
}

/** The optional plugins whose functions are on. */
export function activePlugins({ listen, eventVhost }: Config): readonly string[] {
  const hasStreams = (listen.streamPort ?? listen.streamTlsPort) !== undefined;
  return [...(hasStreams ? STREAM_PLUGINS : []), ...(eventVhost === undefined ? [] : [EVENT_PLUGIN])];
}

export function withPlugins(config: Config): Config {
  const path = pluginsFile(config);
  const wanted = (path === undefined ? [] : (pluginsIn(path) ?? [])).map(name => OPTIONAL_PLUGINS.get(name));
  const applies = (setting: UsedSetting): boolean =>
    wanted.includes(setting) && given(config, setting.path) === undefined;
  const { listen, settings, defaultVhost } = config;
  // If AMQP is served only with TLS, a port without TLS would take a protection away.
  const opens = applies(STREAM_PORT) && listen.streamPort === undefined && listen.amqpPort !== undefined;
  return {
    ...config,
    listen: opens ? { ...listen, streamPort: CLIENT_PORTS.stream.port } : listen,
    eventVhost: applies(EVENTS) ? given(config, 'eventExchangeVhost') || defaultVhost : config.eventVhost,
    settings: [...settings, ...(opens ? [STREAM_PORT] : []), ...(applies(EVENTS) ? [EVENTS] : [])],
  };
}

/** Returns a sentence about the effect of the file, if it exists. */
export function pluginWarnings(config: Config): readonly string[] {
  const path = pluginsFile(config);
  if (path === undefined || pluginsIn(path) === undefined) return [];
  const effects = [
    ...(config.settings.includes(STREAM_PORT) ? [`the stream protocol on port ${config.listen.streamPort}`] : []),
    ...(config.settings.includes(EVENTS) ? ['the exchange amq.rabbitmq.event'] : []),
  ];
  return [effects.length === 0 ? `${path} has no effect` : `${path} enables ${effects.join(' and ')}`];
}
