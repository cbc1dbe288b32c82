/** Stories of a node that is slow, but within the limits for disks. */
import { expect, test } from "vitest";
import { extent } from "../../../../test/extent.ts";
import { growthProblems } from "../../../cli/admin/doctor/cluster-checks.ts";
import type { GroupId } from "../../../core/ids.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { LATENCY_BOUNDS } from "../../../io/storage/latency.ts";
import { healthReports } from "../../../sim/oracle/service.ts";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { DEFAULT_PLACEMENT } from "../../options.ts";
import { findBehind, withBehind } from "../../report/caught-up.ts";
import type { ClusterView } from "../../report/cluster-view.ts";
import { diagnose } from "../../report/diagnosis.ts";
import { whyCatchingUp, whyNeeded } from "../../report/maintenance.ts";
import { missingCopies } from "../../report/redundancy.ts";

const PROTOCOLS = ["raft", "primary", "chain", "active"] as const;
const PACE_MS = 50;

/** n1 leads everything, and a client of n2 writes to each keyspace in turn with its answers. */
class Writing extends Story {
  readonly #askedAt = new Map<string, number>();
  #longest = 0;

  constructor(options: Partial<ClusterOptions> = {}) {
    const placement = {
      leadersFollowWrites: false,
      rules: { ...DEFAULT_PLACEMENT.rules, preferredAfter: 1e9 },
    };
    super({ peerVersion: PEER_VERSION, defaultShards: 1, writesDurably: true, placement, ...options });
    for (const name of PROTOCOLS) this.createKeyspace({ name, replication: name, shards: 1, replicas: 3 });
    this.pass(3000);
    for (const { group } of this.statusOf("n1").replicas)
      this.admin("n1", { type: "transfer-leader", group, to: "n1" });
    for (const name of PROTOCOLS) this.#write(name);
    this.pass(1000);
  }

  #write(keyspace: string): void {
    const { scheduler } = this.cluster;
    const { node, clock } = this.host("n2");
    this.#askedAt.set(keyspace, scheduler.now());
    node!.execute(commandCall("incr", `${keyspace}:a`), {}, () => {
      this.#longest = Math.max(this.#longest, scheduler.now() - this.#askedAt.get(keyspace)!);
      this.#askedAt.delete(keyspace);
      clock!.setTimer(PACE_MS, () => this.#write(keyspace));
    });
  }

  /** Lets the time pass, and returns the longest wait of a write. */
  pauseWithin(milliseconds: number): number {
    this.#longest = 0;
    this.pass(milliseconds);
    return Math.max(this.#longest, this.cluster.scheduler.now() - Math.min(...this.#askedAt.values()));
  }

  /** Stops the chosen process again and again, until `choose` gives none. */
  starve(choose: () => SimulatedHost | undefined, stopped: number, running: number): void {
    const { scheduler } = this.cluster;
    const clock = choose()?.clock;
    clock?.pause();
    scheduler.after(stopped, () => clock?.resume());
    scheduler.after(stopped + running, () => this.starve(choose, stopped, running));
  }

  get view() {
    return healthReports(this.cluster)[0]!.view;
  }

  /** The view of `kvorum status`. A stopped process answers when it runs again. */
  async health(): Promise<ClusterView> {
    const look = async () => {
      this.until("all to run", () => this.cluster.hosts.every(({ clock }) => !clock!.paused));
      return this.view;
    };
    const view = await look();
    return withBehind(view, await findBehind(view, look, async (time) => this.pass(time)));
  }

  get verdicts(): number {
    return this.logged.filter((line) => line.startsWith("warn this node is slow")).length;
  }
}

const STALLS = extent({
  gate: [
    [90, 10],
    [450, 50],
  ],
  soak: [
    [30, 3],
    [50, 50],
    [90, 10],
    [150, 300],
    [250, 750],
    [450, 50],
    [500, 1500],
    [900, 100],
    [1500, 200],
  ],
});

test.each(
  STALLS.flatMap(([stopped, running]) => ["n1", "n3"].map((name) => [name, stopped!, running!] as const)),
)(
  "%s, which stands still for %i ms and runs for %i, costs nothing after 6 s, and returns when it is well",
  (name, stopped, running) => {
    const story = new Writing();
    let victim: SimulatedHost | undefined = story.host(name);
    story.starve(() => victim, stopped, running);
    story.pass(6000);
    expect(story.pauseWithin(8000)).toBeLessThan(PACE_MS);
    expect(story.statusOf(name)).toMatchObject({ ready: true, slow: { cause: "process" } });
    victim = undefined;
    expect(story.pauseWithin(12_000)).toBeLessThan(PACE_MS);
    expect(story.view.shards.filter(({ voters }) => voters!.length < 3)).toEqual([]);
    expect([story.verdicts, story.cluster.violations()]).toEqual([1, []]);
  },
);

test("a node gives way although each of its stalls closes its links", () => {
  const story = new Writing();
  story.starve(() => story.host("n3"), 2600, 200);
  story.pass(9000);
  expect(story.pauseWithin(8000)).toBeLessThan(PACE_MS);
});

test.each([20, 100])(
  "a disk of %i ms gives way and is named, while health and maintenance stay as they were",
  (delay) => {
    const story = new Writing();
    story.host("n1").disk.setDelay(delay);
    story.pass(6000);
    expect(story.pauseWithin(4000)).toBeLessThan(delay);
    const { problems, notes } = diagnose(story.view);
    expect([...problems, ...growthProblems(story.view)]).toEqual([]);
    expect(story.statusOf("n2").placement!.keyspaces.filter(({ copies }) => copies < 3)).toEqual([]);
    expect(notes.find(({ code }) => code === "node-gives-way")?.text).toMatch(/n1 .* its disk/);
    expect(story.host("n1").node!.gauges()).toMatchObject({ ready: 1, disk_slow: 0, gives_way_for_disk: 1 });
    expect(story.host("n2").node!.metrics().gauges).toMatchObject({ replicas_left_out: 0 });
    // As `observeProgress` does, this looks twice, and keeps the first targets.
    const first = story.view;
    story.pass(500);
    const view = {
      ...first,
      shards: story.view.shards.map((shard, at) => ({ ...shard, target: first.shards[at]!.target })),
    };
    expect([whyNeeded(view, "n3"), whyCatchingUp(view, story.statusOf("n1"))]).toEqual([null, null]);
  },
);

test("a disk that stalls now and then gives way for good, and is named", () => {
  const story = new Writing();
  const { disk, clock, node } = story.host("n1");
  const stall = (): void => {
    disk.setDelay(200);
    clock!.setTimer(60, () => disk.setDelay(0));
    clock!.setTimer(610, stall);
  };
  stall();
  story.pass(6000);
  expect(story.pauseWithin(20_000)).toBeLessThan(PACE_MS);
  expect([story.verdicts, story.statusOf("n1").slow]).toEqual([1, { cause: "disk" }]);
  expect(node!.metrics().syncs!.counts[LATENCY_BOUNDS.indexOf(500)]).toBeGreaterThan(30);
});

test.each([
  ["stops", 500, (host: SimulatedHost) => host.stop(() => undefined)],
  ["is killed", 1500, (host: SimulatedHost) => host.crash("process")],
])("a node that has given way steps in when the leader %s", (_, limit, end) => {
  const story = new Writing();
  story.host("n3").disk.setDelay(40);
  story.pass(5000);
  expect(story.verdicts).toBe(1);
  end(story.host("n1"));
  expect(story.pauseWithin(5000)).toBeLessThan(limit);
});

test("a slow replica counts as a copy only while it could step in", async () => {
  const story = new Writing();
  story.host("n3").disk.setDelay(100);
  story.pass(5000);
  story.host("n3").laggingShard = story.view.shards.find(({ keyspace }) => keyspace === "chain")!
    .group as GroupId;
  story.pass(500);
  // A single look cannot tell whether a few missing entries are made up soon.
  expect(diagnose(story.view).health).toBe("healthy");
  const view = await story.health();
  expect(diagnose(view).problems).toMatchObject([
    { code: "replica-behind", text: expect.stringMatching(/chain.*n3/) },
  ]);
  expect([...missingCopies(view).values()]).toEqual([1]);
  story.host("n3").laggingShard = null;
  story.pass(2000);
  expect(diagnose(await story.health()).health).toBe("healthy");
  story.host("n1").crash("process");
  expect(story.pauseWithin(5000)).toBeLessThan(2500);
});

test.each<[string, (story: Writing) => void]>([
  ["disk", (story) => story.host("n3").disk.setDelay(120)],
  ["process", (story) => story.starve(() => story.host("n3"), 200, 20)],
])("health does not flap beside a slow %s that keeps up", async (_, strike) => {
  const story = new Writing();
  strike(story);
  story.pass(6000);
  for (let i = 0; i < 12; i++, story.pass(130)) expect(diagnose(await story.health()).problems).toEqual([]);
  expect(story.verdicts).toBe(1);
});

test("a node that stops after all were busy serves until its long leases are over", () => {
  const story = new Writing();
  for (const host of story.cluster.hosts) host.loopLag = 800;
  story.pass(5000);
  for (const host of story.cluster.hosts) host.loopLag = 0;
  story.host("n1").stop(() => undefined);
  expect(story.pauseWithin(8000)).toBeLessThan(100);
});

test("a restarted node that is busy stays outside the views until it is steady", () => {
  const story = new Writing();
  const host = story.host("n3");
  const chain = () => story.view.shards.find(({ keyspace }) => keyspace === "chain")!;
  host.crash("process");
  story.pass(2000);
  Object.assign(host, { loopLag: 800, busyShare: 1, laggingShard: chain().group }).start();
  story.pass(5000);
  host.laggingShard = null;
  story.pass(3000);
  expect(chain().voters).not.toContain("n3");
  host.loopLag = 0;
  story.pass(10_000);
  expect(chain().voters).toContain("n3");
});

test("a restarted node rejoins the views if all nodes are as busy as it is", () => {
  const story = new Writing();
  const host = story.host("n3");
  const chain = () => story.view.shards.find(({ keyspace }) => keyspace === "chain")!;
  for (const each of story.cluster.hosts) Object.assign(each, { loopLag: 120, busyShare: 0.9 });
  host.crash("process");
  story.pass(3000);
  Object.assign(host, { laggingShard: chain().group }).start();
  story.pass(5000);
  host.laggingShard = null;
  story.pass(10_000);
  expect(chain().voters).toContain("n3");
  expect(story.verdicts).toBe(0);
});

test("a transfer to a slow voter succeeds, and that node hands the leadership on", () => {
  const story = new Writing();
  story.host("n3").disk.setDelay(40);
  story.pass(5000);
  const { group } = story.statusOf("n1").replicas.find(({ keyspace }) => keyspace === "raft")!;
  expect(story.admin("n1", { type: "transfer-leader", group, to: "n3" })).toMatchObject({ ok: true });
  story.pass(2000);
  expect(story.leaderOf("raft:a").name).not.toBe("n3");
});

test.each(["n1", "n3"])("%s heals while n3 is slow", (name) => {
  const story = new Writing({ placement: { snapshotRateBytes: 20_000 } });
  for (let i = 0; i < 150; i++) story.do("n2", `set chain:${i} ${"v".repeat(1000)}`);
  story.pass(3000);
  const host = story.host(name);
  const { id, replicas } = story.statusOf(name);
  const { group } = replicas.find(({ keyspace }) => keyspace === "chain")!;
  host.crash("process");
  host.store.loseRecord(group, 0.5);
  host.start();
  story.host("n3").disk.setDelay(40);
  story.pass(6000);
  story.admin("n2", { type: "verify", group });
  story.pass(40_000);
  expect(story.statusOf(name).id).not.toBe(id);
  expect(story.statusOf(name).storage.healing).toBeUndefined();
  expect(story.statusOf("n3").slow).toEqual({ cause: "disk" });
});

test("replicas move while a node gives way", () => {
  const story = new Writing({ nodes: 4 });
  story.host("n1").disk.setDelay(40);
  story.pass(5000);
  expect(story.admin("n2", { type: "node-remove", node: "n4" })).toMatchObject({ ok: true });
  story.pass(30_000);
  expect(story.statusOf("n2").nodes.map(({ name }) => name)).toEqual(["n1", "n2", "n3"]);
  expect(story.pauseWithin(2000)).toBeLessThan(40);
});

test("the replicas that views leave out for being slow use up no node's turns to move", () => {
  const story = new Writing();
  story.createKeyspace({ name: "wide", replication: "chain", shards: 8, replicas: 3 });
  story.createKeyspace({ name: "users", replication: "raft", shards: 3, replicas: 1 });
  story.host("n3").disk.setDelay(40);
  story.pass(6000);
  expect(story.verdicts).toBe(1);
  story.admin("n2", { type: "keyspace-alter", name: "users", limits: {}, replicas: 3 });
  story.pass(10_000);
  const { keyspaces } = story.statusOf("n2").placement!;
  expect(keyspaces.find(({ keyspace }) => keyspace === "users")).toMatchObject({ copies: 3 });
});

test("a keyspace migrates while a node gives way", () => {
  const story = new Writing();
  story.host("n3").disk.setDelay(40);
  story.pass(5000);
  story.admin("n2", { type: "migration-start", name: "primary", to: { replication: "chain" } });
  story.pass(8000);
  expect(story.view.shards.find(({ keyspace }) => keyspace === "primary")?.replication).toBe("chain");
  expect(story.pauseWithin(2000)).toBeLessThan(40);
});

test("a keyspace splits by itself while a node gives way", () => {
  const splitting = { ...DEFAULT_PLACEMENT.splitting, interval: 500, maxShardBytes: 2000 };
  const story = new Writing({ placement: { splitting } });
  for (let i = 0; i < 100; i++) story.do("n2", `set primary:${i} ${"x".repeat(100)}`);
  story.host("n3").disk.setDelay(40);
  story.pass(5000);
  story.admin("n2", { type: "keyspace-alter", name: "primary", limits: {}, shards: "auto" });
  story.pass(6000);
  expect(story.view.shards.filter(({ keyspace }) => keyspace === "primary").length).toBeGreaterThan(1);
});

test("a node within the limits leaves no shard with a minority of its replicas", () => {
  const story = new Writing();
  story.createKeyspace({ name: "pairs", replication: "chain", shards: 3, replicas: 2, minInSync: 1 });
  story.host("n3").disk.setDelay(40);
  story.pass(6000);
  expect([story.verdicts, diagnose(story.view).problems]).toEqual([1, []]);
});

test.each<[string, (story: Writing) => void]>([
  ["all disks are slow", ({ cluster }) => cluster.hosts.forEach(({ disk }) => disk.setDelay(60))],
  [
    "all processes stall",
    (story) => story.cluster.hosts.forEach((host, at) => story.starve(() => host, 70 + 10 * at, 10)),
  ],
  [
    "a second node is not well",
    (story) => {
      story.host("n1").disk.setDelay(100);
      story.starve(() => story.host("n3"), 90, 10);
    },
  ],
  [
    "a leader is late from its own work",
    (story) => {
      story.host("n1").busyShare = 0.9;
      story.starve(() => story.host("n1"), 180, 20);
    },
  ],
  ["a node stalls once", (story) => story.starve(() => story.host("n1"), 1500, 60_000)],
])("nobody gives way when %s", (_, strike) => {
  const story = new Writing();
  strike(story);
  story.pass(15_000);
  expect(story.verdicts).toBe(0);
});

test("slowness that follows the leadership moves it once", () => {
  const story = new Writing();
  story.starve(() => story.findLeader("raft:a"), 90, 10);
  story.pass(40_000);
  expect(story.verdicts).toBe(1);
});

test("an idle cluster whose disks are all a little slow stops measuring", () => {
  const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1, writesDurably: true });
  const states = () =>
    story.cluster.hosts.map(({ node }) => node!.running!.slow.of(node!.status().id!).state);
  for (const { disk } of story.cluster.hosts) disk.setDelay(40);
  for (let i = 0; i < 50; i++) story.do("n1", "incr a");
  expect(states()).toEqual(["suspect", "suspect", "suspect"]);
  story.pass(8000);
  expect(states()).toEqual(["quick", "quick", "quick"]);
});
