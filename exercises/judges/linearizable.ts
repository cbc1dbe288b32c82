import { checkLinearizability } from "../../src/sim/checkers/consistency/linearizability.ts";
import { MODELS } from "../../src/sim/checkers/consistency/object-kinds.ts";
import { describeCall } from "../../src/sim/history/describe.ts";
import { pairOperations } from "../../src/sim/history/pair.ts";
import type { Cluster } from "../runner/cluster.ts";
import { Violation } from "../runner/timeline.ts";

/** Judges the answers so far, with the checker that tests Kvorum itself. */
export function checkLinearizable({ history }: Cluster, model: "counter" | "register"): void {
  if (!history.some(({ type }) => type === "ok")) return;
  const verdict = checkLinearizability(pairOperations(history), MODELS[model]);
  if (verdict.ok === "unknown") throw new Violation(`the checker cannot decide, since ${verdict.why}`);
  if (verdict.ok) return;
  throw new Violation(`the answers are not linearizable, so no single ${model} could have given them`, [
    "No order of the requests explains this:",
    ...verdict.evidence.operations.map((one) => `  ${one.process}: ${describeCall(one)}`),
  ]);
}
