/** The state of a task, as reported by the node that works on it. */
export interface TaskRow {
  readonly vhost: string;
  readonly id: string;
  readonly state: 'starting' | 'running' | 'blocked';
  /** Why the task makes no progress. */
  readonly reason: string | undefined;
  /** Undefined if it is not known yet. */
  readonly done: number | undefined;
  /** The number of responses that the task has got on this node, such as the pages of a search. */
  readonly steps: number;
  readonly remarks: readonly string[];
}
