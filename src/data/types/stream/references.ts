/** What becomes of an entry that is to be removed while groups still refer to it. */
import { endsPiece, type Work } from "../../engine/work.ts";
import type { Group } from "./group.ts";
import type { Id } from "./ids.ts";

/** It stays pending; it is taken out of all groups; or it is not removed until all have acknowledged it. */
export type Policy = "keepref" | "delref" | "acked";

export const isPolicy = (option: string): option is Policy =>
  option === "keepref" || option === "delref" || option === "acked";

/** Applies the policy to the groups, and returns whether the entry may go. */
export function* settleReferences(groups: readonly Group[], policy: Policy, id: Id): Work<boolean> {
  let seen = 0;
  for (const group of groups) {
    if (policy === "delref") group.acknowledge(id);
    else if (policy === "acked" && (id > group.lastId || group.delivery(id) !== undefined)) return false;
    if (endsPiece(++seen)) yield;
  }
  return true;
}
