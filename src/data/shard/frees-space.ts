/** Which operations a node with a nearly full disk still takes: those that make room, or take none. */
import type { Operation } from "./batch.ts";

export function freesSpace(operation: Operation): boolean {
  const calls = operation.kind === "command" ? [operation] : operation.calls;
  return calls.every(({ spec }) => spec.access === "read" || spec.frees);
}
