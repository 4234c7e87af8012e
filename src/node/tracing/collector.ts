import { type Agent, request as send } from 'node:http';
import type { Clock } from '../../lib/clock.ts';
import { agentFor } from '../../services/dial/dial.ts';
import type { Envelope } from './span-encoding.ts';

/** Answers of collectors have only a few words. */
const ANSWER_BYTES_MAX = 64 * 1024;

export interface CollectorOptions {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The file with the certificate authorities of the collector. Empty for the public ones. */
  readonly authorityFile: string;
  readonly timeoutMs: number;
  readonly envelope: Envelope;
}

/**
 * `accepted`: the collector has received the request, but may have rejected some spans. `refused`: it will never accept this request.
 * `unavailable`: it may accept the request later.
 */
export type ExportResult =
  | { readonly kind: 'accepted'; readonly rejected: number; readonly reason: string }
  | { readonly kind: 'refused'; readonly reason: string }
  | { readonly kind: 'unavailable'; readonly reason: string; readonly retryAfterMs?: number };

/** Status codes after which a client repeats a request (OTLP 1.10, "Retryable Response Codes"). */
const RETRYABLE: ReadonlySet<number> = new Set([429, 502, 503, 504]);

/** Sends requests to the collector, one after another on one connection. Redirects are not followed. */
export class Collector {
  readonly #options: CollectorOptions;
  readonly #clock: Clock;
  readonly #agent: Agent;

  constructor(options: CollectorOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    const { url, authorityFile, timeoutMs } = options;
    this.#agent = agentFor(url, authorityFile, timeoutMs, { keepAlive: true, maxSockets: 1 });
  }

  /** `spans` must not change before the answer. */
  async send(spans: Uint8Array): Promise<ExportResult> {
    const { timeoutMs } = this.#options;
    const ended = new AbortController();
    const cancel = this.#clock.after(timeoutMs, () => ended.abort());
    try {
      return await this.#ask(spans, ended.signal);
    } catch (error) {
      const reason = ended.signal.aborted ? `no answer within ${timeoutMs / 1_000} s` : (error as Error).message;
      return { kind: 'unavailable', reason };
    } finally {
      cancel();
    }
  }

  close(): void {
    this.#agent.destroy();
  }

  #ask(spans: Uint8Array, signal: AbortSignal): Promise<ExportResult> {
    const { url, headers, envelope } = this.#options;
    const [head, tail] = [Buffer.from(envelope.head), Buffer.from(envelope.tail)];
    const length = head.length + spans.length + tail.length;
    const all = { ...headers, 'content-type': 'application/json', 'content-length': length };
    return new Promise((resolve, reject) => {
      const request = send(url, { method: 'POST', agent: this.#agent, headers: all, signal }, response => {
        const chunks: Buffer[] = [];
        let bytes = 0;
        response.on('data', (chunk: Buffer) => {
          bytes += chunk.length;
          if (bytes <= ANSWER_BYTES_MAX) chunks.push(chunk);
          else request.destroy(new Error(`the collector answers more than ${ANSWER_BYTES_MAX} bytes`));
        });
        response.on('error', reject);
        response.on('end', () =>
          resolve(answerOf(response.statusCode!, response.headers['retry-after'], Buffer.concat(chunks).toString())),
        );
      });
      request.on('error', reject);
      request.write(head);
      request.write(spans);
      request.end(tail);
    });
  }
}

export function answerOf(status: number, retryAfter: string | undefined, body: string): ExportResult {
  // Some collectors and proxies answer 202 or 204, without a body.
  if (status >= 200 && status < 300) return { kind: 'accepted', ...rejectedIn(body) };
  const reason = `the collector answers ${status}`;
  if (!RETRYABLE.has(status)) return { kind: 'refused', reason };
  const seconds = Number(retryAfter);
  return { kind: 'unavailable', reason, ...(seconds > 0 && { retryAfterMs: seconds * 1_000 }) };
}

/** Most collectors answer `{}` or `{"partialSuccess":{}}`. */
function rejectedIn(body: string): { readonly rejected: number; readonly reason: string } {
  try {
    const { rejectedSpans = 0, errorMessage = '' } = JSON.parse(body).partialSuccess ?? {};
    return { rejected: Number(rejectedSpans) || 0, reason: String(errorMessage) };
  } catch {
    return { rejected: 0, reason: '' };
  }
}
