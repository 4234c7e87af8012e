import { existsSync } from 'node:fs';
import { expect, it } from 'vitest';
import { allCommands, COMMAND_WORDS, findCommand } from '../../../../src/cli/command-table.ts';
import { EXAMPLES } from '../../../../src/cli/examples.ts';
import { helpFor } from '../../../../src/cli/help.ts';
import { parseArguments } from '../../../../src/cli/lib/arguments.ts';
import { overview } from '../../../../src/cli/overview.ts';
import { warrenCommandsIn } from '../../../harness/documents/samples.ts';

it('descriptions of commands have line breaks of their own only between sentences', async () => {
  const broken = (await allCommands()).flatMap(({ name, details = '' }) =>
    details
      .split('\n')
      .slice(0, -1)
      .some(line => /[^.:]$/.test(line))
      ? [name]
      : [],
  );
  expect(broken).toEqual([]);
});

it('the options for the login mean the same for each command', async () => {
  const names = (await allCommands()).flatMap(({ name, flags }) => flags.map(flag => `${name} --${flag.name}`));
  const logins = names.filter(name => / --(user|password)$/.test(name));
  expect(logins.filter((name, i) => logins.indexOf(name) !== i)).toEqual([]);
});

it('long descriptions are wrapped between words', async () => {
  expect(await helpFor(['users', 'add'])).toContain(
    'Other users may see a password in the command line. Without a password there, the command asks for\n' +
      'it, or reads the first line of standard input.\n',
  );
});

it('the help of each command has an example that the command accepts', async () => {
  const commands = await allCommands();
  expect(Object.keys(EXAMPLES).sort()).toEqual(commands.map(({ name }) => name).sort());
  for (const { name } of commands) {
    const [, printed = ''] = /^Examples?:\n((?: {2}.+\n)+)/m.exec((await helpFor(name.split(' ')))!) ?? [];
    const examples = warrenCommandsIn(printed.replace(/^ +| [<>] \S+$/gm, ''));
    expect(examples.length, name).toBe(Math.max(1, EXAMPLES[name]!.length));
    for (const words of examples) {
      const { command, rest } = (await findCommand(words))!;
      expect([command.name, parseArguments(command, rest)]).toMatchObject([name, { ok: true }]);
    }
  }
});

it('the overview has each first word under a heading, and no superseded name', async () => {
  const text = overview();
  expect(COMMAND_WORDS.filter(word => !text.includes(`\n  ${word} `))).toEqual([]);
  expect(text).toMatch(/\n\nCluster:\n {2}cluster +members, .*failover,\s+switchover/);
  expect(text + (await helpFor(['cluster']))).not.toContain('take-over');
  expect(await helpFor(['cluster', 'take-over'])).toContain('cluster failover');
});

it('help fits 100 columns, and the pages of the manual that it names exist', async () => {
  const topics = ['connection', 'configuration', ...COMMAND_WORDS, ...(await allCommands()).map(({ name }) => name)];
  const texts = await Promise.all(topics.map(topic => helpFor(topic.split(' '))));
  const lines = [overview(), ...texts].flatMap(text => text!.split('\n'));
  // Examples are copied, and paths depend on the installation.
  expect(lines.filter(line => line.length > 100 && !/^ {2}warren |\.md\b/.test(line))).toEqual([]);
  const pages = lines.flatMap(line => line.match(/(?<=^| )\S+\.md\b/g) ?? []);
  expect(pages.length).toBeGreaterThan(5);
  expect(pages.filter(page => !page.startsWith('/') || !existsSync(page))).toEqual([]);
});
