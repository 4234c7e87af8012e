import { dateTime, runtime } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { Mark } from '../../parts/small.tsx';

/** The states in the HTTP API, with their words and the kinds of their marks. */
const STATES = {
  ready: ['ready for a failover', 'policy'],
  'being filled': ['catching up', 'warning'],
  down: ['down', 'bad'],
  unknown: ['does not answer', 'warning'],
} as const;

/** The standbys in other sites. Empty if there are none. */
export function Standbys() {
  const { data: standbys = [], error } = usePolled('warren/standbys');
  if (standbys.length === 0) return null;
  const title = standbys.length === 1 ? 'Standby' : 'Standbys';
  return (
    <section class="panel" aria-label={title}>
      <h2>{title}</h2>
      <table class="plain stacks">
        <thead>
          <tr>
            <th>Name</th>
            <th>State</th>
            <th>Replication lag</th>
            <th>Has everything until</th>
            <th>Address</th>
          </tr>
        </thead>
        <tbody>
          {standbys.map(({ name, address, state, has_everything_until: until, behind_ms: behindMs }) => {
            // An old answer must not say that the standby is ready.
            const [text, kind] = error === undefined ? STATES[state] : ['unknown', 'warning'];
            return (
              <tr key={name}>
                <td>{name}</td>
                <td>
                  <Mark kind={kind}>{text}</Mark>
                </td>
                <td data-title="Replication lag">{until === null || error ? <Nothing /> : runtime(behindMs)}</td>
                <td data-title="Has everything until">{until === null ? <Nothing /> : dateTime(Date.parse(until))}</td>
                <td class="value">{address}</td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </section>
  );
}

const Nothing = () => <span class="nothing">–</span>;
