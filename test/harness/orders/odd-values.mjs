/** Makes a value of each kind in `VALUES` of `bank.ts`. */
export const ODD_VALUES = {
  nothing: () => undefined,
  small: () => ({ id: 'ch_1' }),
  '5 kB': () => ({ receipt: 'é'.repeat(2_500) }),
  '100 kB': () => 'x'.repeat(100_000),
  cyclic() {
    const request = {};
    return Object.assign(request, { response: { request } });
  },
  BigInt: () => ({ cents: 100n }),
  bytes: () => Buffer.alloc(3_000, 0xff),
  Map: () => new Map([['id', 1]]),
  Response: () => new Response('paid'),
};
