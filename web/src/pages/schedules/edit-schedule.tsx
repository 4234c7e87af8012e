import { useState } from 'preact/hooks';
import type { ScheduleDryRun } from '../../../../src/http-api/services.ts';
import { api, at, putNew } from '../../lib/api.ts';
import { capitalized, TIME_ZONE } from '../../lib/format.ts';
import { type Look, useLook } from '../../parts/bounded.tsx';
import { FormDialog } from '../../parts/dialog.tsx';
import { AreaField, ChoiceField, NameField } from '../../parts/fields.tsx';
import { say } from '../../parts/notices.tsx';
import { Warnings } from '../../parts/small.tsx';
import { useChosenVhost, usePickedVhost, useVhosts } from '../../parts/vhosts.tsx';
import { useQueueNames } from '../queue/queue-names.ts';
import { type Definition, type Draft, definitionOf, draftOf, isComplete } from './draft.ts';
import { definitionPath, type Place } from './schedule.ts';

const KINDS = [
  ['cron', 'At certain times'],
  ['every', 'At an interval'],
] as const;
const MISSED = [
  ['last', 'Publish the latest one'],
  ['all', 'Publish all'],
  ['none', 'Skip them'],
] as const;
const ZONES = Intl.supportedValuesOf('timeZone');
/** With the weekday, because systems number the weekdays of cron expressions differently. */
const RUN_TIME = new Intl.DateTimeFormat('en-GB', { dateStyle: 'full', timeStyle: 'medium' });

interface EditProps {
  /** Undefined for a new schedule. */
  readonly schedule: Place | undefined;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

/** Creates a schedule, or changes one. The node checks the draft while it is typed. */
export function EditSchedule({ schedule, onClose, onDone }: EditProps) {
  const vhosts = useVhosts();
  const chosen = useChosenVhost();
  const [vhost, setVhost] = usePickedVhost(schedule?.vhost ?? chosen);
  const [name, setName] = useState(schedule?.name ?? '');
  const path = schedule && definitionPath(schedule);
  const loaded = useLook(path, signal => api('GET', path!, undefined, signal));
  const stored: Definition = Object(loaded.answer?.value);
  const paused = loaded.answer?.paused === true;
  const [typed, setTyped] = useState<Partial<Draft>>({});
  const draft = { ...draftOf(stored), ...typed };
  const isLoaded = schedule === undefined || loaded.answer !== undefined;
  const request = () => ({ value: definitionOf(draft, stored), paused });
  const look = useLook(
    isLoaded && isComplete(draft) ? [vhost, draft] : undefined,
    async signal =>
      api('POST', at('warren/schedules/:vhost/dry-run', vhost), { name: schedule?.name, ...request() }, signal),
    true,
  );
  const run = async (): Promise<void> => {
    const place = definitionPath({ vhost, name });
    await (schedule ? api('PUT', place, request()) : putNew(`a schedule called ${name}`, place, request()));
    onDone();
    say(`${schedule ? 'Saved' : 'Created'} the schedule ${name}.${paused ? ' It stays paused.' : ''}`);
  };
  return (
    <FormDialog
      title={schedule ? `Schedule ${name}` : 'New schedule'}
      action={schedule ? 'Save' : 'Create'}
      isReady={look.answer !== undefined}
      losses={<Verdict of={isLoaded ? look : loaded} warnings={look.answer?.warnings ?? []} />}
      run={run}
      onClose={onClose}
    >
      {schedule === undefined && vhosts.length > 1 && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      {schedule === undefined && <NameField label="Name" value={name} onChange={setName} isRequired hasFocus />}
      {isLoaded ? (
        <Fields vhost={vhost} draft={draft} look={look} onChange={more => setTyped(last => ({ ...last, ...more }))} />
      ) : (
        loaded.problem === undefined && <p class="waiting">Loading…</p>
      )}
    </FormDialog>
  );
}

const Verdict = ({ of, warnings }: { readonly of: Look<unknown>; readonly warnings: readonly string[] }) =>
  of.problem === undefined ? (
    <Warnings of={warnings} />
  ) : (
    <p class="problem" role="alert">
      {capitalized(of.problem)}{' '}
      <button type="button" class="quiet" onClick={of.again}>
        Check again
      </button>
    </p>
  );

interface FieldsProps {
  readonly vhost: string;
  readonly draft: Draft;
  readonly look: Look<ScheduleDryRun>;
  readonly onChange: (changed: Partial<Draft>) => void;
}

function Fields({ vhost, draft, look, onChange }: FieldsProps) {
  const queues = useQueueNames(vhost, draft.key);
  const field = (key: keyof Draft) => ({ value: draft[key], onChange: (value: string) => onChange({ [key]: value }) });
  const isDirect = draft.exchange === '';
  return (
    <>
      <div class="pair">
        <NameField label={isDirect ? 'Queue' : 'Routing key'} {...field('key')} suggestions={isDirect ? queues : []} />
        <NameField label="Exchange" {...field('exchange')} placeholder="(default)" />
      </div>
      <ChoiceField label="Repeat" {...field('kind')} options={KINDS} />
      {draft.kind === 'cron' ? (
        <div class="pair">
          <NameField
            label="Cron expression"
            {...field('cron')}
            placeholder="0 3 * * *"
            hint="Minute, hour, day, month, weekday"
            isRequired
          />
          <NameField label="Time zone" {...field('zone')} placeholder="UTC" suggestions={ZONES} />
        </div>
      ) : (
        <NameField label="Interval" {...field('every')} hint="Such as 30s, 10m, 2h or 7d" isRequired />
      )}
      <section class="next-runs" aria-label="Next runs">
        <small>Next runs, in your time zone ({TIME_ZONE})</small>
        {look.answer === undefined ? (
          <p class="nothing">
            {isComplete(draft) && look.problem === undefined
              ? 'Checking…'
              : 'Shown when the queue and times are valid.'}
          </p>
        ) : (
          <ol>
            {look.answer.next.map(time => (
              <li key={time}>{RUN_TIME.format(Date.parse(time))}</li>
            ))}
          </ol>
        )}
      </section>
      <AreaField label="Body" rows={2} {...field('body')} />
      <details>
        <summary>Properties and missed runs</summary>
        <div class="fields">
          <div class="pair">
            <NameField label="Content type" {...field('contentType')} suggestions={['application/json']} />
            <NameField label="Message id" {...field('id')} hint="With an id, runs in a job queue do not overlap." />
          </div>
          <AreaField label="Headers" rows={2} {...field('headers')} hint='JSON, such as {"type": "report"}' />
          <ChoiceField label="Runs that were missed" {...field('missed')} options={MISSED} />
        </div>
      </details>
    </>
  );
}
