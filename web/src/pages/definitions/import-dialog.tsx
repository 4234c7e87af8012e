import { useState } from 'preact/hooks';
import type { ImportAnswer, ImportOutcome } from '../../../../src/http-api/settings.ts';
import { api, at } from '../../lib/api.ts';
import { count, namesText, plural } from '../../lib/format.ts';
import { BoundedDialog, useLook } from '../../parts/bounded.tsx';
import { ChoiceField } from '../../parts/fields.tsx';
import { say } from '../../parts/notices.tsx';
import { Warnings } from '../../parts/small.tsx';
import { useChosenVhost, useVhosts } from '../../parts/vhosts.tsx';

/** A list in a file, with the words for one of its entries and for several. */
type Part = readonly [section: string, one: string, many?: string];

/** An import into one virtual host skips these lists. */
const OF_CLUSTER: readonly Part[] = [
  ['users', 'user'],
  ['vhosts', 'virtual host'],
  ['permissions', 'permission'],
  ['topic_permissions', 'topic permission'],
  ['global_parameters', 'global parameter'],
];
const OF_VHOSTS: readonly Part[] = [
  ['policies', 'policy', 'policies'],
  ['additive_policies', 'additive policy', 'additive policies'],
  ['parameters', 'parameter'],
  ['exchanges', 'exchange'],
  ['queues', 'queue'],
  ['bindings', 'binding'],
];

const IMPORTED: readonly ImportOutcome[] = ['created', 'updated', 'existed'];
const SKIPPED: readonly ImportOutcome[] = ['differs', 'unsupported', 'dangling'];

const countOf = (answer: ImportAnswer | undefined, outcomes: readonly ImportOutcome[]): number =>
  outcomes.reduce((sum, outcome) => sum + (answer?.counts[outcome] ?? 0), 0);

export interface DefinitionsFile {
  readonly name: string;
  /** The file's content is sent unchanged, because parsing rounds long integers. */
  readonly content: Blob;
  readonly definitions: Readonly<Record<string, unknown>>;
}

function entriesOf({ definitions }: DefinitionsFile, [section]: Part): readonly unknown[] {
  const entries = definitions[section];
  return Array.isArray(entries) ? entries : [];
}

const countsOf = (file: DefinitionsFile, parts: readonly Part[]): string[] =>
  parts.flatMap(part => {
    const { length } = entriesOf(file, part);
    return length === 0 ? [] : plural(length, part[1], part[2]);
  });

/** The virtual hosts that the entries name. Those in the export of one virtual host name none. */
function vhostsIn(file: DefinitionsFile): string[] {
  const named = OF_VHOSTS.flatMap(part => entriesOf(file, part)).map(entry => Object(entry).vhost);
  return [...new Set(named)].filter(vhost => typeof vhost === 'string');
}

interface ImportProps {
  readonly file: DefinitionsFile;
  readonly onClose: () => void;
  readonly onDone: (answer: ImportAnswer) => void;
}

export function ImportDialog({ file, onClose, onDone }: ImportProps) {
  const chosen = useChosenVhost();
  const vhosts = useVhosts();
  const named = vhostsIn(file);
  const ofCluster = countsOf(file, OF_CLUSTER);
  const origin = vhosts.find(one => one === file.definitions.original_vhost_name);
  // The chosen virtual host may be left from another page, so it is no target for the file of a cluster.
  const isOfCluster = ofCluster.length > 0 || named.length > 1;
  const usual = isOfCluster ? '' : chosen || (named.length > 0 ? '' : (origin ?? vhosts[0]!));
  const [picked, setVhost] = useState<string | undefined>();
  const vhost = picked ?? usual;
  const path = vhost === '' ? 'definitions' : at('definitions/:vhost', vhost);
  const target = vhost === '' ? 'the whole cluster' : `the virtual host ${vhost}`;
  const look = useLook(path, signal => api('POST', `warren/${path}/dry-run`, file.content, signal));
  const isUseful = countOf(look.answer, IMPORTED) > 0;
  return (
    <BoundedDialog
      title={`Import ${file.name} into ${target}?`}
      action="Import"
      isDangerous={look.answer?.deletes_data === true}
      isWhole
      isReady={isUseful}
      look={look}
      losses={
        look.answer && (
          <Warnings
            of={isUseful ? look.answer.warnings : [`the file has nothing that can be imported into ${target}`]}
          />
        )
      }
      run={async (answer, bound) => {
        const done = (await api('POST', `${path}?results=true&${bound(answer).query}`, file.content))!;
        const skipped = countOf(done, SKIPPED);
        onDone(done);
        say(
          `Imported ${file.name} into ${target}${skipped > 0 ? `, except for ${plural(skipped, 'entry', 'entries')}` : ''}.`,
        );
      }}
      onClose={onClose}
    >
      <ChoiceField
        label="Import into"
        value={vhost}
        onChange={setVhost}
        options={[
          ['', 'The whole cluster: each entry into its own virtual host'],
          ...vhosts.map(one => [one, `The virtual host ${one}`] as const),
        ]}
      />
      <ul class="names" aria-label="Contents">
        {[...(vhost === '' ? ofCluster : []), ...countsOf(file, OF_VHOSTS)].map(text => (
          <li key={text}>{text}</li>
        ))}
      </ul>
      {vhost !== '' && named.length > 1 && (
        <p class="warning">
          The entries of {namesText(named)} are all merged into {vhost}.
        </p>
      )}
      {vhost !== '' && ofCluster.length > 0 && <p class="warning">Not imported: {namesText(ofCluster)}.</p>}
      <p>
        {vhost === '' ? 'Users with their passwords, permissions, policies' : 'Policies'} and parameters that exist
        already are replaced by those in the file.
      </p>
      {look.answer === undefined ? (
        look.problem === undefined && <p class="waiting">Checking…</p>
      ) : (
        <dl class="source">
          <dt>Dry run</dt>
          <dd>
            {Object.entries(look.answer.counts)
              .map(([outcome, number]) => `${count(number)} ${outcome}`)
              .join(', ') || 'nothing to import'}
          </dd>
        </dl>
      )}
    </BoundedDialog>
  );
}
