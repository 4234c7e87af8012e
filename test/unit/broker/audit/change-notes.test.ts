import { expect, it } from 'vitest';
import { NO_USER_LIMITS, type UserRecord } from '../../../../src/broker/access/access-records.ts';
import type { StateChange } from '../../../../src/broker/access/state-change.ts';
import { auditChanges } from '../../../../src/broker/audit/change-notes.ts';
import type { AuditEntry } from '../../../../src/broker/audit/events.ts';

function noted(change: StateChange): AuditEntry[] {
  const entries: AuditEntry[] = [];
  auditChanges({ did: entry => entries.push(entry) })!([change]);
  return entries;
}

const user = (hash: string | undefined, tags: readonly string[] = []): UserRecord => ({
  kind: 'user',
  user: 'bob',
  password: hash === undefined ? undefined : { hashing: 'rabbit_password_hashing_sha256', hash },
  tags,
  limits: NO_USER_LIMITS,
});

it('tells that a password changed, and never its hash', () => {
  const [changed] = noted({ kind: 'access-changed', before: user('hash-a'), after: user('hash-b') });
  expect(changed).toMatchObject({ event: 'user.changed', before: { password: 'set' }, after: { password: 'changed' } });
  const [removed] = noted({ kind: 'access-changed', before: user('hash-a'), after: user(undefined) });
  expect(removed).toMatchObject({ event: 'user.changed', after: { password: 'none' } });
  const [tagged] = noted({ kind: 'access-changed', before: user('hash-a'), after: user('hash-a', ['management']) });
  expect(tagged).toMatchObject({ before: { tags: [] }, after: { password: 'set', tags: ['management'] } });
  expect(JSON.stringify([changed, removed, tagged])).not.toMatch(/hash/);
});

it('has the definition of a policy, and only the names of the fields of what may hold a password', () => {
  const parameter = (component: string, value: object) => ({
    vhost: '/',
    component,
    name: 'p',
    value: JSON.stringify(value),
  });
  const change = (component: string, value: object): AuditEntry =>
    noted({ kind: 'parameter-changed', before: parameter(component, value), after: undefined })[0]!;
  expect(change('policy', { pattern: 'a' })).toMatchObject({ event: 'parameter.deleted', before: { pattern: 'a' } });
  expect(change('shovel', { 'src-uri': 'amqp://a:secret@b' }).before).toEqual({ fields: ['src-uri'] });
});
