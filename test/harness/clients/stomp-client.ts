import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { FrameParser } from '../../../src/protocols/stomp/frame-parser.ts';
import { declaredPartitions } from './declared-partitions.ts';

interface ReceivedFrame {
  readonly command: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

const SILENCE_MS = 15_000;

/** A STOMP client that says what it is told to, also what no library would send. */
export class RawStompClient {
  readonly #socket: Socket;
  readonly #parser = new FrameParser({ headBytesMax: 1_000_000, bodyBytesMax: 10_000_000 });
  readonly #frames: ReceivedFrame[] = [];
  #isClosed = false;
  #wake: () => void = () => {};

  private constructor(socket: Socket, version: '1.0' | '1.1' | '1.2') {
    this.#socket = socket;
    this.#parser.version = version;
    socket.on('data', (chunk: Buffer) => {
      this.#parser.push(chunk);
      for (let frame = this.#parser.next(); frame !== undefined; frame = this.#parser.next()) {
        const { command, headers, body } = frame;
        this.#frames.push({ command, headers: Object.fromEntries(headers), body: Buffer.from(body).toString() });
      }
      this.#parser.retain();
      this.#wake();
    });
    socket.on('error', () => {});
    socket.on('close', () => {
      this.#isClosed = true;
      this.#wake();
    });
  }

  static async open(port: number, version: '1.0' | '1.1' | '1.2' = '1.2'): Promise<RawStompClient> {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    await once(socket, 'connect');
    return new RawStompClient(socket, version);
  }

  static async enter(
    port: number,
    version: '1.0' | '1.1' | '1.2' = '1.2',
    headers: object = {},
  ): Promise<RawStompClient> {
    const client = await RawStompClient.open(port, version);
    client.send('CONNECT', { 'accept-version': version, host: '/', ...headers });
    await client.next('CONNECTED');
    return client;
  }

  write(bytes: string | Uint8Array): void {
    this.#socket.write(bytes);
  }

  send(command: string, headers: object = {}, body = ''): void {
    const isDeclared = 'destination' in headers && `${headers.destination}`.startsWith('/queue/');
    const all = { ...headers, ...(isDeclared && declaredPartitions(headers)) };
    const lines = Object.entries(all).map(([name, value]) => `${name}:${value}\n`);
    this.#socket.write(`${command}\n${lines.join('')}\n${body}\0`);
  }

  /** The next frame of this kind, or of any: receipts and messages may overtake each other. */
  async next(command?: string): Promise<ReceivedFrame> {
    for (;;) {
      const at = this.#frames.findIndex(frame => command === undefined || frame.command === command);
      if (at >= 0) return this.#frames.splice(at, 1)[0]!;
      if (this.#isClosed) throw new Error(`the connection is closed, and there was no ${command}: ${this.#rest()}`);
      await this.#more();
    }
  }

  /** The server has closed the connection. Returns what came and was not asked for. */
  async closed(): Promise<readonly string[]> {
    while (!this.#isClosed) await this.#more();
    return this.#frames.map(({ command }) => command);
  }

  /** Says goodbye; whatever was on its way has come. */
  async leave(): Promise<readonly string[]> {
    this.send('DISCONNECT', { receipt: 'bye' });
    await this.next('RECEIPT');
    return this.closed();
  }

  drop(): void {
    this.#socket.destroy();
  }

  #rest(): string {
    return JSON.stringify(this.#frames);
  }

  #more(): Promise<void> {
    return new Promise((resolve, reject) => {
      const silence = setTimeout(() => reject(new Error(`nothing comes; there is ${this.#rest()}`)), SILENCE_MS);
      this.#wake = () => {
        clearTimeout(silence);
        resolve();
      };
    });
  }
}
