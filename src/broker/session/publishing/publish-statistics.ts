/** Counts the publishes of a session for operators, and finds those that `warren status` reports. No confirm depends on this file. */

import { isFaultAnnouncement } from '../../../message/masstransit.ts';
import type { ClusterGateway } from '../../gateway/gateway.ts';
import type { Publish } from '../../port/broker.ts';
import { DEFAULT_EXCHANGE } from '../../port/names.ts';
import { isCeleryBroadcast } from '../../topology/celery.ts';
import { LostMessages } from '../../topology/lost-messages.ts';
import type { Traffic } from '../listing/traffic.ts';
import type { PublishListener, SessionPublisherOptions } from './session-publisher.ts';

/** The prefix of the broker's own exchanges, whose messages need no receiver. */
const OWN_EXCHANGES = 'amq.rabbitmq.';

export class PublishStatistics implements PublishListener {
  readonly #options: SessionPublisherOptions;
  readonly #gateway: ClusterGateway;
  readonly #traffic: Traffic;

  constructor(options: SessionPublisherOptions, gateway: ClusterGateway, traffic: Traffic) {
    this.#options = options;
    this.#gateway = gateway;
    this.#traffic = traffic;
  }

  routed(publish: Publish, queues: number): void {
    const { exchange, routingKey, into, sequence, gone } = publish;
    const traffic = this.#traffic;
    traffic.published++;
    if (sequence > 0) traffic.toConfirm++;
    traffic.routed += queues;
    const source = into === undefined ? this.#gateway.topology.exchange(this.#options.vhost, exchange) : undefined;
    if (source !== undefined) {
      source.traffic.published++;
      source.traffic.routed += queues;
    }
    if (queues > 0) return;
    if (sequence > 0) traffic.confirmed++;
    const fate = gone === undefined ? 'dropped' : 'returned';
    traffic[fate]++;
    if (source === undefined) return;
    source.traffic[fate]++;
    // A reply to a client that has gone is no loss.
    const isReply = exchange === DEFAULT_EXCHANGE && routingKey.startsWith('amq.');
    if (fate === 'returned' || isReply || exchange.startsWith(OWN_EXCHANGES) || isCeleryBroadcast(exchange)) return;
    if (isFaultAnnouncement(exchange) || this.#gateway.router.endsWithoutSubscribers(source, publish)) return;
    traffic.lost++;
    source.lost ??= new LostMessages();
    source.lost.add(routingKey, this.#options.wallMs());
  }
}
