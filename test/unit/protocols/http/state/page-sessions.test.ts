import { beforeEach, describe, expect, it } from 'vitest';
import type { UserRecord } from '../../../../../src/broker/access/access-records.ts';
import { PageSessions } from '../../../../../src/protocols/http/state/page-sessions.ts';

const MINUTE_MS = 60_000;
const key = (text: string): Uint8Array => Buffer.from(text);

let nowMs = 0;
const clock = { wallMs: () => nowMs };
let hash = 'one';
const access = {
  user: (user: string): UserRecord => ({
    kind: 'user',
    user,
    password: { hashing: 'rabbit_password_hashing_sha256', hash },
    tags: [],
    limits: { connectionsMax: undefined, channelsMax: undefined },
  }),
};

const ended = new Set<string>();
const place = {
  administration: { view: access },
  endedSessions: {
    has: (id: string) => ended.has(id),
    end: async (id: string) => void ended.add(id),
  },
};

beforeEach(() => {
  nowMs = 1_000_000;
  hash = 'one';
});

const sessions = new PageSessions(key('of the cluster'), clock);
const cookies = (text: string): string => `other=1; ${sessions.cookieName}=${text}`;

describe('a session of the web UI', () => {
  it('is known to every node with the same key, and to no other', () => {
    const text = sessions.begin({ name: 'ann' }, access);
    expect(new PageSessions(key('of the cluster'), clock).find(cookies(text), place)).toEqual({
      user: 'ann',
      origin: 'stored',
    });
    const [body, signature] = text.split('.');
    const forged = Buffer.from(
      JSON.stringify({ ...JSON.parse(Buffer.from(body!, 'base64url').toString()), user: 'bob' }),
    );
    for (const wrong of [`${forged.toString('base64url')}.${signature}`, body!, `${body}.`, 'bnVsbA.x', '', '.']) {
      expect(sessions.find(cookies(wrong), place)).toBeUndefined();
    }
    expect(new PageSessions(key('of another'), clock).find(cookies(text), place)).toBeUndefined();
  });

  it('ends after half an hour without use, and after twelve hours', () => {
    let text = sessions.begin({ name: 'ann' }, access);
    for (let minutes = 0; minutes < 12 * 60; minutes += 20) {
      const found = sessions.find(cookies(text), place);
      expect(found?.user).toBe('ann');
      text = found?.renewed ?? text;
      nowMs += 20 * MINUTE_MS;
    }
    nowMs += 1;
    expect(sessions.find(cookies(text), place)).toBeUndefined();
    const unused = sessions.begin({ name: 'ann' }, access);
    nowMs += 30 * MINUTE_MS + 1;
    expect(sessions.find(cookies(unused), place)).toBeUndefined();
  });

  it('ends when it is ended, with all cookies that it ever had, and with the password', async () => {
    const text = sessions.begin({ name: 'ann' }, access);
    nowMs += 2 * MINUTE_MS;
    const { renewed } = sessions.find(cookies(text), place)!;
    await sessions.end(cookies(text), place);
    expect(sessions.find(cookies(renewed!), place)).toBeUndefined();
    const other = sessions.begin({ name: 'ann' }, access);
    expect(sessions.find(cookies(other), place)).toEqual({ user: 'ann', origin: 'stored' });
    hash = 'two';
    expect(sessions.find(cookies(other), place)).toBeUndefined();
  });
});
