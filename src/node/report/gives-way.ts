import type { NodeId } from "../../core/ids.ts";
import type { KvorumNode } from "../api.ts";

/** Whether clients should leave that node: it is slow, and a faster one is up and has room, as far as `at` knows. */
export function isBetterLeft(
  at: Pick<KvorumNode, "fasterNodes" | "isFull" | "nodes">,
  node: NodeId,
): boolean {
  const faster = at.fasterNodes?.[node];
  const isWorse = (other: NodeId): boolean => at.isFull?.(other) === true && at.isFull(node) === false;
  return faster !== undefined && at.nodes().some(({ id, up }) => up && faster.includes(id) && !isWorse(id));
}
