import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { JOB_STATES } from '../../../../src/http-api/job-states.ts';
import { localTime, TIME_ZONE } from '../../lib/format.ts';
import { refine, useRoute } from '../../lib/route.ts';
import { ChoiceField, TextField, Tick } from '../../parts/fields.tsx';
import type { FieldName, SearchFields } from './search-fields.ts';

const REASONS = [
  ['', 'any reason'],
  ['rejected', 'rejected by a consumer'],
  ['expired', 'expired'],
  ['maxlen', 'its queue was full'],
  ['delivery_limit', 'delivery limit exceeded'],
] as const;
export interface Draft {
  /** The fields of the last search, from the address. */
  readonly fields: SearchFields;
  /** The current values of the input fields. */
  readonly typed: SearchFields;
  readonly type: (name: FieldName, value: string) => void;
  /** Searches with the input fields; `more` replaces some. */
  readonly submit: (more?: SearchFields) => void;
}

/** Input fields for a search. `again` is called when the user repeats the last search. */
export function useDraft(names: readonly FieldName[], again: () => void): Draft {
  const { query } = useRoute();
  const fields: SearchFields = Object.fromEntries(names.map(name => [name, query[name] ?? '']));
  const [typed, setTyped] = useState(fields);
  const sought = JSON.stringify(fields);
  useEffect(() => setTyped(fields), [sought]);
  return {
    fields,
    typed,
    type: (name, value) => setTyped(before => ({ ...before, [name]: value })),
    submit: more => {
      const wanted = { ...typed, ...more };
      if (JSON.stringify(wanted) === sought) again();
      else refine(wanted);
    },
  };
}

interface FormProps {
  readonly draft: Draft;
  readonly hasFocus?: boolean;
  /** Whether only the first field is shown until the user wants others, or has filled them. */
  readonly isShort?: boolean;
  readonly children?: ComponentChildren;
}

/** A form that searches messages by their content; `children` are further fields. */
export function SearchForm({ draft: { typed, type, submit }, hasFocus = false, isShort = false, children }: FormProps) {
  const [areAllShown, setAll] = useState(!isShort);
  const isFilled = Object.entries(typed).some(([name, value]) => name !== 'value' && value !== '');
  const isWhole = areAllShown || isFilled;
  const field = (name: FieldName) => ({ value: typed[name] ?? '', onChange: (value: string) => type(name, value) });
  const form = useRef<HTMLFormElement>(null);
  useEffect(() => {
    // Browsers use `autofocus` only when a document is loaded.
    if (hasFocus) form.current?.querySelector('input')?.focus();
  }, []);
  const find = (event: Event): void => {
    event.preventDefault();
    submit();
  };
  return (
    <form ref={form} class={isWhole ? 'search' : 'search short'} aria-label="Find messages" onSubmit={find}>
      <TextField label="Id, name or value" {...field('value')} placeholder="4711" />
      {isWhole && (
        <>
          <TextField label="In the header" {...field('header')} placeholder="any, or an id" />
          <TextField label="Text in the body" {...field('text')} />
          <TextField label="Routing key" {...field('key')} placeholder="order.*" />
          {children}
          <Tick
            label="Exact match"
            isOn={typed.exact === 'true'}
            onChange={isOn => type('exact', isOn ? 'true' : '')}
          />
        </>
      )}
      <button type="submit">Find</button>
      {!isWhole && (
        <button type="button" class="quiet" onClick={() => setAll(true)}>
          More fields
        </button>
      )}
    </form>
  );
}

/** Fields for the reason and time of a death. */
export const DeathFields = (draft: Draft) => (
  <>
    <ChoiceField
      label="Reason of failure"
      value={draft.typed.reason ?? ''}
      onChange={value => draft.type('reason', value)}
      options={REASONS}
    />
    <TimeFields {...draft} />
    <GroupFields {...draft} />
  </>
);

const STATES = ['', ...JOB_STATES];

/** The present state of past messages. */
export const StateField = ({ typed, type }: Draft) => (
  <ChoiceField
    label="State"
    value={typed.state ?? ''}
    onChange={state => type('state', state)}
    options={STATES.map(state => [state, state || 'any state'] as const)}
  />
);

/** Shown only after a link from a group of failures. */
const GroupFields = ({ fields, typed, type }: Draft) => (
  <>
    {fields.failure && (
      <TextField label="Text of the reason" value={typed.failure ?? ''} onChange={text => type('failure', text)} />
    )}
    {fields.failed_in && (
      <TextField label="Failed in" value={typed.failed_in ?? ''} onChange={text => type('failed_in', text)} />
    )}
  </>
);

/** Fields for the arrival or failure of messages, in the time zone of the browser. */
export const TimeFields = ({ typed, type }: Draft) => (
  <>
    {(['since', 'until'] as const).map(name => (
      <TextField
        key={name}
        label={`${name === 'since' ? 'Since' : 'Until'} (${TIME_ZONE})`}
        type="datetime-local"
        value={typed[name] ? localTime(Number(typed[name])) : ''}
        onChange={text => type(name, text === '' ? '' : String(new Date(text).getTime()))}
      />
    ))}
  </>
);
