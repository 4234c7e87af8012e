import { resolve } from 'node:path';
import { shownUrl } from '../../lib/shown-url.ts';
import type { Config, Peer } from './config.ts';
import type { GivenValue } from './given-values.ts';
import type { Option } from './option-kinds.ts';

/** Settings that are shown although they have their defaults. */
const MAIN = ['nodeName', 'clusterName', 'dataDir', 'listen.host'];

export interface UsedSetting {
  readonly path: string;
  readonly value: string;
  /** `file`, `default`, or the name of the variable that was used. */
  readonly origin: string;
}

/** The settings that a file or the environment gives, without secrets. */
export function givenSettings(
  options: readonly Option[],
  values: ReadonlyMap<string, GivenValue>,
): readonly UsedSetting[] {
  return options.flatMap(({ path, isSecret, isUrl }): UsedSetting[] => {
    const { value, origin } = values.get(path)!;
    if (origin === 'default' && !MAIN.includes(path)) return [];
    const text = typeof value === 'object' ? JSON.stringify(value) : String(value);
    return [{ path, value: isSecret ? '(not shown)' : isUrl ? shownUrl(text) : text, origin }];
  });
}

export function peersSetting(peers: readonly Peer[], origin = 'file'): readonly UsedSetting[] {
  if (peers.length === 0) return [];
  return [{ path: 'peers', value: peers.map(({ name, address }) => `${name}=${address}`).join(','), origin }];
}

/** The settings of a node, with those that other files and `--instance` change. */
export function usedSettings({ settings, nodeName, zone, dataDir }: Config): readonly UsedSetting[] {
  const final: Readonly<Record<string, string>> = { nodeName, zone, dataDir: resolve(dataDir) };
  return settings.map(setting => ({ ...setting, value: final[setting.path] ?? setting.value }));
}
