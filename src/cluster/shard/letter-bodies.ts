import type { QueueId } from '../../lib/ids.ts';
import { withNotes } from '../../message/note-headers.ts';
import { noteBlocks, piecesOf } from '../../queue/pages/notes.ts';
import { LARGE } from '../../queue/pages/reference-chunks.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';
import type { LetterBox } from '../../queue/state/dead-letters.ts';
import type { Letter } from '../../queue/state/letter.ts';
import type { BodyPiece } from '../../raft/bodies.ts';
import type { BodyReader } from './body-reader.ts';

/** The maximum number of delayed messages whose bodies are read together. Each is stored in another place. */
const TOGETHER_MAX = 500;
const TOGETHER_BYTES_MAX = 4 * 1024 * 1024;
/** The number of letters whose copies are kept until they are sent: the next new one, and the next one that is tried again. */
const COPIED_MAX = 2;

export interface LetterBodiesDependencies {
  readonly machine: ShardMachine;
  readonly bodies: BodyReader;
  /** Whether this node still sends the letters. */
  readonly isCurrent: () => boolean;
  /** Called when bodies were read. */
  readonly read: () => void;
}

/** Loads the bodies of one queue's letters, with one read at a time. */
export class LetterBodies {
  readonly #deps: LetterBodiesDependencies;
  readonly #queue: QueueId;
  readonly #delays: boolean;
  /** Bodies that were read ahead, by the letter's number. */
  readonly #ahead = new Map<number, Uint8Array>();
  /** The pieces of letters that were read, oldest first. The cache of the shard may be smaller than one letter. */
  readonly #copied = new Map<number, readonly Uint8Array[]>();
  #isReading = false;

  constructor(box: LetterBox, deps: LetterBodiesDependencies) {
    this.#queue = box.queue;
    this.#delays = box.config.delays === true;
    this.#deps = deps;
  }

  get isReading(): boolean {
    return this.#isReading;
  }

  /** Returns the message block with its notes, and further pieces of a large body. Undefined while it is being read. */
  find(letter: Letter): readonly Uint8Array[] | undefined {
    const ahead = this.#ahead.get(letter.number);
    if (ahead !== undefined) return [ahead];
    const pieces = this.#piecesOf(letter);
    const blocks = this.#copied.get(letter.number) ?? this.#inMemory(pieces);
    if (blocks === undefined) {
      this.#isReading = true;
      if (this.#delays && letter.shares !== LARGE) this.#readTogether(letter);
      else void this.#read(letter.number, pieces);
      return undefined;
    }
    if (letter.notes === undefined) return blocks;
    const noted = blocks.length - piecesOf(letter.notes).length;
    return [withNotes(blocks[0]!, noteBlocks(letter.notes, blocks.slice(noted))), ...blocks.slice(1, noted)];
  }

  /** Called when the letter with this number was sent. */
  sent(number: number): void {
    this.#ahead.delete(number);
    this.#copied.delete(number);
  }

  /** The pieces of the body, and then those of the notes. */
  #piecesOf(letter: Letter): readonly BodyPiece[] {
    const body = this.#deps.machine.bodyOf(letter);
    return [...(body.pieces ?? [body]), ...(letter.notes === undefined ? [] : piecesOf(letter.notes))];
  }

  #inMemory(pieces: readonly BodyPiece[]): readonly Uint8Array[] | undefined {
    const blocks: Uint8Array[] = [];
    for (const { entry, position, length } of pieces) {
      const block = this.#deps.bodies.find(entry, position, length);
      if (block === undefined) return undefined;
      // Copied, because a view is valid only until the next call.
      blocks.push(pieces.length === 1 ? block : block.slice());
    }
    return blocks;
  }

  async #read(number: number, pieces: readonly BodyPiece[]): Promise<void> {
    const { machine, bodies, isCurrent, read } = this.#deps;
    const blocks = await bodies.read(pieces);
    this.#isReading = false;
    if (!isCurrent()) return;
    if (blocks.every(block => block !== undefined)) this.#copied.set(number, blocks);
    else if (machine.letterBox(this.#queue)?.get(number) !== undefined) {
      bodies.lost(pieces[blocks.indexOf(undefined)]!);
      return;
    }
    if (this.#copied.size > COPIED_MAX) this.#copied.delete(this.#copied.keys().next().value!);
    read();
  }

  /** Reads the body of a letter and of the letters after it: delayed messages are scattered over the journal. */
  #readTogether(first: Letter): void {
    const { machine, bodies, isCurrent, read } = this.#deps;
    const letters: Letter[] = [];
    const pieces = this.#piecesOf(first);
    const box = machine.letterBox(this.#queue)!;
    let bytes = 0;
    for (
      let letter: Letter | undefined = first;
      letter !== undefined && letters.length < TOGETHER_MAX;
      letter = box.from(letter.number + 1)
    ) {
      if (letter.shares === LARGE) continue;
      if (letters.length > 0 && bodies.find(letter.entry, letter.position, letter.length) !== undefined) continue;
      bytes += letter.length;
      if (letters.length > 0 && bytes > TOGETHER_BYTES_MAX) break;
      letters.push(letter);
    }
    bodies.loadEach(letters, messages => {
      this.#ahead.clear();
      for (let i = 0; i < letters.length; i++) {
        if (messages[i] !== undefined) this.#ahead.set(letters[i]!.number, messages[i]!);
      }
      if (messages[0] === undefined) {
        void this.#read(first.number, pieces);
        return;
      }
      this.#isReading = false;
      if (isCurrent()) read();
    });
  }
}
