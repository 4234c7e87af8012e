import { api, at } from '../../lib/api.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { say } from '../../parts/notices.tsx';
import { NOT_ROUTED, useMessageFields } from './message-fields.tsx';

interface PublishProps {
  readonly vhost: string;
  readonly exchange: string;
  /** Set if the message goes to a queue through the default exchange. */
  readonly routingKey?: string;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

export function Publish({ vhost, exchange, routingKey, onClose, onDone }: PublishProps) {
  const message = useMessageFields({
    routing_key: routingKey ?? '',
    payload: '',
    properties: { content_type: 'application/json' },
  });
  const run = async (): Promise<void> => {
    const { properties, ...others } = message.read();
    const { routed } = await api('POST', at('exchanges/:vhost/:exchange/publish', vhost, exchange || 'amq.default'), {
      ...others,
      payload_encoding: 'string',
      properties: { delivery_mode: 2, ...properties },
    });
    if (!routed) throw new Error(NOT_ROUTED);
    onDone();
    say('Published.');
  };
  return (
    <FormDialog
      title={`Publish to ${routingKey ?? (exchange || 'a queue')}`}
      action="Publish"
      run={run}
      onClose={onClose}
    >
      {routingKey === undefined && message.key}
      {message.others}
    </FormDialog>
  );
}
