import { SystemClock, until } from '../../lib/clock.ts';
import type { OwnNode } from './own-node.ts';
import type { Words } from './words.ts';

/** Exit statuses of RabbitMQ's tools, which scripts check. */
export const EXIT = { good: 0, usage: 64, data: 65, noUser: 67, unavailable: 69, software: 70 } as const;

/** A command of RabbitMQ's tools. */
export interface Tool {
  /** The arguments in the form of RabbitMQ's help: `<name>`, `[<name>]`, `[<name> ...]`. */
  readonly usage?: string;
  /** Options of this command that not all commands have, without their dashes. */
  readonly options?: readonly string[];
  /** The command also works while the configuration is incomplete, because scripts use it to write one. */
  readonly needsNoNode?: true;
  /** Returns the first line of the output, which `--quiet` leaves out. */
  readonly heading?: (words: Words, node: OwnNode) => string;
  /** Resolves with the rest of the output, if there is any. Rejects with a `Fault` if the command fails. */
  readonly run: (node: OwnNode, words: Words) => Promise<string | undefined> | Promise<void>;
}

export type Tools = Readonly<Record<string, Tool>>;

/** The error of a command, with its exit status and the text for standard error. */
export class Fault extends Error {
  readonly status: number;

  constructor(status: number, text: string) {
    super(text);
    this.status = status;
  }
}

const ASK_AGAIN_MS = 500;

/** Checks repeatedly until the check passes. After the timeout, fails with its last message. */
export async function untilCheckPasses(
  check: () => Promise<string | undefined>,
  timeoutMs: number,
): Promise<undefined> {
  let refusal: string | undefined;
  const isFree = async (): Promise<boolean> => {
    refusal = await check();
    return refusal === undefined;
  };
  await until(new SystemClock(), isFree, { forMs: timeoutMs, everyMs: ASK_AGAIN_MS });
  if (refusal !== undefined) throw new Fault(EXIT.unavailable, refusal);
}
