/** Decides which operations a node accepts on a nearly full disk: those that free space or need none. */
import type { Operation } from "../engine/batch.ts";

export function freesSpace(operation: Operation): boolean {
  const calls = operation.kind === "command" ? [operation] : operation.calls;
  return calls.every(({ spec }) => spec.access === "read" || spec.frees);
}
