import { expect, test } from "vitest";
import { assembleView } from "../../../node/report/cluster-view.ts";
import { fakeNode } from "../../../server/http/fake-node.testkit.ts";
import { bestReplica, choiceForOrphan } from "./promote.ts";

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
  expect(
    bestReplica(
      view,
      view.shards.find(({ group }) => group === replica.group)!,
    ).node,
  ).toBe("n3");
});

test("a promoted merging shard continues from a partial copy, or empty, and reports the loss", () => {
  const { state } = fakeNode();
  const replica = state.replicas[1]!;
  const choose = (...copies: readonly (number | null)[]) => {
    const nodes = copies.map((lastIndex, at) => ({
      info: { ...state.nodes[0]!, name: `n${at + 1}`, ...(at === 0 && { leaving: true as const }) },
      status: { ...state, replicas: lastIndex === null ? [] : [{ ...replica, lastIndex }] },
      problem: null,
    }));
    const view = assembleView({ url: "", status: state }, nodes);
    return choiceForOrphan(
      view,
      view.shards.find(({ group }) => group === replica.group)!,
    );
  };
  expect(choose(null, null, 7).node).toBe("n3");
  expect(choose(9, null, 7).loss).toContain("only an unfinished copy is left, at n1 and n3");
  expect(choose(null, null).loss).toContain("empty at n2: all its keys are lost");
  expect(() => choose(9)).toThrow("no working node");
});

test("a merging shard is not promoted while its holder is back, and still counts as lost", () => {
  const { state } = fakeNode();
  const replica = state.replicas[1]!;
  const info = state.nodes[0]!;
  const view = assembleView({ url: "", status: state }, [
    { info: { ...info, name: "n1", leaving: true, lost: true }, status: state, problem: null },
    { info: { ...info, name: "n2" }, status: { ...state, replicas: [] }, problem: null },
  ]);
  const shard = view.shards.find(({ group }) => group === replica.group)!;
  expect(() => choiceForOrphan(view, shard)).toThrow("may be at n1, up again");
});
