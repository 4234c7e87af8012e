import { OPTIONS } from '../../src/node/config/config.ts';
import type { OptionValue } from '../../src/node/config/option-kinds.ts';
import { replaceTable } from './argument-texts.ts';

type Option = (typeof OPTIONS)[number];

/** docs/reference/configuration.md with the table of all settings. The port of a protocol with TLS shares the row of the one without. */
export const withSettingsTable = (page: string): string =>
  replaceTable(page, 'settings', [
    ['setting', 'default', 'value', 'meaning'],
    ...OPTIONS.filter(({ path }) => !path.endsWith(SECURE)).map(option => {
      const both = [option, ...OPTIONS.filter(({ path }) => path === option.path.replace(/Port$/, SECURE))];
      return [cell(both, ({ path }) => path), cell(both, defaultOf), option.wanted, option.help];
    }),
  ]);

const SECURE = 'TlsPort';

const cell = (options: readonly Option[], textOf: (option: Option) => string): string =>
  [...new Set(options)]
    .map(textOf)
    .filter(text => text !== '')
    .map(text => `\`${text}\``)
    .join(', ');

const defaultOf = ({ fallback }: Option): string =>
  typeof fallback === 'object' ? '' : String(fallback satisfies OptionValue).replaceAll(',', ', ');
