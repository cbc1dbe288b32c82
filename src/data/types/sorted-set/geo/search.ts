/** Finds the members within a circle or a box, in at most nine cells around its centre. */
import { Failure } from "../../../../core/reply.ts";
import type { Scored } from "../arguments.ts";
import { Gathered, type SortedSet } from "../sorted-set.ts";
import { sorted, type Work } from "../../../engine/work.ts";
import type { Search, Shape } from "./arguments.ts";
import { cellOf, FINEST, interleave, MAX_LATITUDE, MAX_LONGITUDE, pointOf } from "./geohash.ts";
import { asin, cos, DEGREE, distance, EARTH_RADIUS, type Point, sin } from "./sphere.ts";

export interface Found extends Scored {
  /** In the search's unit. */
  readonly distance: number;
}

/** Half the equator on the map, in metres. */
const HALF_MAP = 20037726.37;

/** Steps east and north. Unsorted results come in this order, as Redis' do. */
const AROUND = [
  [0, 0],
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1],
] as const;

/** How many degrees of longitude the shape reaches to either side, at most. */
function reachEast({ latitude }: Point, { isBox, east, north }: Shape): number {
  const outermost = Math.abs(latitude) * DEGREE + north / EARTH_RADIUS;
  const angle = east / EARTH_RADIUS;
  if (!isBox)
    return outermost >= Math.PI / 2 ? 180 : asin(Math.min(1, sin(angle) / cos(latitude * DEGREE))) / DEGREE;
  const chord = sin(Math.min(angle, Math.PI) / 2) / cos(Math.min(outermost, MAX_LATITUDE * DEGREE));
  return (2 * asin(Math.min(1, chord))) / DEGREE;
}

/** Cells along each side of the grid to begin with: one is about as wide as the shape. */
function gridFor({ latitude }: Point, { isBox, east, north }: Shape): number {
  const radius = isBox ? Math.sqrt(east * east + north * north) : east;
  const narrowing = Math.abs(latitude) > 80 ? 4 : Math.abs(latitude) > 66 ? 2 : 1;
  let cells = 2;
  while (cells < FINEST && 2 * cells * narrowing * radius < HALF_MAP) cells *= 2;
  return cells;
}

/** Ranges of scores, without their ends, that hold all of the shape. */
function cover(centre: Point, shape: Shape): (readonly [from: number, to: number])[] {
  const { longitude, latitude } = centre;
  const east = reachEast(centre, shape);
  const north = shape.north / EARTH_RADIUS / DEGREE;
  for (let cells = gridFor(centre, shape); ; cells /= 2) {
    const columnAt = (offset: number): number => cellOf(longitude + offset, MAX_LONGITUDE, cells);
    const rowAt = (offset: number): number =>
      Math.max(0, Math.min(cells - 1, cellOf(latitude + offset, MAX_LATITUDE, cells)));
    const [column, left, right] = [columnAt(0), columnAt(-east), columnAt(east)];
    const [row, bottom, top] = [rowAt(0), rowAt(-north), rowAt(north)];
    if (cells > 2 && Math.max(column - left, right - column, row - bottom, top - row) > 1) continue;
    const hashes = AROUND.map(([x, y]) => [column + x, row + y] as const)
      .filter(([x, y]) => cells === 2 || (x >= left && x <= right && y >= bottom && y <= top))
      .map(([x, y]) => interleave((x + cells) % cells, (y + cells) % cells));
    const scores = (FINEST / cells) * (FINEST / cells);
    return [...new Set(hashes)].map((hash) => [hash * scores, (hash + 1) * scores]);
  }
}

/** Metres from the centre; undefined outside of the shape. */
function distanceWithin(centre: Point, { isBox, east, north }: Shape, point: Point): number | undefined {
  const corner = { longitude: centre.longitude, latitude: point.latitude };
  if (isBox && (distance(corner, centre) > north || distance(point, corner) > east)) return undefined;
  const metres = distance(centre, point);
  return isBox || metres <= east ? metres : undefined;
}

export function* search(
  set: SortedSet,
  { centre, shape, count, any, order }: Search,
): Work<Found[] | Failure> {
  if (set.size === 0 || centre === null || shape === null) return [];
  const found = new Gathered<Found>();
  const wantsMore = (): boolean => found.fits && !(any && found.entries.length === count);
  for (const [min, max] of cover(centre, shape)) {
    if (!wantsMore()) break;
    const from = set.belowScore(min, false);
    yield* set.visit({ from, count: set.belowScore(max, false) - from }, false, ({ member, score }) => {
      const metres = distanceWithin(centre, shape, pointOf(score));
      if (metres !== undefined) found.add({ member, score, distance: metres / shape.unit });
      return wantsMore();
    });
  }
  const { result } = found;
  const sign = order ?? (count === null || any ? null : 1);
  if (result instanceof Failure || sign === null) return result;
  return (yield* sorted(result, (a, b) => sign * (a.distance - b.distance))).slice(0, count ?? Infinity);
}
