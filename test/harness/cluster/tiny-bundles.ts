import type { BundleSizes } from '../../../src/queue/commands/limits.ts';

/** Sizes with which a few messages make many bundles. */
export const TINY_BUNDLES: BundleSizes = { messagesMin: 8, referencesMax: 6, bytesMax: 800, copiedBytesMax: 500 };
