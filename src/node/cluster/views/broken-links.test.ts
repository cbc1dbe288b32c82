/** Views while replicas that all reach the system group's leader cannot replicate to each other. */
import { describe, expect, test } from "vitest";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import { meshLayout } from "../../../sim/world/meshes.ts";
import { withoutBridges } from "../../network/mesh/bridges.testkit.ts";
import { type Choice, KINDS, ViewStory } from "./views.testkit.ts";

type Three = [SimulatedHost, SimulatedHost, SimulatedHost];

function withoutRelays(choice: Choice, nodes = 5, options: Partial<ClusterOptions> = {}): ViewStory {
  withoutBridges();
  return new ViewStory(choice, nodes, options);
}

const viewsMade = ({ logged }: ViewStory): number =>
  logged.filter((line) => line.includes("making new views")).length;

/** Writes and reads for so long, and none of them waits. */
function expectSteady(story: ViewStory, at: SimulatedHost, seconds: number): void {
  const before = viewsMade(story);
  for (let i = 0; i < seconds; i++) {
    expect(story.do(at.name, `set c:a ${i}`, { timeout: 100 })).toBe("OK");
    expect(story.do(at.name, "get c:a", { timeout: 100 })).toBe(String(i));
    story.pass(1000);
  }
  expect(viewsMade(story)).toBe(before);
}

describe.each(Object.entries(KINDS))("%s", (_name, choice) => {
  test.each([
    [0, 1, true],
    [1, 2, false],
    [2, 0, false],
  ])(
    "members %i and %i are cut apart (both ways: %s): one is left out until the link works",
    (a, b, bothWays) => {
      const story = withoutRelays(choice, 3);
      const bridge = story.holders[3 - a - b]!;
      story.leadSystemGroupAt(bridge);
      story.breakLink(story.holders[a]!, story.holders[b]!, bothWays);
      story.pass(4500);
      expectSteady(story, bridge, 4);
      const left = story.holders[Math.max(a, b)]!;
      expect(story.problems(bridge).map(({ text }) => text)).toContainEqual(
        expect.stringContaining(`Shard 0 of c: ${left.name} is left out`),
      );
      story.cluster.network.heal();
      story.untilInSync(3);
      expect(story.problems()).toEqual([]);
    },
  );

  test("a replica that is left out passes reads and writes on to the first member", () => {
    const story = withoutRelays(choice, 3);
    const [first, second, third] = story.holders as Three;
    story.leadSystemGroupAt(first);
    story.breakLink(second, third);
    story.untilInSync(2);
    story.pass(500);
    expect(story.do(third.name, "incr c:a", { timeout: 100 })).toBe(1);
    expect(story.do(third.name, "get c:a", { timeout: 100 })).toBe("1");
  });
});

test.each(["ack majority", "chain"])("%s: an excluded replica replaces a member that dies", (kind) => {
  const story = withoutRelays(KINDS[kind]!);
  const [first, second, third] = story.holders as Three;
  story.leadSystemGroupAt(story.witness);
  story.breakLink(first, second);
  story.untilInSync(2);
  expect(story.do(third.name, "incr c:a")).toBe(1);
  first.crash("process");
  story.pass(1000);
  expect(story.do(second.name, "incr c:a")).toBe(2);
});

test("an isolated first member is replaced, and serves no requests afterwards", () => {
  const story = withoutRelays(KINDS["ack majority"]!);
  const [first, second, third] = story.holders as Three;
  story.leadSystemGroupAt(story.witness);
  story.breakLink(first, second);
  story.breakLink(first, third);
  story.pass(5000);
  expectSteady(story, second, 2);
  expect(story.do(first.name, "get c:a")).toMatch(/^CLUSTERDOWN/);
});

test("a new system leader does not readmit an excluded replica", () => {
  const story = withoutRelays(KINDS["chain"]!);
  const [first, second, third] = story.holders as Three;
  story.leadSystemGroupAt(story.witness);
  story.breakLink(second, third);
  story.untilInSync(2);
  const before = viewsMade(story);
  story.leadSystemGroupAt(first);
  expectSteady(story, first, 3);
  expect(viewsMade(story)).toBe(before);
});

test.each(["ack all", "chain"])("%s: a member that answers, but stores nothing, is left out", (kind) => {
  const story = new ViewStory(KINDS[kind]!, 3);
  const [first, , third] = story.holders as Three;
  story.leadSystemGroupAt(first);
  third.disk.setFaults({ syncLatency: { min: 25_000, max: 25_000 } });
  story.until("a write", () => story.do(first.name, "set c:a 1", { timeout: 1000 }) === "OK", 8000);
  story.pass(4000);
  expectSteady(story, first, 3);
  expect(story.inSync(first).replicas).toHaveLength(2);
  third.healDisk();
  story.until("it to be taken in again", () => story.inSync(first).replicas.length === 3);
});

test("in a mesh of subsets a broken link between two members is noticed as well", () => {
  const story = withoutRelays(KINDS["chain"]!, 7, meshLayout("subset"));
  const [first, second, third] = story.holders as Three;
  story.leadSystemGroupAt(first);
  story.breakLink(second, third);
  story.pass(4500);
  expectSteady(story, first, 2);
  expect(story.gauge("replicas_left_out")).toBe(1);
});

test.each(Object.keys(KINDS))("%s: a replica cut off from just the system leader stays out", (kind) => {
  const story = withoutRelays(KINDS[kind]!, 3);
  const [first, second, third] = story.holders as Three;
  story.leadSystemGroupAt(second);
  story.breakLink(second, third);
  expect(story.do(first.name, "incr c:a")).toBe(1);
  story.pass(4500);
  expectSteady(story, first, 3);
  story.cluster.network.heal();
  story.untilInSync(3);
});

// 1. The system leader loses the first member, and proposes a view without it, which reaches nobody.
// 2. The members elect another system leader, which gives the first member a lease.
// 3. The former leader returns. Its view would let the second member take writes while the first serves reads.
test("a view that a deposed system leader has planned is not made by the next one", () => {
  const story = withoutRelays({ replication: "primary", ack: "primary", replicas: 2 }, 3);
  const [first, second] = story.holders as Three;
  const deposed = story.witness;
  story.leadSystemGroupAt(deposed);
  expect(story.do(first.name, "incr c:a")).toBe(1);
  story.pass(200);
  const termOf = ({ name }: SimulatedHost): number =>
    story.statusOf(name).replicas.find(({ keyspace }) => keyspace === "c")!.term;
  const term = termOf(second);
  story.breakLink(deposed, first);
  story.pass(200);
  story.breakLink(deposed, second, false);
  story.until("a view to be proposed", () => viewsMade(story) > 0, 500);
  story.pass(1000);
  expect(story.do(first.name, "incr c:a")).toBe(2);
  story.cluster.network.heal();
  story.pass(1000);
  expect(termOf(second)).toBe(term);
});
