import type { ContentsDryRun } from '../../http-api/services.ts';
import { printable } from '../../lib/printable.ts';
import { AdminError } from './admin-error.ts';
import type { FlagSpec, Given } from './arguments.ts';
import { EXIT_OK, print } from './command.ts';
import { dryRunResponse } from './dry-run-response.ts';
import { isAgreed, mayAsk } from './question.ts';
import { numbered } from './task-end.ts';

export const COUNT_ONLY: FlagSpec = { name: 'dry-run', help: 'only count the messages that would be deleted' };
export const DELETION_FLAGS: readonly FlagSpec[] = [
  COUNT_ONLY,
  { name: 'yes', help: 'in a terminal, do not ask before messages are deleted' },
];

export function printDryRun(flags: Given['flags'], messages: number, what?: string): number {
  const text = `would delete ${what === undefined ? '' : `${what} and `}${numbered(messages)}`;
  print(flags.has('json') ? `{"messages":${messages}}\n` : `${printable(text)}\n`);
  return EXIT_OK;
}

interface Deletion {
  /** Such as `queue 'orders'`. */
  readonly what: string;
  readonly dryRun: () => Promise<ContentsDryRun>;
  /** Resolves with the exit code. */
  readonly remove: (shown?: string) => Promise<number>;
}

/**
 * Deletes an object that holds messages. In a terminal, it asks first if there are any, and the node deletes no more than were counted. A
 * script has named the object, and needs no consent.
 */
export async function deleteWithMessages(flags: Given['flags'], { what, dryRun, remove }: Deletion): Promise<number> {
  if (!flags.has('dry-run') && !mayAsk(flags)) return remove();
  const counted = await dryRunResponse(dryRun(), flags);
  if (counted === undefined) return remove();
  const { messages, shown } = counted;
  if (flags.has('dry-run')) return printDryRun(flags, messages, what);
  if (messages > 0 && !(await isAgreed(printable(`Delete ${what} and ${numbered(messages)}? [y/N] `), flags)))
    throw new AdminError('nothing was deleted');
  return remove(shown);
}
