/** Follows a simulated cluster under load and faults, and compares the replayed log with a backup taken at the end. */
import { expect, onTestFinished, test, vi } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import type { AdminRequest } from "../../../api/admin.ts";
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import { isUnderWay } from "../../../core/replication/migration.ts";
import type { Replication } from "../../../core/replication/replications.ts";
import { callIn } from "../../../data/engine/database-call.ts";
import { MergingReplica } from "../../../node/replicas/merging/merging-replica.ts";
import { Backups } from "../../../server/backup/cluster/backups.ts";
import { Cutter } from "../../../server/backup/cluster/cut.ts";
import { SourceReplicas } from "../../../server/backup/cluster/source-replicas.ts";
import { Interruption } from "../../../server/backup/errors.ts";
import type { ChangeFollower } from "../../../server/backup/follower.ts";
import { withPoint } from "../../../server/backup/point.ts";
import type { Manifest } from "../../../server/backup/repository/manifest.ts";
import { takeBackup } from "../../../server/backup/take.ts";
import { withVirtualGlobals } from "../../../sim/application/globals.ts";
import { Incarnation } from "../../../sim/application/incarnation.ts";
import type { SimulationOptions } from "../../../sim/simulate.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { send } from "../../../sim/swarm/raw-client.ts";
import { SwarmContext, sleep, until } from "../../../sim/swarm/scene.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { choosePoint } from "../../admin/backup/choose.ts";
import { inMemory } from "./backups.ts";
import { SimulatedFollowing } from "./following.ts";

class Followed extends Story {
  readonly #scene = new SwarmContext(this.cluster, { swarm: [] } as unknown as SimulationOptions);
  readonly backup = new SimulatedFollowing(this.#scene);
  readonly endpoints = this.backup.endpoints;
  /** The keyspaces to follow. Empty: all. */
  scope: string[] = [];

  constructor(replication: Replication, seed = 1, replicas = 3) {
    super({ nodes: 3, defaultShards: 1, seed });
    this.createKeyspace({ name: "p", replication, shards: 1, replicas });
  }

  get follower(): ChangeFollower {
    return this.backup.follower;
  }

  /** Resolves once the keyspace's shards and protocol are at rest. */
  async alter(request: AdminRequest): Promise<void> {
    await this.change(request);
    const isAtRest = ({ resharding, migration }: KeyspaceInfo) =>
      resharding === undefined && !isUnderWay(migration);
    await this.moments(1);
    await until(() => this.host("n2").node!.keyspaces().every(isAtRest));
  }

  /** The longest time between two moments that have the keyspace. */
  async longestGap(name: string): Promise<number> {
    const times = (await this.backup.restoreAll()).flatMap(
      ({ keyspaces }) => keyspaces.get(name)?.until ?? [],
    );
    return Math.max(...times.slice(1).map((time, at) => time - times[at]!));
  }

  async change(request: AdminRequest): Promise<void> {
    expect(await new Promise((done) => this.host("n2").node!.admin(request, done))).toMatchObject({
      ok: true,
    });
  }

  /** Creates the keys in one transaction. */
  async createTogether(...keys: string[]): Promise<void> {
    await send(this.#scene, ...keys.map((key) => commandCall("set", key, "v")));
  }

  /** Which of the keys each moment restores, without repetitions. */
  async restoredOf(...keys: string[]): Promise<string[]> {
    const moments = (await this.backup.restoreAll()).map(({ keyspaces }) =>
      [...keyspaces.values()].flatMap((each) => each?.keys.map(([key]) => key) ?? []),
    );
    return [...new Set(moments.map((all) => keys.filter((key) => all.includes(key)).join(" ")))];
  }

  /** Throws if the follower ends first. */
  async moments(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const { reached, ended } = this.follower;
      const error = await Promise.race([ended, until(() => this.follower.reached > reached)]);
      if (error instanceof Error) throw error;
    }
  }

  /** Returns the last moment of the log, and a backup of the same state unless a keyspace is down. */
  async through(
    faults: () => Promise<void>,
    beforeMoments?: () => Promise<void>,
  ): Promise<[replayed: Manifest, taken: Manifest | null]> {
    const scene = this.#scene;
    let played!: Promise<Manifest | null>;
    let hasEnded = false;
    await withVirtualGlobals(async () => {
      new Incarnation(scene.application, "operator", 0, "The operator").start(async () => {
        await Promise.allSettled([(played = scene.withTool(() => this.#play(faults, beforeMoments)))]);
        hasEnded = true;
      });
      await scene.runUntil(() => hasEnded, scene.now + 120_000);
      scene.application.end();
    });
    expect([scene.application.failure, hasEnded]).toEqual([null, true]);
    const taken = await played;
    const point = { manifest: this.backup.manifest, time: this.follower.reached };
    return this.backup.withRepository((repository) =>
      withPoint(repository, point, this.endpoints.supervision, async (_, replayed) => [replayed, taken]),
    );
  }

  async #play(faults: () => Promise<void>, beforeMoments?: () => Promise<void>): Promise<Manifest | null> {
    const { backups, supervision } = this.endpoints;
    let turn = 0;
    const load = setInterval(() => {
      const up = this.cluster.hosts.filter(({ node }) => node?.ready === true);
      for (const write of [`set k${++turn} v`, `sadd p:set ${turn}`, `set p:k${turn} v`])
        this.ask(up[turn % up.length]!.name, write);
    }, 150);
    await this.backup.begin(this.scope);
    await beforeMoments?.();
    await this.moments(2);
    await faults();
    clearInterval(load);
    await this.moments(4);
    expect(await this.follower.stop()).toBeNull();
    return this.follower.trouble === null
      ? (await takeBackup(backups, [], inMemory(), supervision)).manifest
      : null;
  }
}

const contentOf = (manifest: Manifest | null, name?: string): unknown[] =>
  manifest!.keyspaces
    .filter(({ spec }) => (name ?? spec.name) === spec.name)
    .map(({ keys, shards }) => [keys, shards]);

const CASES = seeds(extent({ gate: 1, soak: 4 })).flatMap((seed) =>
  extent<Replication[]>({ gate: ["raft"], soak: ["raft", "chain", "active"] }).map(
    (replication) => [replication, seed] as const,
  ),
);

test.each(CASES)(
  "a backup log of %s survives the loss of every node in turn (seed %i)",
  async (replication, seed) => {
    const story = new Followed(replication, seed);
    const random = story.cluster.random.fork("crashes");
    const [replayed, taken] = await story.through(async () => {
      for (const host of story.cluster.hosts) {
        await sleep(random.integer(300, 600));
        host.crash();
        await story.moments(2);
        host.start();
        await until(() => host.node?.ready === true);
        await story.moments(8);
      }
    });
    expect(replayed.keyspaces[0]!.keys).toBeGreaterThan(50);
    expect(contentOf(replayed)).toEqual(contentOf(taken));
  },
);

test("a backup log has every restore point of a keyspace through resharding and migration", async () => {
  const story = new Followed("raft");
  const [replayed, taken] = await story.through(async () => {
    await story.alter({ type: "keyspace-alter", name: "p", limits: {}, shards: 3 });
    await story.alter({ type: "migration-start", name: "p", to: { replication: "primary" } });
    await story.alter({ type: "keyspace-alter", name: "p", limits: {}, shards: 2 });
  });
  expect([replayed.notes, contentOf(replayed)]).toEqual([[], contentOf(taken)]);
  expect(replayed.keyspaces[1]!.spec).toMatchObject({ replication: "primary", shards: 2 });
  expect(await story.longestGap("p")).toBeLessThan(1500);
});

test("a backup log continues through a migration to a merging protocol", async () => {
  const story = new Followed("raft");
  const [replayed, taken] = await story.through(async () => {
    await story.alter({ type: "migration-start", name: "p", to: { replication: "gossip" } });
    await story.moments(2);
  });
  expect([replayed.notes, contentOf(replayed)]).toEqual([[], contentOf(taken)]);
  expect(replayed.keyspaces[1]!.spec.replication).toBe("gossip");
});

test("a log has a keyspace from its creation over keys of default, and a dropped one up to its drop", async () => {
  const story = new Followed("raft");
  story.do("n1", "set q:a 1");
  const [replayed, taken] = await story.through(async () => {
    await story.change({ type: "keyspace-create", spec: { name: "q", shards: 2 } });
    await story.moments(2);
    await story.change({ type: "keyspace-drop", name: "p" });
  });
  expect(contentOf(replayed)).toEqual(contentOf(taken));
  expect(replayed.notes).toEqual([expect.stringContaining("p had been dropped")]);
  expect(story.follower.complete).toBe(story.follower.reached);
  await story.backup.withRepository(async (repository) => {
    const timeFor = async (name: string) => (await choosePoint(repository, [name], undefined)).time;
    expect(await timeFor("q")).toBe(story.follower.reached);
    const point = { manifest: story.backup.manifest, time: await timeFor("p") };
    const last = await withPoint(repository, point, story.endpoints.supervision, async (_, each) => each);
    expect(last.keyspaces.map(({ spec, keys }) => [spec.name, keys > 0])).toEqual(
      ["default", "p", "q"].map((name) => [name, true]),
    );
  });
});

test.each([
  [3, "goes back to the last moment of all"],
  [40, "takes the latest of each"],
])("a keyspace that is down for %i moments costs the others none, and a restore %s", async (count) => {
  const story = new Followed("raft", 1, 1);
  story.do("n1", "sadd p:set 0");
  const [replayed] = await story.through(async () => {
    story.leaderOf("p:set").crash();
    await story.moments(count);
  });
  const { reached, complete, trouble } = story.follower;
  expect([trouble, replayed.notes]).toEqual([
    expect.stringContaining("the changes of p are not kept"),
    [expect.stringContaining(`p is as of ${new Date(complete).toISOString()}`)],
  ]);
  const times = await story.backup.withRepository((repository) =>
    Promise.all(
      [["default"], ["p"], []].map(async (names) => (await choosePoint(repository, names, undefined)).time),
    ),
  );
  expect(times).toEqual([reached, complete, count === 3 ? complete : reached]);
  expect(reached - complete).toBeLessThan((count + 4) * 500 + 3000);
});

/** The merging replicas of n1 hear nothing from the others until the returned function is called. */
function cutOffFirst(story: Story, isHeard: boolean): () => void {
  const { onMessage } = MergingReplica.prototype;
  const first = story.host("n1").node!.inquiries.self;
  const spy = vi.spyOn(MergingReplica.prototype, "onMessage").mockImplementation(function (
    this: MergingReplica,
    from,
    bytes,
  ) {
    if ((isHeard || from !== first) && this["host"].self !== first) onMessage.call(this, from, bytes);
  });
  onTestFinished(() => spy.mockRestore());
  return () => spy.mockRestore();
}

test("a log of a replica that lacks some of the backup neither loses those keys nor keeps deleted ones", async () => {
  const story = new Followed("gossip");
  story.scope = ["p"];
  story.do("n2", "set p:deleted-early v");
  story.pass(2000);
  const reconnect = cutOffFirst(story, false);
  story.do("n1", "set p:own v");
  for (const write of ["del p:deleted-early", "set p:kept v", "set p:deleted-late v"]) story.do("n2", write);
  const catchUp = async (): Promise<void> => {
    await until(() => story.follower.trouble !== null);
    story.ask("n2", "del p:deleted-late");
    await sleep(500);
    reconnect();
  };
  await story.through(() => until(() => story.follower.trouble === null), catchUp);
  expect(await story.restoredOf("p:deleted-early", "p:kept", "p:deleted-late")).toEqual([
    "p:kept p:deleted-late",
    "p:kept",
  ]);
});

test("a log leaves a merging replica that goes on lagging for another, and has no stale moment", async () => {
  const story = new Followed("quorum");
  story.scope = ["p"];
  story.do("n2", "set p:deleted v");
  story.pass(2000);
  let deletedAt = 0;
  await story.through(async () => {
    const reconnect = cutOffFirst(story, true);
    await new Promise((done) =>
      story.host("n2").node!.execute(callIn(0, commandCall("del", "p:deleted")), {}, done),
    );
    deletedAt = story.follower.reached;
    await until(() => story.follower.trouble?.includes("lags behind") === true);
    await until(() => story.follower.trouble === null);
    reconnect();
  });
  expect(story.follower.complete).toBeGreaterThan(deletedAt);
  expect(await story.restoredOf("p:deleted")).toEqual(["p:deleted", ""]);
});

/** The keyspace goes on serving, and answers too late for moments until the returned function is called. */
function delayProbesOf(...names: string[]): (name: string) => void {
  const late = new Set(names);
  const { warmUp } = SourceReplicas.prototype;
  const spy = vi.spyOn(SourceReplicas.prototype, "warmUp").mockImplementation(async function (
    this: SourceReplicas,
    ...args
  ) {
    while (late.has(args[0].name)) await sleep(500);
    return warmUp.apply(this, args);
  });
  onTestFinished(() => spy.mockRestore());
  return (name) => void late.delete(name);
}

test.each(["q", "r"])("moments that lack %s tear none of its transactions, however long", async (late) => {
  const story = new Followed("raft");
  for (const name of ["q", "r"]) story.createKeyspace({ name, shards: 1 });
  const other = late === "q" ? "r" : "q";
  const [replayed] = await story.through(async () => {
    delayProbesOf(late);
    await story.createTogether("q:half", "r:half");
    await story.moments(18);
  });
  expect(replayed.keyspaces.slice(2).map(({ keys }) => keys)).toEqual([0, 0]);
  const { reached, complete } = story.follower;
  const asOf = `is as of ${new Date(complete).toISOString()}`;
  expect(replayed.notes.toSorted()).toEqual(
    [
      `${late} ${asOf}: its later changes are not kept`,
      `${other} ${asOf}: later moments lack ${late}, with which it may share transactions; ` +
        `--keyspace ${other} restores its later changes`,
    ].toSorted(),
  );
  await story.backup.withRepository(async (repository) => {
    const timesOf = async (names: string[]) => {
      const { manifest, time } = await choosePoint(repository, names, undefined);
      const kept = await (await repository.outlines(manifest)).at(time, (name) => names.includes(name));
      return names.map((name) => kept.get(name)!.time);
    };
    expect(await timesOf(["p", "q", "r"])).toEqual([reached, complete, complete]);
    expect(await timesOf(["p", other])).toEqual([reached, reached]);
  });
});

test("a transaction is not torn when the only replica that could report it restarts", async () => {
  const story = new Followed("raft");
  story.createKeyspace({ name: "q", shards: 1, replicas: 1 });
  story.do("n1", "set q:a 1");
  const host = story.leaderOf("q:a");
  await story.through(async () => {
    delayProbesOf("p");
    await story.moments(2);
    await story.createTogether("p:half", "q:half");
    await new Promise<void>((done) => host.stop(done));
    host.start();
    await story.moments(2);
    await until(() => !story.follower.trouble!.includes("of q"));
  });
  expect(await story.restoredOf("p:half", "q:half")).toEqual([""]);
});

test("keys that a new keyspace takes from default are in every moment before its copy is stored", async () => {
  const story = new Followed("raft");
  story.do("n1", "set q:a 1");
  await story.through(async () => {
    delayProbesOf("q");
    await story.change({ type: "keyspace-create", spec: { name: "q", shards: 1 } });
  });
  expect(await story.restoredOf("q:a")).toEqual(["q:a"]);
});

test("a new paxos keyspace that takes keys from default does not hold it back", async () => {
  const story = new Followed("raft");
  story.do("n1", "set q:a 1");
  const [replayed, taken] = await story.through(() =>
    story.change({ type: "keyspace-create", spec: { name: "q", replication: "paxos", shards: 1 } }),
  );
  expect(contentOf(replayed, "default")).toEqual(contentOf(taken, "default"));
});

test.each<[string, string[], AdminRequest | null]>([
  ["its decider is outside the backup", ["default", "p", "q"], null],
  ["its decider is dropped", [], { type: "keyspace-drop", name: "r" }],
  ["the other's shard is merged away", [], { type: "keyspace-alter", name: "q", limits: {}, shards: 1 }],
  ["the other migrates", [], { type: "migration-start", name: "q", to: { replication: "primary" } }],
])("a first transaction is not torn if a participant is missing, and %s", async (_, scope, change) => {
  const story = new Followed("raft");
  story.createKeyspace({ name: "q", shards: 2 });
  story.createKeyspace({ name: "r", shards: 1 });
  story.scope = scope;
  const node = story.host("n1").node!;
  const { group } = node.keyspaces().find(({ name }) => name === "q")!.shardList[1]!;
  const key = ["q:a", "q:b", "q:c", "q:d"].find((each) => node.groupOfKey(Buffer.from(each), 0) === group)!;
  await story.through(async () => {
    const resume = delayProbesOf("p", "q", "r");
    await story.moments(2);
    await story.createTogether("p:half", key, "r:half");
    if (change !== null) await story.alter(change);
    resume("q");
    await until(() => !story.follower.trouble!.includes("of q"));
  });
  expect(await story.restoredOf("p:half", key)).toEqual([""]);
});

test("a backup log continues through automatic splits", async () => {
  const story = new Followed("raft");
  story.createKeyspace({ name: "q", shards: "auto" });
  story.answers(Array.from({ length: 40 }, (_, i) => story.ask("n1", `hset q:${i} n ${i}`)));
  const [replayed, taken] = await story.through(async () => {
    for (const shards of [2, 4])
      await story.alter({ type: "keyspace-alter", name: "q", limits: {}, shards, splitFor: "size" });
  });
  expect([replayed.notes, contentOf(replayed)]).toEqual([[], contentOf(taken)]);
  expect(replayed.keyspaces[2]).toMatchObject({ keys: 40, spec: { shards: 4, autoSplit: true } });
});

test("a backup log resumes a keyspace when its only replica is back", async () => {
  const story = new Followed("raft", 1, 1);
  story.do("n1", "sadd p:set 0");
  const host = story.leaderOf("p:set");
  const [replayed, taken] = await story.through(async () => {
    host.crash();
    await story.moments(4);
    host.start();
    await until(() => story.follower.trouble === null);
  });
  expect([replayed.notes, contentOf(replayed)]).toEqual([[], contentOf(taken)]);
});

test("a lost keyspace copy is retaken, and restore points in between have the earlier state", async () => {
  const story = new Followed("raft");
  const spy = vi.spyOn(Backups.prototype, "copy").mockRejectedValue(new Interruption("lost"));
  onTestFinished(() => spy.mockRestore());
  const [replayed, taken] = await story.through(async () => {
    await story.alter({ type: "keyspace-alter", name: "p", limits: {}, shards: 2 });
    await story.moments(3);
    expect(story.follower.reached - story.follower.complete).toBeGreaterThan(1000);
    expect(story.follower.trouble).toBe("the changes of p are not kept: lost");
    spy.mockRestore();
  });
  expect([replayed.notes, contentOf(replayed)]).toEqual([[], contentOf(taken)]);
  const counts = (await story.backup.restoreAll()).map(({ keyspaces }) => keyspaces.get("p")!.keys.length);
  expect(counts).toEqual(counts.toSorted((a, b) => a - b));
  expect(await story.longestGap("p")).toBeGreaterThan(1500);
});

test("a keyspace copy starts even if its snapshot spans several restore points", async () => {
  const story = new Followed("raft");
  const { copy } = Cutter.prototype;
  const spy = vi.spyOn(Cutter.prototype, "copy").mockImplementation(async function (this: Cutter, ...args) {
    const at = await copy.apply(this, args);
    await sleep(1500);
    return at;
  });
  onTestFinished(() => spy.mockRestore());
  const [replayed, taken] = await story.through(async () => {
    await story.alter({ type: "keyspace-alter", name: "p", limits: {}, shards: 2 });
    await story.moments(8);
  });
  expect([replayed.notes, contentOf(replayed)]).toEqual([[], contentOf(taken)]);
});

test("one long write pause delays no restore point, and many take a tenth of the time", async () => {
  const story = new Followed("raft");
  const { changes } = Backups.prototype;
  let longPauses = 0;
  const spy = vi.spyOn(Backups.prototype, "changes").mockImplementation(async function (
    this: Backups,
    ...args
  ) {
    const step = await changes.apply(this, args);
    return longPauses-- > 0 ? { ...step, pauseMilliseconds: 400 } : step;
  });
  onTestFinished(() => spy.mockRestore());
  const took: number[] = [];
  await story.through(async () => {
    for (const count of [1, 4]) {
      const { reached } = story.follower;
      longPauses = count;
      await story.moments(count + 1);
      took.push(story.follower.reached - reached);
    }
  });
  expect(took[0]).toBeLessThan(1500);
  expect(took[1]).toBeGreaterThan(4 * 4000 - 5000);
});

test("lost outlines and copies are damage, and pruning removes them with their backup", async () => {
  const story = new Followed("raft");
  await story.through(() => story.alter({ type: "keyspace-alter", name: "p", limits: {}, shards: 2 }));
  const { manifest } = story.backup;
  const { supervision } = story.endpoints;
  await story.backup.withRepository(async (repository) => {
    const { storage } = repository;
    const files = async () => (await storage.entries("changes/", /./)).map(({ name }) => name).sort();
    const verify = () => repository.verifyChanges(manifest, supervision.signal);
    const restore = () =>
      withPoint(repository, { manifest, time: story.follower.reached }, supervision, verify);
    await repository.prune(1);
    await restore();
    const [copy, , outlines] = await files();
    await storage.remove(copy!);
    for (const use of [verify, restore]) await expect(use()).rejects.toThrow("is missing");
    await storage.write(outlines!, new Uint8Array(0));
    for (const use of [verify, restore]) await expect(use()).rejects.toThrow("outlines beside the log ends");
    await repository.commit({ ...manifest, id: `${manifest.id}b`, time: manifest.time + 1 });
    await repository.prune(1);
    expect(await files()).toEqual([]);
  });
});

const REPLACED = [{ keyspace: "p", prefix: "", replacedWith: 1 }];

test.each([
  ["is unfinished", true],
  ["has ended", false],
  ["has ended with a drop", false],
] as const)("a moment at which a restore %s is noted as half restored: %s", async (fate, isNoted) => {
  const story = new Followed("raft");
  const [replayed] = await story.through(async () => {
    await story.endpoints.restores.close(REPLACED);
    await story.moments(2);
    if (fate === "has ended") await story.endpoints.restores.open(REPLACED);
    if (fate === "has ended with a drop") await story.change({ type: "keyspace-drop", name: "p" });
  });
  expect(replayed.notes.filter((note) => note.includes("restored"))).toEqual(
    isNoted
      ? ["p was being restored, and may lack keys", "p had only a part of the keys that were being restored"]
      : [],
  );
});

test("a backup and a moment are noted as half restored if a whole restore passes while they are taken", async () => {
  const story = new Followed("raft");
  const { backups, restores } = story.endpoints;
  const spies = [vi.spyOn(Cutter.prototype, "ordered"), vi.spyOn(Cutter.prototype, "moment")] as const;
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  const restore = (): Promise<void> => restores.close(REPLACED).then(() => restores.open(REPLACED));
  await story.through(async () => {
    await story.follower.stop();
    spies[0].mockImplementationOnce(function (this: Cutter, ...args) {
      return restore().then(() => this.ordered(...args));
    });
    const { feed, cursor, notes } = await backups.cut({ keyspaces: [], attempt: 1, follow: true });
    expect(notes).toEqual(["p was being restored, and may lack keys"]);
    const whole = await backups.changes(feed!, cursor!);
    spies[1].mockImplementationOnce(function (this: Cutter, ...args) {
      return restore().then(() => this.moment(...args));
    });
    const half = await backups.changes(feed!, whole.cursor!);
    expect([cursor, whole.cursor, half.cursor].map((each) => each!.halfRestored)).toEqual([["p"], [], ["p"]]);
  });
});

test("a backup log has what the source replica of a gossip keyspace learns after a partition", async () => {
  const story = new Followed("gossip");
  const [replayed, taken] = await story.through(async () => {
    story.isolate(story.host("n3"));
    await story.moments(4);
    story.cluster.network.heal();
    await story.moments(20);
  });
  expect([replayed.notes, contentOf(replayed)]).toEqual([[], contentOf(taken)]);
});

test("a backup log goes on without the source replica of a gossip keyspace", async () => {
  const story = new Followed("gossip");
  const [replayed, taken] = await story.through(async () => {
    story.host("n1").crash();
    await story.moments(12);
  });
  expect([replayed.notes, contentOf(replayed)]).toEqual([[], contentOf(taken)]);
});

test("a backup log survives its source primary, and drops the write that failover rolls back", async () => {
  const story = new Followed("primary");
  story.do("n1", "sadd p:set 0");
  const primary = story.leaderOf("p:set");
  for (let i = 0; story.cluster.hosts[i] !== primary; i++) story.endpoints.supervision.onRetry("");
  const { group } = primary.node!.keyspaces().find(({ name }) => name === "p")!.shardList[0]!;
  const [replayed, taken] = await story.through(async () => {
    // Shortly before the next moment, the backups stop hearing their primary.
    await sleep(400);
    for (const { node } of story.cluster.hosts) {
      const { replicas } = node!.running!;
      const deliver = replicas.deliver.bind(replicas);
      replicas.deliver = (from, to, ...rest) => {
        if (to !== group || primary.node === null) deliver(from, to, ...rest);
      };
    }
    story.ask(primary.name, "set p:lost 1", { ack: "primary" });
    await story.moments(1);
    primary.crash();
    await story.moments(12);
  });
  expect([replayed.notes, contentOf(replayed)]).toEqual([[], contentOf(taken)]);
  const hasIt = (await story.backup.restoreAll()).map(({ keyspaces }) =>
    keyspaces.get("p")!.keys.some(([key]) => key === "p:lost"),
  );
  expect([hasIt.includes(true), hasIt.at(-1)]).toEqual([true, false]);
});

test("a cursor moves to a shard's new history only after its source node has", async () => {
  const story = new Followed("raft");
  const floors: number[] = [];
  await story.through(async () => {
    const { backups } = story.endpoints;
    const spec = { name: "q", replication: "primary", shards: 1 } as const;
    // A name that is used again gets a floor, as a failover does.
    await story.change({ type: "keyspace-create", spec });
    await story.change({ type: "keyspace-drop", name: "q" });
    await story.moments(2);
    await story.change({ type: "keyspace-create", spec });
    await story.moments(2);
    const { feed, cursor } = await backups.cut({ keyspaces: ["q"], attempt: 1, follow: true });
    for (const command of ["get q:a", "set q:a 1"]) {
      story.ask("n1", command);
      await story.moments(2);
      floors.push((await backups.changes(feed!, cursor!)).cursor!.followed[0]!.shards[0]!.floor);
    }
  });
  expect(floors.map(Math.sign)).toEqual([0, 1]);
});

test("a cluster shows the age and the lag of a backup that follows it", async () => {
  const story = new Followed("raft");
  const [replayed, taken] = await story.through(async () => {
    const { backups } = story.endpoints;
    const time = story.follower.reached;
    await backups.finished({
      keyspaces: [],
      time: time - 60_000,
      tested: true,
      follows: true,
      interval: 1000,
    });
    await story.moments(1);
    await backups.reached({ keyspaces: [], time });
  });
  expect(contentOf(replayed)).toEqual(contentOf(taken));
  const leads = story.statusOf("n3").backups?.map((each) => each.ageMilliseconds - each.lagMilliseconds!);
  expect(leads).toEqual([60_000]);
});
