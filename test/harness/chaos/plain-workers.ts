/** Workers without leases, as applications write them: each goes on to the next node when its connection ends. */
import { once } from 'node:events';
import { connect as connectAmqp } from 'amqplib';
import { connect } from '../../../src/client/client.ts';
import { left } from '../clients/left.ts';
import { RheaClient } from '../clients/rhea-client.ts';
import { RawStompClient } from '../clients/stomp-client.ts';
import type { ClusterNode } from '../nodes/warren-cluster.ts';
import { delay } from '../waiting.ts';

export interface PlainWork {
  readonly queue: string;
  /** All prefetched jobs run at once. */
  readonly prefetch: number;
  readonly run: (id: string) => Promise<void>;
  /** Resolves when the worker must disconnect. */
  readonly over: Promise<unknown>;
}

/** Works through the first of these nodes, and resolves or rejects when the connection has ended. */
type Session = (nodes: readonly ClusterNode[], work: PlainWork) => Promise<unknown>;

const ignore = (): void => {};

export const PLAIN_WORKERS = {
  'AMQP 0-9-1': async ([node], { queue, prefetch, run, over }) => {
    const client = (await connectAmqp(`amqp://127.0.0.1:${node!.amqp}`, { noDelay: true })).on('error', ignore);
    const closed = new Promise(resolve => client.once('close', resolve));
    void over.then(() => left(client));
    const channel = (await client.createChannel()).on('error', ignore);
    await channel.prefetch(prefetch);
    await channel.consume(queue, message => {
      run(message!.properties.messageId)
        .then(() => channel.ack(message!))
        .catch(ignore);
    });
    await closed;
  },
  'AMQP 1.0': async ([node], { queue, prefetch, run, over }) => {
    const { connection } = await RheaClient.connect(node!.amqp);
    void over.then(() => connection.close());
    const receiver = connection.open_receiver({ source: `/queues/${queue}`, autoaccept: false, credit_window: 0 });
    receiver.add_credit(prefetch);
    receiver.on('message', ({ message, delivery }) => {
      void run(String(message!.message_id)).then(() => {
        delivery!.accept();
        receiver.add_credit(1);
      });
    });
    await Promise.race([once(connection, 'connection_close'), once(connection, 'disconnected')]);
  },
  STOMP: async ([node], { queue, prefetch, run, over }) => {
    const client = await RawStompClient.enter(node!.stomp);
    void over.then(() => client.drop());
    const destination = `/amq/queue/${queue}`;
    client.send('SUBSCRIBE', { id: 1, destination, ack: 'client-individual', 'prefetch-count': prefetch });
    for (;;) {
      const frame = await client.next().catch((error: Error) => {
        if (!error.message.startsWith('nothing comes')) throw error;
      });
      if (frame?.command === 'MESSAGE')
        void run(frame.headers['amqp-message-id']!).then(() => client.send('ACK', { id: frame.headers.ack }));
    }
  },
  'queue.consume': async (nodes, { queue, prefetch, run, over }) => {
    const addresses = nodes.map(({ grpc }) => `127.0.0.1:${grpc}`);
    const warren = await connect(addresses, { onError: ignore });
    const messages = warren.existingQueue(queue).consume({ prefetch });
    void over.then(() => messages.close());
    for await (const message of messages) void run(message.messageId!).then(() => message.ack());
    await warren.close();
  },
} satisfies Record<string, Session>;

/** Resolves when the work is over. */
export async function keepWorking(
  session: Session,
  nodes: readonly ClusterNode[],
  first: number,
  work: PlainWork,
): Promise<void> {
  let isOver = false;
  void work.over.then(() => {
    isOver = true;
  });
  for (let i = first; !isOver; i++) {
    const at = i % nodes.length;
    await session([...nodes.slice(at), ...nodes.slice(0, at)], work).catch(ignore);
    await delay(100);
  }
}
