import { OPTIONS } from '../../src/node/config/config.ts';
import type { OptionValue } from '../../src/node/config/option-kinds.ts';
import { replaceTable } from './argument-texts.ts';

type Option = (typeof OPTIONS)[number];

/** docs/reference/configuration.md with the table of all settings. The port of a protocol with TLS shares the row of the one without. */
export const withSettingsTable = (page: string): string =>
  replaceTable(page, 'settings', [
    ['setting', 'default', 'meaning and values'],
    ...OPTIONS.filter(({ path }) => !path.endsWith(SECURE)).map(option => {
      const both = [option, ...OPTIONS.filter(({ path }) => path === option.path.replace(/Port$/, SECURE))];
      return [cell(both, ({ path }) => path), cell(both, defaultOf), meaningCell(option)];
    }),
  ]);

const SECURE = 'TlsPort';

/** An error message spells out the format of a value. The page describes each format once, so its table has these short names, and
 * none where the name or the default of a setting shows the format. */
const SHORT_NAMES: readonly (readonly [RegExp, string])[] = [
  [/^a whole number from 0 to 65535, or off$/, ''],
  [/^(a string|true or false|the path of a URL)$/, ''],
  [/^a whole number from (.*), or a time such as 10m$/, '$1 ms'],
  [/^a whole number from (.*), or a size such as 512MiB$/, '$1 bytes'],
  [/^a whole number from /, ''],
  [/^a list of names with commas between them, or a YAML list/, 'a list'],
  [/^a map of names to strings; .*/, 'a map'],
  [/^a string, in quotes .*/, ''],
  [/^one of /, ''],
];

function meaningCell({ help, wanted }: Option): string {
  const values = SHORT_NAMES.reduce((text, [format, name]) => text.replace(format, name), wanted);
  return values === '' ? help : `${help} (${values})`;
}

const cell = (options: readonly Option[], textOf: (option: Option) => string): string =>
  [...new Set(options)]
    .map(textOf)
    .filter(text => text !== '')
    .map(text => `\`${text}\``)
    .join(', ');

const defaultOf = ({ fallback }: Option): string =>
  typeof fallback === 'object' ? '' : String(fallback satisfies OptionValue).replaceAll(',', ', ');
