import { useState } from 'preact/hooks';
import { usePolled } from '../lib/polled.ts';
import { refine, useRoute, vhostIn } from '../lib/route.ts';

const EVERY_MS = 30_000;

export function useVhosts(): readonly string[] {
  const { data } = usePolled('vhosts?columns=name', EVERY_MS);
  return data?.map(({ name }) => name) ?? ['/'];
}

/** The virtual host in the address that limits lists; '' for all, also if there is only one. */
export function useChosenVhost(): string {
  const chosen = vhostIn(useRoute()) ?? '';
  const vhosts = useVhosts();
  return vhosts.length === 1 && vhosts[0] === chosen ? '' : chosen;
}

/** The virtual host of a page that is about a single one. */
export function useOneVhost(): string {
  const chosen = vhostIn(useRoute());
  const vhosts = useVhosts();
  return chosen ?? vhosts[0]!;
}

/** The virtual host of a form. Until the user picks one, it is `usual`, or else the first one, also if the list arrives later. */
export function usePickedVhost(usual = ''): readonly [string, (vhost: string) => void] {
  const [picked, setPicked] = useState('');
  const [first] = useVhosts();
  return [picked || usual || first!, setPicked];
}

/** Limits lists to one virtual host, and says so. Shown if there are at least two. */
export function VhostChoice() {
  const chosen = useChosenVhost();
  const vhosts = useVhosts();
  const names = chosen === '' || vhosts.includes(chosen) ? vhosts : [...vhosts, chosen];
  if (names.length < 2) return null;
  return (
    <span class={chosen === '' ? 'choice' : 'choice limited'}>
      <select aria-label="Virtual host" value={chosen} onChange={event => refine({ vhost: event.currentTarget.value })}>
        <option value="">All virtual hosts</option>
        {names.map(name => (
          <option key={name} value={name}>
            Only {name}
          </option>
        ))}
      </select>
      {chosen !== '' && (
        <button type="button" class="quiet" onClick={() => refine({ vhost: '' })}>
          Show all
        </button>
      )}
    </span>
  );
}
