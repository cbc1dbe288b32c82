/**
 * How much of the tests runs, decided here alone. `npm test`, the gate, takes a sample and is done in minutes;
 * `npm run soak` runs the whole, which is every test file that imports this one. Both try the same cases each time.
 */
const SOAKS = process.env["KVORUM_SOAK"] !== undefined;

/** What `npm test` takes, and what `npm run soak` takes. CI runs only the latter, so it has to cover the former. */
export function extent<T>({ gate, soak }: { readonly gate: T; readonly soak: T }): T {
  return SOAKS ? soak : gate;
}

/** For `fc.assert`: with how many cases the gate tries a property. The soak tries ten times as many. */
export function tries(gate = 100): { readonly seed: number; readonly numRuns: number } {
  return { seed: 5, numRuns: extent({ gate, soak: 10 * gate }) };
}

/** `count` seeds from `first` on. */
export function seeds(count: number, first = 1): readonly number[] {
  return Array.from({ length: count }, (_, i) => first + i);
}
