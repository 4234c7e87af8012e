import type { BlockList, Socket } from 'node:net';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { isLoopback, UNKNOWN } from '../../protocols/socket/local-clients.ts';
import { isListed } from '../config/address-list.ts';
import { type ProxiedClient, readProxyHeader } from './proxy-header.ts';

const HEADER_TIMEOUT_MS = 10_000;

export interface ProxyAcceptorOptions {
  readonly balancers: BlockList;
  /** Whether a connection without the header is refused. */
  readonly isRequired: boolean;
}

export interface ProxyAcceptorDeps {
  readonly clock: Pick<Clock, 'after'>;
  readonly logger: Logger;
}

/** Load balancers whose connections begin with a PROXY header. No other address may send one. */
export class ProxyAcceptor {
  readonly #options: ProxyAcceptorOptions;
  readonly #deps: ProxyAcceptorDeps;

  constructor(options: ProxyAcceptorOptions, deps: ProxyAcceptorDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  isFor({ remoteAddress = '' }: Socket): boolean {
    return isListed(this.#options.balancers, remoteAddress);
  }

  /** `known` is called with the client behind the balancer, or with the balancer if it names none. */
  admit(socket: Socket, known: (client: ProxiedClient, isBalancer: boolean) => void): void {
    const { clock, logger } = this.#deps;
    const { isRequired } = this.#options;
    const balancer = { address: socket.remoteAddress!, port: socket.remotePort! };
    const refuse = (reason: string): void => {
      logger.warn(
        { connection: balancer.address },
        `connection refused: ${reason}, which is required for addresses in "listen.proxies"`,
      );
      socket.destroy();
    };
    const cancel = clock.after(HEADER_TIMEOUT_MS, () =>
      isRequired ? refuse('it did not send a PROXY header in time') : socket.destroy(),
    );
    let bytes: Buffer = Buffer.alloc(0);
    const read = (): void => {
      // Node.js 26 returns one chunk for each call, and announces no chunk twice.
      for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length === 0) return;
      const header = readProxyHeader(bytes);
      if (header.found === 'part') return;
      socket.off('readable', read);
      cancel();
      if (header.found === 'nothing' && isRequired) {
        refuse('it sends no PROXY header');
        return;
      }
      const { bytes: length, client } = header.found === 'header' ? header : { bytes: 0, client: undefined };
      if (bytes.length > length) socket.unshift(bytes.subarray(length));
      known(clientBehind(balancer, client), client === undefined || client.address === balancer.address);
    };
    socket.on('error', () => socket.destroy());
    socket.once('close', cancel);
    socket.on('readable', read);
  }
}

/**
 * Users such as `guest` can log in from loopback addresses. So a client has one only if the balancer is on this machine, and says that the
 * client is, too.
 */
export function clientBehind(balancer: ProxiedClient, named: ProxiedClient | undefined): ProxiedClient {
  if (isLoopback(balancer.address)) return named ?? { address: UNKNOWN, port: balancer.port };
  return named === undefined || isLoopback(named.address) ? balancer : named;
}
