/** A named view can reach the live state through a transient field, and must not show what may never commit. */
import { KvorumError } from "../../../core/errors.ts";
import type { Part } from "../parts/part.ts";
import { ALL_KEYS } from "./overlap.ts";
import { currentScope } from "./scope.ts";

/**
 * Fails the running view if the slot has changed since the state that it shows. It runs again after the next commit.
 */
export function refuseLaterState(part: Part, key: unknown): void {
  const scope = currentScope();
  const then = scope?.pin?.partAt(part) ?? part;
  if (then === part) return;
  if (
    key !== ALL_KEYS &&
    part.kind !== "array" &&
    then.has(key) === part.has(key) &&
    Object.is(then.get(key), part.get(key))
  )
    return;
  scope!.failure ??= new KvorumError(
    "bad-request",
    "A view has reached a change that is not committed, by way of a transient field or an arrow function.",
    "Read stored fields through this, in methods.",
  );
}
