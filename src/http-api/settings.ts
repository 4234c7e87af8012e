import type { NameInVhost, Table } from './common.ts';

export type Policy = NameInVhost & {
  readonly pattern: string;
  readonly 'apply-to': string;
  readonly priority: number;
  readonly definition: Table;
};

/** A runtime parameter. A global parameter has neither `vhost` nor `component`. */
export type Parameter = {
  readonly vhost?: string;
  readonly component?: string;
  readonly name: string;
  readonly value: unknown;
  /** True for a shovel, schedule or upstream that is paused. With this field, `PUT` sets it without starting it. */
  readonly paused?: boolean;
};

export type GivenValue = { readonly value: unknown; readonly source: string; readonly policy: string | null };

export type Setting = GivenValue & {
  readonly setting: string;
  /** Why the setting has no effect on this queue. Null if it has one. */
  readonly no_effect: string | null;
  /** The values from other arguments or policies that this value overrides. */
  readonly overrides?: readonly GivenValue[];
};

export type QueueArgument = {
  readonly name: string;
  /** The key that sets this argument in a policy. Null if policies cannot set it. */
  readonly policy_key: string | null;
  readonly label: string;
  /** A description of the argument for people, with names in backquotes. */
  readonly meaning: string;
  readonly form: 'number' | 'text' | 'boolean';
  readonly unit: 'ms' | 'bytes' | null;
  readonly choices: readonly string[] | null;
  readonly queues: boolean;
  readonly streams: boolean;
  /** Whether operator policies may set the argument. */
  readonly operator_policies: boolean;
};

export type DeclaredJobQueue = {
  /** The names of the queues that this request has created. */
  readonly created: readonly string[];
  readonly changes: readonly { readonly setting: string; readonly from?: unknown; readonly to?: unknown }[];
  /** The settings that the queue keeps from an earlier declaration. Present only if this request had none. */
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
  /** Where the messages would be dead-lettered to. */
  readonly to?: string;
};

export type TotalLoss = Omit<Loss, 'to'> & { readonly queues: number };

/** The effects that setting or removing a policy would have. */
export type Preview = {
  /** The number of queues to which the policy would apply. */
  readonly queues: number;
  readonly exchanges: number;
  readonly outranked: number;
  readonly changed: number;
  readonly surplus: number;
  readonly losses: readonly TotalLoss[];
  /** Warnings for people about settings that would be lost or have no effect. */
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
 * The effect of an import on an object. `updated`: it existed, and now has the properties in the document. `differs`: it exists with
 * other properties, which cannot be changed. `dangling`: it refers to an object that does not exist.
 */
export type ImportOutcome =
  'created' | 'updated' | 'existed' | 'differs' | 'unsupported' | 'ignored' | 'dangling' | 'failed';

export type ImportResult = {
  /** A description of the imported object, such as `queue 'q' in vhost '/'`. */
  readonly item: string;
  readonly outcome: ImportOutcome;
  /** An explanation of the outcome for people. For users and permissions, it lists the changes. */
  readonly detail: string;
};

export type ImportAnswer = {
  readonly counts: Readonly<Record<string, number>>;
  readonly results: readonly ImportResult[];
  readonly warnings: readonly string[];
};
