import { createSocket } from 'node:dgram';
import { once } from 'node:events';

const HEADER_BYTES = 12;
const [TYPE_A, NO_SUCH_NAME] = [1, 3];
const LOOPBACK_6 = [...Array(15).fill(0), 1];

/** A name server on loopback (RFC 1035). `addressOf` returns the address of IPv4 for a name, or undefined if there is no such name. Names that begin with `both` also have `::1`. */
export async function nameServer(
  addressOf: (name: string) => Promise<string | undefined> | string | undefined,
  port = 0,
): Promise<{ readonly address: string; close(): void }> {
  let isClosed = false;
  const socket = createSocket('udp4', async (query, from) => {
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (; query[at]! > 0; at += query[at]! + 1) labels.push(query.toString('latin1', at + 1, at + 1 + query[at]!));
    const [name, type] = [labels.join('.').toLowerCase(), query.readUInt16BE(at + 1)];
    const isSix = type !== TYPE_A && name.startsWith('both');
    const address = isSix ? '::1' : await addressOf(name);
    const isFound = isSix || (address !== undefined && type === TYPE_A);
    const data = isSix ? LOOPBACK_6 : (address ?? '').split('.').map(Number);
    const record = isFound ? [0xc0, HEADER_BYTES, 0, type, 0, 1, 0, 0, 0, 0, 0, data.length, ...data] : [];
    const flags = [0x81, 0x80 | (address === undefined ? NO_SUCH_NAME : 0)];
    const header = [...query.subarray(0, 2), ...flags, 0, 1, 0, Number(isFound), 0, 0, 0, 0];
    const answer = Buffer.from([...header, ...query.subarray(HEADER_BYTES, at + 5), ...record]);
    if (!isClosed) socket.send(answer, from.port, from.address);
  });
  await once(socket.bind(port, '127.0.0.1'), 'listening');
  return {
    address: `127.0.0.1:${socket.address().port}`,
    close: () => {
      isClosed = true;
      socket.close();
    },
  };
}
