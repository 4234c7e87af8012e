import { parseSize } from '../../lib/typed-values.ts';
import type { ConfLine } from './conf-lines.ts';
import { type ConfSettings, refuse } from './conf-settings.ts';
import { CLUSTER_NAME_DEFAULT, OPTIONS } from './config.ts';

/** Numbers. RabbitMQ's words for `no limit` stand for the maximum of Warren. */
const NUMBERS: readonly (readonly [key: string, path: string, unlimited?: string])[] = [
  ['channel_max', 'channelMax', '0'],
  ['connection_max', 'connectionsMax', 'infinity'],
  ['frame_max', 'frameBytesMax', '0'],
  ['initial_frame_max', 'initialFrameBytesMax'],
  ['heartbeat', 'heartbeatSeconds'],
  ['max_message_size', 'messageBytesMax'],
  ['consumer_timeout', 'consumerTimeoutMs'],
  ['auth_ldap.port', 'ldap.port'],
  ['auth_ldap.timeout', 'ldap.timeoutMs', 'infinity'],
];
/** Here, `kB` and `MB` are powers of 1,024. */
const BINARY = /^(\d+)([kmg])b?$/i;
const RANGES = new Map(OPTIONS.map(({ path, range }) => [path, range]));

/** Converts limits. A value that Warren does not have becomes the nearest one, with a warning. `memoryBytes` is that of the machine. */
export function convertLimits(conf: ConfSettings, memoryBytes: number): void {
  for (const [key, path, unlimited] of NUMBERS) {
    const line = conf.take(key);
    if (line === undefined) continue;
    if (line.value === unlimited) conf.set(path, RANGES.get(path)![1], line);
    else setNearest(conf, path, sizeOf(line, line.value.replace(BINARY, '$1$2')), line);
  }
  convertMemory(conf);
  convertDisk(conf, memoryBytes);
  convertClusterName(conf);
  convertLevels(conf);
}

const sizeOf = (line: ConfLine, text = line.value): number =>
  parseSize(text) ?? refuse(line, 'it must be a number or a size');

export function setNearest(conf: ConfSettings, path: string, value: number, line: ConfLine): void {
  const [min, max] = RANGES.get(path)!;
  const nearest = Math.min(Math.max(Math.round(value), min), max);
  if (nearest !== value && !conf.isGiven(path))
    conf.warn(line, `the node uses the nearest value that it has, ${nearest}`);
  conf.set(path, nearest, line);
}

/** An absolute watermark has precedence over a relative one. */
function convertMemory(conf: ConfSettings): void {
  const total = conf.take('total_memory_available_override_value');
  const absolute = conf.take('vm_memory_high_watermark.absolute');
  const relative = conf.take('vm_memory_high_watermark.relative');
  const percent = 'memoryHighWatermarkPercent';
  if (absolute !== undefined) {
    // The line needs both settings: 100 percent of another limit would be no watermark.
    if (conf.isGiven('memoryBytesMax') || conf.isGiven(percent)) return;
    setNearest(conf, 'memoryBytesMax', sizeOf(absolute), absolute);
    conf.set(percent, 100, absolute);
    return;
  }
  if (total !== undefined) setNearest(conf, 'memoryBytesMax', sizeOf(total), total);
  if (relative !== undefined) setNearest(conf, percent, Math.round(shareOf(relative) * 100), relative);
}

/** RabbitMQ compares the free space with a multiple of the memory. */
function convertDisk(conf: ConfSettings, memoryBytes: number): void {
  const [absolute, relative] = ['absolute', 'relative'].map(word => conf.take(`disk_free_limit.${word}`));
  const path = 'diskFreeBytesMin';
  if (absolute !== undefined) setNearest(conf, path, sizeOf(absolute), absolute);
  else if (relative !== undefined) setNearest(conf, path, Math.round(shareOf(relative) * memoryBytes), relative);
}

function shareOf(line: ConfLine): number {
  return /^\d+(\.\d+)?$/.test(line.value) ? Number(line.value) : refuse(line, 'it must be a number such as 0.6');
}

function convertClusterName(conf: ConfSettings): void {
  const line = conf.take('cluster_name');
  if (line === undefined) return;
  if (conf.isMounted && conf.isGiven('peers') && !conf.isGiven('clusterName')) {
    // A cluster that was formed without the mounted files has stored the default name, and would refuse this one.
    conf.warn(line, 'it has no effect on a node with peers; set WARREN_CLUSTER_NAME on all nodes');
    return;
  }
  const name =
    line.value
      .replace(/[^\w.-]/g, '-')
      .replace(/^[^A-Za-z0-9]+/, '')
      .slice(0, 63) || CLUSTER_NAME_DEFAULT;
  if (name !== line.value) conf.warn(line, `the name of the cluster is ${name}`);
  conf.set('clusterName', name, line);
}

/** RabbitMQ's levels, and Warren's nearest ones. */
const LEVELS: Readonly<Record<string, string>> = {
  debug: 'debug',
  info: 'info',
  notice: 'info',
  warning: 'warn',
  ...Object.fromEntries(['error', 'critical', 'alert', 'emergency', 'none'].map(level => [level, 'error'])),
};

function convertLevels(conf: ConfSettings): void {
  const [all, console] = ['log.level', 'log.console.level'].map(key => conf.take(key));
  const line = console ?? all;
  if (line === undefined) return;
  const level = LEVELS[line.value] ?? refuse(line, `it must be one of ${Object.keys(LEVELS).join(', ')}`);
  const isSame = level === line.value || line.value === 'warning';
  if (!isSame) conf.warn(line, `the node uses the nearest level that it has, ${level}`);
  conf.set('log.level', level, line);
}
