/** Scripts for the completion in shells. They contain the whole table of commands, so a Tab key starts no process. */

import { COMMAND_SUMMARIES } from '../gen/command-summaries.ts';
import { COMMAND_WORDS, offeredCommands } from './command-table.ts';
import type { FlagSpec } from './lib/arguments.ts';
import { type Command, complain, EXIT_OK, optionsOf, print } from './lib/command.ts';
import { TOPICS } from './overview.ts';

/** A word that can be completed, and its description. */
type Completion = readonly [word: string, help: string];

interface Table {
  readonly firstWords: readonly Completion[];
  /** Words that can follow `help`, besides the first words. */
  readonly topics: readonly Completion[];
  readonly secondWords: readonly (readonly [first: string, seconds: readonly Completion[]])[];
  readonly commands: readonly Command[];
}

const SCRIPTS = { bash, zsh, fish } as const;
export type Shell = keyof typeof SCRIPTS;

export async function completionScript(shell: Shell): Promise<string> {
  const families = await Promise.all(COMMAND_WORDS.map(async word => [word, await offeredCommands(word)] as const));
  return SCRIPTS[shell]({
    firstWords: [
      ...Object.entries(COMMAND_SUMMARIES),
      ['help', 'Describe a command'],
      ['version', 'Print the version'],
    ],
    topics: Object.entries(TOPICS),
    secondWords: families
      .filter(([word, [first]]) => first!.name !== word)
      .map(([word, family]) => [word, family.map(({ name, help }) => [name.split(' ')[1]!, help])]),
    commands: families.flatMap(([, family]) => family),
  });
}

export const COMPLETION_COMMAND: Command = {
  name: 'completion',
  positionals: [{ name: Object.keys(SCRIPTS).join('|'), count: 'one' }],
  flags: [],
  help: 'Print the script that completes commands and options in a shell',
  details:
    'The Debian package installs all three scripts. For zsh, the directory of the file must be in fpath before compinit runs.',
  run: async ({ positionals: [shell] }) => {
    if (!Object.hasOwn(SCRIPTS, shell!))
      return complain(`there is no completion for "${shell}"; name bash, zsh or fish`);
    print(await completionScript(shell as Shell));
    return EXIT_OK;
  },
};

const HELP_FLAG: FlagSpec = { name: 'help', help: 'describe the command' };
const flagsOf = (command: Command): readonly FlagSpec[] => [...optionsOf(command), HELP_FLAG];

/** Returns the words of a value such as `quorum|classic`. Names in capitals stand for any string, and have none. */
const choicesOf = (value = ''): string => (/^[a-z]+(\|[a-z]+)+$/.test(value) ? value.replaceAll('|', ' ') : '');
const isPath = (value = ''): boolean => value === 'FILE' || value === 'DIR';
const firstValue = ({ positionals }: Command): string | undefined => positionals?.[0]?.name;

/** Returns the first clause of a description. */
const brief = (help: string): string => help.split(/; | \(|: \{/)[0]!;
/** Quotes a string for all three shells. */
const quoted = (text: string): string => `'${text.replaceAll("'", `'"'"'`)}'`;
const wordsOf = (offers: readonly Completion[]): string => offers.map(([word]) => word).join(' ');
/** Returns the pattern of a `case` for the first two words of a command line. */
const patternOf = ({ name }: Command): string => (name.includes(' ') ? `'${name}'` : `'${name} '*`);

function bash({ firstWords, topics, secondWords, commands }: Table): string {
  const offered = (value: string | undefined): string => (isPath(value) ? 'FILE' : choicesOf(value));
  const caseOf = (command: Command): string => {
    const flags = flagsOf(command);
    const values = flags.flatMap(({ name, value }) => (value === undefined ? [] : `--${name}=${offered(value)};`));
    const options = flags.map(({ name }) => `--${name}`).join(' ');
    return `    ${patternOf(command)}) options='${options}' values=';${values.join('')}' argument='${offered(firstValue(command))}' ;;`;
  };
  return `# Completion of warren for bash, from "warren completion bash".
_warren() {
  local current=$2 previous=$3 at=$COMP_CWORD start=1 topics= seconds= options= values= argument= offer=
  if ((at > 1)) && [[ \${COMP_WORDS[1]} == help ]]; then start=2 topics='${wordsOf(topics)}'; fi
  # In --name=value, bash has three words.
  [[ $previous == = ]] && previous=\${COMP_WORDS[at - 2]}
  local first=\${COMP_WORDS[start]-} second=\${COMP_WORDS[start + 1]-}
  case $first in
${secondWords.map(([first, seconds]) => `    ${first}) seconds='${wordsOf(seconds)}' ;;`).join('\n')}
  esac
  case "$first $second" in
${commands.map(caseOf).join('\n')}
  esac
  if ((at == start)); then offer="${wordsOf(firstWords)} $topics"
  elif [[ $seconds ]] && ((at == start + 1)); then offer=$seconds
  elif [[ $topics ]]; then offer=
  elif [[ $values == *";$previous="* ]]; then offer=\${values#*";$previous="} && offer=\${offer%%;*}
  elif [[ $current == -* ]]; then offer=$options
  elif [[ $argument == FILE || $previous == "$first" || $previous == "$second" ]]; then offer=$argument
  fi
  COMPREPLY=()
  if [[ $offer == FILE ]]; then compopt -o default; else COMPREPLY=($(compgen -W "$offer" -- "$current")); fi
}
complete -F _warren warren
`;
}

function zsh({ firstWords, topics, secondWords, commands }: Table): string {
  const described = (offers: readonly Completion[]): string =>
    offers.map(([word, help]) => quoted(`${word}:${brief(help)}`)).join(' ');
  const valueSpec = (value: string): string =>
    `:${value.replaceAll(':', '\\:')}:${isPath(value) ? '_files' : choicesOf(value) === '' ? ' ' : `(${choicesOf(value)})`}`;
  const specOf = ({ name, value, help, mayRepeat }: FlagSpec): string => {
    const description = `[${brief(help).replace(/[[\]]/g, '\\$&')}]`;
    return `${mayRepeat ? '*' : ''}--${name}${value === undefined ? description : `=${description}${valueSpec(value)}`}`;
  };
  const caseOf = (command: Command): string => {
    const argument = firstValue(command);
    const words = isPath(argument) || choicesOf(argument) !== '' ? [valueSpec(argument!)] : [];
    return `  ${patternOf(command)}) specs=(${[...flagsOf(command).map(specOf), ...words].map(quoted).join(' ')}) ;;`;
  };
  return `#compdef warren
# Completion of warren for zsh, from "warren completion zsh".
local -a firsts seconds topics specs
local -i start=2
if ((CURRENT > 2)) && [[ $words[2] == help ]]; then start=3 topics=(${described(topics)}); fi
firsts=(${described(firstWords)} $topics)
case $words[start] in
${secondWords.map(([first, seconds]) => `  ${first}) seconds=(${described(seconds)}) ;;`).join('\n')}
esac
case "$words[2] $words[3]" in
${commands.map(caseOf).join('\n')}
esac
if ((CURRENT == start)); then _describe command firsts
elif (($#seconds && CURRENT == start + 1)); then _describe subcommand seconds
elif (($#specs)); then
  local -i names=$(($#seconds ? 2 : 1))
  shift $names words
  ((CURRENT -= names))
  # Without the empty list for other arguments, zsh completes no options after them.
  _arguments -S $specs '*:argument:()'
fi
`;
}

function fish({ firstWords, topics, secondWords, commands }: Table): string {
  const line = (condition: string, rest: string): string => `complete -c warren -n '${condition}' ${rest}`;
  const offered = (condition: string, offers: readonly Completion[]): string[] =>
    offers.map(([word, help]) => line(condition, `-a ${word} -d ${quoted(brief(help))}`));
  const valueSpec = (value: string): string => (isPath(value) ? '-r -F' : `-x -a '${choicesOf(value)}'`);
  const linesOf = (command: Command): string[] => {
    const [within, argument] = [`__warren_in ${command.name}`, firstValue(command)];
    return [
      ...flagsOf(command).map(({ name, value, help }) =>
        line(within, `-l ${name} -d ${quoted(brief(help))} ${value === undefined ? '' : valueSpec(value)}`.trimEnd()),
      ),
      ...(isPath(argument) ? [line(within, '-F')] : []),
      ...(choicesOf(argument) === '' ? [] : [line(`__warren_after ${command.name}`, `-a '${choicesOf(argument)}'`)]),
    ];
  };
  const lines = [
    ...offered('__warren_after; or __warren_after help', firstWords),
    ...offered('__warren_after help', topics),
    ...secondWords.flatMap(([first, seconds]) =>
      offered(`__warren_after ${first}; or __warren_after help ${first}`, seconds),
    ),
    ...commands.flatMap(linesOf),
  ];
  return `# Completion of warren for fish, from "warren completion fish".
function __warren_after --description 'Whether exactly these words are before the cursor'
  set -l words (commandline -opc)
  test "$words[2..]" = "$argv"
end
function __warren_in --description 'Whether the command line begins with these words'
  set -l words (commandline -opc)
  string match -q -- "$argv *" "$words[2..] "
end
complete -c warren -f
${lines.join('\n')}
`;
}
