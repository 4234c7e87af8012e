/**
 * The token with which the tools of a node without a secret log in, like Erlang's cookie. It is proved in the same way as the secret
 * (`SecretLogin`), but admits no other node. Each start writes a new one, so a copy of the directory opens nothing.
 */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../lib/attempt.ts';
import type { Logger } from '../lib/logger.ts';
import { writeDurably } from '../storage/files/durable-file.ts';
import { type Config, hasSecret } from './config/config.ts';

const FILE = 'tools-token';
const TOKEN = /^[0-9a-f]{64}$/;

/** Undefined if there is none, or if this user may not read it. */
export function readToolsToken(dataDir: string): string | undefined {
  const text = attempt(() => readFileSync(join(dataDir, FILE), 'utf8'));
  return text !== undefined && TOKEN.test(text) ? text : undefined;
}

/** Returns the secret of the cluster, or else a new token. The node must have locked its data directory. */
export function loginSecret({ secret, dataDir }: Config, logger: Logger): string {
  if (hasSecret({ secret })) return secret;
  const token = randomBytes(32).toString('hex');
  try {
    writeDurably(dataDir, FILE, Buffer.from(token));
    return token;
  } catch (err) {
    // Operators need their tools when the disk is full.
    logger.warn({ err }, `${join(dataDir, FILE)} cannot be written: the tools use the last token, or need a user`);
    return readToolsToken(dataDir) ?? token;
  }
}
