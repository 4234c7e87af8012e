import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { parseArguments } from '../../../../src/cli/lib/arguments.ts';
import { ADDRESS_FLAGS, channelTo, portHint } from '../../../../src/cli/lib/node-address.ts';

it.each([
  ['a:7672,rabbit:5672', '; 5672 is the port for AMQP 0-9-1 and 1.0, but commands use gRPC: try rabbit:7672'],
  ['[::1]:15672', "; 15672 is the port for RabbitMQ's HTTP API, but commands use gRPC: try [::1]:7672"],
  ['tls://a:5671', '; 5671 is the port for AMQP 0-9-1 and 1.0 with TLS, but commands use gRPC: try tls://a:7671'],
  ['a:7672,tls://a:7671,a:45672', ''],
])('hints at the port of gRPC if an address has that of another protocol: %s', (addresses, hint) => {
  expect(portHint(addresses.split(','))).toBe(hint);
});

it("does not read a command's routing key as the file of a private key", async () => {
  const server = createServer(socket => socket.destroy());
  onTestFinished(() => void server.close());
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  const open = (flags: typeof ADDRESS_FLAGS) => {
    const parsed = parseArguments({ name: 'find', flags }, ['--key', 'jobs.#']);
    if (!parsed.ok) throw new Error(parsed.error);
    return channelTo(`tls://127.0.0.1:${(server.address() as AddressInfo).port}`, parsed.value.flags);
  };
  await expect(open(ADDRESS_FLAGS)).rejects.toThrow('--key: jobs.# cannot be read');
  const withOwn = await open([{ name: 'key', value: 'PATTERN', help: 'routing key' }, ...ADDRESS_FLAGS]);
  expect(withOwn).toEqual({ ok: false, error: expect.stringContaining('no TLS with') });
});
