import { connect } from 'node:net';

const TIMEOUT_MS = 2_000;

/** Whether a program listens at this address, `host:port`. */
export const isReachable = (address: string, timeoutMs = TIMEOUT_MS): Promise<boolean> =>
  new Promise(resolve => {
    const at = address.lastIndexOf(':');
    const host = address.slice(0, at).replace(/^\[|\]$/g, '');
    const socket = connect({ host, port: Number(address.slice(at + 1)), timeout: timeoutMs });
    const end = (isThere: boolean): void => {
      socket.destroy();
      resolve(isThere);
    };
    socket.on('connect', () => end(true));
    socket.on('timeout', () => end(false));
    socket.on('error', () => end(false));
  });
