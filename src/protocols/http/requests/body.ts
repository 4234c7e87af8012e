import { DefinitionsReader } from '../../../admin/definitions/reader.ts';
import { parseLongJson } from '../../../lib/exact-json.ts';
import { inTurn } from '../../../lib/loop-turn.ts';
import { boundedJson } from '../../../lib/relaxed-json.ts';
import { BodyDecoder, decodeBody } from './body-decoder.ts';
import { badRequest, Refusal, unavailable } from './refusal.ts';

/** Kinds of bodies with their own limit. One without a login has room for a token; messages have RabbitMQ's limit; definitions are parsed while they arrive. */
export type BodyKind = 'anonymous' | 'message' | 'definitions';
const BYTES_MAX = { anonymous: 128 * 1024, request: 1_000_000, message: 20_000_000, definitions: 50_000_000 } as const;
/** A payload of this size fits into a body in base64, with space for the other fields. */
export const PAYLOAD_BYTES_MAX = 0.7 * BYTES_MAX.message;
/** The maximum size of all bodies whose requests are not answered yet. */
const BODIES_BYTES_MAX = 60_000_000;
/** A smaller body is never refused because of others. */
const SMALL_BYTES = BYTES_MAX.anonymous;
/** Each parsed value counts with this size. */
const VALUE_BYTES = 128;
const FORM_FIELDS_MAX = 1_000;

/** The part of an HTTP request that the reader uses. */
interface Received extends AsyncIterable<Uint8Array> {
  readonly headers: { readonly 'content-type'?: string | undefined; readonly 'content-length'?: string | undefined };
}

/** A definitions document in parts that can be imported one after the other, or the reason for its refusal. */
export interface DefinitionsBody {
  readonly documents: ReturnType<DefinitionsReader['end']>;
}

/** Reads the bodies of requests, which share a memory limit. A body counts until its request is finished, because an import takes time. */
export class BodyReader {
  #bytes = 0;
  #lastTurn = Promise.resolve();
  readonly #held = new Map<Received, number>();
  readonly #passed: (bytes: number) => void;

  /** `passed` is called with the size of each large body that has become garbage. */
  constructor(passed: (bytes: number) => void = () => {}) {
    this.#passed = passed;
  }

  /** Counts the body of the request until `work` has finished, even if the client disconnects before. */
  async during<T>(request: Received, work: () => T | Promise<T>): Promise<T> {
    try {
      return await work();
    } finally {
      const bytes = this.#held.get(request) ?? 0;
      if (bytes > SMALL_BYTES) this.#passed(bytes);
      this.#bytes -= bytes;
      this.#held.delete(request);
    }
  }

  /** Reads the body of a request, within `during`. Rejects with a `Refusal`, and then leaves the rest of the body unread. */
  async read(request: Received, kind: BodyKind | undefined): Promise<unknown> {
    const type = request.headers['content-type'] ?? '';
    if (kind === 'definitions' && !isMultipart(type)) return this.#readDefinitions(request);
    const parts: Uint8Array[] = [];
    await this.#take(request, Math.min(BYTES_MAX[kind ?? 'request'], BYTES_MAX.message), part => parts.push(part));
    await this.#ownTurn(request);
    return parseBody(Buffer.concat(parts.splice(0)), type, values => this.#hold(request, values * VALUE_BYTES));
  }

  async #readDefinitions(request: Received): Promise<DefinitionsBody> {
    const reader = new DefinitionsReader();
    const decoder = new BodyDecoder();
    await this.#take(request, BYTES_MAX.definitions, async part => {
      await this.#ownTurn(request);
      reader.push(decoder.push(part));
      if (reader.excess !== undefined) throw badRequest(reader.excess);
    });
    reader.push(decoder.end());
    return { documents: reader.end() };
  }

  /** One piece of the large bodies is parsed in each turn of the event loop, however many of them arrive (R10). */
  #ownTurn(request: Received): Promise<void> | undefined {
    if ((this.#held.get(request) ?? 0) <= SMALL_BYTES) return undefined;
    this.#lastTurn = this.#lastTurn.then(() => new Promise<void>(inTurn));
    return this.#lastTurn;
  }

  async #take(request: Received, bytesMax: number, take: (part: Uint8Array) => unknown): Promise<void> {
    const refused = this.#tooMuch(Number(request.headers['content-length'] ?? 0), bytesMax);
    if (refused !== undefined) throw refused;
    try {
      for await (const part of request) {
        this.#hold(request, part.length, bytesMax);
        await take(part);
      }
    } catch (error) {
      throw error instanceof Refusal ? error : badRequest('the client is gone');
    }
  }

  #hold(request: Received, moreBytes: number, bytesMax = Number.POSITIVE_INFINITY): void {
    const held = this.#held.get(request) ?? 0;
    this.#held.set(request, held + moreBytes);
    this.#bytes += moreBytes;
    const refusal = this.#tooMuch(held + moreBytes, bytesMax);
    if (refusal !== undefined) throw refusal;
  }

  #tooMuch(bytes: number, bytesMax: number): Refusal | undefined {
    if (bytes > bytesMax) return badRequest(`the body has more than ${bytesMax} bytes`);
    return bytes > SMALL_BYTES && this.#bytes > BODIES_BYTES_MAX
      ? unavailable('too many large requests at the same time')
      : undefined;
  }
}

const isMultipart = (contentType: string): boolean => /^multipart\/form-data/i.test(contentType);

/**
 * Parses a body as JSON or as a form. Many tools send JSON with the content type of forms, so the text itself decides.
 * Fields of a form, also files, become texts. `count` is called with the number of values before they are parsed.
 */
async function parseBody(bytes: Buffer, contentType: string, count: (values: number) => void): Promise<unknown> {
  if (isMultipart(contentType)) return parseForm(bytes, contentType);
  const text = decodeBody(bytes);
  const isForm = /^application\/x-www-form-urlencoded/i.test(contentType) && /^[\w.-]+=/.test(text);
  if (!isForm) return parseJson(text, count);
  checkFieldCount(bytes, '&');
  return Object.fromEntries(Array.from(new URLSearchParams(text), checkedField));
}

function checkFieldCount(bytes: Buffer, separator: string): void {
  for (let at = bytes.indexOf(separator), count = 0; at >= 0; at = bytes.indexOf(separator, at + 1)) {
    if (++count > FORM_FIELDS_MAX) throw badRequest(`the form has more than ${FORM_FIELDS_MAX} fields`);
  }
}

async function parseForm(bytes: Buffer, contentType: string): Promise<unknown> {
  checkFieldCount(bytes, '\r\n--');
  try {
    const form = await new Response(bytes, { headers: { 'content-type': contentType } }).formData();
    const fields = Array.from(form, async ([name, value]) =>
      typeof value === 'string'
        ? checkedField([name, value])
        : [name, decodeBody(new Uint8Array(await value.arrayBuffer()))],
    );
    return Object.fromEntries(await Promise.all(fields));
  } catch (error) {
    throw error instanceof Refusal ? error : badRequest('the form is malformed');
  }
}

/** The form parser replaces invalid UTF-8 with this character. */
function checkedField([name, value]: [string, string]): [string, string] {
  if (value.includes('\uFFFD')) throw badRequest(`the field ${name} is not valid UTF-8`);
  return [name, value];
}

/**
 * Parses JSON with the additions that RabbitMQ accepts. A missing or empty body and `null` are an empty object; so is an empty list, which
 * Erlang clients write. A long integer becomes a `bigint`.
 */
function parseJson(text: string, count: (values: number) => void): unknown {
  if (text.trim() === '') return {};
  const bounded = boundedJson(text);
  if (!bounded.ok) throw badRequest(bounded.error);
  count(bounded.value.values);
  let value: unknown;
  try {
    value = parseLongJson(bounded.value.text);
  } catch {
    throw badRequest('not_json');
  }
  return value === null || (Array.isArray(value) && value.length === 0) ? {} : value;
}
