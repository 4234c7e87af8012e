import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest';
import { runHere } from '../../harness/nodes/run-warren.ts';
import { DIRECTORIES } from '../../harness/nodes/stored-data.ts';

const directory = mkdtempSync(join(tmpdir(), 'warren-offline-'));
// With files of another owner, the commands would change the user of this process.
execFileSync('tar', ['--no-same-owner', '-xzf', join(DIRECTORIES, '59e303f2.tar.gz'), '-C', directory]);
afterAll(() => rmSync(directory, { recursive: true }));
afterEach(() => vi.unstubAllEnvs());

const PEERS = 'peers: warren-0=127.0.0.1:1, warren-1=127.0.0.1:2, warren-2=127.0.0.1:3';

function run(settings: string, command: string) {
  const file = join(directory, 'warren.yaml');
  writeFileSync(file, `nodeName: warren-1\ndataDir: ${join(directory, 'warren-1')}\n${PEERS}\n${settings}`);
  return runHere(['cluster', ...command.split(' '), '--config', file]);
}

describe('a command on a data directory', () => {
  it.each([
    ['the secret', ''],
    ['the password of the first user', 'defaultUser: admin\nlisten: { host: 0.0.0.0 }'],
    ['the file with that password', 'defaultUser: admin\ndefaultPasswordFile: missing'],
    ['the key of a certificate', 'tls: { certificateFile: missing.pem }'],
  ])('does not need %s', async (_, settings) => {
    expect(await run(settings, 'recover')).toMatchObject({ code: 0, error: '' });
    expect((await run(settings, 'failover')).error).toContain('it is not a standby');
  });

  it('checks the settings that it needs', async () => {
    expect(await run('diskFreeBytesMin: little', 'recover')).toMatchObject({
      code: 1,
      error: expect.stringContaining('diskFreeBytesMin'),
    });
  });
});

describe('a failover while the environment overrides the file', () => {
  const SECRET = 'secret: the-secret-of-the-file';
  const EARLIER = 'failover --at 2026-01-01T00:00:00Z';

  it('refuses a copy that relies on its different secret', async () => {
    vi.stubEnv('WARREN_SECRET', 'the-secret-of-the-primary');
    expect((await run(SECRET, `${EARLIER} --old-site-is-cut-off`)).error).toContain('for a copy, add --as-copy');
  });

  it('refuses such a copy if the environment gives it a second secret', async () => {
    vi.stubEnv('WARREN_SECOND_SECRET', 'the-secret-of-the-primary');
    expect((await run(SECRET, `${EARLIER} --old-site-is-cut-off`)).error).toMatch(
      /WARREN_SECOND_SECRET adds to .* move the variable into the file as "secondSecret"/,
    );
  });

  it('accepts a second secret in the file, or with a variable that repeats the first', async () => {
    const command = `${EARLIER} --old-site-is-cut-off`;
    expect((await run(`${SECRET}\nsecondSecret: the-next-secret-of-all`, command)).error).toContain('not a standby');
    vi.stubEnv('WARREN_SECRET', 'the-secret-of-the-file');
    vi.stubEnv('WARREN_SECOND_SECRET', 'the-next-secret-of-all');
    expect((await run(SECRET, command)).error).toContain('not a standby');
  });

  it.each([
    [SECRET, 'failover --old-site-is-cut-off'],
    [SECRET, EARLIER],
    [SECRET, `${EARLIER} --old-site-is-cut-off --as-copy`],
    ['', `${EARLIER} --old-site-is-cut-off`],
    ['secret: the-secret-of-the-primary', `${EARLIER} --old-site-is-cut-off`],
  ])('reads the data directory with "%s" and %s', async (settings, command) => {
    vi.stubEnv('WARREN_SECRET', 'the-secret-of-the-primary\n');
    expect((await run(settings, command)).error).toContain('it is not a standby');
  });

  it('does not turn the directory of WARREN_DATA_DIR into a copy', async () => {
    vi.stubEnv('WARREN_DATA_DIR', join(directory, 'warren-2'));
    expect((await run('', 'failover --as-copy')).error).toContain('WARREN_DATA_DIR overrides');
  });
});
