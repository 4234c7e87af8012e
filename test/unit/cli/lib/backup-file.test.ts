import { execFileSync } from 'node:child_process';
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { withBackup, writeBackup } from '../../../../src/cli/lib/backup-file.ts';

let directory: string;
let path: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'warren-backup-'));
  path = join(directory, 'nightly.backup');
});
afterEach(() => rmSync(directory, { recursive: true }));

async function records(): Promise<string[]> {
  const found: string[] = [];
  await withBackup(path, async backup => {
    for await (const { bytes } of backup.records()) found.push(Buffer.from(bytes).toString());
  });
  return found;
}

it('leaves a whole file after each of two backups that run together', async () => {
  await writeBackup(path, async add => {
    await add('messages', Buffer.from('first 1'));
    await writeBackup(path, other => other('messages', Buffer.from('the second backup')));
    expect(await records()).toEqual(['the second backup']);
    await add('messages', Buffer.from('first 2'));
  });
  expect(await records()).toEqual(['first 1', 'first 2']);
  expect(readdirSync(directory)).toEqual(['nightly.backup']);
});

it('is not harmed by another backup that fails', async () => {
  await writeBackup(path, async add => {
    await expect(writeBackup(path, () => Promise.reject(new Error('no node')))).rejects.toThrow('no node');
    await add('messages', Buffer.from('first'));
  });
  expect(await records()).toEqual(['first']);
});

it('deletes what killed backups to the same file have left', async () => {
  const others = ['nightly.backup.1', 'nightly.backup.1.0123abcd.part', 'weekly.backup.part'];
  for (const name of [...others, 'nightly.backup.part', 'nightly.backup.0123abcd.part']) {
    writeFileSync(join(directory, name), '');
    utimesSync(join(directory, name), 0, 0);
  }
  await writeBackup(path, async () => {});
  expect(readdirSync(directory).sort()).toEqual(['nightly.backup', ...others]);
});

it('writes into a pipe, and reads from one', async () => {
  execFileSync('mkfifo', [path]);
  const [found] = await Promise.all([records(), writeBackup(path, add => add('messages', Buffer.from('piped')))]);
  expect([found, lstatSync(path).isFIFO()]).toEqual([['piped'], true]);
});

it('keeps a link, and replaces nothing but a regular file', async () => {
  const target = join(directory, 'target');
  const write = () => writeBackup(path, add => add('messages', Buffer.from('linked')));
  symlinkSync(target, path);
  await write();
  expect([await records(), lstatSync(target).isFile()]).toEqual([['linked'], true]);
  rmSync(target);
  symlinkSync(path, target);
  await expect(write()).rejects.toThrow('ELOOP');
  rmSync(target);
  mkdirSync(target);
  await expect(write()).rejects.toThrow('is not replaced');
  rmSync(target, { recursive: true });
  writeFileSync(target, '');
  await write();
  expect([await records(), lstatSync(path).isSymbolicLink()]).toEqual([['linked'], true]);
});
