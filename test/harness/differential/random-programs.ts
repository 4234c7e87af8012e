import { SeededRandom } from '../../../src/lib/random.ts';
import type { Program, Step } from './session.ts';
import {
  bind,
  type Choices,
  consume,
  count,
  deadLettersTo,
  exchange,
  get,
  http,
  I,
  KEYS,
  PROPS,
  PUT_USER,
  prefetch,
  publish,
  QUEUE_ARGS,
  queue,
  S,
  TYPES,
  WAIT,
} from './steps.ts';
import type { Table, Value } from './wire.ts';

/**
 * Random programs show what steps do to each other. Each has three queues and three exchanges, and draws its steps from a few topics.
 *
 * A comparison ends at the first difference in state, so a named difference would hide the rest of its program. The programs therefore
 * avoid these rows of `docs/reference/rabbitmq-differences.md`:
 *
 * - "expired messages that are not at the head of the queue": short times are those of whole queues.
 * - "a priority queue exceeds its length limit": only classic queues without a length limit get priorities.
 * - "`x-consistent-hash`": such an exchange has one destination.
 * - "`x-stream-offset` with `last`, a timestamp or an age": readers start at `first`, `next` or a number.
 */
export const randomProgram = (seed: number): Program => new Drawing(seed).program();

const QUEUES = ['q1~', 'q2~', 'q3~'];
const CONSUMERS = ['c1', 'c2', 'c3'];
const REPLY_TO = 'amq.rabbitmq.reply-to';
const SHORT: Value = ['I', '@short'];
const LIMITS: Choices<Value> = { ...QUEUE_ARGS, 'x-max-length-bytes': [I(5), I(9)] };

/** Draws one step, or a few that belong together. */
type Draw = () => Step | readonly Step[];

class Drawing {
  readonly #random: SeededRandom;
  /** The type of `q1`. The other queues have the default type. */
  readonly #type: string;
  readonly #topics: ReadonlySet<string>;
  readonly #hasPriorities: boolean;
  /** Whether messages have `CC` or `BCC`. */
  readonly #hasCopies: boolean;
  #published = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#type = this.#pick(['', '', '', '', '', 'quorum', 'quorum', 'stream']);
    this.#hasPriorities = this.#type === '' && this.#chance(0.15);
    this.#hasCopies = this.#chance(0.5);
    const chances = {
      topology: 0.4,
      consumers: 0.4,
      gets: 0.4,
      ends: 0.3,
      transactions: 0.2,
      confirms: 0.4,
      replies: 0.15,
      workers: 0.25,
      policies: 0.2,
      permissions: 0.1,
      expiry: 0.15,
      hashing: 0.1,
    };
    this.#topics = new Set(Object.keys(this.#flags(chances)));
  }

  program(): Program {
    const send = (): Step => this.#send();
    const chosen = Object.entries(this.#draws()).flatMap(([topic, draws]) => (this.#topics.has(topic) ? draws : []));
    const drawn = Array.from({ length: this.#random.integer(8, 21) }, () => {
      const steps = [this.#pick([send, send, send, ...chosen])()].flat();
      const on = this.#topics.has('permissions') && this.#chance(0.6) ? 3 : this.#chance(0.2) ? this.#pick([1, 2]) : 0;
      return steps.map(step => (on === 0 ? step : { on, ...step }));
    });
    const ends = QUEUES.flatMap(name => [
      count(name),
      ...this.#read(name, name, true).map(step => ({ ...step, on: 1 })),
    ]);
    const steps = [...this.#start(), send(), send(), ...drawn.flat(), ...ends];
    const mayExpire = (step: Step): boolean =>
      this.#topics.has('expiry') && /publish|commit|nack|reject|recover|close|disconnect|cancel|http/.test(step.op);
    return steps.flatMap(step => (mayExpire(step) ? [step, WAIT] : [step]));
  }

  #start(): Step[] {
    const alternate = this.#chance(0.25) ? { 'alternate-exchange': S('e2~') } : {};
    const steps = [
      ...QUEUES.map(name => this.#declare(name)),
      { ...exchange(this.#pick(TYPES), alternate), ...this.#flags({ autoDelete: 0.2, internal: 0.05 }) },
      { ...exchange('fanout', {}, 'e2~'), ...this.#flags({ internal: 0.3 }) },
      bind(this.#early(KEYS)),
      bind('', {}, 'q3~', 'e2~'),
    ];
    if (this.#topics.has('hashing')) {
      const source = this.#pick<Table>([{}, { 'hash-header': S('h') }, { 'hash-property': S('message_id') }]);
      steps.push(
        exchange(this.#pick(['x-consistent-hash', 'x-consistent-hash', 'x-random']), source, 'hash~'),
        bind('2', {}, 'q2~', 'hash~'),
      );
    }
    if (this.#topics.has('permissions')) {
      const pattern = (): string =>
        this.#pick(['.*', '.*', '', '^q', '^e', '^.1', '^(q[12]|e2|amq\\.default)', '^amq\\.']);
      steps.push(
        PUT_USER,
        http('PUT', 'permissions/%2F/u~', { configure: pattern(), write: pattern(), read: pattern() }),
      );
      if (this.#chance(0.4))
        steps.push(
          http('PUT', 'topic-permissions/%2F/u~', {
            exchange: 'e1~',
            write: this.#pick(['^a', '^b', '']),
            read: this.#pick(['^a', '^b', '']),
          }),
        );
    }
    return steps;
  }

  #draws(): Record<string, readonly Draw[]> {
    const isClassic = this.#type === '';
    const [q, e, key] = [() => this.#queue(), () => this.#exchange(), () => this.#early(KEYS)];
    const poll: Draw = () => ({ ...get(q()), ...this.#flags({ noAck: 0.15 }) });
    const subscribe: Draw = () => {
      const flags = this.#flags({ exclusive: isClassic ? 0.08 : 0, noLocal: 0.05, noWait: 0.05 });
      const steps = this.#read(q(), this.#pick(CONSUMERS), this.#chance(0.15));
      return steps.with(-1, { ...steps.at(-1)!, ...flags });
    };
    const settle: Draw = () => ({
      op: this.#pick(['basic.ack', 'basic.nack', 'basic.reject']),
      tag: this.#chance(0.9) ? this.#pick(['first', 'last']) : this.#pick([0, 1, 2, 99]),
      ...this.#flags({ multiple: 0.25, requeue: 0.5 }),
    });
    const end = (): Step => this.#pick([{ op: 'channel.close', code: 200 }, { op: 'disconnect' }]);
    const worker: Draw = () =>
      [prefetch(this.#pick([1, 2, 10])), ...this.#read('q1~', 'worker', false), end()].map(step => ({
        ...step,
        on: 2,
      }));
    const just =
      (op: string): Draw =>
      () => ({ op });
    const hashed: Draw = () => ({
      ...this.#send(),
      exchange: 'hash~',
      props: this.#pick([{}, { messageId: 'id' }, { headers: { h: S('a') } }]),
    });
    return {
      topology: [
        () => ({ ...this.#declare(q()), ...this.#flags({ passive: 0.3, noWait: 0.1 }) }),
        () => ({
          ...exchange(this.#pick(TYPES), this.#chance(0.3) ? { 'alternate-exchange': S(e()) } : {}, e()),
          ...this.#flags({ passive: 0.3, autoDelete: 0.4, internal: 0.1 }),
        }),
        () => ({ ...bind(key(), {}, q(), e()), op: this.#pick(['queue.bind', 'queue.unbind']) }),
        () => ({
          op: this.#pick(['exchange.bind', 'exchange.bind', 'exchange.unbind']),
          destination: e(),
          exchange: e(),
          key: key(),
        }),
        () => ({ op: 'queue.delete', queue: q(), ...(isClassic && this.#flags({ ifUnused: 0.3, ifEmpty: 0.3 })) }),
        () => ({ op: 'exchange.delete', exchange: e(), ...this.#flags({ ifUnused: 0.5 }) }),
      ],
      consumers: [
        subscribe,
        subscribe,
        settle,
        () => ({ op: 'basic.cancel', consumer: this.#pick(CONSUMERS) }),
        () => ({ ...prefetch(this.#pick([1, 1, 2, 0])), ...this.#flags({ global: isClassic ? 0.25 : 0 }) }),
      ],
      gets: [poll, poll, settle, settle, () => ({ op: 'queue.purge', queue: q() })],
      ends: [end, end, () => ({ op: 'basic.recover', requeue: true }), poll],
      transactions: ['tx.select', 'tx.select', 'tx.commit', 'tx.commit', 'tx.rollback'].map(just),
      confirms: [() => ({ op: 'confirm.select', ...this.#flags({ noWait: 0.1 }) })],
      replies: [
        () => ({ ...consume({}, REPLY_TO), consumer: this.#pick(CONSUMERS), noAck: this.#chance(0.95) }),
        poll,
        () => publish({ replyTo: REPLY_TO }),
        () => ({ ...publish({}, '@reply'), mandatory: this.#chance(0.5) }),
        () => ({ op: 'queue.declare', queue: '@reply', passive: this.#chance(0.5) }),
      ],
      workers: [worker, worker],
      policies: [() => this.#policy(), () => this.#policy(), () => http('DELETE', this.#policyPath())],
      hashing: [
        hashed,
        hashed,
        () => ({ ...bind('2', {}, 'q2~', 'hash~'), op: this.#pick(['queue.bind', 'queue.unbind']) }),
      ],
    };
  }

  #declare(name: string): Step {
    const type = name === 'q1~' ? this.#type : '';
    if (type === 'stream') return queue(type, {}, name);
    const limits = this.#hasPriorities ? [] : ['x-max-length', 'x-max-length-bytes'];
    const args = this.#some(LIMITS, ['x-message-ttl', ...limits, type ? 'x-delivery-limit' : 'x-overflow'], 0.13);
    if (this.#hasPriorities && this.#chance(0.7)) args['x-max-priority'] = I(5);
    if (this.#topics.has('expiry') && name !== 'q3~' && this.#chance(0.6)) args['x-message-ttl'] = SHORT;
    if (this.#type === '' && !this.#topics.has('gets') && this.#chance(0.2))
      args['x-single-active-consumer'] = ['t', true];
    // No dead letter returns to a queue in which it expires, since that would never end. Nor does it race with a copy of its message.
    const targets = this.#topics.has('expiry') || this.#hasCopies ? ['q3~'] : ['q3~', 'q3~', 'q2~', 'q1~'];
    if (name !== 'q3~' && this.#chance(0.5))
      Object.assign(args, this.#pick([{ 'x-dead-letter-exchange': S('e2~') }, deadLettersTo(this.#pick(targets))]));
    if (type) return queue(type, args, name);
    return {
      ...queue('', args, name),
      durable: this.#chance(0.7),
      ...this.#flags({ exclusive: 0.1, autoDelete: 0.2 }),
    };
  }

  /** The steps that start a consumer. That of a stream needs a prefetch and acknowledgements. */
  #read(name: string, consumer: string, noAck: boolean): Step[] {
    if (name !== 'q1~' || this.#type !== 'stream')
      return [{ ...consume(this.#chance(0.1) ? { 'x-priority': I(5) } : {}, name), consumer, noAck }];
    const offset = this.#pick([S('first'), S('first'), S('next'), I(0), I(1), I(99)]);
    return [prefetch(100), { ...consume({ 'x-stream-offset': offset }, name), consumer }];
  }

  #send(): Step {
    const choices = { ...PROPS, expiration: ['600000'], replyTo: ['q2~'] };
    const props = this.#some<unknown>(
      choices,
      ['expiration', 'deliveryMode', 'replyTo', ...(this.#type ? [] : ['priority'])],
      this.#hasPriorities ? 0.4 : 0.12,
    );
    if (this.#hasCopies && this.#chance(0.35))
      props.headers = { [this.#pick(['CC', 'BCC'])]: ['A', [S(this.#pick(['q2~', 'q1~', 'a', 'b']))]] };
    const step = this.#chance(0.6)
      ? publish(props, this.#queue())
      : publish(props, this.#early(KEYS), this.#exchange());
    return { ...step, mandatory: this.#chance(0.3), body: `m${++this.#published}` };
  }

  #policyPath(): string {
    return `${this.#pick(['policies/%2F/p1', 'policies/%2F/p2', 'operator-policies/%2F/p3'])}~`;
  }

  #policy(): Step {
    const path = this.#policyPath();
    const limits = this.#hasPriorities ? [] : [{ 'max-length': this.#pick([1, 2]) }];
    const expiry = this.#topics.has('expiry') ? [{ 'message-ttl': '@short' }] : [];
    const ofOperators = [...limits, ...expiry, { 'message-ttl': 600_000 }];
    const others = [
      { 'dead-letter-exchange': 'e2~' },
      { 'alternate-exchange': 'e2~' },
      ...(this.#type ? [] : [{ overflow: 'reject-publish' }]),
    ];
    const choices: readonly object[] = path.startsWith('operator') ? ofOperators : [...ofOperators, ...others];
    const targets = [
      'queues',
      'queues',
      'classic_queues',
      'quorum_queues',
      ...(path.startsWith('operator') ? [] : ['all', 'all', 'exchanges']),
    ];
    // Which of two policies with the same priority applies is not defined.
    const priority = path.includes('p1') ? 1 : this.#pick([0, 2]);
    const definition = { ...this.#pick(choices), ...this.#pick(choices) };
    return http('PUT', path, {
      pattern: this.#pick(['1~', '[12]~', '^q2~']),
      definition,
      priority,
      'apply-to': this.#pick(targets),
    });
  }

  #queue(): string {
    return this.#early(['q1~', 'q1~', 'q2~', 'q3~', '', '@queue']);
  }

  #exchange(): string {
    return this.#early(['e1~', 'e1~', 'e2~', 'e3~']);
  }

  #chance(chance: number): boolean {
    return this.#random.next() < chance;
  }

  #pick<T>(list: readonly T[]): T {
    return list[this.#random.integer(0, list.length - 1)]!;
  }

  /** Prefers the first entries. */
  #early<T>(list: readonly T[]): T {
    return list[Math.floor(this.#random.next() ** 3 * list.length)]!;
  }

  #flags(chances: Readonly<Record<string, number>>): Record<string, boolean> {
    return Object.fromEntries(
      Object.entries(chances).flatMap(([name, chance]) => (this.#chance(chance) ? [[name, true]] : [])),
    );
  }

  #some<T>(table: Choices<T>, names: readonly string[], chance: number): Record<string, T> {
    return Object.fromEntries(names.flatMap(name => (this.#chance(chance) ? [[name, this.#early(table[name]!)]] : [])));
  }
}
