import type { ChannelTraffic } from '../../broker/session/listing/traffic.ts';

/** Counters with the names in RabbitMQ's API. */
export type Counters = Readonly<Record<string, number>>;

/** Returns message counters for one or several channels. */
export function messageCounters(traffic: Partial<ChannelTraffic>) {
  const { delivered = 0, deliveredAutoAck = 0, got = 0, gotAutoAck = 0 } = traffic;
  return {
    publish: traffic.published ?? 0,
    confirm: traffic.confirmed ?? 0,
    return_unroutable: traffic.returned ?? 0,
    drop_unroutable: traffic.dropped ?? 0,
    deliver: delivered,
    deliver_no_ack: deliveredAutoAck,
    get: got,
    get_no_ack: gotAutoAck,
    get_empty: traffic.gotNothing ?? 0,
    deliver_get: delivered + deliveredAutoAck + got + gotAutoAck,
    redeliver: traffic.redelivered ?? 0,
    ack: traffic.acknowledged ?? 0,
  };
}

export const sumOfCounters = (all: readonly Counters[]): Counters => {
  const sum: Record<string, number> = {};
  for (const counters of all) {
    for (const [name, count] of Object.entries(counters)) sum[name] = (sum[name] ?? 0) + count;
  }
  return sum;
};
