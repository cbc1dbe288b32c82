import { expect, test } from "vitest";
import { extent } from "../../../../test/extent.ts";
import type { HistoryEvent, HistoryValue } from "../../history/event.ts";
import { pairOperations } from "../../history/pair.ts";
import { simulate } from "../../simulate.ts";
import { formatVerdict } from "../verdict.ts";
import { checkOwners } from "./owners.ts";

type Step = readonly [f: string, value: HistoryValue];

const got = (token: number, shared = false, stateOf: number | null = null): Step => [
  "acquired",
  [token, shared, token, stateOf],
];
const acts = (...tokens: number[]): Step[] => tokens.map((token) => ["acts", token]);

test.each<[string, Step[]]>([
  ["ok", [got(1), ...acts(1), got(2, true, 1), got(3, true, 1), ...acts(2, 3, 2), got(4, false, 2)]],
  ["both believe", [got(1), got(2), ...acts(1, 2, 1)]],
  ["both believe", [got(1), got(2, true), ...acts(2, 1)]],
  ["two servers have one token", [got(1), ["lookup", [[1, false, 9]]]]],
  ["after its successor", [got(2), ["lookup", [[1, false, 1]]]]],
  ["had passed on", [got(1), got(2), ["write", "1.1"]]],
  ["shared key has written", [got(1, true), ["write", "1.1"]]],
  ["another one has acted", [got(2, false, 1), ...acts(2), got(3, false, 1)]],
])("history %#: %s", (verdict, steps) => {
  const list = steps.filter(([f]) => f === "write").map(([, entry]) => entry);
  const all: Step[] = [["lookup", []], ...steps, ["read", list]];
  const events = all.flatMap(([f, value], i) =>
    (["invoke", "ok"] as const).map((type): HistoryEvent => ({
      process: i,
      type,
      f,
      key: "k",
      value,
      time: 10 * i,
    })),
  );
  expect(formatVerdict(checkOwners(pairOperations(events), () => 0))).toMatch(
    verdict === "ok" ? /^ok$/ : verdict,
  );
});

test("the workload hands states over, shares keys, and has writes that land and that are fenced", () => {
  const { problems, operations } = simulate({
    seed: 1,
    nodes: 3,
    workload: "directory",
    mix: "calm",
    clients: 6,
    duration: extent({ gate: 4000, soak: 10_000 }),
    replication: "raft",
    shards: 2,
  });
  expect(problems).toEqual([]);
  const acquired = operations
    .filter(({ f }) => f === "acquired")
    .map(({ input }) => input as readonly HistoryValue[]);
  const writes = operations.filter(({ f }) => f === "write");
  const kinds = [
    acquired.filter((told) => told[1]),
    acquired.filter((told) => told[3] !== null),
    writes.filter(({ outcome }) => outcome === "ok"),
    writes.filter(({ error }) => error === "fenced"),
  ];
  expect(kinds.map(({ length }) => length)).not.toContain(0);
});
