import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../harness/nodes/free-port.ts';
import { eventually } from '../../../harness/waiting.ts';

const RECEIVER = join(import.meta.dirname, '../../../../examples/webhooks/receiver.mjs');

it('the receiver of the manual goes on after a call whose connection breaks', async () => {
  const port = await freePort();
  const receiver = spawn(process.execPath, [RECEIVER], { env: { SECRET: 'whsec_AAAA', PORT: String(port) } });
  onTestFinished(() => void receiver.kill());
  const unsigned = async () => (await fetch(`http://127.0.0.1:${port}/`, { method: 'POST', body: 'one' })).status;
  await eventually('the receiver to answer', unsigned);

  const socket = connect(port, '127.0.0.1').resume();
  socket.end('POST / HTTP/1.1\r\nHost: shop\r\nContent-Length: 10\r\n\r\nhalf');
  await once(socket, 'close');

  expect([await unsigned(), await unsigned()]).toEqual([401, 401]);
});
