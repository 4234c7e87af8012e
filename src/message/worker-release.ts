import { NEWEST_VERSION, VERSIONS } from '../lib/versions.ts';
import { shortened } from './text.ts';

/**
 * The release of a worker, such as 1.43. It stands at the end of the worker's name, after an @, so shards know it of every consumer. Jobs can
 * need a release, which then is a number with parts.
 */

/** The numbers of a release, the most important first. Missing ones are 0. */
export type ReleaseNumber = readonly number[];

/** The release of consumers that get every job, such as shovels. */
export const EVERY_RELEASE = '*';

/** The release of bridges and links, which get no job that needs a release. */
export const FIRST_RELEASE = 'v0';

/** The maximum length of a release. */
export const RELEASE_BYTES_MAX = 64;

/** Before all releases. */
export const NO_RELEASE: ReleaseNumber = [-1];
const EVERY: ReleaseNumber = [Number.MAX_VALUE];

const NUMBER = /^v?(\d{1,15}(?:\.\d{1,15})*)$/;
/** A number with several parts, or with a `v`, can have a suffix: `1.43.0-rc1`. */
const SUFFIXED = /^(?=v|\d+\.)v?(\d{1,15}(?:\.\d{1,15})*)[-+a-z][\w.+-]*$/i;
/** The names of machines that look like releases: private addresses, and the ids of containers that happen to have no letter. */
const HOST = /^((10|1\d\d|2[0-4]\d)(\.\d{1,3}){2}\.[1-9]\d{0,2}(?![\d.])|\d{12}$)/;
/** Before version 71, single numbers and four parts needed a `v`. */
const NAMED_BEFORE = /^(v|\d+\.)/;
const ADDRESS_BEFORE = /^\d{1,3}(\.\d{1,3}){3}$/;

/** Whether a job can need this release. */
export const isReleaseNumber = (release: string): boolean =>
  release.length <= RELEASE_BYTES_MAX && NUMBER.test(release);

/** Whether a worker can have this release. */
export const isRelease = (release: string): boolean =>
  release === EVERY_RELEASE ||
  isReleaseNumber(release) ||
  (release.length <= RELEASE_BYTES_MAX && SUFFIXED.test(release));

/** An empty text is the need of a job that needs no release. A suffix has no effect: 1.43-rc1 can do the jobs of 1.43. */
export function numberOf(release: string): ReleaseNumber {
  if (release === EVERY_RELEASE) return EVERY;
  const [, numbers] = NUMBER.exec(release) ?? SUFFIXED.exec(release) ?? [];
  return numbers?.split('.').map(Number) ?? NO_RELEASE;
}

/** Compares part by part, so 1.9 is before 1.10. */
export function isAtLeast(release: ReleaseNumber, needed: ReleaseNumber): boolean {
  for (let i = 0; i < Math.max(release.length, needed.length); i++) {
    const difference = (release[i] ?? 0) - (needed[i] ?? 0);
    if (difference !== 0) return difference > 0;
  }
  return true;
}

/** The release in the name of a worker; empty if there is none. `worker@10.0.0.5` contains an address. */
export function releaseIn(worker: string, version = NEWEST_VERSION): string {
  const at = worker.lastIndexOf('@');
  const release = at === -1 ? '' : worker.slice(at + 1);
  const isPlain = NUMBER.test(release) && NAMED_BEFORE.test(release) && !ADDRESS_BEFORE.test(release);
  if (isPlain || release === EVERY_RELEASE) return release;
  return version >= VERSIONS.v71 && isRelease(release) && !HOST.test(release) ? release : '';
}

/** The release of a consumer by the name of its worker. Consumers without a name, such as tasks of the cluster, get every job. */
export const releaseOf = (worker = '', version = NEWEST_VERSION): ReleaseNumber =>
  worker === '' ? EVERY : numberOf(releaseIn(worker, version));

/** The name of a worker with its release. A `v` distinguishes a release from an address, also for shards of earlier versions. */
export function withRelease(worker: string, release: string, bytesMax: number): string {
  const version = isReleaseNumber(release) ? VERSIONS.first : NEWEST_VERSION;
  if (releaseIn(worker, version) === release) return worker;
  const end = releaseIn(`@${release}`, version) === '' ? `@v${release}` : `@${release}`;
  return shortened(worker, bytesMax - end.length) + end;
}
