import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { expect, it } from 'vitest';
import { HttpConnections } from '../../../../src/protocols/socket/http-connections.ts';
import { connectionSlots } from '../../../harness/clients/connection-slots.ts';

const MAX = 4;

/** A socket without a network. */
function socket(): Socket {
  const stream = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
  return Object.assign(stream, { destroySoon: () => stream.destroy() }) as unknown as Socket;
}

/** Connections with requests. */
function busy(connections: HttpConnections, count: number): Socket[] {
  const sockets = Array.from({ length: count }, socket);
  for (const one of sockets) {
    connections.accept(one);
    void connections.began(one);
  }
  return sockets;
}

const closed = (one: Socket) => new Promise(resolve => one.once('close', resolve));

it('gives connections whose requests wait places among other clients', async () => {
  const slots = connectionSlots(16);
  const connections = new HttpConnections(MAX, slots);
  const waiting: Socket[] = [];
  for (let round = 0; round < 5; round++) {
    const sockets = busy(connections, MAX);
    const parked = sockets.filter(one => connections.park(one));
    waiting.push(...parked);
    for (const one of sockets) if (!parked.includes(one)) connections.ended(one);
  }
  // An eighth of the places stays free.
  expect(waiting).toHaveLength(14);
  expect([slots.enter(), slots.enter(), slots.enter()]).toEqual([true, true, false]);
  const [further] = busy(connections, MAX);
  expect(further!.destroyed).toBe(false);
  expect(busy(connections, 1)[0]!.destroyed).toBe(true);
  connections.ended(further!);
  // Those that end their wait are idle, and the longest idle connection is closed.
  connections.ended(waiting[0]!);
  expect([further!.destroyed, waiting[0]!.destroyed]).toEqual([true, false]);
  const gone = closed(waiting[1]!);
  waiting[1]!.destroy();
  await gone;
  expect([slots.enter(), slots.enter(), slots.enter()]).toEqual([true, true, false]);
});

it('lets new connections wait for their turn, whether they send their requests at once or later', async () => {
  const slots = connectionSlots(16);
  const connections = new HttpConnections(MAX, slots);
  const sockets = Array.from({ length: MAX + 14 }, socket);
  for (const one of sockets) connections.accept(one);
  const begun: Socket[] = [];
  for (const one of sockets) void Promise.resolve(connections.began(one)).then(() => begun.push(one));
  for (let ended = 0; ended < sockets.length; ended++) {
    await new Promise(setImmediate);
    expect(begun).toHaveLength(Math.min(ended + MAX, sockets.length));
    expect(begun[ended]!.destroyed).toBe(false);
    connections.ended(begun[ended]!);
  }
  expect(Array.from({ length: 17 }, () => slots.enter()).filter(Boolean)).toHaveLength(16);
});

it('closes a connection that sends much while it waits for its turn', async () => {
  const connections = new HttpConnections(MAX, connectionSlots(16));
  const [short, long] = busy(connections, MAX + 2).slice(MAX);
  Object.assign(short!, { bytesRead: 1_000 }).push('x');
  Object.assign(long!, { bytesRead: 20_000 }).push('x');
  await closed(long!);
  expect(short!.destroyed).toBe(false);
});

it('waits for them when it closes', async () => {
  const connections = new HttpConnections(MAX, connectionSlots(16));
  const [one, other] = busy(connections, 2);
  for (const socket of [one, other]) expect(connections.park(socket!)).toBe(true);
  let isClosed = false;
  const closing = connections.close().then(() => {
    isClosed = true;
  });
  await new Promise(setImmediate);
  expect(isClosed).toBe(false);
  // Its client would keep it.
  connections.ended(other!);
  expect([one!.destroyed, other!.destroyed]).toEqual([false, true]);
  connections.destroy();
  await closing;
});
