/**
 * Distances on Redis' sphere. `Math.sin` and similar functions may differ between Node versions, and a search
 * can store its result, so they are computed by series from operations that IEEE 754 defines exactly.
 */
export interface Point {
  readonly longitude: number;
  readonly latitude: number;
}

/** Metres. */
export const EARTH_RADIUS = 6372797.560856;
export const DEGREE = Math.PI / 180;

const HALF_PI = Math.PI / 2;
/** The rounding error of `HALF_PI`. */
const HALF_PI_REST = 6.123233995736766e-17;

/** sin(x + quarters × π/2) */
function turned(x: number, quarters: number): number {
  const turns = Math.round(x / HALF_PI);
  const rest = x - turns * HALF_PI - turns * HALF_PI_REST;
  const quadrant = (turns + quarters) & 3;
  const isSine = quadrant % 2 === 0;
  const square = rest * rest;
  let tail = 0;
  for (let n = isSine ? 17 : 18; n > 1; n -= 2) tail = (square / (n * (n - 1))) * (1 - tail);
  const value = isSine ? rest - rest * tail : 1 - tail;
  return quadrant < 2 ? value : -value;
}

export const sin = (x: number): number => turned(x, 0);
export const cos = (x: number): number => turned(x, 1);

/** For 0 ≤ x ≤ 1. */
export function asin(x: number): number {
  if (x > 0.5) return HALF_PI - (2 * asin(Math.sqrt((1 - x) / 2)) - HALF_PI_REST);
  let tail = 0;
  for (let n = 1, term = 1; term > 1e-18; n += 2) {
    term *= (x * x * n * n) / ((n + 1) * (n + 2));
    tail += term;
  }
  return x + x * tail;
}

/** In metres, by the haversine formula. */
export function distance(a: Point, b: Point): number {
  const from = a.latitude * DEGREE;
  const to = b.latitude * DEGREE;
  if (a.longitude === b.longitude) return EARTH_RADIUS * Math.abs(to - from);
  const north = sin((to - from) / 2);
  const east = sin((b.longitude * DEGREE - a.longitude * DEGREE) / 2);
  return 2 * EARTH_RADIUS * asin(Math.sqrt(Math.min(1, north * north + cos(from) * cos(to) * east * east)));
}
