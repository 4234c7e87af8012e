import { dateTime } from '../../lib/format.ts';

export const downSinceText = (sinceMs: number | undefined): string =>
  `since ${sinceMs === undefined ? 'before the other nodes started' : dateTime(sinceMs)}`;
