/** Read replicas: stories of whole clusters, by the rules of src/core/replication/read-replicas.ts. */
import { describe, expect, test } from "vitest";
import type { AlterRequest } from "../api/admin.ts";
import type { KeyspaceDeclaration } from "../api/keyspaces.ts";
import type { ReplicaStatus } from "../api/status.ts";
import { READER_GRACE_MS } from "../core/replication/read-replicas.ts";
import { READER_LAYOUT, separateRegions, WITH_READERS } from "../sim/actors/reader-changer.ts";
import type { ClusterOptions } from "../sim/simulated-cluster.ts";
import { link } from "../sim/world/network-faults.ts";
import { Disaster } from "./lifecycle/recovery/recovery.testkit.ts";
import { assembleView, type ClusterView } from "./report/cluster-view.ts";
import { diagnose } from "./report/diagnosis.ts";

const VOTERS = ["n1", "n2", "n3"];
const READERS = ["n4", "n5"];
const SEQUENTIAL = { consistency: "sequential" } as const;
const FAR_MS = 40;

/** The keyspace `c` has one shard, with voters at home and two distant readers. */
class ReaderStory extends Disaster {
  constructor(choice: Partial<KeyspaceDeclaration> = {}, options: Partial<ClusterOptions> = {}) {
    const limits = { compactAtBytes: 2000, compactForcedAtBytes: 1_000_000 };
    super({ nodes: 5, ...READER_LAYOUT, limits, ...options });
    this.create({ name: "c", shards: 1, ...WITH_READERS, ...choice });
    this.until("the readers", () => READERS.every((name) => this.replicaAt(name)?.role === "reader"));
    separateRegions(this.cluster, { min: FAR_MS, max: FAR_MS });
    expect(this.do("n1", "set c:a 0")).toBe("OK");
    this.pass(1000);
  }

  replicaAt(name: string): ReplicaStatus | undefined {
    return this.host(name)
      .node?.status()
      .replicas.find(({ keyspace }) => keyspace === "c");
  }

  machineAt(name: string) {
    return this.host(name).node!.running!.replicas.ordered(this.replicaAt(name)!.group)!.machine;
  }

  get leader(): string {
    return this.leaderOf("c:a").name;
  }

  untilRoles(voters: readonly string[], readers: readonly string[]): void {
    const isReached = (name: string): boolean => {
      const replica = this.replicaAt(name);
      if (readers.includes(name)) return replica?.role === "reader" && replica.appliedIndex > 0;
      if (!voters.includes(name)) return replica === undefined;
      return replica?.voters.length === voters.length && replica.voters.includes(this.statusOf(name).id!);
    };
    for (const { name } of this.cluster.hosts) this.until(`the role of ${name}`, () => isReached(name));
  }

  alter(change: Pick<AlterRequest, "replicas" | "readReplicas" | "regions">): void {
    const result = this.admin("n1", { type: "keyspace-alter", name: "c", limits: {}, ...change });
    expect(result).toMatchObject({ ok: true });
  }

  /** The answer, and how long it took. */
  timed(...call: Parameters<Disaster["do"]>): [unknown, number] {
    const start = this.cluster.scheduler.now();
    return [this.do(...call), this.cluster.scheduler.now() - start];
  }

  isQuiesced(name: string): boolean {
    return this.machineAt(name).isQuiesced;
  }

  forwardedBy(name: string): number | undefined {
    return this.host(name).node!.metrics().counters["requests_forwarded_total"];
  }

  view(): ClusterView {
    const status = this.statusOf("n1");
    const nodes = status.nodes.map((info) => {
      const own = this.host(info.name).node?.status() ?? null;
      return { info, status: own, problem: own === null ? "down" : null };
    });
    return assembleView({ url: "", status }, nodes);
  }

  cut(from: readonly string[], to: readonly string[]): void {
    this.cluster.network.block(from.flatMap((a) => to.flatMap((b) => [link(a, b), link(b, a)])));
  }
}

describe.each(["raft", "primary", "chain", "active"] as const)("the read replicas of %s", (replication) => {
  test("serve reads and watches, and no write waits for them", () => {
    const story = new ReaderStory({ replication });
    const events: unknown[] = [];
    const listener = {
      onStart: () => undefined,
      onEnd: () => undefined,
      onEvents: (some: readonly unknown[]) => void events.push(...some),
    };
    story.host("n4").node!.watch(story.replicaAt("n4")!.group, {}, listener);
    story.do(story.leader, "set c:a 1");
    const forwarded = story.forwardedBy("n4");

    const [written, writeMs] = story.timed(story.leader, "set c:a 2");
    expect([written, writeMs < FAR_MS]).toEqual(["OK", true]);
    expect(story.do("n4", "get c:a", SEQUENTIAL)).toBe("0");
    const [value, readMs] = story.timed("n4", "get c:a");
    // Under views, a reader that serves the read itself confirms its view first.
    const roundTrips = replication === "primary" || replication === "chain" ? 2 : 1;
    expect([value, readMs < (2 * roundTrips + 1) * FAR_MS]).toEqual(["2", true]);
    story.pass(1);
    expect(events).toHaveLength(2);
    // Only the members of `active` can order a linearizable read.
    expect(story.forwardedBy("n4")! - forwarded!).toBe(replication === "active" ? 1 : 0);
    expect(story.do("n5", "incr c:a")).toBe(3);

    story.pass(2 * FAR_MS);
    story.crash(...VOTERS);
    story.pass(3000);
    expect(READERS.map((name) => story.replicaAt(name)!.role)).toEqual(["reader", "reader"]);
    expect(story.do("n4", "get c:a", SEQUENTIAL)).toBe("3");
    expect(story.do("n4", "get c:a")).not.toBe("3");
  });

  test("hold back neither quiescence nor the log when they are dead, and then catch up", () => {
    const story = new ReaderStory({ replication });
    story.crash("n5");
    story.do("n1", "set c:a 1");
    story.pass(READER_GRACE_MS + 2000);
    const { lastIndex } = story.machineAt(story.leader);
    for (let i = 0; i < 10; i++) story.do("n1", `set c:${i} ${"x".repeat(1000)}`);
    story.until("truncation", () => story.machineAt(story.leader).logStart > lastIndex);
    story.until("quiescence", () => [...VOTERS, "n4"].every((name) => story.isQuiesced(name)));
    expect(story.view().shards.find(({ keyspace }) => keyspace === "c")).toMatchObject({
      replicas: VOTERS.map((node) => ({ node, votes: true })),
      readers: [
        { node: "n4", role: "reader", lag: 0 },
        { node: "n5", role: "unreachable", lag: null },
      ],
    });

    story.host("n5").start();
    story.ready();
    story.until("the snapshot", () => story.replicaAt("n5")!.appliedIndex > lastIndex + 9);
    story.until("quiescence", () => story.cluster.hosts.every(({ name }) => story.isQuiesced(name)));
    expect(story.do("n5", "strlen c:9", SEQUENTIAL)).toBe(1000);
  });

  test("are promoted and demoted without a new copy, and deleted when they are not wanted", () => {
    const story = new ReaderStory({ replication });
    const machines = READERS.map((name) => story.machineAt(name));
    story.alter({ replicas: 5, readReplicas: {} });
    story.untilRoles([...VOTERS, ...READERS], []);
    expect(story.do("n1", "incr c:a")).toBe(1);
    story.alter({ replicas: 3, readReplicas: { far: 2 } });
    story.untilRoles(VOTERS, READERS);
    expect(story.do("n1", "incr c:a")).toBe(2);
    expect(story.do("n5", "get c:a")).toBe("2");
    // A snapshot would have moved the start of the log, and a deletion replaced the machine.
    expect(READERS.map((name, at) => story.machineAt(name) === machines[at])).toEqual([true, true]);
    expect(machines.map(({ logStart }) => logStart)).toEqual([0, 0]);

    // Without the pin, the planner would spread the voters over both regions.
    story.alter({ readReplicas: {}, regions: ["home"] });
    story.untilRoles(VOTERS, []);
    expect(story.do("n5", "get c:a", SEQUENTIAL)).toBe("2");
  });
});

test("a Raft group quiesces while a reader's disk hangs, and that reader follows later", () => {
  const story = new ReaderStory();
  story.host("n4").disk.setFaults({ stall: { probability: 1, min: 8000, max: 8000 } });
  story.do("n1", "set c:a 1");
  story.until("the voters to quiesce", () => VOTERS.every((name) => story.isQuiesced(name)), 4000);
  expect(Object.values(story.replicaAt(story.leader)!.readerLag!)).toEqual([1, 0]);
  story.host("n4").healDisk();
  story.until("the reader to quiesce", () => story.isQuiesced("n4"));
  expect(VOTERS.every((name) => story.isQuiesced(name))).toBe(true);
  expect(story.do("n4", "get c:a", SEQUENTIAL)).toBe("1");
});

test.each(["primary", "chain"] as const)(
  "a deposed member of %s gives its readers no read index",
  (replication) => {
    const story = new ReaderStory({ replication });
    const { replicas } = story
      .host("n1")
      .node!.keyspaces()
      .find(({ name }) => name === "c")!.shardList[0]!.inSync!;
    const asked = VOTERS.find(
      (name) => story.statusOf(name).id === replicas.at(replication === "chain" ? -1 : 0),
    )!;
    const others = [...VOTERS, "n5"].filter((name) => name !== asked);
    story.cut([asked, "n4"], others);
    story.until("another view", () => story.replicaAt(others[0]!)!.voters.length === 2);
    expect(story.do(others[0]!, "set c:a 1")).toBe("OK");
    expect(story.do("n4", "get c:a")).toMatch(/time|leader/i);
  },
);

test("a reader that shows writes which were lost with their primary starts over", () => {
  const story = new ReaderStory({ replication: "primary", ack: "primary" });
  const primary = story.leader;
  const backups = VOTERS.filter((name) => name !== primary);
  story.do(primary, "set c:a 1");
  story.cut([primary], backups);
  story.ask(primary, "set c:a lost");
  story.pass(2 * FAR_MS);
  expect(story.do("n4", "get c:a", SEQUENTIAL)).toBe("lost");
  story.crash(primary);
  story.pass(3000);
  expect(READERS.map((name) => story.do(name, "get c:a"))).toEqual(["1", "1"]);
  expect(READERS.map((name) => story.do(name, "get c:a", SEQUENTIAL))).toEqual(["1", "1"]);
  expect(READERS.map((name) => story.replicaAt(name)?.role)).toEqual(["reader", "reader"]);
});

test("a shard under views goes on from a reader when an operator promotes it", () => {
  const story = new ReaderStory({ replication: "primary", replicas: 1, minInSync: 1 });
  story.crash(story.leader);
  const promote = { type: "shard-promote", name: "c", shard: 0, node: "n4" } as const;
  story.until("the halt", () =>
    story.statusOf("n4").keyspaces.some(({ shardList }) => shardList[0]!.inSync?.takesWrites === false),
  );
  expect(story.admin("n4", promote)).toMatchObject({ ok: true });
  expect(story.do("n4", "incr c:a")).toBe(1);
  expect(story.do("n5", "get c:a")).toBe("1");
});

test("a reader that its leader cannot reach is a warning, and one that it reaches is compared", () => {
  const story = new ReaderStory();
  const { group } = story.replicaAt("n4")!;
  const states = READERS.concat(VOTERS)
    .sort()
    .map((node) => ({ node, state: "equal" }));
  expect(story.admin("n4", { type: "verify", group })).toMatchObject({ verification: { replicas: states } });
  story.cut(VOTERS, READERS);
  story.pass(READER_GRACE_MS + 4000);
  const problem = diagnose(story.view()).problems.find(({ code }) => code === "reader-behind");
  expect(problem?.text).toMatch(/the read replica at n4 gets nothing from the leader/);
});

test("readers follow a migration, which does not wait for a dead one", () => {
  const story = new ReaderStory();
  story.crash("n5");
  const start = { type: "migration-start", name: "c" } as const;
  expect(story.admin("n1", { ...start, to: { replication: "gossip" } })).toMatchObject({
    message: expect.stringContaining("--no-read-replicas"),
  });
  story.admin("n1", { ...start, to: { replication: "chain" } });
  story.until("the switch", () =>
    story.statusOf("n4").keyspaces.some(({ replication }) => replication === "chain"),
  );
  expect(story.do("n1", "incr c:a")).toBe(1);
  story.host("n5").start();
  story.ready();
  story.pass(3000);
  story.untilRoles(VOTERS, READERS);
  expect(READERS.map((name) => story.do(name, "get c:a", SEQUENTIAL))).toEqual(["1", "1"]);
});

test("a recovery goes on from a reader, and says since when writes may be missing", async () => {
  const story = new ReaderStory();
  story.do("n1", "set c:a 1");
  story.pass(500);
  story.cut(VOTERS, READERS);
  story.crash("n5");
  const { problems, shards } = await story.recover(["n4"]);
  const { lastWrite } = shards.find(({ keyspace }) => keyspace === "c")!;
  expect(problems.find(({ code }) => code === "read-replica")?.text).toContain(
    `read replicas at n4: writes acknowledged after ${new Date(lastWrite!).toISOString()} may be missing`,
  );
  expect(story.do("r1", "incr c:a")).toBe(2);
});
