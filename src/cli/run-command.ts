import { NEWEST_VERSION } from '../lib/versions.ts';
import { WrongInput } from '../node/config/text-input.ts';
import { VERSION } from '../node/config/version.ts';
import { findCommand } from './command-table.ts';
import { AdminError } from './lib/admin-error.ts';
import { parseArguments } from './lib/arguments.ts';
import { complain, EXIT_OK, print } from './lib/command.ts';

const PROGRAM = /^rabbitmq(ctl|admin|-[a-z]+)$/;

/** Runs a command line, and resolves with the exit code. */
export async function runCommand(given: readonly string[]): Promise<number> {
  const [first, ...rest] = given;
  if (first === undefined || first === '--help') return help([]);
  if (first === 'help') return help(rest);
  // For the Helm chart's check before an upgrade.
  if (first === 'version' && rest[0] === '--behaviour') return printed(`${NEWEST_VERSION}\n`);
  if (first === 'version' || first === '--version') return printed(`${VERSION}\n`);
  if (first === 'rabbitmq-server') {
    const { runRabbitmqServer } = await import('./server/rabbitmq-server.ts');
    return runRabbitmqServer(rest, options => runCommand(['server', ...options]));
  }
  if (PROGRAM.test(first)) {
    const { PROGRAMS, runProgram } = await import('./rabbitmq/programs.ts');
    const program = PROGRAMS.find(name => name === first);
    if (program !== undefined) return runProgram(program, rest);
  }
  const found = await findCommand(given);
  if (found === undefined) return rest.includes('--help') ? help([first]) : complainOfUnknown(given);
  const { command, rest: options } = found;
  const isHelp = options
    .slice(0, options.indexOf('--') < 0 ? options.length : options.indexOf('--'))
    .includes('--help');
  if (isHelp) return help(command.name.split(' '));
  const parsed = parseArguments(command, options);
  if (!parsed.ok) return complain(parsed.error);
  try {
    return await command.run(parsed.value);
  } catch (error) {
    if (error instanceof AdminError) {
      const { adviceOn } = await import('./lib/admin-client.ts');
      return complain(adviceOn(error, parsed.value.flags));
    }
    if (error instanceof WrongInput || isSystemError(error)) return complain(error.message);
    throw error;
  }
}

async function help(words: readonly string[]): Promise<number> {
  if (words.length === 0) return printed((await import('./overview.ts')).overview());
  const text = await (await import('./help.ts')).helpFor(words);
  return text === undefined ? complainOfUnknown(words) : printed(text);
}

const complainOfUnknown = async (words: readonly string[]): Promise<number> =>
  complain(await (await import('./help.ts')).unknownCommand(words));

function printed(text: string): number {
  print(text);
  return EXIT_OK;
}

/** Whether the operating system caused the error, such as for a file that cannot be written. Its message names the file. */
const isSystemError = (error: unknown): error is NodeJS.ErrnoException =>
  error instanceof Error && 'syscall' in error && 'code' in error;
