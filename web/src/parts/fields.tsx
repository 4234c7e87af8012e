import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { fromJsonText } from '../../../src/lib/exact-json.ts';

interface Common {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
  readonly hint?: ComponentChildren;
  /** Whether the field gets the focus when it appears. */
  readonly hasFocus?: boolean;
}

/** Focuses a field when it appears. The attribute `autofocus` is not enough, because browsers apply it only once for a dialog. */
function useFocus<Field extends HTMLElement>(hasFocus = false) {
  const field = useRef<Field>(null);
  useLayoutEffect(() => {
    if (!hasFocus) return;
    field.current?.focus();
    // Without a selection, 200 typed into a field with a 2 gives 2200.
    if (field.current instanceof HTMLInputElement && field.current.type === 'number') field.current.select();
  }, []);
  return field;
}

interface TextProps extends Common {
  readonly type?: 'text' | 'password' | 'number' | 'datetime-local';
  /** The minimum of a number. */
  readonly min?: number;
  readonly isRequired?: boolean;
  readonly placeholder?: string;
  readonly autoComplete?: string;
  readonly suggestions?: readonly string[];
}

/** The attribute `step` by type, which decides on the valid values. */
const STEPS: Readonly<Record<string, (min: number | undefined) => number | 'any'>> = {
  number: min => (min === undefined ? 'any' : 1),
  'datetime-local': () => 'any',
};

export function TextField(props: TextProps) {
  const {
    label,
    value,
    onChange,
    hint,
    type = 'text',
    isRequired,
    placeholder,
    autoComplete = 'off',
    hasFocus,
  } = props;
  const id = useId();
  const field = useFocus<HTMLInputElement>(hasFocus);
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        ref={field}
        id={id}
        type={type as 'text'}
        step={STEPS[type]?.(props.min)}
        min={props.min}
        value={value}
        required={isRequired ?? false}
        placeholder={placeholder ?? ''}
        autocomplete={autoComplete as 'off'}
        autofocus={hasFocus ?? false}
        spellcheck={false}
        autocapitalize="off"
        list={props.suggestions === undefined ? undefined : `${id}-list`}
        onInput={event => onChange(event.currentTarget.value)}
      />
      {props.suggestions !== undefined && (
        <datalist id={`${id}-list`}>
          {props.suggestions.map(one => (
            <option key={one} value={one} />
          ))}
        </datalist>
      )}
      {hint !== undefined && <small>{hint}</small>}
    </div>
  );
}

/** A field whose value has no spaces at its ends. They come with pasted text, and nobody sees them afterwards. */
export function NameField({ value, onChange, ...field }: TextProps) {
  const [typed, setTyped] = useState(value);
  const change = (text: string): void => {
    setTyped(text);
    onChange(text.trim());
  };
  return <TextField {...field} value={typed.trim() === value ? typed : value} onChange={change} />;
}

export function AreaField({ label, value, onChange, hint, rows = 5 }: Common & { readonly rows?: number }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <textarea
        id={id}
        rows={rows}
        value={value}
        spellcheck={false}
        onInput={event => onChange(event.currentTarget.value)}
      />
      {hint !== undefined && <small>{hint}</small>}
    </div>
  );
}

interface ChoiceProps extends Common {
  /** Pairs of a value and its text. */
  readonly options: readonly (readonly [string, string])[];
}

export function ChoiceField({ label, value, onChange, hint, options, hasFocus }: ChoiceProps) {
  const id = useId();
  const field = useFocus<HTMLSelectElement>(hasFocus);
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select ref={field} id={id} value={value} onChange={event => onChange(event.currentTarget.value)}>
        {options.map(([one, text]) => (
          <option key={one} value={one}>
            {text}
          </option>
        ))}
      </select>
      {hint !== undefined && <small>{hint}</small>}
    </div>
  );
}

interface TickProps {
  readonly label: string;
  /** The name for screen readers, if the label is ambiguous. It contains the label. */
  readonly name?: string;
  readonly isOn: boolean;
  readonly isDisabled?: boolean;
  readonly onChange: (isOn: boolean) => void;
}

export const Tick = ({ label, name, isOn, isDisabled = false, onChange }: TickProps) => (
  <label class="check">
    <input
      type="checkbox"
      aria-label={name}
      checked={isOn}
      disabled={isDisabled}
      onChange={event => onChange(event.currentTarget.checked)}
    />
    {label}
  </label>
);

/** Parses JSON; throws an error with a text for the user. */
export function jsonOf(text: string, what: string): unknown {
  try {
    return fromJsonText(text);
  } catch (error) {
    throw new Error(`${what}: this is not JSON (${error instanceof Error ? error.message : error})`);
  }
}

export function objectOf(text: string, what: string): Record<string, unknown> {
  if (text.trim() === '') return {};
  const value = jsonOf(text, what);
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Record<string, unknown>;
  throw new Error(`${what} must be a JSON object, such as {"key": "value"}`);
}
