import { deepStrictEqual } from 'node:assert';
import { describe, it } from 'vitest';
import { ShardMachine } from '../../../src/queue/shard-machine.ts';
import { RELEASES } from '../../harness/nodes/builds.ts';
import {
  type Checkpoints,
  checkpointOf,
  decodePages,
  type RecordedPages,
  readReleaseLogs,
  recordedCommits,
  replay,
} from '../../harness/queue/release-logs.ts';
import { restoreMachine } from '../../harness/queue/shard-driver.ts';

/** This release stores two values of `Wish` where there is one today. All other checkpoints must be equal byte for byte. */
const WITH_TWO_WISHES = 'a874415b';

/**
 * A log has commands, not their effects, so each later machine must decide as the release did (R22). If a log fails here, a change of
 * `src/queue` lacks a check of the version. Never record the logs again to make the test pass.
 */
describe.each([...new Set([...RELEASES, ...recordedCommits()])])('the logs of release %s', commit => {
  const expectedOf = commit === WITH_TWO_WISHES ? storedAgain : (checkpoints: Checkpoints) => checkpoints;

  it('give its own checkpoints in a replay from the first entry', () => {
    for (const { name, entries, checkpoints } of readReleaseLogs(commit)) {
      const cuts = Object.keys(checkpoints).map(Number);
      deepStrictEqual({ name, ...replay(new ShardMachine(), entries, cuts) }, { name, ...expectedOf(checkpoints) });
    }
  });

  it('give its later checkpoints in a replay from its first checkpoint', () => {
    for (const { name, entries, checkpoints } of readReleaseLogs(commit)) {
      const [first, ...cuts] = Object.keys(checkpoints).map(Number) as [number, ...number[]];
      const { [first]: pages, ...later } = checkpoints;
      const tail = entries.filter(([, index]) => index > first);
      deepStrictEqual({ name, ...replay(restore(pages!, first), tail, cuts) }, { name, ...expectedOf(later) });
    }
  });
});

const restore = (pages: RecordedPages, index: number): ShardMachine =>
  restoreMachine(decodePages(pages), { term: 1, index });

/** The checkpoints as today's machine writes them after it has read them. */
function storedAgain(checkpoints: Checkpoints): Checkpoints {
  return Object.fromEntries(
    Object.entries(checkpoints).map(([index, pages]) => [
      index,
      checkpointOf(restore(pages, Number(index)), Number(index)),
    ]),
  );
}
