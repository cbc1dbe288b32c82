import { expect, test } from "vitest";
import { assembleView } from "../../node/report/cluster-view.ts";
import { fakeNode } from "../../server/http/fake-node.testkit.ts";
import { bestReplica } from "./promote.ts";

test("the best replica ends in the latest term, is the longest of those, and has not stopped", () => {
  const { state } = fakeNode();
  const logs = [
    { lastTerm: 1, lastIndex: 90 },
    { lastTerm: 2, lastIndex: 20 },
    { lastTerm: 2, lastIndex: 30 },
    { lastTerm: 3, lastIndex: 40, failed: "log: EIO" },
  ];
  const replica = state.replicas[1]!;
  const nodes = logs.map((log, at) => ({
    info: { ...state.nodes[0]!, name: `n${at + 1}` },
    status: { ...state, replicas: [{ ...replica, ...log }] },
    problem: null,
  }));
  const view = assembleView({ url: "", status: state }, nodes);
  expect(bestReplica(view, view.shards.find(({ group }) => group === replica.group)!).node).toBe("n3");
});
