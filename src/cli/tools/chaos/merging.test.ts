import { expect, test } from "vitest";
import type { NodeStatus } from "../../../api/status.ts";
import type { HistoryEvent, HistoryValue } from "../../../sim/history/event.ts";
import { SimulatedRandom } from "../../../sim/simulated-random.ts";
import { mergingSets } from "../../../sim/workloads/merging.ts";
import { inGenerations, untilConverged } from "./merging.ts";
import { judgeChaos } from "./verdict.ts";

test.each([
  [["a", "a", "a"], true],
  [["a", "a", "b"], false],
  [["a", "a", null], "unknown"],
])("replicas with the roots %j have converged: %s", async (roots, ok) => {
  const statuses = roots.map(
    (root, at) => root && { name: `n${at + 1}`, replicas: [{ group: 0 }, { group: 1, merging: { root } }] },
  ) as (NodeStatus | null)[];
  const { verdict } = await untilConverged({ statuses: async () => statuses }, 0);
  expect(verdict.ok).toBe(ok);
});

test.each([
  [["kept"], false, /^$/],
  [[], false, /kept was added .* is lost/],
  [["kept", "removed"], false, /is there again/],
  [[], true, /^$/],
])(
  "a set of a middle generation that ends as %j is judged, with mayLoseWrites %s",
  (last, mayLoseWrites, problem) => {
    const workload = inGenerations(mergingSets)("chaos:");
    const [key] = [1_000, 2_000].map((unique) => workload.plan(new SimulatedRandom(1), unique).key);
    expect(workload.keys).toContain(key);
    const steps: [f: string, input: HistoryValue, output: HistoryValue][] = [
      ["add", "kept", true],
      ["add", "removed", true],
      ["remove", "removed", true],
      ["read", null, last],
    ];
    const events = steps.flatMap(([f, input, output], time): HistoryEvent[] => [
      { process: 0, node: "n1", type: "invoke", f, key: key!, value: input, time },
      { process: 0, node: "n1", type: "ok", f, key: key!, value: output, time },
    ]);
    const judgements = judgeChaos({ workload, events, recoveredAt: null, problems: [], mayLoseWrites });
    expect(judgements.flatMap(({ verdict }) => (verdict.ok === false ? verdict.problem : [])).join()).toMatch(
      problem,
    );
  },
);
