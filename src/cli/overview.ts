import { COMMAND_SUMMARIES } from '../gen/command-summaries.ts';
import { VERSION } from '../node/config/version.ts';
import { COMMAND_WORDS, HEADINGS } from './command-table.ts';
import { columnsOf, paragraphs, type Row, withManual } from './lib/help-layout.ts';

/** Topics of `warren help` that are not commands. */
export const TOPICS = {
  connection: 'Options for the address, TLS and the login',
  configuration: 'Settings of a node',
} as const;
export type Topic = keyof typeof TOPICS;

/** Returns the text of `warren help`. It loads no command. */
export function overview(): string {
  const topics = Object.entries(TOPICS).map(([name, help]): Row => [`help ${name}`, help]);
  const width = Math.max(...[...COMMAND_WORDS, ...topics.map(([left]) => left)].map(word => word.length));
  const sections = Object.entries(HEADINGS).map(([heading, files]) => {
    const rows = Object.keys(files).map((word): Row => [word, COMMAND_SUMMARIES[word]!]);
    return `${heading}:\n${columnsOf(rows, width)}`;
  });
  return paragraphs(
    `warren ${VERSION}\nUsage: warren COMMAND [SUBCOMMAND] [ARGUMENTS] [OPTIONS]`,
    ...sections,
    `Help:\n${columnsOf([['help COMMAND', 'Subcommands, options and an example: warren help queues declare'], ...topics], width)}`,
    withManual('The manual begins at docs/README.md'),
  );
}
