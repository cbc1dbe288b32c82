/** Geospatial members, whose scores encode places on Earth. */
import type { Place, Shape } from "../../api/types/sorted-set/calls.ts";

/** A circle or a box around a place, in metres. */
export type Area = Place & { readonly limit?: number } & Shape;

export interface Nearby<T> extends Place {
  readonly member: T;
  /** From the area's centre, in metres. */
  readonly distance: number;
}
