// Receives messages of a shovel: SECRET=whsec_... node receiver.mjs
// While a secret is renewed, SECRET has the old and the new one, with a space between them.
import { createHmac, timingSafeEqual } from 'node:crypto';
import { createServer } from 'node:http';

const keys = process.env.SECRET.match(/\S+/g).map(secret => Buffer.from(secret.replace('whsec_', ''), 'base64'));

function isSigned(key, { headers }, body) {
  const { 'webhook-id': id, 'webhook-timestamp': seconds, 'webhook-signature': signatures = '' } = headers;
  const expected = createHmac('sha256', key).update(`${id}.${seconds}.`).update(body).digest();
  const isEqual = signature => signature.length === expected.length && timingSafeEqual(signature, expected);
  const isRecent = Math.abs(Date.now() / 1000 - Number(seconds)) < 300;
  return isRecent && signatures.split(' ').some(one => isEqual(Buffer.from(one.replace('v1,', ''), 'base64')));
}

createServer(async (request, response) => {
  const parts = await request.toArray().catch(() => undefined);
  if (parts === undefined) return; // the connection broke during the call
  const body = Buffer.concat(parts);
  const isValid = keys.some(key => isSigned(key, request, body));
  if (isValid) console.log(`${request.headers['webhook-id']}: ${body}`);
  response.writeHead(isValid ? 204 : 401).end();
}).listen(Number(process.env.PORT ?? 8080), '127.0.0.1');
