/** The answers to requests that change nothing. */

import type { BrokerSession, Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import { STREAM_NAME_LENGTH_MAX, type StreamState } from '../../broker/port/stream.ts';
import { failed } from '../../lib/result.ts';
import type { Answer } from './frame-writer.ts';
import { type RequestOf, VERSIONS_MAX } from './requests.ts';
import { Code, codeOf } from './spec.ts';
import { partitionsOf } from './streams.ts';

/** The address at which clients should reach this node. */
export interface Advertised {
  readonly host: string;
  readonly port: number;
}

const NO_LEADER = 0xffff;

async function stateOf(session: BrokerSession, stream: string, name: string): Promise<Result<StreamState>> {
  const found = session.stream(stream, 'read');
  if (!found.ok) return failed(found.error);
  return name.length > STREAM_NAME_LENGTH_MAX ? invalid('the name is too long') : found.value.state(name);
}

const numberAnswer = (code: Code, value = 0): Answer => ({ code, fields: out => out.bits64(BigInt(value)) });

export async function queryOffset(session: BrokerSession, { stream, name }: RequestOf<'queryOffset'>): Promise<Answer> {
  const state = await stateOf(session, stream, name);
  if (!state.ok) return numberAnswer(codeOf(state.error));
  const { storedOffset } = state.value;
  return numberAnswer(storedOffset === undefined ? Code.noOffset : Code.ok, storedOffset);
}

export async function querySequence(
  session: BrokerSession,
  { stream, name }: RequestOf<'queryPublisherSequence'>,
): Promise<Answer> {
  const state = await stateOf(session, stream, name);
  return state.ok ? numberAnswer(Code.ok, state.value.publishingId) : numberAnswer(codeOf(state.error));
}

/** RabbitMQ names the first offsets of chunks. Here, each message counts as a chunk. An empty stream has -1. */
export async function streamStats(session: BrokerSession, { stream }: RequestOf<'streamStats'>): Promise<Answer> {
  const state = await stateOf(session, stream, '');
  if (!state.ok) return { code: codeOf(state.error), fields: out => out.u32(0) };
  const { first, end } = state.value;
  const last = first < end ? end - 1 : -1;
  const stats = { first_chunk_id: Math.min(first, last), last_chunk_id: last, committed_chunk_id: last };
  return {
    code: Code.ok,
    fields: out =>
      out.list(Object.entries(stats), ([name, value]) => {
        out.string(name);
        out.bits64(BigInt(value));
      }),
  };
}

/** Any node serves any stream, so this one names itself as the leader of each, and no replicas. */
export const metadata = (session: BrokerSession, streams: readonly string[], own: Advertised): Answer => ({
  code: Code.ok,
  fields: out => {
    out.list([own], ({ host, port }) => {
      out.u16(0);
      out.string(host);
      out.u32(port);
    });
    out.list(streams, name => {
      const found = session.stream(name);
      out.string(name);
      out.u16(found.ok ? Code.ok : codeOf(found.error));
      out.u16(found.ok ? 0 : NO_LEADER);
      out.u32(0);
    });
  },
});

/** The partitions of a super stream, or those with this routing key. */
export function partitions(session: BrokerSession, superStream: string, key?: string): Answer {
  const found = partitionsOf(session, superStream);
  const bindings = found.ok ? found.value.filter(({ routingKey }) => key === undefined || routingKey === key) : [];
  const code = found.ok ? Code.ok : codeOf(found.error);
  return { code, fields: out => out.strings(bindings.map(({ queue }) => queue)) };
}

export const COMMAND_VERSIONS: Answer = {
  code: Code.ok,
  fields: out =>
    out.list([...VERSIONS_MAX], ([key, max]) => {
      for (const value of [key, 1, max]) out.u16(value);
    }),
};
