import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { PageFiles } from '../../../../src/protocols/http/page-files.ts';

let directory: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'warren-page-'));
  mkdirSync(join(directory, 'web', 'assets'), { recursive: true });
  writeFileSync(join(directory, 'web', 'index.html'), '<p>the page</p>');
  writeFileSync(join(directory, 'web', 'assets', 'main-1a2b.js'), 'run()');
  writeFileSync(join(directory, 'secret.json'), '{}');
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe('the files of the web UI', () => {
  it('are there under their names, and no others', async () => {
    const files = new PageFiles(join(directory, 'web'));
    expect(String((await files.find('', {}))?.body)).toBe('<p>the page</p>');
    for (const path of [
      '../secret.json',
      'assets/../../secret.json',
      '/etc/passwd',
      'assets',
      'assets/',
      '..',
      '__proto__',
    ]) {
      expect(await files.find(path, {})).toBeUndefined();
    }
  });

  it('are kept by browsers as long as they may be', async () => {
    const files = new PageFiles(join(directory, 'web'));
    const script = await files.find('assets/main-1a2b.js', { 'accept-encoding': 'br, gzip' });
    expect(script?.headers['cache-control']).toContain('immutable');
    expect(String(gunzipSync(script!.body!))).toBe('run()');
    const start = (await files.find('', {}))!;
    expect(start.headers['cache-control']).toBe('no-cache');
    expect((await files.find('', { 'if-none-match': start.headers.etag }))?.status).toBe(304);
  });

  it('have a page in their place while there are none', async () => {
    expect(String((await new PageFiles(join(directory, 'nowhere')).find('', {}))?.body)).toContain('Warren');
  });
});
