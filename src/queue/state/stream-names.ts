import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import { map, number, text } from '../../lib/layout.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { publishingId } from '../commands/publishing-id.ts';
import { PageKind, StatePage } from '../pages/checkpoint-pages.ts';

const OFFSETS = map('u16', text(), number('f64'));
const SEQUENCES = map('u16', number('u48'), publishingId(1n));

/** What a stream remembers about its readers and publishers. One page of the checkpoint, which ends with the stream. */
export class StreamNames extends StatePage {
  readonly queue: QueueId;
  /** The stored offsets of readers. */
  offsets = new Map<string, number>();
  /** The highest publishing id of each named publisher. The publisher that was silent longest comes first. */
  sequences = new Map<number, bigint>();
  /** The shard time at which the stream last stored a message of `restore --queue`; 0: it never has. */
  restoredMs = 0;

  constructor(queue: QueueId) {
    super();
    this.queue = queue;
  }

  get pageKey(): PageKey {
    return { space: this.queue, kind: PageKind.streamNames, number: 0 };
  }

  encode(out: ByteWriter): void {
    out.u48(this.queue);
    OFFSETS.write(out, this.offsets);
    SEQUENCES.write(out, this.sequences);
    if (this.restoredMs > 0) out.u48(this.restoredMs);
  }

  static decode(from: ByteReader): StreamNames {
    const names = new StreamNames(queueId(from.u48()));
    names.offsets = new Map(OFFSETS.read(from));
    names.sequences = new Map(SEQUENCES.read(from));
    if (from.remaining > 0) names.restoredMs = from.u48();
    return names;
  }
}
