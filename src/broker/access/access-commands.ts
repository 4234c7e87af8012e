import { flag, optional, text, type ValueOf, Variants } from '../../lib/layout.ts';
import { Pattern } from '../policies/pattern.ts';
import type { BrokerError } from '../port/broker-error.ts';
import { checkName, checkNameLength } from '../port/names.ts';
import { HASHINGS, password, permissions, tags, topicPermissions, userLimits, vhostLimits } from './access-records.ts';

/** Limits for a user or virtual host. */
const TAGS_MAX = 32;
const TEXT_LENGTH_MAX = 1_000;
/** Base64 of four bytes and a SHA-512 digest has 92 characters. */
const HASH_LENGTH_MAX = 200;
const LIMIT_MAX = 2 ** 32 - 2;

const user = text();
const vhost = text();

/** Stored and sent, so numbers and orders must never change. */
export const ACCESS_COMMANDS = new Variants({
  /** Creates the virtual host, or changes its description and tags. */
  'put-vhost': [1, { vhost, description: text(), tags }],
  /** No client can open the virtual host from now on. Its contents are deleted step by step, and then the virtual host itself. */
  'delete-vhost': [2, { vhost }],
  /** One step of the deletion: a bounded number of volatile queues and exchanges, or the virtual host when nothing is left. */
  'continue-vhost-removal': [3, { vhost }],
  'put-user': [
    4,
    {
      user,
      /** Whether an existing user is an error. */
      mustBeNew: flag,
      /** Undefined keeps the password; `none` removes it. */
      password,
      /** Undefined keeps the tags. */
      tags: optional(tags),
    },
  ],
  'delete-user': [5, { user }],
  'set-permissions': [6, permissions],
  'clear-permissions': [7, { user, vhost }],
  'set-topic-permissions': [8, topicPermissions],
  /** Without `exchange`: the topic permissions for all exchanges. */
  'clear-topic-permissions': [9, { user, vhost, exchange: optional(text()) }],
  /** Sets all limits; a missing one is removed. */
  'set-vhost-limits': [10, { vhost, limits: vhostLimits }],
  'set-user-limits': [11, { user, limits: userLimits }],
});
export type AccessCommand = ValueOf<typeof ACCESS_COMMANDS>;
export type AccessCommandOf<Kind extends AccessCommand['kind']> = Extract<AccessCommand, { readonly kind: Kind }>;

const invalid = (text: string): BrokerError => ({ code: 'invalid', text });

/** Returns what is invalid in the command. Must be called before the command is encoded. */
export function checkAccessCommand(command: AccessCommand): BrokerError | undefined {
  const names =
    ('user' in command ? checkName('user name', command.user) : undefined) ??
    ('vhost' in command ? checkName('vhost name', command.vhost) : undefined);
  return names ?? checkFields(command);
}

function checkFields(command: AccessCommand): BrokerError | undefined {
  switch (command.kind) {
    case 'put-vhost':
      return checkText('description', command.description) ?? checkTags(command.tags);
    case 'put-user':
      return checkPassword(command.password) ?? checkTags(command.tags ?? []);
    case 'set-permissions':
      return (
        checkPattern('configure', command.configure) ??
        checkPattern('write', command.write) ??
        checkPattern('read', command.read)
      );
    case 'set-topic-permissions':
      return (
        checkNameLength('exchange name', command.exchange) ??
        checkPattern('write', command.write) ??
        checkPattern('read', command.read)
      );
    case 'clear-topic-permissions':
      return command.exchange === undefined ? undefined : checkNameLength('exchange name', command.exchange);
    case 'set-vhost-limits':
      return (
        checkLimit('max-connections', command.limits.connectionsMax) ??
        checkLimit('max-queues', command.limits.queuesMax)
      );
    case 'set-user-limits':
      return (
        checkLimit('max-connections', command.limits.connectionsMax) ??
        checkLimit('max-channels', command.limits.channelsMax)
      );
    default:
      return undefined;
  }
}

function checkPattern(what: string, text: string): BrokerError | undefined {
  const pattern = Pattern.parse(text);
  if (pattern.ok) return undefined;
  const fault = `${what} pattern '${text.slice(0, 100)}' is invalid: ${pattern.error}`;
  return { code: 'invalid', text: fault, isRightElsewhere: true };
}

function checkPassword(password: AccessCommandOf<'put-user'>['password']): BrokerError | undefined {
  if (password === undefined || password === 'none') return undefined;
  if (!HASHINGS.includes(password.hashing)) return invalid(`unknown hashing algorithm '${password.hashing}'`);
  const isHash = password.hash.length <= HASH_LENGTH_MAX && /^[A-Za-z0-9+/]{8,}={0,2}$/.test(password.hash);
  return isHash ? undefined : invalid('the password hash is not base64 of a salt and a digest');
}

function checkTags(tags: readonly string[]): BrokerError | undefined {
  if (tags.length > TAGS_MAX) return invalid(`${tags.length} tags; at most ${TAGS_MAX}`);
  for (const tag of tags) {
    const error = checkNameLength('tag', tag);
    if (error !== undefined) return error;
  }
  return undefined;
}

function checkText(what: string, text: string): BrokerError | undefined {
  if (text.length <= TEXT_LENGTH_MAX) return undefined;
  return invalid(`${what} of ${text.length} characters; at most ${TEXT_LENGTH_MAX}`);
}

function checkLimit(what: string, limit: number | undefined): BrokerError | undefined {
  if (limit === undefined || (Number.isInteger(limit) && limit >= 0 && limit <= LIMIT_MAX)) return undefined;
  return invalid(`${what} is ${limit}; it must be a whole number from 0 to ${LIMIT_MAX}`);
}
