import { describe, expect, test } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { callIn } from "../../../data/engine/database-call.ts";
import { internalCallOf } from "../../../data/shard/internal-call.ts";
import { Access } from "../../../server/security/access.ts";
import { visibleStatus } from "../../../server/security/visible.ts";
import { READER_LAYOUT, WITH_READERS } from "../../../sim/actors/reader-changer.ts";
import { simulate } from "../../../sim/simulate.ts";
import { link } from "../../../sim/world/network-faults.ts";
import { Outbreak } from "./outbreak.testkit.ts";

const REFUSED = /^QUARANTINED .* It was not done/;

describe("a read that crashes nodes", () => {
  test("crashes every replica when quarantine is off", () => {
    const outbreak = new Outbreak("throw", {}, { quarantine: { enabled: false } });
    outbreak.story.do(outbreak.entryNode, "get k:killer", { consistency: "stale" });
    expect(outbreak.victims.toSorted()).toEqual(outbreak.holders);
  });

  test.each([
    ["throw", 1],
    ["stall", 1],
    ["loop", 1],
    ["exhaust", 2],
    ["abort", 2],
  ] as const)("%s: is refused everywhere after %i victims", (kill, victims) => {
    const outbreak = new Outbreak(kill);
    const { story } = outbreak;
    story.do(outbreak.entryNode, "get k:killer", { consistency: "stale" });
    outbreak.supervise();
    for (const { name } of story.cluster.hosts) expect(story.do(name, "get k:killer")).toMatch(REFUSED);
    expect(outbreak.victims).toHaveLength(victims);
    expect(outbreak.info.cases).toMatchObject([{ state: "quarantined", request: "GET k:killer" }]);
    expect(outbreak.do("get k:kilter")).toBe(null);
  });

  test.each(["raft", "quorum"] as const)(
    "%s: its exception ends no process, and it stays refused until it is released",
    (replication) => {
      const outbreak = new Outbreak("throw", { replication }, { quarantine: { releaseAfter: 10_000 } });
      expect(outbreak.do("get k:killer")).toMatch(REFUSED);
      expect(outbreak.story.cluster.hosts.every(({ isUp }) => isUp)).toBe(true);
      outbreak.blackout();
      expect(outbreak.do("get k:killer")).toMatch(REFUSED);
      expect(outbreak.victims).toHaveLength(1);
      expect(outbreak.order("release").ok).toBe(true);
      expect(outbreak.do("get k:killer")).toMatch(REFUSED);
      expect(outbreak.victims).toHaveLength(2);
      outbreak.kill = () => null;
      outbreak.story.pass(11_500);
      expect(outbreak.do("get k:killer")).toBe(null);
      expect(outbreak.info.cases).toEqual([]);
    },
  );

  test("of a pinned keyspace is described without its key", () => {
    const outbreak = new Outbreak("throw", { regions: ["eu"] }, { siteOf: () => ({ region: "eu" }) });
    expect(outbreak.do("get k:killer")).toMatch(REFUSED);
    outbreak.story.pass(500);
    expect(outbreak.info.cases).toMatchObject([{ request: "GET (a pinned key)" }]);
    expect(JSON.stringify(outbreak.info)).not.toContain("k:killer");
  });

  test("of a pinned database is described without its key", () => {
    const outbreak = new Outbreak("throw", {}, { siteOf: () => ({ region: "eu" }) });
    const { story, entryNode } = outbreak;
    story.admin("n1", { type: "keyspace-create", spec: { name: "_db1", shards: 1, regions: ["eu"] } });
    story.pass(1500);
    story.host(entryNode).node!.execute(callIn(1, internalCallOf("get", ["killer"])), {}, () => undefined);
    story.pass(1000);
    expect(outbreak.info.cases).toMatchObject([{ request: "GET (a pinned key)" }]);
  });

  test("that aborts its entry node with no witness crashes one more node", () => {
    const outbreak = new Outbreak("abort");
    for (const name of [...outbreak.holders, ...outbreak.holders]) {
      outbreak.story.ask(name, "get k:killer");
      outbreak.supervise(4);
    }
    expect(outbreak.victims).toHaveLength(3);
  });
});

test.each(["throw", "loop"] as const)(
  "a request that crashes argument validation (%s) harms only the first node",
  (kill) => {
    const outbreak = new Outbreak(kill);
    const { story } = outbreak;
    outbreak.stage = "check";
    story.host("n1").clock!.deliver(() => story.ask("n1", "set k:killer v"));
    outbreak.supervise(2);
    for (const { name } of story.cluster.hosts) expect(story.do(name, "set k:killer v")).toMatch(REFUSED);
    expect(outbreak.victims).toEqual(["n1"]);
  },
);

test("a fatal write to a paxos keyspace is refused before any replica has it", () => {
  const outbreak = new Outbreak("throw", { replication: "paxos" });
  expect(outbreak.do("incr k:killer")).toMatch(REFUSED);
  outbreak.kill = () => null;
  expect(outbreak.do("incr k:killer")).toMatch(REFUSED);
  expect(outbreak.do("get k:killer")).toBe(null);
});

test("requests are shown only to those who may read everywhere", () => {
  const outbreak = new Outbreak("throw");
  outbreak.do("get k:killer");
  const status = outbreak.story.host(outbreak.entryNode).node!.status();
  const seenWith = (keyspace: string): unknown =>
    visibleStatus(status, new Access("u", [{ keyspace, role: "read" }])).quarantine!.cases.length;
  expect(["*", "default"].map(seenWith)).toEqual([1, 0]);
});

test("crash reports reach nodes in a subset mesh", () => {
  const outbreak = new Outbreak("throw", {}, { nodes: 12, siteOf: () => ({ mesh: "subset" }) });
  outbreak.withQuickestLeader();
  outbreak.do("incr k:killer");
  outbreak.story.pass(3000);
  expect(outbreak.do("incr k:other")).toBe(2);
  expect(outbreak.victims).toHaveLength(1);
});

describe("a logged write that crashes nodes", () => {
  const KILLERS = [
    ["raft", "throw"],
    ["gossip", "throw"],
    ["raft", "loop"],
    ["raft", "exhaust"],
    ["primary", "throw"],
    ["chain", "throw"],
    ["quorum", "loop"],
    ["active", "throw"],
  ] as const;

  test.each(KILLERS.slice(0, extent({ gate: 2, soak: KILLERS.length })))(
    "%s, %s: is skipped by all replicas, also in replays",
    (replication, kill) => {
      const outbreak = new Outbreak(kill, { replication }).withQuickestLeader();
      for (const key of ["before", "killer", "after"])
        outbreak.story.ask(outbreak.entryNode, `incr k:${key}`);
      outbreak.supervise(8);
      expect(outbreak.do("incr k:killer")).toMatch(REFUSED);
      // Active replicas may all run it at the same moment.
      expect(outbreak.victims.length).toBeLessThanOrEqual(
        replication === "active" ? 3 : kill === "exhaust" ? 2 : 1,
      );
      expect(outbreak.info.held).toEqual([]);
      outbreak.kill = () => null;
      outbreak.order("release");
      outbreak.story.host(outbreak.holders[0]!).wipe();
      outbreak.supervise();
      outbreak.blackout();
      expect(outbreak.do("mget k:before k:killer k:after")).toEqual(["1", null, "1"]);
      expect(outbreak.differences()).toEqual([]);
    },
  );

  test("is skipped too if the followers ran it before the leader's disk had it", () => {
    const outbreak = new Outbreak("throw");
    const leader = outbreak.story.leaderOf("k:killer");
    leader.disk.setDelay(40);
    outbreak.do("incr k:killer");
    outbreak.supervise(8);
    expect(outbreak.victims).toEqual(
      expect.arrayContaining(outbreak.holders.filter((name) => name !== leader.name)),
    );
    expect(outbreak.do("incr k:killer")).toMatch(REFUSED);
    expect(outbreak.do("incr k:other")).toBe(2);
    expect(outbreak.differences()).toEqual([]);
  });

  test("does not make its shard wait for the crashed node", () => {
    const outbreak = new Outbreak("throw").withQuickestLeader();
    expect(outbreak.do("incr k:killer")).toMatch(/^UNKNOWN/);
    outbreak.story.pass(2000);
    expect(outbreak.do("incr k:other")).toBe(2);
  });

  test.each((["raft", "primary", "chain", "active"] as const).slice(0, extent({ gate: 1, soak: 4 })))(
    "%s: is skipped without a read replica that had just died, which is fed again once it knows that",
    (replication) => {
      const outbreak = new Outbreak("throw", { replication, ...WITH_READERS }, READER_LAYOUT);
      const { story } = outbreak;
      story.pass(1000);
      story.host("n5").crash("process");
      story.pass(100);
      outbreak.do("incr k:killer");
      story.pass(2000);
      for (const name of [...outbreak.holders, "n4"]) story.host(name).start();
      story.pass(3000);
      expect(outbreak.do("incr k:other")).toBe(2);

      // From now on the write would succeed. The reader returns, and reaches only the shard's leader.
      outbreak.kill = () => null;
      const others = story.cluster.hosts.filter((host) => host !== story.leaderOf("k:other"));
      story.cluster.network.block(others.flatMap(({ name }) => [link(name, "n5"), link("n5", name)]));
      story.host("n5").start();
      story.pass(3000);
      story.cluster.network.heal();
      story.pass(4000);
      expect(story.do("n5", "mget k:killer k:other", { consistency: "stale" })).toEqual([null, "2"]);
      expect(outbreak.differences()).toEqual([]);
    },
  );

  test("waits for a read replica that may have got it", () => {
    const outbreak = new Outbreak("throw", WITH_READERS, READER_LAYOUT);
    outbreak.story.isolate(outbreak.story.host("n5"));
    outbreak.do("incr k:killer");
    outbreak.story.pass(2000);
    expect(outbreak.info.held).toMatchObject([{ awaited: ["n5"] }]);
    expect(outbreak.order("skip")).toMatchObject({ ok: false, code: "contradiction" });
  });

  test("in a transaction over shards undoes all of it", () => {
    const outbreak = new Outbreak("throw").withQuickestLeader();
    const transaction = "msetnx k:killer 1 k:two 2 elsewhere 3";
    outbreak.story.ask(outbreak.entryNode, transaction);
    outbreak.supervise(8);
    expect(outbreak.do(transaction)).toMatch(REFUSED);
    expect(["k:two", "elsewhere"].map((key) => outbreak.do(`incr ${key}`))).toEqual([1, 1]);
    expect(outbreak.victims.length).toBeLessThanOrEqual(2);
  });

  test("that one replica has completed is applied by all", () => {
    const outbreak = new Outbreak("stall");
    expect(outbreak.do("incr k:killer")).toBe(1);
    outbreak.supervise(2);
    expect(outbreak.do("incr k:killer")).toMatch(REFUSED);
    outbreak.kill = () => null;
    for (const name of outbreak.holders) expect(outbreak.story.do(name, "get k:killer")).toBe("1");
    expect(outbreak.differences()).toEqual([]);
  });

  test("that only one replica dies of stops that one, and cannot be skipped", () => {
    const outbreak = new Outbreak(null);
    const weak = outbreak.holders.find((name) => name !== outbreak.story.leaderOf("k:killer").name);
    outbreak.kill = (host) => (host === weak ? "throw" : null);
    expect(outbreak.do("incr k:killer")).toBe(1);
    outbreak.supervise(8);
    expect(outbreak.victims).toEqual([weak, weak]);
    expect(outbreak.do("incr k:other")).toBe(2);
    expect(outbreak.order("skip")).toMatchObject({ ok: false, code: "contradiction" });
    outbreak.kill = () => null;
    outbreak.order("release");
    expect(outbreak.differences()).toEqual([]);
  });

  test.each([
    ["release", "1"],
    ["skip", null],
  ] as const)("that was acknowledged, and kills in a replay, waits for an operator: %s", (order, value) => {
    const outbreak = new Outbreak(null);
    expect(outbreak.do("incr k:killer")).toBe(1);
    outbreak.kill = () => "throw";
    outbreak.blackout();
    outbreak.supervise();
    expect(outbreak.info.held).toMatchObject([{ keyspace: "k", awaited: [] }]);
    expect(outbreak.do("incr k:other")).toMatch(/^CLUSTERDOWN/);
    expect(outbreak.do("incr elsewhere")).toBe(1);
    outbreak.kill = () => null;
    expect(outbreak.order(order).ok).toBe(true);
    expect(outbreak.do("get k:killer")).toBe(value);
    expect(outbreak.differences()).toEqual([]);
  });

  test("that aborts ends no process once it is quarantined", () => {
    const outbreak = new Outbreak("abort").withQuickestLeader();
    outbreak.do("incr k:killer");
    outbreak.supervise(10);
    // The first has left no note, and may meet it again in its replay.
    expect(new Set(outbreak.victims).size).toBe(2);
    expect(outbreak.victims.length).toBeLessThanOrEqual(3);
    expect(outbreak.order("skip").ok).toBe(true);
    expect(outbreak.do("incr k:other")).toBe(2);
    expect(outbreak.differences()).toEqual([]);
  });
});

describe("an innocent request", () => {
  test("is not even suspected when kill -9 hits it, as a hot one, on two nodes in a row", () => {
    const outbreak = new Outbreak(null);
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 600; i++) outbreak.story.ask(outbreak.entryNode, "set k:killer v");
      outbreak.story.pass(500);
      outbreak.kill = () => (outbreak.victims.length < 2 * (round + 1) ? "abort" : null);
      outbreak.do("set k:killer v");
      outbreak.story.until("the next leader to die", () => outbreak.victims.length === 2 * (round + 1));
      outbreak.supervise(3);
      expect(outbreak.info.cases).toEqual([]);
    }
    expect(outbreak.victims).toHaveLength(4);
  });

  test("is cleared by the next process that survives it", () => {
    const outbreak = new Outbreak(null);
    for (let round = 0; round < 3; round++) {
      outbreak.kill = () => (outbreak.victims.length === round ? "exhaust" : null);
      expect(outbreak.do("get k:killer")).toBe(null);
      outbreak.supervise(3);
      expect(outbreak.info.cases).toEqual([]);
    }
  });

  test.each(seeds(extent({ gate: 1, soak: 2 })))("is never refused under faults: seed %i", (seed) => {
    const cluster = { peerVersion: PEER_VERSION, quarantine: {} };
    const { problems, events } = simulate({
      seed,
      nodes: 5,
      workload: "counters",
      mix: "everything",
      clients: 4,
      duration: 8000,
      replication: "raft",
      shards: 2,
      cluster,
    });
    expect(problems).toEqual([]);
    expect(JSON.stringify(events)).not.toMatch(/quarantined/i);
  });
});

test.each(seeds(extent({ gate: 1, soak: 6 })))(
  "random fatal requests and crashes lose no write and diverge no replica: seed %i",
  (seed) => {
    const replication = (["raft", "primary", "raft", "chain"] as const)[seed % 4]!;
    const outbreak = new Outbreak(null, { replication }, { seed });
    const { story } = outbreak;
    const random = story.cluster.random.fork("outbreak");
    const asked = Array.from({ length: 12 }, (_, i) => {
      const chance = random.pick([0.3, 0.6, 1]);
      const kill = random.pick(["throw", "throw", "stall", "loop", "exhaust", "abort"] as const);
      outbreak.kill = () => (random.chance(chance) ? kill : null);
      const copies = Array.from({ length: 3 }, () => {
        story.pass(random.between(0, 2));
        return story.ask(outbreak.entryNode, `incr k:${i}killer`);
      });
      story.pass(random.pick([2, 10, 500]));
      if (random.chance(0.4))
        story.host(random.pick(outbreak.holders)).crash(random.pick(["power", "process"] as const));
      outbreak.supervise(4);
      outbreak.kill = () => null;
      for (let left = 5; left > 0 && outbreak.info.held.length > 0; left--) outbreak.order("release");
      return copies;
    });
    outbreak.blackout();
    while (outbreak.info.held.length > 0) expect(outbreak.order("release").ok).toBe(true);
    asked.forEach((copies, i) => {
      const count = Number(outbreak.do(`get k:${i}killer`));
      expect(count).toBeGreaterThanOrEqual(copies.filter(({ answer }) => typeof answer === "number").length);
      expect(count).toBeLessThanOrEqual(
        copies.filter(({ answer }) => !String(answer).includes("It was not done")).length,
      );
    });
    expect(outbreak.differences()).toEqual([]);
  },
);

test("the catalog forgets a case, and so its key, once it has ended", () => {
  const outbreak = new Outbreak("throw", {}, { quarantine: { releaseAfter: 20_000 } });
  const { story, entryNode } = outbreak;
  const catalog = (): string => JSON.stringify(story.host(entryNode).node!.running!.context.table().catalog);
  story.ask(entryNode, "get k:killer");
  story.pass(15_000);
  expect(catalog()).toContain("k:killer");
  story.pass(30_000);
  expect(catalog()).not.toContain("k:killer");
});
