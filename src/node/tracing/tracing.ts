import type { TracingFacts } from '../../broker/operators/node-facts.ts';
import { Tracer } from '../../broker/spans/tracer.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Result, succeeded } from '../../lib/result.ts';
import type { Config } from '../config/config.ts';
import { LIMITS } from '../config/limits.ts';
import { VERSION } from '../config/version.ts';
import { readAuthorities } from '../tls/pem.ts';
import { Collector } from './collector.ts';
import { encodeSpan, envelopeOf } from './span-encoding.ts';
import { newSpanId } from './span-ids.ts';
import { SpanSender } from './span-sender.ts';

/** A collector that takes longer is treated as unavailable. */
const TIMEOUT_MS = 10_000;
/** How long operators are informed that the rate limit has left out spans. */
const OMITTED_REPORTED_MS = 60_000;

/** Sends the spans of a node's broker to the collector (docs/operate/tracing.md). */
export class Tracing {
  readonly tracer: Tracer;
  readonly #config: Config['tracing'];
  readonly #sender: SpanSender;
  readonly #collector: Collector;

  private constructor(config: Config, clock: Clock, logger: Logger) {
    const { endpoint: url, headers, perSecond, authorityFile } = config.tracing;
    this.#config = config.tracing;
    const envelope = envelopeOf({ nodeName: config.nodeName, clusterName: config.clusterName, version: VERSION });
    this.#collector = new Collector({ url, headers, authorityFile, envelope, timeoutMs: TIMEOUT_MS }, clock);
    this.#sender = new SpanSender(
      { batchBytesMax: LIMITS.spanBatchBytesMax, batchesMax: LIMITS.spanBatchesMax },
      { clock, logger, send: spans => this.#collector.send(spans), chance: Math.random },
    );
    this.tracer = new Tracer(
      { perSecond, openMax: LIMITS.spansOpenMax },
      {
        clock,
        newId: newSpanId,
        ended: span => this.#sender.add(encodeSpan(span)),
      },
    );
  }

  static async open(config: Config, clock: Clock, logger: Logger): Promise<Result<Tracing, string>> {
    const { authorityFile } = config.tracing;
    const authorities =
      authorityFile === '' ? succeeded([]) : await readAuthorities('tracing.authorityFile', authorityFile);
    return authorities.ok ? succeeded(new Tracing(config, clock, logger)) : authorities;
  }

  facts(): TracingFacts {
    const { sent, lost, trouble } = this.#sender;
    const { omitted, omittedAgoMs } = this.tracer;
    const { perSecond, endpoint } = this.#config;
    return {
      collector: new URL(endpoint).host,
      perSecond,
      sent,
      lost,
      trouble,
      omitted,
      isLimited: omittedAgoMs < OMITTED_REPORTED_MS,
    };
  }

  async close(timeoutMs: number): Promise<void> {
    await this.#sender.close(timeoutMs);
    this.#collector.close();
  }
}
