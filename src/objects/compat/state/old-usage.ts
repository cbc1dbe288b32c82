/** Owners up to 1.0.0 name only the changed members of a plain object, and no keys or sizes of collections. */
import { type Difference, digestOfKey, type FieldUsage } from "../../../core/algorithms/field-watch.ts";

/** As gateways of 1.0.0 did, this takes all other keys for unchanged, and each size for changed. */
export function assumedDifference(usage: FieldUsage, path: string): Difference {
  const members = Object.keys(usage)
    .filter((inner) => inner.startsWith(`${path}.`))
    .map((inner) => [digestOfKey(inner.slice(path.length + 1)), assumedDifference(usage, inner)] as const);
  return { members: Object.fromEntries(members), growth: 1 };
}
