import { useState } from 'preact/hooks';
import type { Attention, NodeRow } from '../../../../src/http-api/cluster.ts';
import { api, at } from '../../lib/api.ts';
import { count, plural } from '../../lib/format.ts';
import { href } from '../../lib/route.ts';
import { exchangeHref, traceHref } from '../../parts/bindings.tsx';
import { complain, say } from '../../parts/notices.tsx';
import { tabOf } from '../jobs/work-queue.ts';
import { type Line, linesOf } from './lines.ts';

interface HealthProps {
  readonly attention: readonly Attention[] | undefined;
  readonly problem: string | undefined;
  readonly nodes: readonly NodeRow[] | undefined;
  /** False if other users see more problems. */
  readonly isAll: boolean;
  /** Called after an action on this page. */
  readonly onChange: () => void;
}

/** The number of lines that are shown while the list is folded. */
const FOLDED_MAX = 3;

/** The state of the cluster, with its problems and their next steps. */
export function Health({ attention, problem, nodes, isAll, onChange }: HealthProps) {
  const [isUnfolded, setUnfolded] = useState(false);
  if (attention === undefined) return problem === undefined ? null : <p class="problem">{problem}</p>;
  const lines = linesOf(attention).toSorted((a, b) => LEVELS[a.level].rank - LEVELS[b.level].rank);
  const problems = lines.filter(({ level }) => level !== 'note').length;
  const up = nodes?.filter(({ running }) => running).length;
  return (
    <section class="problems" aria-label="Health">
      {problems > 0 ? (
        <header>
          <h2>{problems === 1 ? 'One problem needs' : `${count(problems)} problems need`} your attention</h2>
        </header>
      ) : (
        <header class="good">
          <Icon of="good" />
          <h2>{isAll ? 'All is well' : 'No problems in the objects that you can see'}</h2>
          <p>{up === undefined ? '' : `${plural(up, 'node')} up. `}Nothing needs your attention.</p>
        </header>
      )}
      <ul>
        {(isUnfolded ? lines : lines.slice(0, FOLDED_MAX)).map(line => (
          <Problem key={`${line.about[0]?.vhost} ${line.text}`} of={line} onChange={onChange} />
        ))}
      </ul>
      {lines.length > FOLDED_MAX && (
        <button type="button" class="fold" aria-expanded={isUnfolded} onClick={() => setUnfolded(!isUnfolded)}>
          {isUnfolded ? 'Show fewer' : `Show ${foldedText(lines.slice(FOLDED_MAX))}`}
        </button>
      )}
      {!isAll && <p>Users with the tag monitoring also see problems of clients and of other virtual hosts.</p>}
    </section>
  );
}

function foldedText(lines: readonly Line[]): string {
  const notes = lines.filter(({ level }) => level === 'note').length;
  const problems = lines.length - notes;
  if (problems === 0) return plural(notes, 'more note');
  return `${plural(problems, 'more problem')}${notes === 0 ? '' : ` and ${plural(notes, 'note')}`}`;
}

const CIRCLE = 'M8 1.5a6.5 6.5 0 1 0 0 13a6.5 6.5 0 0 0 0-13z';

/** Each level has its own shape, because colour alone does not tell them apart. */
const LEVELS = {
  error: { rank: 0, title: 'Error', path: `${CIRCLE}M5.8 5.8l4.4 4.4m0-4.4l-4.4 4.4` },
  warning: { rank: 1, title: 'Warning', path: 'M8 1.8l6.8 12H1.2zM8 6.4v3.2m0 2v.1' },
  note: { rank: 2, title: 'Note', path: `${CIRCLE}M8 7.5V11m0-6v.1` },
  good: { rank: 3, title: 'Healthy', path: `${CIRCLE}M5.2 8.2l2 2l3.6-4` },
} as const;

const Icon = ({ of }: { readonly of: keyof typeof LEVELS }) => (
  <svg viewBox="0 0 16 16" role="img" aria-label={LEVELS[of].title}>
    <path d={LEVELS[of].path} />
  </svg>
);

const Problem = ({ of: line, onChange }: { readonly of: Line; readonly onChange: () => void }) => (
  <li class={line.level}>
    <Icon of={line.level} />
    <b>{line.text}</b>
    <span>{line.next}</span>
    <div>
      {line.about.map(about => (
        <a key={`${about.vhost} ${about.name}`} href={addressOf(about)}>
          {labelOf(about)}
        </a>
      ))}
      {line.more > 0 && <small>and {count(line.more)} more</small>}
      <Remedy of={line} onChange={onChange} />
    </div>
  </li>
);

/** The button or link that solves the problem, if the web UI has one. */
function Remedy({
  of: { kind, about, more, command },
  onChange,
}: {
  readonly of: Line;
  readonly onChange: () => void;
}) {
  const [only] = about;
  if (kind === 'upgrade') return <a href={href(['feature-flags'])}>Finish the upgrade…</a>;
  if (kind === 'idle-policy') return <a href={href(['policies'])}>Policies</a>;
  if (kind === 'failed' || kind === 'failed-jobs')
    return (
      <a class="button" href={href(['failed'])}>
        Inspect and send back…
      </a>
    );
  if (kind === 'on-hold' && only !== undefined)
    return (
      <a class="button" href={tabOf({ vhost: only.vhost ?? '/', name: only.name }, 'failed')}>
        Inspect and send back…
      </a>
    );
  if (kind === 'lost' && only !== undefined) {
    return <a href={traceHref(only.vhost ?? '/', only.name, only.key ?? '')}>Trace {only.key || 'the message'}</a>;
  }
  if (kind === 'no-consumer' && more > 0) {
    return <a href={href(['queues'], { only: 'messages_ready>0,consumers=0' })}>List them</a>;
  }
  if (kind !== 'paused' || only === undefined || about.length > 1) return command ? <code>{command}</code> : null;
  const resume = async (): Promise<void> => {
    await api('PUT', at('queues/:vhost/:queue/resume', only.vhost ?? '/', only.name));
    say(`Resumed ${only.name}.`);
    onChange();
  };
  return (
    <button type="button" onClick={() => void resume().catch(complain)}>
      Resume
    </button>
  );
}

const labelOf = ({ kind, name }: NonNullable<Attention['about']>): string =>
  kind === 'shard' ? `shard ${name}` : kind === 'connection' ? 'Connection' : name || '(default)';

function addressOf({ kind, vhost = '/', name, part }: NonNullable<Attention['about']>): string {
  if (kind === 'queue') return href(['queues', vhost, name], { tab: part });
  if (kind === 'exchange') return exchangeHref(vhost, name);
  if (kind === 'user') return href(['users']);
  if (kind === 'shovel') return href(['shovels']);
  if (kind === 'link') return href(['federation']);
  if (kind === 'schedule') return href(['schedules']);
  if (kind === 'task') return href(['failed']);
  return kind === 'connection' ? href(['connections', name]) : href(['nodes']);
}
