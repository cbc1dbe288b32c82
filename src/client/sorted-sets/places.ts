/** Geospatial members, whose scores encode places on Earth. */
import type { Reply } from "../../core/reply.ts";
import { type Args, checkedCount, word } from "../calls/operation.ts";
import { arrayOf, doubleOf } from "../calls/replies.ts";

/** In degrees; latitudes reach to ±85.05. Stored to within about half a metre. */
export interface Place {
  readonly longitude: number;
  readonly latitude: number;
}

/** A circle or a box around a place, in metres. */
export type Area = Place & { readonly limit?: number } & (
    | { readonly radius: number; readonly width?: never; readonly height?: never }
    | { readonly width: number; readonly height: number; readonly radius?: never }
  );

export interface Nearby<T> extends Place {
  readonly member: T;
  /** From the area's centre, in metres. */
  readonly distance: number;
}

export function placeOf(reply: Reply): Place {
  const [longitude, latitude] = arrayOf(reply).map(doubleOf);
  return { longitude: longitude!, latitude: latitude! };
}

export function searchOf(area: Area): Args {
  const { longitude, latitude, limit = Infinity } = area;
  const shape = area.radius === undefined ? ["bybox", area.width, area.height] : ["byradius", area.radius];
  const count = limit === Infinity ? [] : ["count", checkedCount(limit)];
  return ["fromlonlat", longitude, latitude, ...shape, "m", "asc", ...count, "withdist", "withcoord"].map(
    word,
  );
}
