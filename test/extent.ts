/**
 * How many of its cases a test runs: a few in the gate and in CI, all of them in `npm run soak`. Both try the same
 * cases each time.
 */
const SOAKS = process.env["TEST_SOAK"] !== undefined;

/** What `npm test` takes, and what `npm run soak` takes. */
export function extent<T>({ gate, soak }: { readonly gate: T; readonly soak: T }): T {
  return SOAKS ? soak : gate;
}

/** For `fc.assert`: with how many cases the gate and the soak try a property. */
export function tries(gate = 100, soak = 10 * gate): { readonly seed: number; readonly numRuns: number } {
  return { seed: 5, numRuns: extent({ gate, soak }) };
}

/** `count` seeds from `first` on. */
export function seeds(count: number, first = 1): readonly number[] {
  return Array.from({ length: count }, (_, i) => first + i);
}
