/** Nested values of an application, each with what must arrive. The expectations follow from the manual, not from the client's code. */
import * as fc from 'fast-check';

/** The call must fail, or the value must be dropped. */
export const LOST = Symbol('lost');

export interface Drawn {
  readonly given: unknown;
  /** What arrives as data or as a result. */
  readonly asJson: unknown;
  /** What each attempt gets from a step, or as its progress. */
  readonly asSaved: unknown;
}

class Invoice {
  readonly total: unknown;

  constructor(total: unknown) {
    this.total = total;
  }
}

const same = (given: unknown): Drawn => ({ given, asJson: given, asSaved: given });
const onlySaved = (given: unknown): Drawn => ({ given, asJson: LOST, asSaved: given });

const leaf = fc.oneof(
  fc.constantFrom(null, true, false, '\ud800', '1\t ,', '"\\/17"', '/17', '4611686018427388905').map(same),
  fc.string({ unit: 'binary', maxLength: 8 }).map(same),
  fc.oneof(fc.integer(), fc.constantFrom(2 ** 53 - 1, 2 ** 53, -(2 ** 60), 1e20, 1e21, 0.1 + 0.2)).map(same),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(number => same(number + 0)),
  fc.oneof(fc.bigInt({ min: -99n, max: 99n }), fc.bigInt(), fc.constantFrom(2n ** 53n, 10n ** 18n)).map(same),
  fc.date({ noInvalidDate: true }).map(given => ({ given, asJson: given.toISOString(), asSaved: given })),
  fc.constant({
    given: new URL('https://example.com/a'),
    asJson: 'https://example.com/a',
    asSaved: 'https://example.com/a',
  }),
  fc.oneof(
    fc.constantFrom(Number.NaN, Number.NEGATIVE_INFINITY, new Date(Number.NaN)).map(onlySaved),
    fc.uint8Array({ maxLength: 8 }).chain(bytes => fc.constantFrom(bytes, Buffer.from(bytes)).map(onlySaved)),
    fc.constantFrom(new Error('down'), new Response(), /a/).map(given => ({ given, asJson: LOST, asSaved: LOST })),
  ),
);

type Build = (parts: unknown[]) => unknown;

/** `arriving` builds the value that arrives, if it is of another class. */
function containerOf(parts: Drawn[], build: Build, arriving = build, isJson = true): Drawn {
  const of = (values: unknown[]): unknown => (values.includes(LOST) ? LOST : arriving(values));
  return {
    given: build(parts.map(({ given }) => given)),
    asJson: isJson ? of(parts.map(({ asJson }) => asJson)) : LOST,
    asSaved: of(parts.map(({ asSaved }) => asSaved)),
  };
}

const KEYS = ['id', '$steps', '$exact', '0', 'a b', ''];
const mapOf: Build = values => new Map(values.map((value, i) => [i, value]));
const setOf: Build = values => new Set(values.map(value => [value]));

export const nestedValue: fc.Arbitrary<Drawn> = fc.letrec<{ value: Drawn }>(tie => {
  const parts = fc.array(tie('value'), { maxLength: 3 });
  const container = fc.oneof(
    { weight: 3, arbitrary: parts.map(all => containerOf(all, values => values)) },
    {
      weight: 5,
      arbitrary: fc
        .tuple(parts, fc.nat(3))
        .map(([all, first]) =>
          containerOf(all, values => Object.fromEntries(values.map((value, i) => [KEYS[first + i], value]))),
        ),
    },
    tie('value').map(total =>
      containerOf(
        [total],
        ([one]) => new Invoice(one),
        ([one]) => ({ total: one }),
      ),
    ),
    fc.tuple(parts, fc.constantFrom(mapOf, setOf)).map(([all, build]) => containerOf(all, build, build, false)),
  );
  return { value: fc.oneof({ maxDepth: 3, depthSize: 'medium' }, leaf, { weight: 2, arbitrary: container }) };
}).value;
