import type { NameInVhost, Table } from './common.ts';

export type Policy = NameInVhost & {
  readonly pattern: string;
  readonly 'apply-to': string;
  readonly priority: number;
  readonly definition: Table;
};

/** Global parameters have neither `vhost` nor `component`. */
export type Parameter = {
  readonly vhost?: string;
  readonly component?: string;
  readonly name: string;
  readonly value: unknown;
};

export type GivenValue = { readonly value: unknown; readonly source: string; readonly policy: string | null };

export type Setting = GivenValue & {
  readonly setting: string;
  /** Why the setting has no effect on this queue. */
  readonly no_effect: string | null;
  /** Other values for the setting that do not apply. */
  readonly overrides?: readonly GivenValue[];
};

export type QueueArgument = {
  readonly name: string;
  /** The name in policies. */
  readonly policy_key: string | null;
  readonly label: string;
  /** Sentences with names between backquotes. */
  readonly meaning: string;
  readonly form: 'number' | 'text' | 'boolean';
  readonly unit: 'ms' | 'bytes' | null;
  readonly choices: readonly string[] | null;
  readonly queues: boolean;
  readonly streams: boolean;
  /** Whether operator policies may set it. */
  readonly operator_policies: boolean;
};

export type DeclaredJobQueue = {
  /** The names of the queues that did not exist. */
  readonly created: readonly string[];
  readonly changes: readonly { readonly setting: string; readonly from?: unknown; readonly to?: unknown }[];
  /** The settings of an earlier call, if this one has given none. */
  readonly kept_settings?: Table;
  readonly effective_arguments: Table;
  readonly warnings: readonly string[];
};

export type Loss = {
  readonly kind:
    | 'deleted'
    | 'deleted-after-use'
    | 'dropped'
    | 'waiting-letters'
    | 'dead-lettered'
    | 'too-old'
    | 'history'
    | 'job-states'
    | 'ids'
    | 'no-dead-letters'
    | 'message-ttl'
    | 'delivery-limit'
    | 'refuses';
  readonly messages: number;
  readonly ms?: number;
  /** The target of the dead letters. */
  readonly to?: string;
};

export type TotalLoss = Omit<Loss, 'to'> & { readonly queues: number };

/** The effects of a change of a policy. */
export type Preview = {
  /** The number of queues to which the policy would apply. */
  readonly queues: number;
  readonly exchanges: number;
  readonly outranked: number;
  readonly changed: number;
  readonly surplus: number;
  readonly losses: readonly TotalLoss[];
  /** Sentences about settings that would be lost or have no effect. */
  readonly remarks?: readonly string[];
  readonly first: readonly {
    readonly queue: string;
    readonly policy_before: string | null;
    readonly surplus: number;
    readonly losses: readonly Loss[];
    readonly changes: readonly { readonly name: string; readonly before: unknown; readonly after: unknown }[];
  }[];
};

type LimitUse = { readonly running: number; readonly workers: number };

export type SharedLimit = NameInVhost &
  LimitUse & {
    readonly per_second: number | null;
    readonly at_once: number | null;
    readonly queues: readonly (LimitUse & { readonly queue: string; readonly waiting: boolean })[];
  };

/**
 * The result of an entry. `updated`: it existed, and now has the properties in the document. `differs`: it exists with other properties,
 * which cannot be changed. `dangling`: it refers to a missing object.
 */
export type ImportOutcome =
  | 'created'
  | 'updated'
  | 'existed'
  | 'differs'
  | 'unsupported'
  | 'ignored'
  | 'dangling'
  | 'failed';

export type ImportResult = {
  /** For example `queue 'q' in vhost '/'`. */
  readonly item: string;
  readonly outcome: ImportOutcome;
  /** The reason of the outcome. For users and permissions, the changes. */
  readonly detail: string;
};

export type ImportAnswer = {
  readonly counts: Readonly<Record<string, number>>;
  readonly results: readonly ImportResult[];
  readonly warnings: readonly string[];
};
