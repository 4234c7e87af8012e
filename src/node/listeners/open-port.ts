import { failed, type Result, succeeded } from '../../lib/result.ts';

export type OpenedPort = Result<number, string>;

/** Opens a listener, or returns an error text. `what` names the port, and `option` is its setting. */
export async function openPort(
  what: string,
  option: string,
  server: { listen(): Promise<number> },
): Promise<OpenedPort> {
  try {
    return succeeded(await server.listen());
  } catch (error) {
    const { address, code, message } = error as NodeJS.ErrnoException & { readonly address?: string };
    const reason = code === 'EADDRINUSE' ? `is in use at ${address}` : `cannot be opened: ${message}`;
    return failed(`${what} ${reason}${remedy(reason, option)}`);
  }
}

/** Returns advice for a port that cannot be opened. Empty if the system's message is enough. */
export function remedy(reason: string, option: string): string {
  if (reason.includes('EADDRNOTAVAIL')) return '; "listen" must name addresses of this machine';
  return reason.includes('is in use') ? `; free it, or set ${option} to another` : '';
}
