import { type UsedSetting, usedSettings } from '../../node/config/used-settings.ts';
import { checkStart } from '../../node/start-check.ts';
import { complain, EXIT_OK, print } from '../lib/command.ts';
import { configWarnings, givenConfig } from '../lib/configuration.ts';
import { type Column, textTable } from '../lib/table.ts';

const COLUMNS: readonly Column<UsedSetting>[] = [
  { name: 'setting', value: ({ path }) => path },
  { name: 'value', value: ({ value }) => value },
  { name: 'from', value: ({ origin }) => origin },
];

/** Runs `warren server --check`, which prints whether a node would start, and with which settings. */
export async function checkServer(flags: ReadonlyMap<string, string>): Promise<number> {
  const read = givenConfig(flags);
  if (!read.ok) return complain(read.error);
  const config = read.value;
  const say = (_: object, text: string): void => void complain(text);
  const checked = await checkStart(config, { info: () => {}, warn: say, error: say });
  if (!checked.ok) return complain(checked.error);
  for (const warning of [...configWarnings(flags.get('config'), config), ...checked.value]) complain(warning);
  print(`${textTable(COLUMNS, usedSettings(config))}\n\nA node can start with this configuration.\n`);
  return EXIT_OK;
}
