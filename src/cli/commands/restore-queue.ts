import { createHash, randomUUID } from 'node:crypto';
import { fromBinary } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import { type StoreMessagesRequest, StoreMessagesRequestSchema } from '../../gen/warren/v1/admin_pb.ts';
import { ByteWriter } from '../../lib/bytes.ts';
import { printable } from '../../lib/printable.ts';
import { decodeMessageBlock, isMessageBlock, writeMessageBlock } from '../../message/message-block.ts';
import { mayHaveSteps, restartedProperties, STEPS_WARNING } from '../../message/restarted-tasks.ts';
import { WrongInput } from '../../node/config/text-input.ts';
import { withAdmin } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import type { Given } from '../lib/arguments.ts';
import type { OpenBackup } from '../lib/backup-file.ts';
import { checkBackup, countText, reportGaps } from '../lib/backup-records.ts';
import { complain, EXIT_OK, EXIT_PARTLY, print, printLines } from '../lib/command.ts';
import { withProgress } from '../lib/progress-line.ts';
import { vhostIn } from '../lib/vhost-option.ts';

/** Adds the messages of one queue of a backup to a queue of a running cluster. */
export async function restoreQueue(backup: OpenBackup, name: string, flags: Given['flags']): Promise<number> {
  const [vhost, to] = [vhostIn(flags), flags.get('to') ?? name];
  // The messages get other offsets in a stream that is in use, so the stored ones are left out.
  const messagesOf = (request: StoreMessagesRequest) =>
    request.vhost === vhost && request.queue === name ? request.messages.filter(piece => !piece.streamOffsets) : [];
  // The digest does not depend on the file, so that two backups of the same data count as one.
  const hash = createHash('sha256').update(JSON.stringify([vhost, name]));
  const gaps: string[] = [];
  let backedUpAtMs: bigint | undefined;
  const { document, origin } = await checkBackup(backup, request => {
    backedUpAtMs ??= request.origin?.stateAtMs ?? request.origin?.beganAtMs;
    const isConcerned = request.vhost === '' || (request.vhost === vhost && request.queue === name);
    if (request.gap !== undefined && isConcerned) gaps.push(request.gap.text);
    for (const { position, block } of messagesOf(request)) hash.update(`${position} ${block.length} `).update(block);
  });
  checkHasQueue(backup, (document.queues ?? []) as readonly Named[], { vhost, name });
  const [again, allStates, dryRun] = [flags.has('again'), flags.has('all-states'), flags.has('dry-run')];
  const target = {
    vhost,
    queue: to,
    singleQueue: { digest: hash.digest(), again, allStates, dryRun, backedUpAtMs: backedUpAtMs ?? 0n },
  };
  const lives = new NewLives(flags.has('repeat-steps'));
  async function* requests() {
    // The first response shows that the queue exists.
    yield target;
    for await (const { kind, bytes } of backup.records()) {
      const messages = kind === 'messages' ? messagesOf(fromBinary(StoreMessagesRequestSchema, bytes)) : [];
      if (messages.length > 0) yield { ...target, messages: messages.map(piece => lives.begin(piece)) };
    }
  }
  return withAdmin(flags, async client => {
    let [stored, refused, skipped, leftOut] = [0, 0, 0, 0];
    await withProgress(async show => {
      for await (const response of client.converse('storeMessages', requests())) {
        if (response.leftOut === undefined && (dryRun || !allStates))
          throw new AdminError(
            'the node runs an earlier release, which would run finished jobs again; ask another node, or add --all-states',
          );
        leftOut += Number(response.leftOut ?? 0);
        stored += Number(response.messageCount);
        refused += Number(response.refused);
        skipped += Number(response.skipped);
        show(`restoring messages: ${countText(stored)} so far`);
      }
    }).catch(error => {
      if (!(error instanceof AdminError) || error.code !== status.NOT_FOUND) throw error;
      throw new WrongInput(`${error.message}: declare it first, or name another queue with --to`);
    });
    print(
      `${printable(`${countText(stored)} of ${backup.name} ${dryRun ? 'would be ' : ''}restored to queue '${to}'`)}\n`,
    );
    if (skipped > 0)
      print(`${countText(skipped)} skipped, which an earlier restore has stored; --again repeats them\n`);
    if (leftOut > 0)
      print(
        `${countText(leftOut)} left out, whose jobs still wait or run, were cancelled, or have ended since the backup; --all-states includes them\n`,
      );
    printLines([origin]);
    if (lives.mayLoseSteps && stored > 0 && !dryRun) complain(`${STEPS_WARNING}, with --again`);
    reportGaps(backup, gaps);
    if (refused === 0) return gaps.length === 0 ? EXIT_OK : EXIT_PARTLY;
    // The queue remembers a command with --again only by the messages that it has stored.
    const repetition = !flags.has('again') ? '' : stored === 0 ? ' with --again' : ' without --again';
    complain(
      `the queue has refused ${countText(refused)}, because it is full, or keeps newer messages with their ids; a repetition${repetition} stores only the missing ones`,
    );
    return EXIT_PARTLY;
  });
}

type Piece = StoreMessagesRequest['messages'][number];

/** Marks the Celery tasks among the messages as restarted. */
class NewLives {
  mayLoseSteps = false;
  readonly #life = randomUUID();
  readonly #repeatsSteps: boolean;
  #continues = false;

  constructor(repeatsSteps: boolean) {
    this.#repeatsSteps = repeatsSteps;
  }

  /** Must be called for all pieces in their order. Only the first piece of a message has properties. */
  begin(piece: Piece): Piece {
    const isFirst = !this.#continues;
    this.#continues = piece.continues;
    if (!isFirst || !isMessageBlock(piece.block, 0, piece.block.length)) return piece;
    const message = decodeMessageBlock(piece.block);
    const properties = restartedProperties(message.properties, this.#life, this.#repeatsSteps);
    if (properties === message.properties) return piece;
    this.mayLoseSteps ||= !this.#repeatsSteps && mayHaveSteps(properties, message.body);
    const out = new ByteWriter(piece.block.length + properties.length);
    writeMessageBlock(out, { ...message, properties, body: [message.body] });
    return { ...piece, block: out.finish() };
  }
}

interface Named {
  readonly vhost: string;
  readonly name: string;
}

function checkHasQueue(backup: OpenBackup, queues: readonly Named[], { vhost, name }: Named): void {
  const vhosts = queues.filter(queue => queue.name === name).map(queue => queue.vhost);
  if (vhosts.includes(vhost)) return;
  const advice = vhosts.length === 0 ? '' : `; it has one in '${vhosts.join("', '")}': add --vhost`;
  throw new WrongInput(printable(`${backup.name} has no queue '${name}' in vhost '${vhost}'${advice}`));
}
