import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import type { WebSocketStream } from '../../../../src/protocols/websocket/web-socket-stream.ts';
import { WebSocketServer } from '../../../../src/protocols/websocket/websocket-server.ts';
import { connectionSlots } from '../../../harness/clients/connection-slots.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

const ROOM = 2;

describe('clients of a port for WebSockets that have not asked for one', () => {
  let clock: ManualClock;
  let server: WebSocketServer;
  let listener: Server;
  let streams: WebSocketStream[];
  let callers: Socket[];

  beforeEach(async () => {
    clock = new ManualClock();
    streams = [];
    callers = [];
    const options = { path: '/ws', subprotocols: [], kind: 'binary' } as const;
    const speaks = { acceptStream: (stream: WebSocketStream) => void streams.push(stream) };
    server = new WebSocketServer(options, speaks, { clock, slots: connectionSlots(ROOM) });
    listener = createServer(socket => server.accept(socket)).listen(0, '127.0.0.1');
    await once(listener, 'listening');
  });
  afterEach(async () => {
    await server.close();
    listener.close();
  });

  const port = (): number => (listener.address() as AddressInfo).port;
  const come = async (): Promise<Socket> => {
    const accepted = once(listener, 'connection');
    const caller = connect(port(), '127.0.0.1').on('error', () => {});
    callers.push(caller);
    await accepted;
    return caller;
  };
  const upgraded = async (): Promise<WebSocket> => {
    const socket = new WebSocket(`ws://127.0.0.1:${port()}/ws`);
    await once(socket, 'open');
    return socket;
  };

  it('have places like any other client, and further ones are refused', async () => {
    for (let i = 0; i < ROOM; i++) await come();
    await once(await come(), 'close');
    expect(callers.map(({ destroyed }) => destroyed)).toEqual([false, false, true]);
  });

  it('leave their places to others when they have not asked for ten seconds', async () => {
    const gone = [await come(), await come()].map(caller => once(caller, 'close'));
    clock.advance(10_000);
    await Promise.all(gone);
    (await upgraded()).terminate();
  });

  it('have the place of what they become, which stays as long as it likes', async () => {
    for (let i = 0; i < ROOM + 1; i++) await upgraded();
    expect(streams).toHaveLength(ROOM + 1);
    clock.advance(10_000);
    expect(streams.map(({ destroyed }) => destroyed)).toEqual([false, false, false]);
    for (const stream of streams) stream.destroy();
  });

  it('are reset when what they have become is', async () => {
    const caller = await come();
    const upgrade = 'GET /ws HTTP/1.1\r\nHost: n\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n';
    caller.write(`${upgrade}Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${btoa('x'.repeat(16))}\r\n\r\n`);
    await once(caller, 'data');
    const reset = new Promise(resolve => caller.on('error', resolve));
    streams[0]!.resetAndDestroy();
    expect(await reset).toMatchObject({ code: 'ECONNRESET' });
  });

  it('go with the server', async () => {
    const caller = await come();
    const gone = once(caller, 'close');
    await server.close();
    await gone;
  });
});
