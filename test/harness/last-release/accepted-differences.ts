/** The differences from the last release that break no program: a pattern for the reported line, and the reason. Empty it after a release. */
export const ACCEPTED_DIFFERENCES: readonly (readonly [line: RegExp, reason: string])[] = [
  [
    /^POST \S+\/move .*"(newer_than|older_than)":.*: leaves /,
    'a move by time also takes the messages that may lie on either side of its bound; 0.8.0 skipped some that matched',
  ],
];
