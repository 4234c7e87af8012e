import type { Program, Step } from './session.ts';
import {
  bind,
  type Choices,
  CONSUMER_ARGS,
  consume,
  count,
  deadLettersTo,
  EXCHANGE_ARGS,
  exchange,
  get,
  HEADERS,
  http,
  I,
  KEYS,
  ODD_NAMES,
  POLICY_KEYS,
  PROPS,
  PUT_USER,
  prefetch,
  publish,
  QUEUE_ARGS,
  queue,
  REJECT,
  S,
  TYPES,
  VALUES,
  WAIT,
} from './steps.ts';
import type { Table, Value } from './wire.ts';

/** Short programs that try each argument, name and property with each value. */
export function* sweep(): Generator<Program> {
  for (const type of ['', 'quorum', 'stream']) {
    yield* queueArguments(type);
    yield* properties(type);
  }
  yield* declarations();
  yield* names();
  yield* matches();
  yield* policies();
  yield* permissions();
}

/** Short programs for what applications rely on, and random programs meet only now and then. */
export function* stories(): Generator<Program> {
  const send = (body: string): Step => ({ ...publish(), body });
  const three = ['1', '2', '3'].map(send);
  const letters = [{ ...exchange('fanout'), internal: true }, queue('', {}, 'q2~'), bind('', {}, 'q2~')];
  for (const type of ['', 'quorum']) {
    const dying = (args: Table = {}): Step => queue(type, { 'x-dead-letter-exchange': S('e1~'), ...args });
    yield [...letters, dying(), send('1'), get(), REJECT, get('q2~'), publish({}, '', 'e1~')];
    yield [...letters, dying({ 'x-message-ttl': ['I', '@short'] }), send('1'), WAIT, get('q2~')];
    const blind = publish({ headers: { BCC: ['A', [S('b')]] } });
    const audit = [exchange('direct'), queue('', {}, 'q2~'), bind('b', {}, 'q2~')];
    yield [...audit, dying(), blind, get(), REJECT, get('q2~')];
    const unlimited = queue(type, type ? { 'x-delivery-limit': I(-1) } : {});
    for (const end of [{ op: 'disconnect' }, { op: 'channel.close', code: 200 }]) {
      const worker = [prefetch(10), consume()];
      yield [unlimited, ...three, ...worker, end, ...worker, end, ...worker, end, ...worker, send('4')];
      yield [unlimited, ...three, get(), end, get(), end, get(), end, get(), get(), get()];
    }
    const padded = { ...publish({ messageId: 'i'.repeat(50), headers: { h: S('h'.repeat(50)) } }), body: '12345' };
    yield [queue(type, { 'x-max-length-bytes': I(10) }), padded, padded, count(), padded, count()];
    yield [queue(type), publish({ headers: { 'x-delivery-count': I(2) } }), get()];
  }
  // Warren keeps a message at its delivery limit, but clients see it leave, as in RabbitMQ.
  const failure = [get(), { ...REJECT, requeue: true }];
  const limited = queue('quorum', { 'x-delivery-limit': I(1) });
  yield [limited, ...three, ...failure, ...failure, count(), get(), count('q1~.failed')];
  yield [queue(''), ...three, { ...prefetch(1), global: true }, prefetch(5), consume()];
  const cancel = { op: 'basic.cancel', consumer: 'c1' };
  const replies = { ...consume({}, 'amq.rabbitmq.reply-to'), noAck: true };
  yield [queue(''), replies, consume(), send('1'), cancel, send('2'), cancel, send('3')];
  for (const op of ['basic.nack', 'basic.reject'])
    for (const requeue of [false, true])
      yield [
        queue('stream'),
        ...three,
        prefetch(5),
        consume({ 'x-stream-offset': S('first') }),
        { op, tag: 'first', requeue },
        send('4'),
      ];
  const topics = [
    PUT_USER,
    http('PUT', 'permissions/%2F/u~', { configure: '', write: '.*', read: '' }),
    http('PUT', 'topic-permissions/%2F/u~', { exchange: 'e1~', write: '^a', read: '' }),
  ];
  const copied = ['CC', 'BCC'].flatMap(name =>
    ['a.b', 'b'].map(key => ({ ...publish({ headers: { [name]: ['A', [S(key)]] } }, 'a', 'e1~'), on: 3 })),
  );
  yield [exchange('topic'), ...topics, ...copied];
  const declaredAgain = [{ op: 'exchange.delete', exchange: 'e1~' }, exchange('topic')];
  yield [exchange('topic'), ...topics, ...declaredAgain, { ...publish({}, 'b', 'e1~'), on: 3 }];
  yield [exchange('direct'), http('GET', 'bindings/%2F/e/e1~/q/q1~'), http('GET', 'bindings/%2F/e/e2~/e/e1~')];
  yield ['queues/%2F/q1~/bindings', 'exchanges/%2F/e1~/bindings/source', 'exchanges/%2F/e1~/bindings/destination'].map(
    path => http('GET', path),
  );
}

const each = <T>(table: Choices<T>, more: readonly T[] = []): Record<string, T>[] =>
  Object.entries(table).flatMap(([name, right]) => [...right, ...more].map(value => ({ [name]: value })));

function* queueArguments(type: string): Generator<Program> {
  const declare = (args: Table = {}): Step =>
    queue(type, { ...('x-dead-letter-routing-key' in args && { 'x-dead-letter-exchange': S('') }), ...args });
  for (const args of each(QUEUE_ARGS, VALUES)) {
    // RabbitMQ creates files for each priority, so the types of numbers are tried with a small one.
    const [letter, value] = args['x-max-priority'] ?? [];
    const step = declare(value === 100 ? { 'x-max-priority': [letter!, 3] } : args);
    yield [step, step];
  }
  for (const [name, [first, second]] of Object.entries(QUEUE_ARGS)) {
    const pairs: (Value | undefined)[][] = [[first, second], [first], [undefined, first], [first, ['V', null]]];
    if (first![0] === 'I') pairs.push([first, ['l', first![1]]]);
    for (const pair of pairs) yield [pair[0], pair[1]].map(value => declare(value && { [name]: value }));
  }
  for (const args of each(CONSUMER_ARGS, VALUES)) yield [queue(type), prefetch(5), consume(args)];
  for (let bits = 0; bits < 8; bits++)
    for (const name of ['q1~', ''])
      yield [{ ...queue(type, {}, name), durable: !(bits & 1), exclusive: !!(bits & 2), autoDelete: !!(bits & 4) }];
}

function* properties(type: string): Generator<Program> {
  const headers = each(Object.fromEntries(HEADERS.slice(0, type ? 1 : undefined).map(name => [name, []])), VALUES);
  for (const props of [...each(PROPS), ...[{}, ...headers].map(table => ({ headers: table }))]) {
    yield type === 'stream'
      ? [queue(type), publish(props), prefetch(5), consume({ 'x-stream-offset': S('first') })]
      : [queue(type, deadLettersTo('q2~')), queue('', {}, 'q2~'), publish(props), get(), REJECT, get('q2~')];
  }
}

function* declarations(): Generator<Program> {
  const flags = (bits: number) => ({
    durable: !!(bits & 1),
    autoDelete: !!(bits & 2),
    exclusive: !!(bits & 4),
    internal: !!(bits & 4),
  });
  for (let bits = 0; bits < 64; bits++)
    for (const step of [queue(''), exchange('direct')])
      yield [
        { ...step, ...flags(bits) },
        { ...step, ...flags(bits >> 3) },
      ];
  for (const args of each(EXCHANGE_ARGS, VALUES))
    yield [exchange('direct', args), exchange('direct', args), publish({}, 'a', 'e1~'), exchange('direct')];
  for (const type of [...TYPES, '', 'Direct', 'x-random', 'x-local-random', 'x-consistent-hash'])
    for (const key of ['1', 'a', '', '0', '-1', '1.5', ' 1'])
      yield [exchange(type), queue(''), bind(key), publish({}, key, 'e1~'), get()];
}

function* names(): Generator<Program> {
  for (const name of [
    '',
    'amq.direct',
    'amq.topic',
    'amq.fanout',
    'amq.headers',
    'amq.match',
    'amq.rabbitmq.trace',
    'amq.rabbitmq.log',
    'amq.default',
  ]) {
    const binding = bind('~', {}, 'q1~', name);
    // Other programs bind to the same exchanges, so a return would depend on them.
    const uses = [
      { ...exchange('', {}, name), passive: true },
      binding,
      { ...binding, op: 'queue.unbind' },
      { ...publish({}, '~', name), mandatory: false },
    ];
    for (const step of [...TYPES.map(type => exchange(type, {}, name)), ...uses]) yield [queue(''), step];
  }
  for (const name of ODD_NAMES) {
    const uses = [
      publish({}, name),
      get(name),
      count(name),
      { op: 'queue.purge', queue: name },
      { op: 'queue.delete', queue: name },
    ];
    yield* [[queue('', {}, name), ...uses], ...uses.map(step => [step])];
    yield [
      exchange('direct', {}, name),
      queue(''),
      bind('a', {}, 'q1~', name),
      publish({}, 'a', name),
      get(),
      { op: 'exchange.delete', exchange: name },
    ];
    for (const type of ['direct', 'topic'])
      yield [exchange(type), queue(''), bind(name), publish({}, name, 'e1~'), get()];
    yield [queue(''), { ...consume(), consumer: name }, publish(), { op: 'basic.cancel', consumer: name }];
  }
}

function* matches(): Generator<Program> {
  for (const key of KEYS)
    yield [exchange('topic'), queue(''), bind(key), ...KEYS.map(other => publish({}, other, 'e1~'))];
  for (const value of VALUES) {
    for (const other of VALUES)
      if (other[1] === value[1] || other[0] === value[0] || value[0] === 'V' || other[1] === 1)
        yield [exchange('headers'), queue(''), bind('', { h: value }), publish({ headers: { h: other } }, '', 'e1~')];
    for (const type of ['headers', 'direct'])
      yield [exchange(type), queue(''), bind('', { 'x-match': value, h: I(1) }), publish({}, '', 'e1~')];
    yield [
      exchange('direct'),
      queue(''),
      bind('', { h: I(100) }),
      { ...bind('', { h: value }), op: 'queue.unbind' },
      publish({}, '', 'e1~'),
    ];
  }
  const tables: (Table | undefined)[] = [
    undefined,
    {},
    { h: I(1) },
    { h: I(1), g: I(2) },
    { 'x-h': I(1) },
    { h: ['V', null] },
  ];
  for (const match of ['all', 'any', 'all-with-x', 'any-with-x', 'ALL', undefined])
    for (const args of tables)
      yield [
        exchange('headers'),
        queue(''),
        bind('', { ...(match && { 'x-match': S(match) }), ...args }),
        ...tables.map(headers => publish(headers && { headers }, '', 'e1~')),
      ];
}

function* policies(): Generator<Program> {
  for (const [key, right] of Object.entries(POLICY_KEYS))
    for (const value of [right, ...(typeof right === 'number' ? [String(right), 0, -1] : [''])])
      for (const list of ['policies', 'operator-policies'])
        yield [http('PUT', `${list}/%2F/p~`, { pattern: '~', definition: { [key]: value } })];
}

/** Each method with each set of permissions. */
function* permissions(): Generator<Program> {
  const between = { op: 'exchange.bind', destination: 'e2~', exchange: 'e1~' };
  const steps = [
    queue(''),
    queue('', {}, ''),
    queue('', {}, 'q2~'),
    queue('', { 'x-dead-letter-exchange': S('e1~') }, 'q2~'),
    count(),
    exchange('direct'),
    { ...exchange('direct'), passive: true },
    exchange('direct', { 'alternate-exchange': S('e1~') }, 'e3~'),
    bind('a'),
    { ...bind('a'), op: 'queue.unbind' },
    between,
    { ...between, op: 'exchange.unbind' },
    publish(),
    publish({}, 'a', 'e1~'),
    get(),
    consume(),
    { op: 'queue.purge', queue: 'q1~' },
    { op: 'queue.delete', queue: 'q1~' },
    { op: 'exchange.delete', exchange: 'e1~' },
  ];
  for (let bits = 0; bits < 8; bits++) {
    const [configure, write, read] = [1, 2, 4].map(bit => (bits & bit ? '.*' : ''));
    const start = [
      PUT_USER,
      http('PUT', 'permissions/%2F/u~', { configure, write, read }),
      queue(''),
      exchange('direct'),
      exchange('direct', {}, 'e2~'),
    ];
    yield [...start, ...steps.map(step => ({ ...step, on: 3 }))];
  }
}
