/**
 * Whether this is an exchange for Celery's events, or for its remote control and the replies. Workers publish there whether or not a
 * program listens.
 */
export const isCeleryBroadcast = (exchange: string): boolean => exchange === 'celeryev' || exchange.endsWith('.pidbox');

/** Whether this is a queue of Celery's native delayed delivery. Workers with quorum queues declare these even if nothing can use them. */
export const isCeleryDelayQueue = (queue: string): boolean => /(^|[._-])celery_delayed_\d+$/.test(queue);
