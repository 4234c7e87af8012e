const [SPACE, QUOTE, APOSTROPHE, STAR, COMMA, SLASH, BACKSLASH] = [0x20, 0x22, 0x27, 0x2a, 0x2c, 0x2f, 0x5c];
const LINE_FEED = 0x0a;
const OPENING: readonly number[] = [0x5b, 0x7b];
const CLOSING: readonly number[] = [0x5d, 0x7d];

/** The syntax that the next character belongs to. */
type ScannerState = 'between' | 'text' | 'single-quoted' | 'slash' | 'line-comment' | 'comment' | 'star-in-comment';

/**
 * Converts JSON with comments, texts in single quotes or a comma after the last entry, as RabbitMQ accepts it, to standard JSON. The text
 * comes in pieces. Other errors stay in the text.
 */
export class RelaxedJson {
  #scannerState: ScannerState = 'between';
  #isEscaped = false;
  /** A comma was read, and held back because it may be after the last entry. */
  #hasComma = false;
  /** The last character that is not white space. */
  #last = 0;

  push(text: string): string {
    let made = '';
    let from = 0;
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (this.#scannerState === 'text') {
        if (this.#isEscaped) this.#isEscaped = false;
        else if (code === BACKSLASH) this.#isEscaped = true;
        else if (code === QUOTE) this.#scannerState = 'between';
        continue;
      }
      const instead = this.#scannerState === 'between' ? this.#between(code) : this.#elsewhere(code);
      if (instead === undefined) continue;
      made += text.slice(from, at) + instead;
      from = at + 1;
    }
    return made + text.slice(from);
  }

  end(): string {
    return (this.#hasComma ? ',' : '') + (this.#scannerState === 'slash' ? '/' : '');
  }

  /** The replacement of the character; undefined: it stays. */
  #between(code: number): string | undefined {
    if (code <= SPACE) return undefined;
    if (code === SLASH) {
      this.#scannerState = 'slash';
      return '';
    }
    const waited = this.#hasComma;
    const comma = waited && !CLOSING.includes(code) ? ',' : '';
    const isBehindEntry = this.#last !== 0 && this.#last !== COMMA && !OPENING.includes(this.#last);
    this.#hasComma = code === COMMA && isBehindEntry;
    this.#last = code;
    if (this.#hasComma) return comma;
    if (code === APOSTROPHE) {
      this.#scannerState = 'single-quoted';
      return `${comma}"`;
    }
    if (code === QUOTE) this.#scannerState = 'text';
    return waited ? comma + String.fromCharCode(code) : undefined;
  }

  #elsewhere(code: number): string | undefined {
    switch (this.#scannerState) {
      case 'single-quoted':
        return this.#singleQuoted(code);
      case 'slash':
        this.#scannerState = code === SLASH ? 'line-comment' : code === STAR ? 'comment' : 'between';
        return this.#scannerState === 'between' ? `/${String.fromCharCode(code)}` : '';
      case 'line-comment':
        if (code === LINE_FEED) this.#scannerState = 'between';
        return '';
      default:
        this.#scannerState =
          this.#scannerState === 'star-in-comment' && code === SLASH
            ? 'between'
            : code === STAR
              ? 'star-in-comment'
              : 'comment';
        return '';
    }
  }

  #singleQuoted(code: number): string | undefined {
    if (this.#isEscaped) {
      this.#isEscaped = false;
      return code === APOSTROPHE ? "'" : `\\${String.fromCharCode(code)}`;
    }
    if (code === BACKSLASH) {
      this.#isEscaped = true;
      return '';
    }
    if (code === QUOTE) return '\\"';
    if (code !== APOSTROPHE) return undefined;
    this.#scannerState = 'between';
    return '"';
  }
}

/** Parses JSON, or relaxed JSON as above. Throws a `SyntaxError` as `JSON.parse` does. */
export function parseRelaxedJson(text: string, parse: (text: string) => unknown = JSON.parse): unknown {
  try {
    return parse(text);
  } catch {
    const relaxed = new RelaxedJson();
    const made = relaxed.push(text) + relaxed.end();
    try {
      return parse(made);
    } catch {
      // Throws the error with the position in the original text.
      return JSON.parse(text);
    }
  }
}
