/** Bounds of the shard machine that clients know, too. Changing one needs a new version (`lib/versions.ts`). */

/** The maximum size of the notes of a message: its progress and its annotations, which are headers of its next delivery. */
export const NOTES_BYTES_MAX = 4 * 1024;
/** The maximum number of messages of a shard that have notes. Beyond it, further notes are refused. */
export const NOTES_MAX = 250_000;

/** A shard's refusal does not tell which of these is the cause. */
export const PROGRESS_REFUSAL = `the message is no longer here, or too many messages have progress; at most ${NOTES_MAX} in a shard`;
