import { QUEUE_NUMBER_NAMES, QUEUE_NUMBERS } from '../../src/admin/rows/queue-numbers.ts';
import { columnOf } from '../../src/protocols/grpc/admin/rows.ts';
import { replaceTable } from './argument-texts.ts';

/** docs/reference/queue-metrics.md with its table as it has to be. */
export const withNumberTable = (page: string): string =>
  replaceTable(page, 'numbers of queues', [
    ['`warren queues list`', 'HTTP API', 'metric', 'meaning'],
    ...QUEUE_NUMBER_NAMES.map(name => {
      const { json, metric, meaning } = QUEUE_NUMBERS[name];
      return [`\`${columnOf(name)}\``, `\`${json}\``, metric === undefined ? '' : `\`${metric.name}\``, meaning];
    }),
  ]);
