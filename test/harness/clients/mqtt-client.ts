import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { generate, type Packet, type Parser, parser } from 'mqtt-packet';

/** An MQTT client that says what it is told to, also what no library would send. */
export class RawMqttClient {
  readonly #socket: Socket;
  readonly #parser: Parser;
  readonly #version: 3 | 4 | 5;
  readonly #packets: Packet[] = [];
  #isClosed = false;
  #wake: () => void = () => {};

  private constructor(socket: Socket, protocolVersion: 3 | 4 | 5) {
    this.#socket = socket;
    this.#version = protocolVersion;
    this.#parser = parser({ protocolVersion });
    this.#parser.on('packet', packet => {
      this.#packets.push(packet);
      this.#wake();
    });
    socket.on('data', (chunk: Buffer) => this.#parser.parse(chunk));
    socket.on('error', () => {});
    socket.on('close', () => {
      this.#isClosed = true;
      this.#wake();
    });
  }

  static async open(port: number, protocolVersion: 3 | 4 | 5 = 4): Promise<RawMqttClient> {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    await once(socket, 'connect');
    return new RawMqttClient(socket, protocolVersion);
  }

  /** With a clean session, unless told otherwise. */
  static async enter(port: number, more: object = {}, protocolVersion: 3 | 4 | 5 = 4): Promise<RawMqttClient> {
    const client = await RawMqttClient.open(port, protocolVersion);
    client.send({ ...CONNECT, protocolVersion, ...more });
    await client.next('connack');
    return client;
  }

  send(...packets: readonly (Uint8Array | object)[]): void {
    const bytes = packets.map(packet =>
      packet instanceof Uint8Array ? packet : generate(packet as Packet, { protocolVersion: this.#version }),
    );
    this.#socket.write(Buffer.concat(bytes));
  }

  /** The next packet of this kind: answers and messages may overtake each other. */
  async next(command: Packet['cmd']): Promise<Packet & Record<string, unknown>> {
    for (;;) {
      const at = this.#packets.findIndex(({ cmd }) => cmd === command);
      if (at >= 0) return this.#packets.splice(at, 1)[0]! as Packet & Record<string, unknown>;
      if (this.#isClosed) throw new Error(`the connection is closed, and there was no ${command}`);
      await this.#more();
    }
  }

  /** Kinds of packets that have come and were not asked for. */
  get waiting(): readonly Packet['cmd'][] {
    return this.#packets.map(({ cmd }) => cmd);
  }

  /** The server has closed the connection. Returns what came and was not asked for. */
  async closed(): Promise<readonly Packet['cmd'][]> {
    while (!this.#isClosed) await this.#more();
    return this.waiting;
  }

  #more(): Promise<void> {
    return new Promise((resolve, reject) => {
      const silence = setTimeout(() => reject(new Error(`nothing comes; there is ${this.waiting}`)), SILENCE_MS);
      this.#wake = () => {
        clearTimeout(silence);
        resolve();
      };
    });
  }

  /** Says no more, and still listens. */
  finish(): void {
    this.#socket.end();
  }

  /** Without DISCONNECT. */
  drop(): void {
    this.#socket.destroy();
  }
}

const SILENCE_MS = 15_000;

export const CONNECT = {
  cmd: 'connect',
  protocolId: 'MQTT',
  protocolVersion: 4,
  clean: true,
  clientId: 'raw',
  keepalive: 0,
};

export const hex = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text.replaceAll(' ', ''), 'hex'));
