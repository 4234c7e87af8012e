/** The kinds of commands that are not read into objects, but in place. `COMMANDS` has the other kinds. */
export const InPlaceKind = { enqueue: 2, piece: 3, settle: 7 } as const;

/**
 * How a delivery ends. `settle`: acknowledged. `return`: back to its place in the queue. `discard`: rejected. `unseen`: back, as if it had
 * not been delivered. `moved`: an operator has moved it to another queue. `failed`: back after a failed attempt. `postponed`: back after a
 * failed attempt, with the consumer's delay. `lost`: back because its consumer is gone; no command contains it. `released`: back without a
 * failure, with the consumer's delay if there is one. `spared`: back without a failure or delay, as its consumer had not begun with it.
 * `ended`: back because its consumer has shut down gracefully, which the message may have caused. `taken`: like `settle`,
 * but the consumer does not acknowledge its messages. `neutral`: like `settle`, but neither a success nor a failure.
 */
export const Settlement = {
  settle: 0,
  return: 1,
  discard: 2,
  unseen: 3,
  moved: 4,
  failed: 5,
  postponed: 6,
  lost: 7,
  released: 8,
  spared: 9,
  ended: 10,
  taken: 11,
  neutral: 12,
} as const;
export type Settlement = (typeof Settlement)[keyof typeof Settlement];

/** Whether a message that is settled in this way leaves its queue, and is not given up. */
export const isDone = (how: Settlement): boolean =>
  how === Settlement.settle || how === Settlement.taken || how === Settlement.moved || how === Settlement.neutral;

/** How a dead letter ended: delivered to all of its targets, dropped as the settings of its queue allow, or stopped in a cycle. */
export const DeadLetterEnd = { delivered: 0, dropped: 1, cycle: 2 } as const;
export type DeadLetterEnd = (typeof DeadLetterEnd)[keyof typeof DeadLetterEnd];
