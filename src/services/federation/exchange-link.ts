import { randomId } from '../../lib/random-id.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { PublishNumbers } from '../../message/publish-numbers.ts';
import type { FederationLink } from '../../service-definitions/federation/links.ts';
import type { RemoteAddress } from '../../service-definitions/shovel/amqp-address.ts';
import { openFirst } from '../ends/first-end.ts';
import { NO_QUEUE, openLocalTarget } from '../ends/local-end.ts';
import type { Opened, PumpSource, PumpTarget, SourceListener, TakenMessage, TargetListener } from '../pump/ends.ts';
import { Pump } from '../pump/pump.ts';
import { SETTLED, STOP_WAIT_MS } from '../pump/work.ts';
import { AS_PUBLISHED, type Carrier, type LinkDependencies, type LinkProgress } from './carrier.ts';
import { type ExchangeHop, received } from './hops.ts';
import { openUpstreamExchange, type UpstreamExchange } from './upstream-exchange.ts';

/** The intervals at which the link counts waiting messages, and checks that everything it has created still exists. */
const COUNT_MS = 10_000;
const CHECK_MS = 60_000;

/** Transfers messages that are published to a remote exchange to a local one, as far as queues are bound to it. */
export class ExchangeLink implements Carrier {
  readonly #link: FederationLink;
  readonly #deps: LinkDependencies;
  readonly #pump: Pump;
  #address: RemoteAddress;
  /** Undefined while the upstream is not connected. */
  #source: UpstreamExchange | undefined;
  #hop: ExchangeHop | undefined;
  #lastMs: number | undefined;
  #waiting: number | undefined;
  #countedMs = 0;
  #checkedMs = 0;
  #isReconciling = false;

  constructor(link: FederationLink, deps: LinkDependencies) {
    const { ackMode, prefetch, reconnectDelayMs, addresses } = link.upstream;
    this.#link = link;
    this.#deps = deps;
    this.#address = addresses[0]!;
    this.#pump = new Pump(
      {
        settleWhen: SETTLED[ackMode],
        prefetch,
        countMax: undefined,
        reconnectPauseMs: reconnectDelayMs,
        closesSource: 'without the target',
        numbers: new PublishNumbers(randomId),
      },
      {
        clock: deps.clock,
        openSource: listener => this.#openSource(listener),
        openTarget: listener => this.#openTarget(listener),
        changed: deps.changed,
        finished: () => {},
      },
    );
    this.#pump.start();
  }

  get progress(): LinkProgress {
    const { state, forwarded, pending } = this.#pump;
    const waiting = this.#source === undefined ? undefined : this.#waiting;
    const reason = state.reason ?? this.#source?.remark;
    return { ...state, reason, forwarded, pending, waiting, lastMs: this.#lastMs, uri: this.#address.shown };
  }

  check(): void {
    if (!this.#isReconciling) void this.#reconcile().finally(() => (this.#isReconciling = false));
  }

  stop(): Promise<void> {
    return this.#pump.stop(STOP_WAIT_MS);
  }

  abandon(): void {
    this.#pump.close();
  }

  async #reconcile(): Promise<void> {
    const source = this.#source;
    if (source === undefined) return;
    this.#isReconciling = true;
    const nowMs = this.#deps.clock.monotonicMs();
    const isCheck = nowMs - this.#checkedMs >= CHECK_MS;
    if (isCheck) this.#checkedMs = nowMs;
    await source.reconcile(isCheck);
    if (nowMs - this.#countedMs < COUNT_MS) return;
    this.#countedMs = nowMs;
    this.#waiting = await source.waiting();
  }

  async #openSource({ taken, lost }: SourceListener): Promise<Opened<PumpSource>> {
    const exchange = this.#deps.exchange(this.#link.id);
    if (exchange === undefined) return failed('the exchange is gone');
    const own = { cluster: this.#deps.broker.serverInfo.uniqueName, vhost: this.#link.vhost };
    const linked = { link: this.#link, own, exchange, bindings: () => this.#deps.bindings(this.#link) };
    const over = (reason: string): void => {
      this.#source = undefined;
      lost(reason);
    };
    const opened = await openFirst(this.#link.upstream.addresses, over, async (address, lostThis) => {
      this.#address = address;
      return openUpstreamExchange(this.#deps.reach, address, linked, { taken, lost: lostThis });
    });
    if (!opened.ok) return opened;
    this.#source = opened.value;
    this.#hop = opened.value.way;
    this.#checkedMs = this.#deps.clock.monotonicMs();
    this.#countedMs = 0;
    return opened;
  }

  async #openTarget(listener: TargetListener): Promise<Opened<PumpTarget<TakenMessage>>> {
    const { vhost, name } = this.#link;
    const address = { kind: 'local', vhost, login: undefined, shown: '' } as const;
    const opened = await openLocalTarget(
      { broker: this.#deps.broker, name: `federation of ${name}` },
      address,
      AS_PUBLISHED,
      listener,
    );
    if (!opened.ok) return opened;
    const end = opened.value;
    return succeeded({
      publish: (message, decided) => {
        const arrived = received(message, this.#hop!);
        if (arrived === undefined) {
          decided(undefined);
          return;
        }
        this.#lastMs = this.#deps.clock.wallMs();
        // Without a queue, the local binding was removed in the meantime.
        end.publish(arrived, (refusal, isOdd) => decided(refusal === NO_QUEUE ? undefined : refusal, isOdd));
      },
      close: () => end.close(),
    });
  }
}
