import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { list, text } from '../../lib/layout.ts';

/**
 * The purpose of a relayed frame. `open` requests a link, `opened` accepts it; both contain the sender's identity. `ready` tells that the
 * requesting side has the link, `frame` is a frame on it, `taken` tells how many bytes of a lane have arrived, and `end` closes the link.
 * Numbers must never change, because releases use them among each other.
 */
export const RelayStep = { frame: 0, open: 1, opened: 2, ready: 3, taken: 4, end: 5 } as const;
export type RelayStep = (typeof RelayStep)[keyof typeof RelayStep];

export interface RelayHead {
  readonly to: string;
  readonly from: string;
  /** A random number that identifies the link. */
  readonly link: number;
  readonly step: number;
  /** The kind of a frame; for `taken`, the lane. */
  readonly kind: number;
  /** The payload bytes of the lane before this frame; for `taken`, those that have arrived. Shows whether a frame was lost. */
  readonly position: number;
}

export function writeRelayHead(out: ByteWriter, head: RelayHead): void {
  out.string(head.to);
  out.string(head.from);
  out.u32(head.link);
  out.u8(head.step);
  out.u8(head.kind);
  out.u48(head.position);
}

export function readRelayHead(reader: ByteReader): RelayHead {
  return {
    to: reader.string(),
    from: reader.string(),
    link: reader.u32(),
    step: reader.u8(),
    kind: reader.u8(),
    position: reader.u48(),
  };
}

/** The payload of `hears` frames: the names of nodes. */
export const heardNames = list('u16', text());
