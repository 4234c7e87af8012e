import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { checkReadable, readBytes, withFile } from '../../../../src/storage/files/read-bytes.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-read-'));
afterAll(() => rmSync(folder, { recursive: true }));

it('reads fewer bytes only at the end of the file', () => {
  const path = join(folder, 'file');
  writeFileSync(path, Uint8Array.of(1, 2, 3, 4));
  const bytes = new Uint8Array(3);
  expect(withFile(path, file => [readBytes(file, bytes, 0), readBytes(file, bytes, 2)])).toEqual([3, 2]);
  expect(bytes).toEqual(Uint8Array.of(3, 4, 3));
});

it('throws the error of a read with its code and the path', () => {
  const error = { code: 'EISDIR', message: expect.stringContaining(folder) };
  expect(() => checkReadable(folder)).toThrow(expect.objectContaining(error));
});
