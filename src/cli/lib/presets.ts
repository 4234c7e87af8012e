const NONE = { configure: '', write: '', read: '' };
/** Names of Celery's queues and exchanges: the default queue, events, remote control, delays, and results, which are UUIDs. */
const CELERY = '(^|\\.)celery|^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$';

/** Tags and permissions for new users. The web UI has the same presets in `web/src/pages/user/presets.ts`. */
export const PRESETS = {
  look: { tags: ['viewer'], patterns: NONE },
  consume: { tags: [], patterns: { ...NONE, read: '.*' } },
  publish: { tags: [], patterns: { ...NONE, write: '.*' } },
  celery: { tags: [], patterns: { configure: CELERY, write: `${CELERY}|^amq\\.default$`, read: '.*' } },
  all: { tags: [], patterns: { configure: '.*', write: '.*', read: '.*' } },
} as const;
export type Preset = (typeof PRESETS)[keyof typeof PRESETS];
