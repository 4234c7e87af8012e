import { type Fault, fault } from './errors.ts';
import { type Entry, textOf, type Value } from './value.ts';

/** Codes of the performatives (part 2, 2.7) and of the frames of SASL (part 5, 5.3.3). */
export const Code = {
  open: 0x10,
  begin: 0x11,
  attach: 0x12,
  flow: 0x13,
  transfer: 0x14,
  disposition: 0x15,
  detach: 0x16,
  end: 0x17,
  close: 0x18,
  saslMechanisms: 0x40,
  saslInit: 0x41,
  saslOutcome: 0x44,
} as const;

export interface Open {
  readonly code: typeof Code.open;
  readonly containerId: string;
  readonly hostname: string | undefined;
  readonly maxFrameSize: number;
  readonly channelMax: number;
  readonly idleTimeOutMs: number;
  readonly properties: readonly Entry[];
}

export interface Begin {
  readonly code: typeof Code.begin;
  readonly nextOutgoingId: number;
  readonly incomingWindow: number;
  readonly handleMax: number;
}

/** `role` in the frames of a receiver. */
const RECEIVER = true;

export interface Attach {
  readonly code: typeof Code.attach;
  readonly name: string;
  readonly handle: number;
  readonly isReceiver: boolean;
  readonly senderSettles: number;
  readonly receiverSettles: number;
  readonly source: Value | undefined;
  readonly target: Value | undefined;
  /** Whether the client wants to resume the deliveries of an earlier link. */
  readonly isResuming: boolean;
  readonly initialDeliveryCount: number;
  /** 0 for unlimited. */
  readonly messageBytesMax: number;
  readonly properties: readonly Entry[];
}

export interface Flow {
  readonly code: typeof Code.flow;
  readonly nextIncomingId: number | undefined;
  readonly incomingWindow: number;
  readonly handle: number | undefined;
  readonly deliveryCount: number | undefined;
  readonly linkCredit: number | undefined;
  readonly drain: boolean;
  readonly echo: boolean;
}

export interface Transfer {
  readonly code: typeof Code.transfer;
  readonly handle: number;
  readonly deliveryId: number | undefined;
  readonly settled: boolean | undefined;
  readonly more: boolean;
  readonly aborted: boolean;
  readonly state: Value | undefined;
}

export interface Disposition {
  readonly code: typeof Code.disposition;
  readonly isReceiver: boolean;
  readonly first: number;
  readonly last: number;
  readonly settled: boolean;
  readonly state: Value | undefined;
}

export interface Detach {
  readonly code: typeof Code.detach;
  readonly handle: number;
  readonly closed: boolean;
  /** Whether the client names an error. */
  readonly hasError: boolean;
}

export interface SaslInit {
  readonly code: typeof Code.saslInit;
  readonly mechanism: string;
  readonly response: Uint8Array;
}

export type Performative =
  | Open
  | Begin
  | Attach
  | Flow
  | Transfer
  | Disposition
  | Detach
  | SaslInit
  | { readonly code: typeof Code.end | typeof Code.close; readonly hasError: boolean };

const UINT_MAX = 0xffff_ffff;
const NOTHING = new Uint8Array(0);

/** The fields of a performative by position. Records the first one that is missing or has a wrong type. */
class Fields {
  readonly #performative: string;
  readonly #values: readonly Value[];
  fault: Fault | undefined;

  constructor(performative: string, values: readonly Value[]) {
    this.#performative = performative;
    this.#values = values;
  }

  at(place: number): Value | undefined {
    const value = this.#values[place];
    return value?.type === 'null' ? undefined : value;
  }

  number(place: number, type: 'uint' | 'ushort' | 'ubyte'): number | undefined {
    const value = this.at(place);
    if (value === undefined) return undefined;
    return value.type === type ? value.value : this.#wrong(place, `is a value of type ${value.type}, not ${type}`);
  }

  uint(place: number): number {
    return this.number(place, 'uint') ?? this.#missing(place) ?? 0;
  }

  boolean(place: number): boolean | undefined {
    const value = this.at(place);
    if (value === undefined) return undefined;
    return value.type === 'boolean' ? value.value : this.#wrong(place, `is a value of type ${value.type}, not boolean`);
  }

  role(place: number): boolean {
    return (this.boolean(place) ?? this.#missing(place)) === RECEIVER;
  }

  text(place: number): string | undefined {
    const value = this.at(place);
    if (value === undefined) return undefined;
    return textOf(value) ?? this.#wrong(place, `is a value of type ${value.type}, not string`);
  }

  neededText(place: number): string {
    return this.text(place) ?? this.#missing(place) ?? '';
  }

  entries(place: number): readonly Entry[] {
    const value = this.at(place);
    if (value === undefined) return [];
    return value.type === 'map' ? value.value : (this.#wrong(place, `is a value of type ${value.type}, not map`) ?? []);
  }

  bytes(place: number): Uint8Array {
    const value = this.at(place);
    if (value === undefined) return NOTHING;
    if (value.type === 'binary') return value.value;
    return this.#wrong(place, `is a value of type ${value.type}, not binary`) ?? NOTHING;
  }

  #missing(place: number): undefined {
    return this.#wrong(place, 'is missing');
  }

  #wrong(place: number, text: string): undefined {
    this.fault ??= fault('amqp:decode-error', `field ${place + 1} of '${this.#performative}' ${text}`);
    return undefined;
  }
}

const NAMES: Readonly<Record<number, string>> = Object.fromEntries(
  Object.entries(Code).map(([name, code]) => [code, name]),
);

/** Returns the code of a performative. Its symbol is accepted, too, such as `amqp:open:list`. */
function codeOf(descriptor: Value): number | undefined {
  if (descriptor.type === 'ulong') return Number(descriptor.value);
  const [, name] = /^amqp:([a-z-]+):list$/.exec(textOf(descriptor) ?? '') ?? [];
  const known = name?.replace(/-[a-z]/g, letter => letter[1]!.toUpperCase());
  return known !== undefined && Object.hasOwn(Code, known) ? Code[known as keyof typeof Code] : undefined;
}

/** Returns the performative, or why it is invalid. */
export function toPerformative(value: Value): Performative | Fault {
  const code = value.type === 'described' ? codeOf(value.descriptor) : undefined;
  const name = code === undefined ? undefined : NAMES[code];
  if (value.type !== 'described' || value.value.type !== 'list' || name === undefined) {
    return fault('amqp:decode-error', 'the frame has no known performative');
  }
  const fields = new Fields(name, value.value.value);
  const performative = read(code!, fields);
  if (performative === undefined) return fault('amqp:not-allowed', `'${name}' comes from servers only`);
  return fields.fault ?? performative;
}

function read(code: number, fields: Fields): Performative | undefined {
  switch (code) {
    case Code.transfer:
      return {
        code,
        handle: fields.uint(0),
        deliveryId: fields.number(1, 'uint'),
        settled: fields.boolean(4),
        more: fields.boolean(5) ?? false,
        state: fields.at(7),
        aborted: fields.boolean(9) ?? false,
      };
    case Code.disposition: {
      const first = fields.uint(1);
      return {
        code,
        isReceiver: fields.role(0),
        first,
        last: fields.number(2, 'uint') ?? first,
        settled: fields.boolean(3) ?? false,
        state: fields.at(4),
      };
    }
    case Code.flow:
      return {
        code,
        nextIncomingId: fields.number(0, 'uint'),
        incomingWindow: fields.uint(1),
        handle: fields.number(4, 'uint'),
        deliveryCount: fields.number(5, 'uint'),
        linkCredit: fields.number(6, 'uint'),
        drain: fields.boolean(8) ?? false,
        echo: fields.boolean(9) ?? false,
      };
    case Code.attach:
      return {
        code,
        name: fields.neededText(0),
        handle: fields.uint(1),
        isReceiver: fields.role(2),
        senderSettles: fields.number(3, 'ubyte') ?? 2,
        receiverSettles: fields.number(4, 'ubyte') ?? 0,
        source: fields.at(5),
        target: fields.at(6),
        isResuming: fields.entries(7).length > 0,
        initialDeliveryCount: fields.number(9, 'uint') ?? 0,
        messageBytesMax: sizeOf(fields.at(10)),
        properties: fields.entries(13),
      };
    case Code.detach:
      return { code, handle: fields.uint(0), closed: fields.boolean(1) ?? false, hasError: fields.at(2) !== undefined };
    case Code.begin:
      return {
        code,
        nextOutgoingId: fields.uint(1),
        incomingWindow: fields.uint(2),
        handleMax: fields.number(4, 'uint') ?? UINT_MAX,
      };
    case Code.open:
      return {
        code,
        containerId: fields.neededText(0),
        hostname: fields.text(1),
        maxFrameSize: fields.number(2, 'uint') ?? UINT_MAX,
        channelMax: fields.number(3, 'ushort') ?? 0xffff,
        idleTimeOutMs: fields.number(4, 'uint') ?? 0,
        properties: fields.entries(9),
      };
    case Code.end:
    case Code.close:
      return { code, hasError: fields.at(0) !== undefined };
    case Code.saslInit:
      return { code, mechanism: fields.neededText(0), response: fields.bytes(1) };
    default:
      return undefined;
  }
}

const sizeOf = (value: Value | undefined): number => (value?.type === 'ulong' ? Number(value.value) : 0);
