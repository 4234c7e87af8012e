import { HttpTestClient } from '../clients/http-client.ts';
import { clientOf } from '../nodes/builds.ts';
import type { ClusterNode } from '../nodes/warren-cluster.ts';
import { delay, eventually } from '../waiting.ts';

/** A node, and the build whose client and command line call it. */
export interface Side {
  readonly name: string;
  readonly program: string;
  readonly node: ClusterNode;
}

export type Scene = Awaited<ReturnType<typeof openScene>>;

/** A generated call. `run` rejects if the call fails. */
export interface Call {
  readonly text: string;
  /** The call may wait for messages or jobs that never come. */
  readonly waits?: boolean;
  readonly isLogin?: boolean;
  run(scene: Scene): Promise<unknown>;
}

let scenes = 0;

/**
 * A new virtual host. The tracked queue `orders` has the dead letter `b` in `orders.failed`, the delivered message `held`, and the waiting
 * message `a`. If the release has job queues, `jobs` has the job `a`.
 */
export async function openScene({ program, node }: Side, hasJobs: boolean) {
  const vhost = `scene-${++scenes}`;
  const http = new HttpTestClient(node.management);
  const address = `127.0.0.1:${node.grpc}`;
  const client = await clientOf(program);
  await http.ask('PUT', `/api/vhosts/${vhost}`, {});
  const warren = await client.connect(address, { vhost, onError() {} });
  const [failed, queue, exchange, jobs] = await Promise.all([
    warren.queue('orders.failed'),
    warren.queue('orders', {
      track: '1h',
      historyMaxAge: '1h',
      deadLetterExchange: '',
      deadLetterRoutingKey: 'orders.failed',
    }),
    warren.exchange('shop', 'fanout'),
    hasJobs ? warren.jobs('jobs') : undefined,
  ]);
  const published = ['b', 'held', 'a'].map(messageId => queue.publish({ messageId }, { messageId }));
  await Promise.all([...published, queue.bind('shop', 'a'), jobs?.publish({}, { id: 'a' })]);
  const consumer = queue.consume({ prefetch: 1 });
  (await consumer.next()).value!.reject();
  const message = (await consumer.next()).value!;
  await eventually('the dead letter', async () => (await failed.count()).messages > 0, { pauseMs: 1 });

  /** Deletes the virtual host, and returns the number of messages that each queue had `pauseMs` after the client had closed. */
  const end = async (pauseMs: number): Promise<Record<string, number>> => {
    await warren.close();
    await delay(pauseMs);
    const rows = await http.get<{ name: string; messages: number }[]>(`/api/queues/${vhost}?columns=name,messages`);
    await http.ask('DELETE', `/api/vhosts/${vhost}`);
    const counts = new Map<string, number>();
    for (const { name, messages } of rows) {
      // Names that the broker has chosen differ between scenes.
      const key = name.startsWith('amq.gen-') ? 'amq.gen-*' : name;
      counts.set(key, (counts.get(key) ?? 0) + messages);
    }
    return Object.fromEntries(counts);
  };
  return { program, node, vhost, http, address, client, warren, queue, exchange, jobs, consumer, message, end };
}
