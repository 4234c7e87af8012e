import { VERSIONS } from '../../lib/versions.ts';

/** A client has done something that release 1.1.0 treated differently. */
export interface SeenBreak {
  readonly kind: 'remote-login' | 'strict-request' | 'keyed-job';
  /** The user, or the queue in `vhost`. */
  readonly name: string;
  readonly vhost?: string;
  /** Why the last such request was refused. */
  readonly reason?: string;
}

export interface CountedBreak extends SeenBreak {
  readonly count: number;
}

/** Further users and queues of one kind are not recorded. */
export const SEEN_MAX = 100;

export const keyOfBreak = ({ kind, vhost, name }: SeenBreak): string => JSON.stringify([kind, vhost, name]);

/** The breaks that the clients of this node have met since its start, for `warren status` until the upgrade is finished. */
export class SeenBreaks {
  readonly #version: () => number;
  readonly #byKind = new Map<SeenBreak['kind'], Map<string, CountedBreak>>();

  /** `version` returns the version of the cluster. */
  constructor(version: () => number) {
    this.#version = version;
  }

  note(seen: SeenBreak): void {
    if (this.#isFinished) return;
    const ofKind = this.#byKind.getOrInsertComputed(seen.kind, () => new Map());
    const key = keyOfBreak(seen);
    const count = ofKind.get(key)?.count ?? 0;
    if (count > 0 || ofKind.size < SEEN_MAX) ofKind.set(key, { ...seen, count: count + 1 });
  }

  list(): CountedBreak[] {
    return this.#isFinished ? [] : [...this.#byKind.values()].flatMap(ofKind => [...ofKind.values()]);
  }

  get #isFinished(): boolean {
    return this.#version() >= VERSIONS.v2_0_0;
  }
}
