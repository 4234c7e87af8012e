import { EMPTY_TABLE } from '../../message/field-table.ts';
import type { FederationLink } from '../../service-definitions/federation/links.ts';
import type { ShovelDefinition } from '../../service-definitions/shovel/definition.ts';
import { Bridge } from '../bridge/bridge.ts';
import { AS_PUBLISHED, type Carrier, type LinkDependencies, type LinkProgress } from './carrier.ts';

/** Transfers messages of a remote queue to the local queue of the same name, while consumers wait for them here. */
export class QueueLink implements Carrier {
  readonly #bridge: Bridge;
  readonly #deps: LinkDependencies;
  #forwarded = 0;
  #lastMs: number | undefined;

  constructor(link: FederationLink, deps: LinkDependencies) {
    const { level } = deps;
    const missing = deps.queue(link.id)?.arguments ?? EMPTY_TABLE;
    this.#deps = deps;
    this.#bridge = new Bridge({ name: link.name }, definitionOf(link), {
      ...deps,
      finished: () => {},
      reachToPublish: deps.reach,
      tapped: { consumerTag: link.upstream.consumerTag, missing },
      // Links of other clusters also consume from this queue. If they counted, messages would move back and forth.
      level: async place => {
        const queue = deps.queue(link.id);
        const [found, mark] = await Promise.all([level(place), queue && deps.ask('queue-mark', queue, {})]);
        return found && { ...found, consumers: Math.max(0, found.consumers - (mark?.lastConsumers ?? 0)) };
      },
    });
  }

  get progress(): LinkProgress {
    const { sourceUri: uri, destinationUri: _, ...progress } = this.#bridge.progress;
    return { ...progress, uri, lastMs: this.#lastMs, waiting: this.#bridge.waitingThere };
  }

  check(): void {
    const { forwarded } = this.#bridge.progress;
    if (forwarded > this.#forwarded) this.#lastMs = this.#deps.clock.wallMs();
    this.#forwarded = forwarded;
  }

  stop(): Promise<void> {
    return this.#bridge.stop();
  }

  abandon(): void {
    this.#bridge.abandon();
  }
}

function definitionOf({ vhost, name, upstreamName, upstream }: FederationLink): ShovelDefinition {
  const { addresses, prefetch, ackMode, reconnectDelayMs } = upstream;
  return {
    bridge: 'to-consumers-here',
    ackMode,
    reconnectDelayMs,
    source: {
      addresses,
      queue: upstreamName,
      exchange: '',
      exchangeKey: '',
      queueArguments: EMPTY_TABLE,
      consumerArguments: EMPTY_TABLE,
      prefetch,
      deleteAfter: 'never',
      deleteAfterMs: undefined,
      isPredeclared: true,
    },
    destination: {
      ...AS_PUBLISHED,
      addresses: [{ kind: 'local', vhost, login: undefined, shown: '' }],
      queue: name,
    },
  };
}
