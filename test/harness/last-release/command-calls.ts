import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { SeededRandom } from '../../../src/lib/random.ts';
import type { Call } from './scene.ts';

/** Commands of scripts, each as it stands and with one random value replaced by a sloppy one. */

const LINES = [
  'queues list --columns name,ready',
  'queues show orders',
  'queues declare a --type quorum --arguments {"x-max-length":5}',
  'queues declare jobs --preset jobs --settings {"delivery-limit":3}',
  'queues declare orders --preset jobs',
  'queues settings jobs',
  'queues explain orders',
  'queues pause orders',
  'queues rate orders 5',
  'queues purge orders',
  'queues delete jobs',
  'exchanges declare a --type topic',
  'bindings add shop jobs a',
  'messages publish jobs body --id a --header a=1',
  'messages get orders --count 1',
  'messages peek orders --count 1 --bytes 10',
  'messages find orders --text a --newer-than 1h',
  'messages redrive orders.failed --count 1',
  'messages move orders.failed jobs --rate 100',
  'messages delete orders --text a',
  'messages status a --queue jobs',
  'messages cancel a',
  'messages cancel b --queue orders',
  'messages failures orders.failed',
  'messages history orders --since 1h --count 1',
  'messages replay orders --from 1h --to jobs',
  'schedules set a 1h --zone UTC --body a --id a',
  'schedules list',
  'policies set a .* {"max-length":5} --priority 1 --yes',
  'shared-limits set a --per-second 5',
  'definitions export',
];
const SLOPPY = ['', ' 1', '0', '1.5', '1e3', '7d', '7D', 'BST', '{}', 'null', 'é a'];

const callOf = (words: readonly string[]): Call => ({
  text: `warren ${words.map(word => (/^\S+$/.test(word) ? word : `'${word}'`)).join(' ')}`,
  run({ program, address, vhost }) {
    const ended = promisify(execFile)(process.execPath, [program, ...words, '--vhost', vhost, '--address', address]);
    ended.child.stdin?.end();
    return ended;
  },
});

export function* commandCalls(seed: number): Generator<Call> {
  const random = new SeededRandom(seed);
  const oneOf = <Value>(values: readonly Value[]): Value => values[Math.floor(random.next() * values.length)]!;
  for (const words of LINES.map(line => line.split(' '))) {
    yield callOf(words);
    const places = [...words.keys()].filter(i => i > 1 && !words[i]!.startsWith('--'));
    if (places.length > 0) yield callOf(words.with(oneOf(places), oneOf(SLOPPY)));
  }
}
