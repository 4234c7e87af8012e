import { describe, expect, it } from 'vitest';
import { decodeText, firstLine } from '../../../../src/node/config/text-input.ts';

const TEXT = '{"name":\r\n "Müller 🐇 €"}\n';
const utf16 = (text: string, mark = '\ufeff'): Buffer => Buffer.from(mark + text, 'utf16le');
const bigEndian = (text: string): Buffer => utf16(text).swap16();

describe('the text of a file', () => {
  it.each<[string, Buffer]>([
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with its mark', Buffer.from(`\ufeff${TEXT}`)],
    ['UTF-16, as PowerShell writes it', utf16(TEXT)],
    ['UTF-16 the other way round', bigEndian(TEXT)],
  ])('is read as it was written: %s', (_, bytes) => {
    expect(decodeText(bytes)).toEqual({ ok: true, value: TEXT });
    // Surrounding memory has no effect.
    expect(decodeText(Buffer.concat([Buffer.from('x'), bytes]).subarray(1))).toEqual({ ok: true, value: TEXT });
  });

  it('keeps a replacement character that is in it, and may be empty', () => {
    expect(decodeText(Buffer.from('a\ufffdb'))).toEqual({ ok: true, value: 'a\ufffdb' });
    expect(decodeText(Buffer.from(''))).toEqual({ ok: true, value: '' });
    expect(decodeText(utf16(''))).toEqual({ ok: true, value: '' });
  });

  it.each<[string, Buffer, RegExp]>([
    [
      'a code page',
      Buffer.from(TEXT.slice(0, 16), 'latin1'),
      /^is not valid UTF-8: byte 0xfc at line 2, column 4; save it as/,
    ],
    [
      'a byte behind others of its kind',
      Buffer.from([0xc3, 0xbc, 0xf0, 0x41]),
      /^is not valid UTF-8: byte 0xf0 at line 1, column 2;/,
    ],
    [
      'UTF-16 without its mark',
      utf16('{}', ''),
      /^is not a text file: a zero byte at line 1, column 2; save it as UTF-8, or/,
    ],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x7b, 0, 0, 0]), /^is UTF-32; save it as/],
    ['half a pair', utf16('a\n\ud83d!'), /^is not valid UTF-16: incomplete character at line 2, column 1$/],
    ['an end in the middle', utf16('abc').subarray(0, 7), /^is UTF-16 that ends in the middle of a character/],
    ['the same the other way round', bigEndian('abc').subarray(0, 7), /^is UTF-16 that ends in the middle/],
  ])('is refused with the place of what is wrong: %s', (_, bytes, fault) => {
    expect(decodeText(bytes)).toEqual({ ok: false, error: expect.stringMatching(fault) });
  });

  it('has a first line, however lines end', () => {
    expect(['secret', 'secret\n', 'secret\r\nmore\n', ' a b \n'].map(firstLine)).toEqual([
      'secret',
      'secret',
      'secret',
      ' a b ',
    ]);
  });
});
