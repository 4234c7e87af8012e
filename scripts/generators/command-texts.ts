import { allCommands } from '../../src/cli/command-table.ts';
import { CONNECTION_FLAGS } from '../../src/cli/lib/admin-client.ts';
import { type Command, optionsOf, typed } from '../../src/cli/lib/command.ts';
import { replaceTable } from './argument-texts.ts';

const COMMANDS = (await allCommands()).filter(({ isSuperseded }) => !isSuperseded);
/** Options that docs/reference/cli.md describes once for all commands, besides those for the connection. */
const COMMON = ['json', 'columns', 'vhost'];

/** docs/reference/cli.md with the table of all commands. */
export const withCommandTable = (page: string): string =>
  replaceTable(page, 'commands', [
    ['command', 'effect', 'options'],
    ...COMMANDS.map(command => [`\`${typed(command).replaceAll('|', '\\|')}\``, command.help, flagsCell(command)]),
  ]);

const flagsCell = (command: Command): string =>
  optionsOf(command)
    .filter(flag => !CONNECTION_FLAGS.includes(flag) && !COMMON.includes(flag.name))
    .map(({ name }) => `\`--${name}\``)
    .join(', ');
