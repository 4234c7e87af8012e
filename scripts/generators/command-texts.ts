import { allCommands } from '../../src/cli/command-table.ts';
import { CONNECTION_FLAGS } from '../../src/cli/lib/admin-client.ts';
import { type Command, optionsOf, typed } from '../../src/cli/lib/command.ts';
import { SEARCH_FLAGS } from '../../src/cli/lib/search-flags.ts';
import { replaceTable } from './argument-texts.ts';

const COMMANDS = (await allCommands()).filter(({ isSuperseded }) => !isSuperseded);
/** Options that docs/reference/cli.md describes once for all commands, besides those for the connection. */
const COMMON = ['json', 'columns', 'vhost'];

/** docs/reference/cli.md with the table of all commands. */
export const withCommandTable = (page: string): string =>
  replaceTable(page, 'commands', [
    ['command', 'effect and options'],
    ...COMMANDS.map(command => [`\`${typed(command).replaceAll('|', '\\|')}\``, effectCell(command)]),
  ]);

/** src/gen/command-summaries.ts: for each first word, the second words, or the description of a command that has only one word. */
export function commandSummariesSource(): string {
  const rows = Array.from(
    Map.groupBy(COMMANDS, ({ name }) => name.split(' ')[0]!),
    ([word, family]) => [word, family.flatMap(({ name }) => name.split(' ')[1] ?? []).join(', ') || family[0]!.help],
  );
  const table = JSON.stringify(Object.fromEntries(rows), undefined, 2);
  return `// Generated from the commands by \`npm run generate\`.\n\nexport const COMMAND_SUMMARIES: Readonly<Record<string, string>> = ${table};\n`;
}

const FILTERS = SEARCH_FLAGS.map(({ name }) => name);

function effectCell(command: Command): string {
  const names = optionsOf(command)
    .filter(flag => !CONNECTION_FLAGS.includes(flag) && !COMMON.includes(flag.name))
    .map(({ name }) => name);
  const hasFilters = FILTERS.every(name => names.includes(name));
  const own = names.filter(name => !hasFilters || !FILTERS.includes(name)).map(name => `\`--${name}\``);
  const options = hasFilters ? ['the [filters](dead-letters.md#filters)', ...own] : own;
  return options.length === 0 ? command.help : `${command.help} (${options.join(', ')})`;
}
