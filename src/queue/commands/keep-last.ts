import { hasJobIds, type QueueConfig } from './queue-config.ts';

/** Whether a job can replace or follow the one with its key. In a message group, it could neither take that job's place nor wait for it. */
export const takesKeepLast = (config: QueueConfig): boolean => hasJobIds(config) && config.groupHeader === undefined;
