/** The version of this release. A test compares it with package.json. */
export const VERSION = '2.0.0';
