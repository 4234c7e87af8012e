import { isIP, type Socket } from 'node:net';
import { isLoopback, UNKNOWN } from '../../protocols/socket/local-clients.ts';
import type { ProxiedClient } from './proxy-header.ts';

/** A listener on `::` reports IPv4 addresses with a prefix. */
const unmapped = (address = ''): string => address.replace(/^::ffff:(?=\d+\.)/, '');

/**
 * Makes the socket return the addresses that all protocols use. `client` is the one behind a load balancer.
 *
 * Users such as `guest` can log in from loopback addresses, so a client has one only if it has also called one. Istio's sidecar calls the
 * address of the pod from 127.0.0.6, for clients from anywhere.
 */
export function withClientAddress(socket: Socket, client?: ProxiedClient): Socket {
  const [local, remote] = [unmapped(socket.localAddress), unmapped(client?.address ?? socket.remoteAddress)];
  const address = isLoopback(remote) && !isLoopback(local) ? UNKNOWN : remote;
  if (client === undefined && address === socket.remoteAddress) return socket;
  return Object.defineProperties(socket, {
    localAddress: { value: local },
    // An upgrade to WebSocket can change it again.
    remoteAddress: { value: address, configurable: true },
    remotePort: { value: client?.port ?? socket.remotePort },
    remoteFamily: { value: isIP(address) === 4 ? 'IPv4' : 'IPv6' },
  });
}
