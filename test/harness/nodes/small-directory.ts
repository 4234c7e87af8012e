import { type AddressInfo, createServer, type Socket } from 'node:net';
import { createSecureContext, TLSSocket } from 'node:tls';
import {
  Ber,
  BerReader,
  BerWriter,
  BindRequest,
  EqualityFilter,
  type Filter,
  OrFilter,
  PagedResultsControl,
  PresenceFilter,
  ProtocolOperation,
  SearchRequest,
} from 'ldapts';
import { canonicalName } from '../../../src/broker/access/directory/distinguished-name.ts';

type Attributes = Readonly<Record<string, readonly string[]>>;

interface Certificate {
  readonly key: string;
  readonly certificate: string;
}

interface Entry {
  readonly name: string;
  readonly attributes: Attributes;
  readonly password: string | undefined;
}

/** The tag of controls in a message. */
const CONTROLS = 0xa0;
const SUCCESS = 0;
const OPERATIONS_ERROR = 1;
const SIZE_LIMIT_EXCEEDED = 4;
const PROTOCOL_ERROR = 2;
const NO_SUCH_OBJECT = 32;
const INVALID_CREDENTIALS = 49;

/** A small LDAP server on this machine: logins, searches and StartTLS, for tests that have no other directory. */
export class SmallDirectory {
  /** Each request: `bind NAME`, `search BASE FILTER` or `starttls`. */
  readonly asked: string[] = [];
  readonly #entries = new Map<string, Entry>();
  readonly #sockets = new Set<Socket>();
  readonly #certificate: Certificate | undefined;
  readonly #server = createServer(socket => this.#serve(socket));
  isSilent = false;
  /** Whether only accounts that have logged in may search. */
  needsLogin = false;
  /** Entries in one answer, at most. Those who ask page by page get the others, too. */
  entriesMax = 1_000;
  /** Whether it knows the control for pages. */
  hasPages = true;
  /** Whether an empty page with a cookie comes before each page with entries. */
  hasEmptyPages = false;

  private constructor(certificate: Certificate | undefined) {
    this.#certificate = certificate;
  }

  static async start(certificate?: Certificate): Promise<SmallDirectory> {
    const directory = new SmallDirectory(certificate);
    await new Promise<void>(resolve => directory.#server.listen(0, '127.0.0.1', resolve));
    return directory;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  put(name: string, attributes: Attributes = {}, password?: string): void {
    this.#entries.set(canonicalName(name)!, { name, attributes, password });
  }

  remove(name: string): void {
    this.#entries.delete(canonicalName(name)!);
  }

  /** Accepts requests and does not answer. */
  fallSilent(): void {
    this.isSilent = true;
  }

  /** Answers new connections again. */
  wake(): void {
    this.isSilent = false;
    this.disconnect();
  }

  disconnect(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  async close(): Promise<void> {
    this.disconnect();
    await new Promise(resolve => this.#server.close(resolve));
  }

  #serve(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('error', () => {});
    socket.once('close', () => this.#sockets.delete(socket));
    const state = { isLoggedIn: false, cookie: '', searches: 0 };
    let rest = Buffer.alloc(0);
    socket.on('data', (data: Buffer) => {
      rest = Buffer.concat([rest, data]);
      for (let length = lengthOf(rest); length !== undefined; length = lengthOf(rest)) {
        const message = rest.subarray(0, length);
        rest = rest.subarray(length);
        if (!this.isSilent) this.#answer(socket, message, state);
      }
    });
  }

  #answer(socket: Socket, message: Buffer, state: { isLoggedIn: boolean; cookie: string; searches: number }): void {
    const reader = new BerReader(message);
    reader.readSequence();
    const id = reader.readInt()!;
    const operation = reader.readSequence();
    const reply = (kind: number, code: number): void => void socket.write(written(id, kind, result(code)));
    if (operation === ProtocolOperation.LDAP_REQ_BIND) {
      const request = new BindRequest({ messageId: id });
      request.parseMessage(reader);
      this.asked.push(`bind ${request.dn}`);
      const entry = this.#entries.get(canonicalName(request.dn) ?? '');
      // As real ones do, it takes a name without a password for an anonymous login.
      const isRight = request.password === '' || (entry !== undefined && entry.password === request.password);
      state.isLoggedIn = isRight && request.password !== '';
      reply(ProtocolOperation.LDAP_RES_BIND, isRight ? SUCCESS : INVALID_CREDENTIALS);
    } else if (operation === ProtocolOperation.LDAP_REQ_SEARCH) {
      const request = new SearchRequest({ messageId: id, filter: new PresenceFilter() });
      request.parseMessage(reader);
      this.asked.push(`search ${request.baseDN} ${request.filter}`);
      if (this.needsLogin && !state.isLoggedIn) {
        reply(ProtocolOperation.LDAP_RES_SEARCH, OPERATIONS_ERROR);
        return;
      }
      const base = canonicalName(request.baseDN) ?? '';
      const found = request.scope === 'base' ? [this.#entries.get(base)] : this.#below(base, request.filter);
      const page = this.hasPages ? pageIn(reader) : undefined;
      const given = page?.value?.cookie?.toString() ?? '';
      // As in OpenLDAP, a connection has one paged search.
      if (given !== '' && given !== state.cookie) {
        reply(ProtocolOperation.LDAP_RES_SEARCH, PROTOCOL_ERROR);
        return;
      }
      const [last, wasEmpty] = given.split(' ');
      const isEmpty = this.hasEmptyPages && page !== undefined && wasEmpty !== 'true';
      const from = Number(last);
      const to = from + (isEmpty ? 0 : Math.min(page?.value?.size ?? this.entriesMax, this.entriesMax));
      for (const entry of found.slice(from, to)) {
        if (entry === undefined) continue;
        socket.write(written(id, ProtocolOperation.LDAP_RES_SEARCH_ENTRY, row(entry, request.attributes)));
      }
      const isThere = request.scope !== 'base' || found[0] !== undefined || base === '';
      const hasMore = to < found.length;
      const code = !isThere ? NO_SUCH_OBJECT : hasMore && page === undefined ? SIZE_LIMIT_EXCEEDED : SUCCESS;
      const cookie = Buffer.from(hasMore ? `${to} ${isEmpty} ${++state.searches}` : '');
      if (page !== undefined) state.cookie = cookie.toString();
      const next = page && new PagedResultsControl({ value: { size: 0, cookie } });
      socket.write(written(id, ProtocolOperation.LDAP_RES_SEARCH, result(code), next));
    } else if (operation === ProtocolOperation.LDAP_REQ_EXTENSION) {
      this.asked.push('starttls');
      reply(ProtocolOperation.LDAP_RES_EXTENSION, this.#certificate === undefined ? OPERATIONS_ERROR : SUCCESS);
      if (this.#certificate !== undefined) this.#secure(socket);
    } else {
      socket.end();
    }
  }

  #secure(socket: Socket): void {
    const { key, certificate: cert } = this.#certificate!;
    socket.removeAllListeners('data');
    this.#serve(new TLSSocket(socket, { isServer: true, secureContext: createSecureContext({ key, cert }) }));
  }

  #below(base: string, filter: Filter): Entry[] {
    return [...this.#entries]
      .filter(([name, entry]) => name.endsWith(`,${base}`) && matches(filter, entry))
      .map(([, entry]) => entry);
  }
}

function matches(filter: Filter, entry: Entry): boolean {
  if (filter instanceof OrFilter) return filter.filters.some(one => matches(one, entry));
  if (!(filter instanceof EqualityFilter)) return true;
  const compared = (value: string): string => canonicalName(value) ?? value.toLowerCase();
  const wanted = compared(String(filter.value));
  return Object.entries(entry.attributes).some(
    ([name, values]) =>
      name.toLowerCase() === filter.attribute.toLowerCase() && values.some(value => compared(value) === wanted),
  );
}

/** The length of the first message; undefined if it is not complete. */
function lengthOf(bytes: Buffer): number | undefined {
  const reader = new BerReader(bytes);
  if (bytes.length < 2 || reader.readSequence() === null) return undefined;
  const length = reader.offset + reader.length;
  return bytes.length < length ? undefined : length;
}

/** The control for pages (RFC 2696) behind a request. */
function pageIn(reader: BerReader): PagedResultsControl | undefined {
  if (reader.peek() !== CONTROLS) return undefined;
  reader.readSequence(CONTROLS);
  reader.readSequence();
  reader.readString();
  if (reader.peek() === Ber.Boolean) reader.readBoolean();
  const control = new PagedResultsControl();
  control.parse(new BerReader(reader.readString(Ber.OctetString, true)!));
  return control;
}

function written(id: number, kind: number, write: (writer: BerWriter) => void, control?: PagedResultsControl): Buffer {
  const writer = new BerWriter();
  writer.startSequence();
  writer.writeInt(id);
  writer.startSequence(kind);
  write(writer);
  writer.endSequence();
  if (control !== undefined) {
    writer.startSequence(CONTROLS);
    control.write(writer);
    writer.endSequence();
  }
  writer.endSequence();
  return writer.buffer;
}

const result =
  (code: number) =>
  (writer: BerWriter): void => {
    writer.writeEnumeration(code);
    writer.writeString('');
    writer.writeString('');
  };

const row =
  ({ name, attributes }: Entry, wanted: readonly string[]) =>
  (writer: BerWriter): void => {
    writer.writeString(name);
    writer.startSequence();
    for (const [attribute, values] of Object.entries(attributes)) {
      if (!wanted.includes(attribute.toLowerCase())) continue;
      writer.startSequence();
      writer.writeString(attribute);
      writer.startSequence(ProtocolOperation.LBER_SET);
      for (const value of values) writer.writeString(value);
      writer.endSequence();
      writer.endSequence();
    }
    writer.endSequence();
  };
