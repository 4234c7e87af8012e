import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Environment } from './environment.ts';
import { JobEnvironment } from './job-environment.ts';

/**
 * A transcript is made of blocks: comments and commands, `----`, and what the commands print. The file is replayed and
 * must come out as it is; `npx vitest run test/scenario --update` writes what came out.
 */
function replay(text: string, environment: Environment | JobEnvironment): string {
  const blocks: string[] = [];
  let lines: string[] = [];
  let isOutput = false;
  const finish = () => {
    if (lines.length === 0) return;
    const commands = lines.filter(line => line !== '' && !line.startsWith('#'));
    if (commands.length === 0) {
      blocks.push(lines.join('\n'));
    } else {
      const output = commands.flatMap(command => environment.execute(command));
      blocks.push([...lines, '----', ...(output.length === 0 ? ['ok'] : output)].join('\n'));
    }
    lines = [];
  };
  for (const line of text.split('\n')) {
    if (line === '----') {
      finish();
      isOutput = true;
    } else if (line === '') {
      finish();
      isOutput = false;
    } else if (!isOutput) {
      lines.push(line);
    }
  }
  finish();
  return `${blocks.join('\n\n')}\n`;
}

describe.each([
  ['raft', 'transcripts', Environment],
  ['job', 'jobs', JobEnvironment],
])('%s transcripts', (_, name, Fresh) => {
  const folder = join(import.meta.dirname, name);
  for (const file of readdirSync(folder).sort()) {
    it(`${file} is what happens`, async () => {
      const path = join(folder, file);
      await expect(replay(readFileSync(path, 'utf8'), new Fresh())).toMatchFileSnapshot(path);
    });
  }
});
