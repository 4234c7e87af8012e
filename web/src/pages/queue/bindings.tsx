import { at } from '../../lib/api.ts';
import { BindingList } from '../../parts/bindings.tsx';

interface BindingsProps {
  readonly vhost: string;
  readonly name: string;
  readonly mayBind: boolean;
}

export const Bindings = ({ vhost, name, mayBind }: BindingsProps) => (
  <BindingList
    title="Bindings"
    path={at('queues/:vhost/:queue/bindings', vhost, name)}
    shows="source"
    empty="No exchange is bound to it."
    mayChange={mayBind}
    ends={{ vhost, queue: name }}
  />
);
