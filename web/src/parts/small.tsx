import { type ComponentChildren, createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { ApiError } from '../lib/api.ts';
import { now } from '../lib/clock.ts';
import type { Amount } from '../lib/counts.ts';
import { bytes, capitalized, count, duration, rate } from '../lib/format.ts';

const lookOf = (value: Amount | undefined): string => (typeof value === 'number' && value !== 0 ? '' : 'nothing');

/** A number in a table. 0 is grey, so that other numbers stand out. */
export const Count = ({ of }: { readonly of: Amount | undefined }) => <span class={lookOf(of)}>{count(of)}</span>;

export const Rate = ({ of }: { readonly of: Amount | undefined }) => <span class={lookOf(of)}>{rate(of)}</span>;

export const Bytes = ({ of }: { readonly of: Amount | undefined }) => <span class={lookOf(of)}>{bytes(of)}</span>;

/** The time of the data in a list. Ages are counted until then, because older messages may have left since. Undefined: now. */
export const AsOf = createContext<number | undefined>(undefined);

/** The time since an event, or a dash if there was none. */
export function For({ since }: { readonly since: string | undefined }) {
  const asOf = useContext(AsOf) ?? now();
  return since === undefined ? <span class="nothing">–</span> : <span>{duration(asOf - Date.parse(since))}</span>;
}

/** A client that holds a message for this time may hang. */
const LONG_MS = 60_000;

/** The time for which a client has held its oldest unacknowledged message. */
export const HeldFor = ({ of: { unacknowledged_since: since } }: { readonly of: { unacknowledged_since?: string } }) =>
  since !== undefined && now() - Date.parse(since) >= LONG_MS ? (
    <Mark kind="bad">
      <For since={since} />
    </Mark>
  ) : (
    <For since={since} />
  );

/** The title of the column with buttons, for screen readers. */
export const ActionsTitle = () => (
  <th>
    <span class="unseen">Actions</span>
  </th>
);

interface FigureProps {
  readonly label: string;
  readonly value: string;
  readonly note?: ComponentChildren;
  readonly href?: string | undefined;
  /** Shows the number in the error colour, as for a count of failed jobs. */
  readonly isBad?: boolean;
  /** Shows the number in the warning colour, as for a count of retries. */
  readonly isWarning?: boolean;
  /** A description that appears under the pointer. */
  readonly meaning?: string;
}

/** A large number at the top of a page. */
export function Figure({ label, value, note, href, isBad = false, isWarning = false, meaning }: FigureProps) {
  const inside = (
    <>
      <span class="label">{label}</span>
      <b class={isBad ? 'bad' : isWarning ? 'is-retrying' : ''}>{value}</b>
      {note !== undefined && <small>{note}</small>}
    </>
  );
  return href === undefined ? (
    <div class="figure" title={meaning}>
      {inside}
    </div>
  ) : (
    <a class="figure" href={href}>
      {inside}
    </a>
  );
}

export const Mark = ({ children, kind = '' }: { readonly children: ComponentChildren; readonly kind?: string }) => (
  <span class={`mark ${kind}`}>{children}</span>
);

/** Shown instead of data: an error, or that the data is loading. */
export function Waiting({ error }: { readonly error: ApiError | undefined }) {
  if (error === undefined) return <p class="waiting">Loading…</p>;
  return (
    <p class="problem" role="alert">
      {error.message}
    </p>
  );
}

/** Shown above old data if the last request failed. */
export const Outdated = ({ error }: { readonly error: ApiError | undefined }) =>
  error === undefined ? null : (
    <p class="problem" role="alert">
      {capitalized(error.message).replace(/\.?$/, '.')} The data shown may be out of date.
    </p>
  );

/** Sentences that the command line also prints. */
export const Warnings = ({ of }: { readonly of: readonly string[] }) => (
  <>
    {of.map(text => (
      <p key={text} class="warning">
        {capitalized(text)}.
      </p>
    ))}
  </>
);

export const Page = ({ children, isFull }: { readonly children: ComponentChildren; readonly isFull?: boolean }) => (
  <div class={isFull ? 'page full' : 'page'}>{children}</div>
);

interface HeadingProps {
  readonly title: ComponentChildren;
  readonly note?: ComponentChildren;
  readonly children?: ComponentChildren;
}

/** The title of a page with its actions. */
export const Heading = ({ title, note, children }: HeadingProps) => (
  <header class="heading">
    <h1 tabIndex={-1}>{title}</h1>
    {note !== undefined && <span class="note">{note}</span>}
    <div class="actions">{children}</div>
  </header>
);
