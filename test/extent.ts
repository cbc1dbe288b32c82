/**
 * How many of its cases a test runs: a few in the gate and in CI, all of them in `npm run soak`. Every run tries the
 * same cases each time.
 */
const SOAKS = process.env["TEST_SOAK"] !== undefined;
const CHECKS_RELEASE = process.env["TEST_RELEASE"] !== undefined;

interface Extents<T> {
  /** For `npm test` and CI. */
  readonly gate: T;
  /** For the release check, if it needs more than the gate. */
  readonly release?: T;
  readonly soak: T;
}

export function extent<T>({ gate, release = gate, soak }: Extents<T>): T {
  if (SOAKS) return soak;
  return CHECKS_RELEASE ? release : gate;
}

/** For `fc.assert`: with how many cases the gate and the soak try a property. */
export function tries(gate = 100, soak = 10 * gate): { readonly seed: number; readonly numRuns: number } {
  return { seed: 5, numRuns: extent({ gate, soak }) };
}

/** `count` seeds from `first` on. */
export function seeds(count: number, first = 1): readonly number[] {
  return Array.from({ length: count }, (_, i) => first + i);
}
