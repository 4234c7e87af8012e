import type { FieldTable } from '../../message/field-table.ts';
import type { ArgumentValue } from './argument-values.ts';
import type { QueueType } from './queue-type.ts';

/**
 * The treatment of an argument. `effective`: it has its effect. `ignored`: it is stored; it describes what every queue does, or a choice
 * that does not exist here. `refused`: it would have no effect (540). `of-others`: only the other kind of queues has it (406).
 */
export type Outcome = 'effective' | 'ignored' | 'refused' | 'of-others';

/** An argument of a queue or consumer: its checks and its documentation. */
export interface Argument {
  readonly name: `x-${string}`;
  /** The description, as sentences. It appears in docs/reference/arguments.md, in the web UI, and at the options of `warren-client`. */
  readonly meaning: string;
  /** The section of the manual with details, as a path below `docs`. */
  readonly more?: string;
  readonly unit?: 'ms' | 'bytes';
  readonly value: ArgumentValue;
  /** The outcome for quorum and classic queues and their consumers. */
  readonly queues: Outcome | Scope;
  /** The outcome for streams and their readers. */
  readonly streams: Outcome;
  /** A misspelt name that clients send. It is accepted, but only docs/reference/arguments.md lists it. */
  readonly isMisspelt?: true;
  /**
   * What RabbitMQ 4.2 accepts without a check: any `value`, or `all`, which is any value, at any type of queue, and another one in a
   * redeclaration. If the value is invalid or the queue cannot have it, the argument is ignored.
   */
  readonly unchecked?: 'value' | 'all';
}

/**
 * What an argument with an effect concerns: single messages, the messages of a `group`, the `order` or the `pace` of all deliveries, the whole
 * `queue`, or what it has `shared` with others. Its value decides whether the queue can have partitions and move with messages, and whether
 * nodes may read ahead.
 */
export type Scope = 'message' | 'group' | 'order' | 'pace' | 'queue' | 'shared';

export const hasEffect = (outcome: Scope | Outcome): boolean => !['ignored', 'refused', 'of-others'].includes(outcome);

/** Whether RabbitMQ accepts the argument although Warren can do nothing with it. */
export function isUseless(argument: Argument, kind: 'queues' | 'streams', all: FieldTable): boolean {
  const { name, value, unchecked } = argument;
  if (unchecked === undefined) return false;
  if (argument[kind] === 'refused' || argument[kind] === 'of-others') return unchecked === 'all';
  return value.check(all.get(name)!, all) !== undefined;
}

/** Whether users see the argument: it has an effect, and the right name. */
export const isEffective = ({ queues, streams, isMisspelt }: QueueArgument): boolean =>
  !isMisspelt && (hasEffect(queues) || hasEffect(streams));

export interface QueueArgument extends Argument {
  /** The outcome for quorum and classic queues, or what the argument concerns there. */
  readonly queues: Scope | Exclude<Outcome, 'effective'>;
  /** A short name for the web UI and for errors of policies: `is not a valid LABEL`. */
  readonly label: string;
  /** The version of the cluster (`src/lib/versions.ts`) from which on queues accept it. Undefined: `earlier-arguments.ts` has it. */
  readonly since?: number;
  /** Types of queues for which a redeclaration must have the same value. Undefined: all types. */
  readonly comparedOn?: readonly QueueType[];
  /** The meaning in policies. Undefined: policies cannot contain it. */
  readonly policy?: PolicyRole;
  /** The option of `warren-client`, if it does not follow from name and unit. */
  readonly option?: string;
}

/**
 * Which value applies if both a policy and the queue's own argument have one, except in streams: the smaller limit, the argument, or, for
 * `overflow`, the policy in quorum queues and the argument in classic ones. `policy`: the policy, because the value may change.
 */
export type Precedence = 'smaller' | 'argument' | 'by-type' | 'policy';

export interface PolicyRole {
  /** Undefined: the key has no effect on queues. */
  readonly precedence?: Precedence;
  /** Whether operator policies can contain it. */
  readonly ofOperators?: true;
  /** The version of the cluster from which on policies can contain it, if it is not that of the argument. */
  readonly since?: number;
  /** The key in policies, if it is not the argument's name without `x-`. */
  readonly key?: string;
  /** The key in a plugin of RabbitMQ. Policies with it are stored unchanged, so that RabbitMQ accepts them again. */
  readonly alias?: string;
  /** The values that policies accept, if they differ from those of the argument. */
  readonly accepts?: (value: unknown) => boolean;
  /** Types of queues to which a policy with this key does not apply. Undefined: those that cannot have the argument. */
  readonly notOf?: readonly QueueType[];
  /** Whether 0 means no limit, so that every other value is smaller. */
  readonly isZeroUnlimited?: true;
}
