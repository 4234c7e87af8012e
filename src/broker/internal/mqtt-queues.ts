/** The beginning of the name of a queue with the wills of one node's clients. */
export const WILLS_PREFIX = 'mqtt-wills-';
/** The beginning of a stream's name, followed by the topic of its retained message. */
export const RETAINED_PREFIX = 'mqtt-retained-';
/** The beginning of a stream's name for a topic that is too long or has a line break. The message itself has the topic. */
export const LONG_RETAINED_PREFIX = 'mqtt-long-retained-';
