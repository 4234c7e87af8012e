import { useRef, useState } from 'preact/hooks';
import type { ImportAnswer } from '../../../src/http-api/settings.ts';
import { api, at } from '../lib/api.ts';
import { download } from '../lib/download.ts';
import { plural } from '../lib/format.ts';
import { textOf } from '../lib/text-file.ts';
import { FormDialog } from '../parts/dialog.tsx';
import { objectOf } from '../parts/fields.tsx';
import { complain, say } from '../parts/notices.tsx';
import { Heading, Page } from '../parts/small.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';

/** The lists in a file, with the word for one of their entries. */
const PARTS = [
  ['users', 'user'],
  ['vhosts', 'virtual host'],
  ['permissions', 'permission'],
  ['policies', 'policy', 'policies'],
  ['additive_policies', 'additive policy', 'additive policies'],
  ['parameters', 'parameter'],
  ['exchanges', 'exchange'],
  ['queues', 'queue'],
  ['bindings', 'binding'],
] as const;

interface Chosen {
  readonly file: string;
  /** The file's content is sent unchanged, because parsing rounds long integers. */
  readonly content: Blob;
  readonly definitions: Readonly<Record<string, unknown>>;
}

const NO_ANSWER: ImportAnswer = { counts: {}, results: [], warnings: [] };

export function DefinitionsPage() {
  const vhost = useChosenVhost();
  const [chosen, setChosen] = useState<Chosen | undefined>();
  const [{ results, warnings }, setAnswer] = useState(NO_ANSWER);
  const [problem, setProblem] = useState('');
  const input = useRef<HTMLInputElement>(null);
  const path = vhost === '' ? 'definitions' : at('definitions/:vhost', vhost);
  const file = vhost === '' ? 'definitions.json' : `definitions of ${vhost.replaceAll('/', '_')}.json`;
  const read = async (file: File | undefined): Promise<void> => {
    if (file === undefined) return;
    setProblem('');
    setAnswer(NO_ANSWER);
    try {
      const text = await textOf(file);
      setChosen({ file: file.name, content: new Blob([text]), definitions: objectOf(text, file.name) });
    } catch (error) {
      setProblem(error instanceof Error ? error.message : String(error));
    }
    // Allows the user to choose the same file again.
    input.current!.value = '';
  };
  const run = async (): Promise<void> => {
    setAnswer((await api('POST', `${path}?results=true`, chosen!.content))!);
    say(`Imported ${chosen!.file}.`);
  };
  return (
    <Page>
      <Heading title="Definitions" note="Users, permissions, policies, exchanges, queues and bindings as one file">
        <VhostChoice />
      </Heading>
      <section class="columns">
        <section class="panel">
          <h2>Export definitions</h2>
          <p class="note">
            {vhost === ''
              ? 'All virtual hosts, users and permissions, with salted hashes of passwords, but without messages.'
              : `Only the virtual host ${vhost}, without users, permissions and messages.`}
          </p>
          <p>
            <button type="button" onClick={() => void download(path, file).catch(complain)}>
              Download {file}
            </button>
          </p>
        </section>
        <section class="panel">
          <h2>Import definitions</h2>
          <p class="note">
            A file exported by this broker or by RabbitMQ. Nothing is deleted; existing queues and exchanges stay as
            they are.
          </p>
          <p>
            <input
              ref={input}
              type="file"
              accept=".json,application/json"
              aria-label="File with definitions"
              onChange={event => void read(event.currentTarget.files?.[0])}
            />
          </p>
          {problem !== '' && (
            <p class="problem" role="alert">
              {problem}
            </p>
          )}
          {results.length > 0 && (
            <ul class="names" aria-label="Changes by the import">
              {results.map(({ item, outcome, detail }) => (
                <li key={item}>
                  {outcome}: {item}: {detail}
                </li>
              ))}
            </ul>
          )}
          {warnings.map(warning => (
            <p key={warning} class="warning">
              {warning}
            </p>
          ))}
        </section>
      </section>
      {chosen !== undefined && (
        <FormDialog title={`Import ${chosen.file}?`} action="Import" run={run} onClose={() => setChosen(undefined)}>
          <p>It has:</p>
          <ul class="names">
            {PARTS.map(([part, one, many]) => {
              const entries = chosen.definitions[part];
              if (!Array.isArray(entries) || entries.length === 0) return null;
              return <li key={part}>{plural(entries.length, one, many)}</li>;
            })}
          </ul>
          <p>
            Users, permissions and policies that exist already are replaced by those in the file, including passwords.
          </p>
        </FormDialog>
      )}
    </Page>
  );
}
