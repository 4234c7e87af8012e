import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { type ClusterNode, PROGRAM } from '../nodes/warren-cluster.ts';

export interface LimitedNode extends ClusterNode {
  readonly stream: number;
  readonly logFile: string;
}

/** Asks for one more object, and returns what a user is told. */
export type OneMore = () => Promise<string>;

/** A count that the manual allows. */
export interface Limit {
  /** Throws if the node refuses anything up to the limit. */
  readonly fill: (node: LimitedNode) => Promise<OneMore>;
  /** The name of the limit, or only a code if the protocol has no text. */
  readonly answer: RegExp;
  /** Lines of the node's configuration. */
  readonly configuration?: string;
}

export type Limits = Readonly<Record<string, Limit>>;

export const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

/** Does numbered work, some of it at a time. */
export async function inParallel(count: number, atOnce: number, work: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  await Promise.all(
    times(atOnce, async () => {
      while (next < count) await work(next++);
    }),
  );
}

/** Returns the status and the body of the answer. `fetch` would take more CPU than the node. */
export async function ask(node: ClusterNode, method: string, path: string, body?: object): Promise<string> {
  const asked = request({
    host: '127.0.0.1',
    port: node.management,
    method,
    path: `/api/${path}`,
    auth: 'guest:guest',
  });
  const [answer] = (await once(asked.end(body && JSON.stringify(body)), 'response')) as [IncomingMessage];
  return `${answer.statusCode} ${await text(answer)}`;
}

export async function must(...asked: Parameters<typeof ask>): Promise<void> {
  const answer = await ask(...asked);
  if (!answer.startsWith('2')) throw new Error(`${asked[2]} was refused: ${answer}`);
}

/** The output of `warren status`. Throws if the command fails. */
export const statusOf = async ({ grpc }: ClusterNode): Promise<string> =>
  (await promisify(execFile)(process.execPath, [PROGRAM, 'status', '--address', `127.0.0.1:${grpc}`])).stdout;
