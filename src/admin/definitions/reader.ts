import { parseJson } from '../../broker/policies/json-value.ts';
import { isObject } from '../../broker/records/json-arguments.ts';
import { whyNoDefinitions } from '../../http-api/definition-sections.ts';
import { longJsonText, parseLongJson } from '../../lib/exact-json.ts';
import { RelaxedJson, TOO_DEEP } from '../../lib/relaxed-json.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { hasPreset, IMPORT_LENGTH_MAX, PART_ENTRIES_MAX, PART_LENGTH_MAX, partDocuments } from './parts.ts';

/** RabbitMQ's words for a document that is not a JSON object. */
export const NOT_JSON = 'failed_to_parse_json';

/** The maximum length of a document without its lists. This rest is parsed at once. */
const FRAME_LENGTH_MAX = 1024 * 1024;

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const [LIST_BEGINS, LIST_ENDS] = [0x5b, 0x5d];
const [OBJECT_BEGINS, OBJECT_ENDS] = [0x7b, 0x7d];

/**
 * Splits a definitions document of any length while it arrives. Each piece of text takes at most a few milliseconds (R10). Lists become
 * parts that are imported one after another. `#frame` is the rest of the document, with each list's place in `#lists`.
 */
export class DefinitionsReader {
  readonly #lists: string[][] = [];
  #frame = '';
  /** Complete parts of the current list. Undefined outside of lists. */
  #parts: string[] | undefined;
  /** Parts with the presets of the current list. They follow its other parts, as in `definitionParts`. */
  readonly #presets: string[] = [];
  #part = '';
  #entries = 0;
  #depth = 0;
  #isText = false;
  #isEscaped = false;
  #isBroken = false;
  readonly #relaxed = new RelaxedJson();

  push(text: string): void {
    if (this.#isBroken) return;
    const standard = this.#relaxed.push(text);
    this.#isBroken ||= this.#relaxed.isTooDeep;
    this.#take(standard);
  }

  /** The limit that the document exceeds. */
  get excess(): string | undefined {
    if (this.#part.length > IMPORT_LENGTH_MAX) return `a part can have at most ${IMPORT_LENGTH_MAX} characters`;
    return this.#relaxed.isTooDeep ? TOO_DEEP : undefined;
  }

  #take(text: string): void {
    if (this.#isBroken) return;
    let from = 0;
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (this.#isText) {
        if (this.#isEscaped) this.#isEscaped = false;
        else if (code === BACKSLASH) this.#isEscaped = true;
        else if (code === QUOTE) this.#isText = false;
      } else if (code === QUOTE) {
        this.#isText = true;
      } else if (code === LIST_BEGINS || code === OBJECT_BEGINS) {
        if (++this.#depth !== 2 || code !== LIST_BEGINS) continue;
        this.#frame += text.slice(from, at + 1);
        this.#parts = [];
        from = at + 1;
      } else if (code === LIST_ENDS || code === OBJECT_ENDS) {
        if (--this.#depth !== 1 || this.#parts === undefined) continue;
        this.#endPart(text.slice(from, at));
        this.#parts.push(...this.#presets.splice(0));
        if (this.#parts.length > 0) this.#frame += this.#lists.push(this.#parts) - 1;
        this.#parts = undefined;
        from = at;
      } else if (code === COMMA && this.#depth === 2 && this.#parts !== undefined) {
        const length = this.#part.length + at - from;
        if (++this.#entries < PART_ENTRIES_MAX && length < PART_LENGTH_MAX) continue;
        this.#endPart(text.slice(from, at));
        this.#postponePresets();
        from = at + 1;
      }
    }
    if (this.#parts === undefined) this.#frame += text.slice(from);
    else this.#part += text.slice(from);
    this.#isBroken ||= this.#frame.length > FRAME_LENGTH_MAX;
  }

  /** Returns the parts as documents, like `definitionParts`, or the reason for a refusal. Must be called after the whole document was read. */
  end(): Result<Iterable<string>, string> {
    this.#take(this.#relaxed.end());
    const text = this.#frame.trim();
    const frame = this.#isBroken ? undefined : parseJson(text || '{}');
    if (!isObject(frame)) return failed(NOT_JSON);
    const unfit = whyNoDefinitions(text === '' ? undefined : frame);
    if (unfit !== undefined) return failed(`the document ${unfit}`);
    return succeeded(partDocuments(frame, ([number]) => this.#lists[number as number] ?? []));
  }

  /** Takes the presets out of the last part. */
  #postponePresets(): void {
    const part = this.#parts!.at(-1);
    if (this.#isBroken || !part?.includes('"preset"') || part.length > IMPORT_LENGTH_MAX) return;
    const entries = parseLongJson(`[${part}]`) as readonly unknown[];
    const [presets, others] = [entries.filter(hasPreset), entries.filter(entry => !hasPreset(entry))];
    if (presets.length === 0) return;
    this.#parts!.pop();
    if (others.length > 0) this.#parts!.push(longJsonText(others).slice(1, -1));
    this.#presets.push(longJsonText(presets).slice(1, -1));
  }

  #endPart(rest: string): void {
    const part = this.#part + rest;
    this.#part = '';
    this.#entries = 0;
    const isEmptyList = this.#parts!.length + this.#presets.length === 0 && part.trim() === '';
    if (isEmptyList) return;
    // The import refuses a longer part without parsing it.
    this.#isBroken ||= part.trim() === '' || (part.length <= IMPORT_LENGTH_MAX && parseJson(`[${part}]`) === undefined);
    this.#parts!.push(part);
  }
}
