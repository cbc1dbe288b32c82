/** Three regions with default options: what a request costs, and how long the loss of a region does. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { extent } from "../../test/extent.ts";
import { SYSTEM_GROUP } from "../core/ids.ts";
import { Raft } from "../protocols/raft/raft.ts";
import { assembleView } from "./report/cluster-view.ts";
import { diagnose } from "./report/diagnosis.ts";
import { medianTime, oneWay, WideStory } from "./wide-area.testkit.ts";

const ORDERED = ["raft", "primary", "chain", "active"] as const;
const ALL = [...ORDERED, "paxos", "quorum"] as const;

function diagnosisOf(story: WideStory) {
  const status = story.statusOf("n1");
  const nodes = status.nodes.map((info) => ({ info, status: story.statusOf(info.name), problem: null }));
  return diagnose(assembleView({ url: "", status }, nodes));
}

describe.each([40, 150])("%i ms one way", (delay) => {
  const roundTrip = 2 * delay;

  test("a read without leases takes one round trip, also beside others, and one more at a backup", () => {
    const story = new WideStory(delay, ["raft", "primary"]);
    story.startClients();
    story.pass(2000);
    const reads = story.observe(3000).filter(({ kind }) => kind === "get");
    for (const { keyspace, host, began, ended, error } of reads) {
      const trips = keyspace === "primary" && host !== story.leaderIn("primary")!.name ? 2 : 1;
      expect([error, Math.round((ended - began) / roundTrip)]).toEqual([null, trips]);
    }
    expect(reads.length).toBeGreaterThan(10);
  });

  test("a write takes one round trip and a read by lease at the leader none, and leaders stay put", () => {
    const story = new WideStory(delay, ALL, { raft: { lease: true } });
    story.startClients();
    story.pass(2000);
    const { terms } = story;
    const calls = story.observe(extent({ gate: 3000, soak: 20_000 }));
    expect(calls.filter(({ error }) => error !== null)).toEqual([]);
    expect(story.terms).toBe(terms);
    for (const keyspace of ALL) {
      const leader = story.leaderIn(keyspace);
      const own = calls.filter((call) => call.keyspace === keyspace && call.host === (leader?.name ?? "n1"));
      const writes = own.filter(({ kind }) => kind === "incr");
      expect(medianTime(writes), `by ${keyspace}`).toBeLessThan(
        1.1 * roundTrip * (keyspace === "chain" ? 2 : 1),
      );
      if (leader === undefined) continue;
      const reads = own.filter(({ kind }) => kind === "get").map(({ began, ended }) => ended - began);
      expect(Math.max(...reads), `by ${keyspace}`).toBeLessThan(5);
    }
    expect(diagnosisOf(story).problems).toEqual([]);
    const { roundTrips = [] } = story.statusOf("n1");
    expect(roundTrips.map(({ milliseconds }) => Math.round((10 * milliseconds) / roundTrip))).toEqual([
      10, 10,
    ]);
    expect(story.host("n1").node!.members().counters.indirectProbes).toBeLessThan(2);
  });

  const losses = ORDERED.flatMap((keyspace) =>
    (["killed", "cut off"] as const).map((how) => ({ keyspace, how })),
  );
  test.each(extent({ gate: losses.filter((_, at) => (at % 3 === 0) === (delay === 40)), soak: losses }))(
    "$keyspace takes writes within 1 s and six round trips after the leader of all is $how",
    ({ keyspace, how }) => {
      const story = new WideStory(delay, [keyspace]);
      const victim = story.leaderIn(keyspace)!;
      story.admin(victim.name, { type: "transfer-leader", group: SYSTEM_GROUP, to: victim.name });
      story.startClients();
      story.pass(3000);
      expect(story.systemLeader).toBe(victim);
      const times = story.lose(victim, how, keyspace);
      expect(Math.max(...times)).toBeLessThan(1000 + 6 * roundTrip);
      expect(story.cluster.violations()).toEqual([]);
    },
  );
});

test("with syncs of 50 ms nothing fails, and leaders stay put", () => {
  const story = new WideStory(1, ORDERED, {
    disk: { syncLatency: { min: 50, max: 55 } },
    writesDurably: true,
  });
  story.startClients();
  story.pass(1000);
  const { terms } = story;
  expect(story.observe(5000).filter(({ error }) => error !== null)).toEqual([]);
  expect(story.terms).toBe(terms);
});

test("timeouts grow on a slow network, and return to the configured ones afterwards", () => {
  const story = new WideStory(0.3, ["primary"]);
  story.startClients();
  story.cluster.network.setFaults(oneWay(150));
  story.pass(10_000);
  const calls = story.observe(2000);
  expect(calls.length).toBeGreaterThan(10);
  expect(calls.filter(({ error }) => error !== null)).toEqual([]);
  story.cluster.network.setFaults(oneWay(0.3));
  story.pass(3000);
  expect(Math.max(...story.lose(story.systemLeader, "killed", "primary"))).toBeLessThan(600);
});

test("idle groups fall asleep between far nodes, and wake without an election", () => {
  const story = new WideStory(150, ["raft", "primary"]);
  story.pass(8000);
  const { terms } = story;
  for (const { name } of story.cluster.hosts) {
    const awake = story
      .statusOf(name)
      .replicas.filter(
        ({ keyspace, detail }) => keyspace !== "primary" && (detail as { asleep?: boolean }).asleep !== true,
      );
    expect(awake).toEqual([]);
  }
  story.startClients();
  expect(story.observe(3000).filter(({ error }) => error !== null)).toEqual([]);
  expect(story.terms).toBe(terms);
});

test("where leases arrive too late, health says that views cannot serve", () => {
  const margins = vi.spyOn(Raft.prototype, "setLeaseMargin").mockReturnValue(undefined);
  onTestFinished(() => margins.mockRestore());
  const story = new WideStory(150, ["raft", "primary"]);
  story.startClients();
  story.pass(5000);
  expect(story.do("n1", "set raft:k v")).toBe("OK");
  expect(diagnosisOf(story).problems).toContainEqual(
    expect.objectContaining({
      code: "late-lease",
      severity: "critical",
      text: expect.stringContaining("primary"),
    }),
  );
  story.cluster.network.setFaults(oneWay(1));
  story.pass(2000);
  expect(diagnosisOf(story).problems.map(({ code }) => code)).not.toContain("late-lease");
});
