import { useRef, useState } from 'preact/hooks';
import { whyNoDefinitions } from '../../../src/http-api/definition-sections.ts';
import type { ImportAnswer } from '../../../src/http-api/settings.ts';
import { at } from '../lib/api.ts';
import { download } from '../lib/download.ts';
import { textOf } from '../lib/text-file.ts';
import { objectOf } from '../parts/fields.tsx';
import { complain } from '../parts/notices.tsx';
import { Heading, Page } from '../parts/small.tsx';
import { useChosenVhost, VhostChoice } from '../parts/vhosts.tsx';
import { type DefinitionsFile, ImportDialog } from './definitions/import-dialog.tsx';

const NO_ANSWER: ImportAnswer = { counts: {}, results: [], warnings: [] };

export function DefinitionsPage() {
  const vhost = useChosenVhost();
  const [chosen, setChosen] = useState<DefinitionsFile | undefined>();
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
      const definitions = objectOf(text, file.name);
      const unfit = whyNoDefinitions(text.trim() === '' ? undefined : definitions);
      if (unfit !== undefined) throw new Error(`${file.name} ${unfit}.`);
      setChosen({ name: file.name, content: new Blob([text]), definitions });
    } catch (error) {
      setProblem(error instanceof Error ? error.message : String(error));
    }
    // Allows the user to choose the same file again.
    input.current!.value = '';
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
            A file exported by this broker or by RabbitMQ. Existing queues and exchanges keep their properties, but get
            the policies in the file.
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
      {chosen !== undefined && <ImportDialog file={chosen} onDone={setAnswer} onClose={() => setChosen(undefined)} />}
    </Page>
  );
}
