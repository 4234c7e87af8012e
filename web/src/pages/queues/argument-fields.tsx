import { useState } from 'preact/hooks';
import type { QueueArgument } from '../../../../src/http-api/settings.ts';
import { capitalized } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { ChoiceField, TextField, Tick } from '../../parts/fields.tsx';
import { fieldUnit } from '../policies/setting-text.ts';

/** The entered values by the names of their arguments. */
export type Typed = Readonly<Record<string, string>>;

/** The type of a queue has a field of its own. */
const QUEUE_TYPE = 'x-queue-type';
/** The interval between requests for the list of arguments, which changes only with a release. */
const EVERY_MS = 3_600_000;

export function useQueueArguments(kind: 'queues' | 'streams'): readonly QueueArgument[] {
  const { data = [] } = usePolled('warren/queue-arguments', EVERY_MS);
  return data.filter(argument => argument[kind] && argument.name !== QUEUE_TYPE);
}

/** The settings for queues in policies. Undefined before the first answer. */
export function usePolicySettings(): readonly QueueArgument[] | undefined {
  const { data } = usePolled('warren/queue-arguments', EVERY_MS);
  return data?.filter(argument => argument.policy_key !== null);
}

interface ArgumentsProps {
  readonly known: readonly QueueArgument[];
  readonly typed: Typed;
  readonly onChange: (typed: Typed) => void;
  /** The argument that gets the focus. */
  readonly first?: string;
}

/** A field for each chosen argument, and a list of the others. */
export function ArgumentFields({ known, typed, onChange, first = '' }: ArgumentsProps) {
  const [latest, setLatest] = useState(first);
  const others = known.filter(({ name }) => !(name in typed));
  const add = (name: string): void => {
    const argument = known.find(one => one.name === name);
    if (argument === undefined) return;
    setLatest(name);
    onChange({ ...typed, [name]: argument.choices?.[0] ?? '' });
  };
  const remove = (name: string): void =>
    onChange(Object.fromEntries(Object.entries(typed).filter(([other]) => other !== name)));
  return (
    <>
      {known
        .filter(({ name }) => name in typed)
        .map(argument => (
          <ArgumentField
            key={argument.name}
            argument={argument}
            hasFocus={argument.name === latest}
            value={typed[argument.name]!}
            onChange={value => onChange({ ...typed, [argument.name]: value })}
            onRemove={() => remove(argument.name)}
          />
        ))}
      <ChoiceField
        label="Add a setting"
        value=""
        onChange={add}
        options={[['', 'Choose…'], ...others.map(argument => [argument.name, told(argument)] as const)]}
      />
    </>
  );
}

/** The label, and the first sentence of the description. */
const told = ({ label, meaning }: QueueArgument): string =>
  `${capitalized(label)}: ${meaning
    .replaceAll('`', '')
    .replace(/\. .*$/s, '')
    .replace(/[.:]$/, '')}`;

interface ArgumentProps {
  readonly argument: QueueArgument;
  readonly hasFocus: boolean;
  readonly value: string;
  readonly onChange: (value: string) => void;
  readonly onRemove: () => void;
}

function ArgumentField({ argument, hasFocus, value, onChange, onRemove }: ArgumentProps) {
  const { label, meaning, form, choices } = argument;
  const unit = fieldUnit(argument);
  if (form === 'boolean') return <Tick label={`${capitalized(label)}: ${meaning}`} isOn onChange={onRemove} />;
  const common = {
    label: `${capitalized(label)}${unit === undefined ? '' : ` (${unit})`}`,
    value,
    onChange,
    hasFocus,
    hint: (
      <>
        {meaning.split('`').map((part, i) => (i % 2 === 0 ? part : <code key={part}>{part}</code>))}{' '}
        <button type="button" class="quiet" onClick={onRemove}>
          Remove
        </button>
      </>
    ),
  };
  if (choices !== null) return <ChoiceField {...common} options={choices.map(choice => [choice, choice] as const)} />;
  return <TextField {...common} type={form} isRequired={form === 'number'} />;
}

/** The chosen arguments in the format of the HTTP API. */
export const argumentsOf = (known: readonly QueueArgument[], typed: Typed): Record<string, unknown> =>
  Object.fromEntries(
    known.filter(({ name }) => name in typed).map(argument => [argument.name, jsonOf(argument, typed[argument.name]!)]),
  );

function jsonOf({ form, unit }: QueueArgument, text: string): unknown {
  if (form === 'text') return text;
  if (form === 'boolean') return true;
  return unit === 'ms' ? Math.round(Number(text) * 1_000) : Number(text);
}
