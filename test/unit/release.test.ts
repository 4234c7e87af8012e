import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { findCommand } from '../../src/cli/command-table.ts';
import type { Command } from '../../src/cli/lib/command.ts';
import type { AnswerSchemas } from '../../src/protocols/http/open-api.ts';
import { type Surface, surface } from '../harness/clients/api-surface.ts';
import { brokenAnswers, httpContract } from '../harness/clients/http-contract.ts';

const root = join(import.meta.dirname, '../..');
const release = join(root, 'test/fixtures/release');

/** Columns that tables of the release have without `--columns`. */
const TABLES: Readonly<Record<string, string>> = {
  'connections list':
    'id, node, user, vhost, peerAddress, protocol, clientName, product, version, state, channels, since',
  'channels list': 'connection, number, node, user, vhost, consumers, unacked, unconfirmed, prefetch, globalPrefetch',
  'consumers list':
    'vhost, queue, tag, connection, channel, ackRequired, prefetch, unacked, heldSeconds, exclusive, active, arguments',
  'queues list': 'vhost, name, type, durable, arguments, home, leader, ready, unacked, consumers',
  'queues groups': 'group, messages, first',
  'queues settings': 'setting, value, source, policy',
  'exchanges list': 'vhost, name, type, durable, autoDelete, internal, arguments',
  'bindings list': 'vhost, source, destinationType, destination, routingKey, arguments',
  'messages peek': 'position, ready, deliveries, exchange, routingKey, headers, bytes, body',
  'messages find': 'position, ready, deliveries, exchange, routingKey, headers, bytes, body',
  'messages history': 'offset, time, exchange, routingKey, headers, bytes, body',
  'tasks list': 'id, kind, queue, to, state, done, total, node, started, reason',
  'delays list': 'id, due, routingKey, messageId, bytes',
  'users list': 'name, tags, hasPassword, maxConnections, maxChannels',
  'vhosts list': 'name, description, tags, maxConnections, maxQueues, state',
  'permissions list': 'user, vhost, configure, write, read',
  'topic-permissions list': 'user, vhost, exchange, write, read',
  'limits list': 'of, name, maxConnections, maxChannels, maxQueues',
  'policies list': 'vhost, name, pattern, applyTo, priority, definition',
  'operator-policies list': 'vhost, name, pattern, applyTo, priority, definition',
  'parameters list': 'vhost, component, name, value',
  'global-parameters list': 'name, value',
  'shovels list': 'vhost, name, state, node, source, destination, forwarded, pending, reason',
};

/** Returns promises that are missing or have another meaning; further offers are allowed. */
function broken(promised: Surface[string], offered: Surface[string] | undefined, path = ''): string[] {
  if (offered === undefined) return [`${path} is gone`];
  if (typeof promised !== 'object' || typeof offered !== 'object') {
    return promised === offered ? [] : [`${path} was ${JSON.stringify(promised)} and is ${JSON.stringify(offered)}`];
  }
  return Object.entries(promised).flatMap(([name, value]) =>
    broken(value, Object.hasOwn(offered, name) ? offered[name] : undefined, path === '' ? name : `${path} / ${name}`),
  );
}

describe('programs written for the last release find', () => {
  it('every command, flag, column, setting and piece of AMQP, with its meaning', () => {
    const promised = JSON.parse(readFileSync(join(release, 'surface.json'), 'utf8')) as Surface;
    expect(broken(promised, surface())).toEqual([]);
  });

  it('the columns of each table in their places, and new columns at the end: scripts count columns', async () => {
    const columnsOf = ({ details = '' }: Command): string => /^Columns: (.+)\.$/m.exec(details)?.[1] ?? '';
    for (const [name, columns] of Object.entries(TABLES)) {
      const offered = columnsOf((await findCommand(name.split(' ')))!.command);
      expect(`${name}: ${offered}, `).toContain(`${name}: ${columns}, `);
    }
  });

  it('every service, method, message and field of the gRPC API, and nodes that of the protocol between them', () => {
    const buf = join(root, 'node_modules/.bin/buf');
    const compare = (): string =>
      execFileSync(buf, ['breaking', '--against', join(release, 'api.binpb')], { cwd: root, encoding: 'utf8' });
    expect(compare).not.toThrow();
  });

  it('every route of the HTTP API, and every field of its answer with its type', () => {
    const promised = JSON.parse(readFileSync(join(release, 'http-api.json'), 'utf8')) as AnswerSchemas;
    expect(brokenAnswers(promised, httpContract())).toEqual([]);
  });

  it('is told which routes and fields are gone or have changed', () => {
    const text = { type: 'string' };
    const routes = { 'GET users': { type: 'array', items: { $ref: '#/components/schemas/User' } } };
    const before = {
      type: 'object',
      properties: { a: text, b: text, c: text, d: text, f: { ...text, enum: ['up'] }, g: { type: 'object' } },
      required: ['d'],
    };
    const now = {
      type: 'object',
      properties: {
        b: { type: 'number' },
        c: { ...text, nullable: true },
        d: text,
        e: text,
        f: { ...text, enum: ['on'] },
        g: { anyOf: [{ type: 'object' }, { type: 'object' }] },
      },
    };
    const promised = { routes: { ...routes, 'PUT users': {} }, schemas: { User: before } };
    expect(brokenAnswers(promised, { routes, schemas: { User: now } })).toEqual([
      'GET users[].a is gone',
      'GET users[].b was string and is number',
      'GET users[].c may be null',
      'GET users[].d may be missing',
      'GET users[].f is never up',
      'GET users[].g has a new form',
      'PUT users is gone',
    ]);
  });

  it('is told what is gone and what has changed', () => {
    const promised = { users: { add: 'value', list: true }, port: 5672 };
    expect(broken(promised, { users: { add: 'switch', more: 1 }, port: 5672 })).toEqual([
      'users / add was "value" and is "switch"',
      'users / list is gone',
    ]);
  });
});
