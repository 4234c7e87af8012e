import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { decodeText, firstLine, WrongInput } from '../../node/config/text-input.ts';

/** Reads a line from standard input. On a terminal, asks for it without echo. Empty if there is none. */
export function readPassword(question: string): Promise<string> {
  return process.stdin.isTTY ? askOnTerminal(question) : readLine();
}

/** Asks twice on a terminal, because the input is hidden. Undefined if the two differ. */
export async function readNewPassword(user: string): Promise<string | undefined> {
  const password = await readPassword(`New password of ${user}: `);
  if (!process.stdin.isTTY) return password;
  return (await readPassword('Once more: ')) === password ? password : undefined;
}

function askOnTerminal(question: string): Promise<string> {
  process.stderr.write(question);
  const silent = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output: silent, terminal: true });
  return new Promise(resolve => {
    lines.once('close', () => {
      process.stderr.write('\n');
      resolve('');
    });
    lines.once('line', line => {
      resolve(line);
      lines.close();
    });
  });
}

/** Reads standard input up to the end of its first line. */
async function readLine(): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of process.stdin) {
    chunks.push(Buffer.from(chunk as Uint8Array));
    if (chunks.at(-1)!.includes('\n')) break;
  }
  const input = decodeText(Buffer.concat(chunks));
  if (!input.ok) throw new WrongInput(`the password on standard input ${input.error}`);
  return firstLine(input.value);
}
