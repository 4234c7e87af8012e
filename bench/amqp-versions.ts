import { connect, type Socket } from 'node:net';
import { parseArgs } from 'node:util';
import { readU32 } from '../src/message/primitives.ts';
import { encodeProperties } from '../src/message/properties.ts';
import { Payload } from '../src/protocols/amqp10/codec/frame-writer.ts';
import { Code } from '../src/protocols/amqp10/codec/performatives.ts';
import { binary, boolean, composite, NULL, string, ubyte, uint, ulong } from '../src/protocols/amqp10/codec/value.ts';
import { encodeValue } from '../src/protocols/amqp10/codec/value-writer.ts';
import { contentBytes, methodBytes } from '../test/harness/clients/amqp-client.ts';
import { framesOf, greeting } from '../test/harness/clients/amqp10-frames.ts';
import { HELLO_BYTES } from '../test/harness/clients/raw-amqp-client.ts';
import { DevCluster } from '../test/harness/nodes/warren-cluster.ts';
import { HeldMemory } from '../test/harness/process/held-memory.ts';
import { delay, nowMs } from '../test/harness/waiting.ts';

/**
 * AMQP 1.0 next to AMQP 0-9-1, with clients that do nothing but send frames which they have made before: confirmed messages of 100 bytes
 * per second into one queue of three nodes, and the memory of an idle connection that consumes.
 *
 *   npm run bench -- amqp-versions [--rounds 3 --seconds 5 --publishers 4 --connections 1000]
 */
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '5' },
    publishers: { type: 'string', default: '4' },
    connections: { type: 'string', default: '1000' },
  },
});
const UNDER_WAY = 400;
const BODY = new Uint8Array(100);
const QUEUE = 'amqp-versions';
const VERSIONS = ['0-9-1', '1.0'] as const;
type Version = (typeof VERSIONS)[number];

/** Calls `frame` with each frame from `start` on, and keeps incomplete ones. */
function frames(socket: Socket, sizeOf: (bytes: Buffer, at: number) => number, frame: (bytes: Buffer) => void): void {
  let rest = Buffer.alloc(0);
  socket.on('data', (chunk: Buffer<ArrayBuffer>) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    while (rest.length - at >= 8) {
      const size = sizeOf(rest, at);
      if (rest.length - at < size) break;
      frame(rest.subarray(at, at + size));
      at += size;
    }
    rest = rest.subarray(at);
  });
}

const olderSize = (bytes: Buffer, at: number): number => readU32(bytes, at + 3) + 8;
/** The protocol header counts as a frame. */
const newerSize = (bytes: Buffer, at: number): number => (bytes[at] === 0x41 ? 8 : readU32(bytes, at));

/** Publishes until the time is over; returns how many messages were confirmed. */
function publishOlder(port: number, untilMs: number): Promise<number> {
  const socket = connect(port, '127.0.0.1');
  const method = {
    name: 'basic.publish',
    exchange: '',
    routingKey: QUEUE,
    mandatory: false,
    immediate: false,
  } as const;
  const publish = contentBytes(1, method, encodeProperties({ deliveryMode: 2 }), BODY);
  const batch = Buffer.concat(Array.from({ length: UNDER_WAY }, () => publish));
  const send = (count: number): void => void socket.write(batch.subarray(0, count * publish.length));
  let confirmed = 0;
  return new Promise<number>(resolve => {
    frames(socket, olderSize, bytes => {
      const id = bytes[0] === 1 ? readU32(bytes, 7) : 0;
      if (id === 0x55_000b) send(UNDER_WAY);
      if (id !== 0x3c_0050) return;
      const tag = readU32(bytes, 15);
      const count = bytes[19] === 1 ? tag - confirmed : 1;
      confirmed += count;
      if (nowMs() < untilMs) send(count);
      else resolve(confirmed);
    });
    socket.write(HELLO_BYTES);
    socket.write(methodBytes(1, { name: 'confirm.select', noWait: false }));
  }).then(result => {
    socket.destroy();
    return result;
  });
}

function publishNewer(port: number, untilMs: number): Promise<number> {
  const socket = connect(port, '127.0.0.1');
  const message = encodeValue({ type: 'described', descriptor: ulong(0x75), value: binary(BODY) });
  const header = encodeValue(composite(0x70, [boolean(true)]));
  const payload = new Payload([header, message]);
  // The number of a delivery has four bytes, so that it can be overwritten.
  const transfer = framesOf(writer => {
    const fields = [uint(0), uint(0x7fff_ffff), binary(Uint8Array.of(1)), uint(0), boolean(false)];
    writer.transfer(0, composite(Code.transfer, fields), payload, 0, payload.length);
  });
  const place = Buffer.from(transfer).indexOf(Buffer.from('7fffffff', 'hex'));
  const batch = Buffer.concat(Array.from({ length: UNDER_WAY }, () => transfer));
  let sent = 0;
  const send = (count: number): void => {
    const bytes = Buffer.from(batch.subarray(0, count * transfer.length));
    for (let i = 0; i < count; i++) bytes.writeUInt32BE(sent++, i * transfer.length + place);
    socket.write(bytes);
  };
  let confirmed = 0;
  return new Promise<number>(resolve => {
    frames(socket, newerSize, bytes => {
      const code = bytes[10];
      if (bytes[0] === 0x41 || bytes[5] !== 0) return;
      if (code === Code.attach) send(UNDER_WAY);
      if (code !== Code.disposition) return;
      const [first, last] = rangeOf(bytes);
      confirmed += last - first + 1;
      if (nowMs() < untilMs) send(last - first + 1);
      else resolve(confirmed);
    });
    socket.write(greeting());
    socket.write(
      framesOf(writer => {
        writer.send(0, composite(Code.begin, [NULL, uint(0), uint(2_000), uint(2_000)]));
        writer.send(0, attach(false));
      }),
    );
  }).then(result => {
    socket.destroy();
    return result;
  });
}

const attach = (isReceiver: boolean) => {
  const address = string(`/queues/${QUEUE}`);
  const [source, target] = [composite(0x28, isReceiver ? [address] : []), composite(0x29, isReceiver ? [] : [address])];
  const fields = [string('link'), uint(0), boolean(isReceiver), ubyte(0), ubyte(0), source, target, NULL, NULL];
  return composite(Code.attach, isReceiver ? fields : [...fields, uint(0)]);
};

/** The fields `first` and `last` of a disposition, behind its list and the field `role`. */
function rangeOf(bytes: Buffer): readonly [number, number] {
  let at = 15;
  const read = (): number => {
    const type = bytes[at++];
    if (type === 0x43) return 0;
    if (type === 0x52) return bytes[at++]!;
    at += 4;
    return readU32(bytes, at - 4);
  };
  return [read(), read()];
}

const PUBLISH: Readonly<Record<Version, typeof publishOlder>> = { '0-9-1': publishOlder, '1.0': publishNewer };

async function openIdle(port: number, version: Version, count: number): Promise<readonly Socket[]> {
  const consume = {
    name: 'basic.consume',
    queue: QUEUE,
    consumerTag: 'c',
    noLocal: false,
    noAck: false,
    exclusive: false,
    noWait: false,
    arguments: new Map(),
  } as const;
  const hello =
    version === '0-9-1'
      ? Buffer.concat([HELLO_BYTES, methodBytes(1, consume)])
      : Buffer.concat([
          greeting(),
          framesOf(writer => {
            writer.send(0, composite(Code.begin, [NULL, uint(0), uint(2_000), uint(2_000)]));
            writer.send(0, attach(true));
          }),
        ]);
  const sockets: Socket[] = [];
  for (let i = 0; i < count; i++) {
    const socket = connect(port, '127.0.0.1');
    sockets.push(socket);
    socket.write(hello);
    await new Promise(resolve => socket.once('data', resolve));
    socket.resume();
  }
  await delay(3_000);
  return sockets;
}

const memory = new HeldMemory();
const cluster = await DevCluster.start({ environment: memory.environment });
try {
  const { amqp, pid, name } = cluster.nodes[0]!;
  const client = await (await import('amqplib')).connect(cluster.url(name));
  const channel = await client.createChannel();
  await channel.assertQueue(QUEUE);
  const rates: Record<Version, number[]> = { '0-9-1': [], '1.0': [] };
  const seconds = Number(values.seconds);
  // The first round warms up.
  for (let round = 0; round <= Number(values.rounds); round++) {
    for (const version of round % 2 === 0 ? VERSIONS : VERSIONS.toReversed()) {
      const untilMs = nowMs() + seconds * 1_000;
      const publishers = Array.from({ length: Number(values.publishers) }, () => PUBLISH[version](amqp, untilMs));
      const confirmed = (await Promise.all(publishers)).reduce((sum, count) => sum + count, 0);
      if (round > 0) rates[version].push(Math.round(confirmed / seconds));
      await channel.purgeQueue(QUEUE);
    }
  }
  for (const version of VERSIONS) console.log(`${version}: ${rates[version].join(', ')} confirmed messages per second`);
  const count = Number(values.connections);
  for (const version of VERSIONS) {
    const before = await memory.of(pid);
    const sockets = await openIdle(amqp, version, count);
    const held = (await memory.of(pid)) - before;
    console.log(`${version}: ${((held * 1024) / count).toFixed(1)} KiB for an idle connection that consumes`);
    for (const socket of sockets) socket.destroy();
    await delay(2_000);
  }
  await client.close();
} finally {
  await cluster.stop();
  memory.close();
}
