/**
 * The role of a message in its job. A message without a stage submits its job.
 *
 * - `continues`: a retry, a dead letter, or a message that is redriven, moved or restored.
 * - `restarts`: an operator replays or edits the job.
 * - `holds`, `lifted`: like `continues`, after the outcome `cancelled`. The node has checked whether the cancellation is still in force.
 *
 * The order is on disk.
 */
export const STAGES = ['continues', 'restarts', 'holds', 'lifted'] as const;

export interface JobStage {
  readonly kind: (typeof STAGES)[number];
  /** The number of a retry that a worker has published; 0: the message is none. */
  readonly retry: number;
  /** The number of the cancellation that the node has checked. */
  readonly cancellation: number;
}

/** The stages of the messages that operators store again. Each counts as a first attempt. */
export const CONTINUED: JobStage = { kind: 'continues', retry: 0, cancellation: 0 };
export const RESTARTED: JobStage = { kind: 'restarts', retry: 0, cancellation: 0 };
