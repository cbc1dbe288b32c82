/** Durations of one command in microseconds, for percentiles: 16 steps for each doubling, so within 6%. */
const STEPS = 16;
/** Up to 2^32 microseconds, which is over an hour. */
const DOUBLINGS = 32;
const MAX_MICROSECONDS = 2 ** DOUBLINGS - 1;

export class Histogram {
  readonly #counts = new Uint32Array(DOUBLINGS * STEPS);
  total = 0;

  record(microseconds: number): void {
    this.#counts[placeOf(microseconds)]!++;
    this.total++;
  }

  /** For each power of two that some lie under: how many lasted at most so many microseconds. */
  powersOfTwo(): readonly (readonly [microseconds: number, count: number])[] {
    const found: (readonly [number, number])[] = [];
    let seen = 0;
    for (let place = 0, limit = 1; seen < this.total; limit *= 2) {
      const before = seen;
      for (; place < this.#counts.length && upperBoundOf(place) <= limit; place++)
        seen += this.#counts[place]!;
      if (seen > before) found.push([limit, seen]);
    }
    return found;
  }

  /** The duration that `percent` of all did not exceed. */
  percentile(percent: number): number {
    const wanted = Math.max(1, Math.ceil((this.total * percent) / 100));
    let seen = 0;
    const place = this.#counts.findIndex((count) => (seen += count) >= wanted);
    return upperBoundOf(Math.max(place, 0));
  }
}

function placeOf(microseconds: number): number {
  const whole = Math.min(Math.max(Math.ceil(microseconds), 1), MAX_MICROSECONDS);
  if (whole < STEPS) return whole;
  const doubling = 31 - Math.clz32(whole);
  return (doubling - 3) * STEPS + (whole >>> (doubling - 4)) - STEPS;
}

function upperBoundOf(place: number): number {
  if (place < STEPS) return place;
  const doubling = Math.floor(place / STEPS) + 3;
  return ((place % STEPS) + STEPS + 1) * 2 ** (doubling - 4) - 1;
}
