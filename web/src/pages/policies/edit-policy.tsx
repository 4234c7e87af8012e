import { useState } from 'preact/hooks';
import type { Policy, QueueArgument } from '../../../../src/http-api/settings.ts';
import { api, putNew, textOf } from '../../lib/api.ts';
import { capitalized } from '../../lib/format.ts';
import { useRoute } from '../../lib/route.ts';
import { BoundedDialog, useLook } from '../../parts/bounded.tsx';
import { AreaField, ChoiceField, NameField, objectOf, TextField, Tick } from '../../parts/fields.tsx';
import { say } from '../../parts/notices.tsx';
import { useChosenVhost, usePickedVhost, useVhosts } from '../../parts/vhosts.tsx';
import { ArgumentFields, argumentsOf, type Typed, usePolicySettings } from '../queues/argument-fields.tsx';
import { type Kind, pathOf } from './policy.ts';
import { askPreview, PolicyPreview, Warnings } from './preview.tsx';

const APPLY_TO = [
  ['queues', 'Queues'],
  ['exchanges', 'Exchanges'],
  ['all', 'Queues and exchanges'],
  ['quorum_queues', 'Quorum queues'],
  ['classic_queues', 'Classic queues'],
  ['streams', 'Streams'],
] as const;

const LIMIT = 'x-max-length';
/** A new length limit refuses further messages, and deletes none. */
const NEW_LIMIT: Typed = { [LIMIT]: '', 'x-overflow': 'reject-publish' };

/** A setting for exchanges. */
const ALTERNATE_EXCHANGE: QueueArgument = {
  name: 'alternate-exchange',
  policy_key: 'alternate-exchange',
  label: 'alternate exchange',
  meaning: 'Exchange for messages that match no binding.',
  form: 'text',
  unit: null,
  choices: null,
  queues: false,
  streams: false,
  operator_policies: false,
};

interface EditProps {
  readonly kind: Kind;
  readonly policy: Policy | undefined;
  /** The pattern for a new policy with a length limit. */
  readonly limited?: string | undefined;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

/** Waits for the list of settings, which decides on the fields of the form. */
export function EditPolicy(props: EditProps) {
  const known = usePolicySettings();
  return known === undefined ? null : <PolicyForm {...props} known={[...known, ALTERNATE_EXCHANGE]} />;
}

function PolicyForm({
  kind: given,
  policy,
  limited,
  known,
  onClose,
  onDone,
}: EditProps & { readonly known: readonly QueueArgument[] }) {
  // The list of queues links here with a virtual host.
  const { limit_in: asked } = useRoute().query;
  const chosen = useChosenVhost();
  const vhosts = useVhosts();
  const [vhost, setVhost] = usePickedVhost(policy?.vhost ?? (asked || chosen));
  // A limit for some queues must not displace their other policy.
  const [kind, setKind] = useState(limited === undefined ? given : 'additive-policies');
  const [name, setName] = useState(policy?.name ?? (limited === undefined ? '' : nameFor(limited)));
  const [pattern, setPattern] = useState(policy?.pattern ?? limited ?? '');
  const [applyTo, setApplyTo] = useState(policy?.['apply-to'] ?? 'queues');
  const [priority, setPriority] = useState(String(policy?.priority ?? 0));
  const [typed, setTyped] = useState<Typed>(() =>
    limited === undefined ? typedOf(known, policy?.definition ?? {}) : NEW_LIMIT,
  );
  const [more, setMore] = useState(() => moreOf(known, policy?.definition ?? {}));
  // Settings without a field are shown as JSON.
  const [hasMore] = useState(more !== '');
  const { body, fault } = finished(() => ({
    pattern,
    'apply-to': applyTo,
    priority: Number(priority),
    definition: { ...definitionOf(known, typed), ...objectOf(more, 'More settings') },
  }));
  const look = useLook(
    body && [kind, vhost, name, body],
    signal => askPreview(kind, vhost, name || 'new', body, signal),
    true,
  );
  const offered = known.filter(one => one.name in typed || isFor(one, kind, applyTo));
  return (
    <BoundedDialog
      title={policy === undefined ? 'New policy' : `Change ${policy.name}`}
      action={policy === undefined ? 'Create' : 'Save'}
      isDangerous={look.answer?.deletes_data === true}
      isWhole
      look={look}
      losses={fault === undefined ? look.answer && <Warnings of={look.answer} /> : <p class="note">{fault}</p>}
      run={async (preview, bound) => {
        const path = `${pathOf(kind, { vhost, name })}?${bound(preview).query}`;
        if (policy === undefined) await putNew(`a policy called ${name}`, path, body);
        else await api('PUT', path, body);
        onDone();
        say(`The policy ${name} is set.`);
      }}
      onClose={onClose}
    >
      {policy === undefined && vhosts.length > 1 && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      {policy === undefined && (
        <NameField label="Name" value={name} onChange={setName} isRequired hasFocus={limited === undefined} />
      )}
      <TextField
        label="Pattern"
        value={pattern}
        onChange={setPattern}
        hint={
          <>
            Matches anywhere in the name; <code>^jobs\.</code> matches names that begin with “jobs.”
          </>
        }
      />
      <div class="pair">
        <ChoiceField label="Apply to" value={applyTo} onChange={setApplyTo} options={APPLY_TO} />
        <TextField label="Priority" type="number" value={priority} onChange={setPriority} />
      </div>
      {policy === undefined && kind !== 'operator-policies' && (
        <Tick
          label="Additive: applies in addition to other policies"
          isOn={kind === 'additive-policies'}
          onChange={isOn => setKind(isOn ? 'additive-policies' : 'policies')}
        />
      )}
      <ArgumentFields
        known={offered}
        typed={typed}
        onChange={setTyped}
        {...(limited !== undefined && { first: LIMIT })}
      />
      {hasMore && <AreaField label="More settings" rows={2} value={more} onChange={setMore} hint="As JSON" />}
      {(fault ?? look.problem) === undefined && <PolicyPreview of={look.answer} known={known} />}
    </BoundedDialog>
  );
}

/** `bodyOf` throws while the form is incomplete. */
function finished(bodyOf: () => object): { readonly body?: object; readonly fault?: string } {
  try {
    return { body: bodyOf() };
  } catch (error) {
    return { fault: textOf(error) };
  }
}

/** The pattern `/^tmp\\./` gives the name `tmp-limit`. */
const nameFor = (pattern: string): string => `${pattern.match(/\w+/)?.[0] ?? 'length'}-limit`;

function isFor({ queues, streams, operator_policies: isForOperators }: QueueArgument, kind: Kind, applyTo: string) {
  if (kind === 'operator-policies' && !isForOperators) return false;
  if (applyTo === 'all') return true;
  if (applyTo === 'exchanges') return !queues && !streams;
  return applyTo === 'streams' ? streams : queues || (streams && applyTo === 'queues');
}

/** Whether the form has a field that can represent the value. Other values are shown as JSON. */
const hasField = ({ form, policy_key: key }: QueueArgument, definition: Policy['definition']): boolean =>
  key !== null &&
  (form === 'boolean' ? definition[key] === true : ['number', 'string'].includes(typeof definition[key]));

const typedOf = (known: readonly QueueArgument[], definition: Policy['definition']): Typed =>
  Object.fromEntries(
    known
      .filter(argument => hasField(argument, definition))
      .map(({ name, policy_key: key, form, unit }) => {
        const value = definition[key!];
        return [name, form === 'boolean' ? '' : String(unit === 'ms' ? Number(value) / 1_000 : value)];
      }),
  );

function moreOf(known: readonly QueueArgument[], definition: Policy['definition']): string {
  const shown = new Set(known.filter(argument => hasField(argument, definition)).map(({ policy_key: key }) => key));
  const others = Object.entries(definition).filter(([key]) => !shown.has(key));
  return others.length === 0 ? '' : JSON.stringify(Object.fromEntries(others));
}

/** Throws if a number is missing. */
function definitionOf(known: readonly QueueArgument[], typed: Typed): Record<string, unknown> {
  const open = known.find(({ name, form }) => form === 'number' && typed[name] === '');
  if (open !== undefined) throw new Error(`${capitalized(open.label)}: enter a number to see the effect.`);
  const given = argumentsOf(known, typed);
  return Object.fromEntries(
    known.filter(({ name }) => name in given).map(({ name, policy_key: key }) => [key!, given[name]]),
  );
}
