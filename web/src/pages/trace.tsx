import { useEffect, useState } from 'preact/hooks';
import type { RouteEnd, RouteStep, RouteTrace } from '../../../src/http-api/topology.ts';
import { api, at, textOf } from '../lib/api.ts';
import { plural } from '../lib/format.ts';
import { usePolled, useRepeated } from '../lib/polled.ts';
import { go, href, useRoute } from '../lib/route.ts';
import { exchangeHref, exchangeTitle } from '../parts/bindings.tsx';
import { AreaField, ChoiceField, objectOf, TextField } from '../parts/fields.tsx';
import { Heading, Page } from '../parts/small.tsx';
import { useOneVhost, useVhosts } from '../parts/vhosts.tsx';

const EVERY_MS = 60_000;

interface Question {
  readonly exchange: string;
  readonly key: string;
  readonly headers: string;
}

interface Found {
  readonly trace?: RouteTrace;
  readonly problem?: string;
}

async function answerTo(vhost: string, question: Question, signal: AbortSignal): Promise<Found> {
  try {
    const { exchange, key, headers } = question;
    const body = {
      exchange: exchange === 'amq.default' ? '' : exchange,
      routing_key: key,
      headers: objectOf(headers, 'Headers'),
    };
    return { trace: await api('POST', at('warren/trace-route/:vhost', vhost), body, signal) };
  } catch (error) {
    return { problem: textOf(error) };
  }
}

/** Shows the route of a message without publishing it. The address contains the question, so that it can be shared. */
export function TracePage() {
  const { query } = useRoute();
  const vhosts = useVhosts();
  const vhost = useOneVhost();
  const { exchange = '', key = '', headers = '' } = query;
  const isAsked = query.ask === '1' || query.key !== undefined;
  const [typed, setTyped] = useState<Question>({ exchange, key, headers });
  const [{ trace, problem }, setFound] = useState<Found>({});
  const { data: exchanges } = usePolled(`${at('exchanges/:vhost', vhost)}?columns=name`, EVERY_MS);
  const question = JSON.stringify([vhost, exchange, key, headers, isAsked]);
  useEffect(() => {
    setTyped({ exchange, key, headers });
    setFound({});
  }, [question]);
  const run = async (signal: AbortSignal): Promise<void> => {
    if (!isAsked) return;
    const found = await answerTo(vhost, { exchange, key, headers }, signal);
    if (!signal.aborted) setFound(found);
  };
  const askAgain = useRepeated(run, EVERY_MS, question);
  const ask = (): void => {
    const before = location.hash;
    go(['trace', vhost], { ...typed, ask: '1' });
    // The address does not change if the question is repeated.
    if (location.hash === before) askAgain();
  };
  const typing = (field: keyof Question) => (text: string) => setTyped({ ...typed, [field]: text });
  return (
    <Page>
      <Heading title="Where would this message go?" note="Nothing is published" />
      <form
        class="question"
        onSubmit={event => {
          event.preventDefault();
          ask();
        }}
      >
        {vhosts.length > 1 && (
          <ChoiceField
            label="Virtual host"
            value={vhost}
            onChange={one => go(['trace', one])}
            options={vhosts.map(one => [one, one])}
          />
        )}
        <TextField
          label="Exchange"
          value={typed.exchange}
          onChange={typing('exchange')}
          placeholder="(default)"
          suggestions={exchanges?.map(({ name }) => name).filter(Boolean) ?? []}
        />
        <TextField label="Routing key" value={typed.key} onChange={typing('key')} />
        <AreaField
          label="Headers"
          rows={1}
          value={typed.headers}
          onChange={typing('headers')}
          hint='JSON, such as {"type": "report"}'
        />
        <button type="submit" class="primary">
          Trace
        </button>
      </form>
      {problem !== undefined && (
        <p class="problem" role="alert">
          {problem}
        </p>
      )}
      {trace !== undefined && <Answer vhost={vhost} trace={trace} />}
    </Page>
  );
}

function Answer({ vhost, trace }: { readonly vhost: string; readonly trace: RouteTrace }) {
  const { steps, queues, refusing = [], outcome } = trace;
  const taken = steps.filter(step => step.taken);
  const others = steps.filter(step => !step.taken);
  return (
    <section class="answer">
      <p class={queues.length === 0 || refusing.length > 0 ? 'health warning' : 'health good'} role="status">
        <b>{outcome}</b>
        {refusing.map(name => (
          <a key={name} class="mark bad" href={href(['queues', vhost, name])}>
            {name}
          </a>
        ))}
        {queues.map(name => (
          <a key={name} class="mark policy" href={href(['queues', vhost, name])}>
            {name}
          </a>
        ))}
      </p>
      <ol class="steps">
        {taken.map((step, i) => (
          <StepRow key={i} vhost={vhost} step={step} />
        ))}
      </ol>
      {others.length > 0 && (
        <details open={queues.length + refusing.length === 0}>
          <summary>{plural(others.length, 'route')} not taken, and why</summary>
          <ol class="steps not">
            {others.map((step, i) => (
              <StepRow key={i} vhost={vhost} step={step} />
            ))}
          </ol>
        </details>
      )}
    </section>
  );
}

const StepRow = ({ vhost, step: { from, to, reason } }: { readonly vhost: string; readonly step: RouteStep }) => (
  <li>
    <span class="hop">
      <EndLink vhost={vhost} end={from} /> → <EndLink vhost={vhost} end={to} />
    </span>
    <span class="reason">{reason}</span>
  </li>
);

const EndLink = ({ vhost, end: { kind, name } }: { readonly vhost: string; readonly end: RouteEnd }) => (
  <a class={kind} href={kind === 'queue' ? href(['queues', vhost, name]) : exchangeHref(vhost, name)}>
    {exchangeTitle(name)}
  </a>
);
