import { Tick } from '../../parts/fields.tsx';

const TAGS = [
  ['administrator', 'administrator: full access'],
  ['monitoring', 'monitoring: sees everything, including other users’ connections'],
  ['policymaker', 'policymaker: changes policies'],
  ['management', 'management: sees its own objects in the web UI'],
  ['auditor', 'auditor: reads the audit trail'],
  ['viewer', 'viewer: sees all messages in its virtual hosts, and changes nothing'],
] as const;

interface TagChoiceProps {
  readonly tags: readonly string[];
  readonly onChange: (tags: readonly string[]) => void;
}

/** The rights in the web UI, which applications do not need. */
export const TagChoice = ({ tags, onChange }: TagChoiceProps) => (
  <fieldset>
    <legend>Tags (access to the web UI and the HTTP API)</legend>
    {TAGS.map(([tag, title]) => (
      <Tick
        key={tag}
        label={title}
        isOn={tags.includes(tag)}
        onChange={isOn => onChange(isOn ? [...tags, tag] : tags.filter(one => one !== tag))}
      />
    ))}
  </fieldset>
);
