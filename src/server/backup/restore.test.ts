/** Restores into a simulated cluster that is in use. */
import { describe, expect, test, vi } from "vitest";
import { passing } from "../../client/cluster.testkit.ts";
import { directories } from "../../entries/client.ts";
import { openHandovers } from "../../node/catalog/handovers.ts";
import { element, Harm, header } from "../../node/cluster/repair/harm.testkit.ts";
import { diagnose } from "../../node/report/diagnosis.ts";
import { healthReports } from "../../sim/oracle/service.ts";
import { plain } from "../../sim/stories.testkit.ts";
import { commandCall } from "../../sim/operations/workload.ts";
import { Backups } from "./cluster/backups.ts";
import { Holder } from "./cluster/holder.ts";
import { RUN_TOKEN } from "../../node/catalog/restoring.ts";
import { Restores } from "./cluster/restores.ts";
import { Interruption } from "./errors.ts";
import { CLOSED, Scene } from "./restore.testkit.ts";

describe("a restore that is killed", () => {
  test.each(["raft", "quorum", "paxos"] as const)(
    "leaves a %s keyspace closed until it is repeated",
    async (replication) => {
      // The backup of a merging shard would poll other nodes in real time.
      const story = new Scene(replication === "quorum" ? 1 : 3);
      const { name } = story.cluster.hosts.at(-1)!;
      story.createKeyspace({ name: "p", shards: 1, replication });
      story.do("n1", "set p:k saved");
      await story.backUp("p");
      story.drop();
      for (const moment of ["create", "keys"] as const) {
        await expect(story.restore({}, moment)).rejects.toThrow("killed");
        for (const text of ["get p:k", "set p:k early"]) expect(story.do(name, text)).toMatch(CLOSED);
        expect(story.do(name, "set other v")).toBe("OK");
      }
      expect(diagnose(healthReports(story.cluster)[0]!.view).problems).toContainEqual(
        expect.objectContaining({ code: "restoring" }),
      );
      await story.restore({ merges: true });
      expect(story.do(name, "get p:k")).toBe("saved");
    },
  );

  test("warns of objects that were already there only if they came before its first attempt", async () => {
    const story = new Scene();
    story.createKeyspace({ name: "p", shards: 1 });
    story.do("n1", "hset p:served/{ada} o v");
    await story.backUp("p");
    const continued = async (merges: boolean, again: { merges?: boolean; command?: string }) => {
      await expect(story.restore({ merges }, "open")).rejects.toThrow("killed");
      return story.restore(again);
    };
    const keyspaces = [{ kept: 1 }];
    expect(await continued(true, { merges: true })).toMatchObject({
      keyspaces,
      notes: [expect.stringContaining("p has objects, and 1 key of it was already there")],
    });
    for (const again of [{}, { merges: true, command: "with --merge and --at" }]) {
      story.drop();
      expect(await continued(false, again)).toMatchObject({ keyspaces, notes: [] });
    }
  });

  test("closes only the objects of a keyspace in use unless asked for all, and a drop opens them", async () => {
    const story = new Scene();
    story.createKeyspace({ name: "p", shards: 1 });
    story.do("n1", "set p:k v");
    await story.backUp("p");
    await expect(story.restore({ merges: true }, "keys")).rejects.toThrow("killed");
    expect(story.do("n1", "get p:k")).toBe("v");
    expect(story.do("n1", "exists p:replicated/{lamp}/log")).toMatch(CLOSED);
    await expect(story.restore({ merges: true, closesAll: true }, "keys")).rejects.toThrow("killed");
    await expect(story.restore({ merges: true }, "keys")).rejects.toThrow("killed");
    expect(story.do("n1", "get p:k")).toMatch(CLOSED);
    story.drop();
    expect(story.do("n1", "exists p:replicated/{lamp}/log")).toBe(0);
  });
});

test("a single object is closed alone while it is restored, and its alarm is armed", async () => {
  const story = new Scene();
  const prefix = "p:served/{ada}";
  story.createKeyspace({ name: "p", shards: 2 });
  story.do("n1", `hset ${prefix} m {"alarm":{"at":1234,"id":"a1"}}`);
  await story.backUp("p");
  story.do("n1", `del ${prefix}`);
  await expect(story.restore({ prefix }, "keys")).rejects.toThrow("killed");
  expect(story.do("n1", `hset ${prefix} o early`)).toMatch(CLOSED);
  expect(story.do("n1", `eval return(1) 1 ${prefix}`)).toMatch(CLOSED);
  expect(story.do("n1", `mget other ${prefix}`)).toMatch(CLOSED);
  expect(story.do("n1", "hset p:served/{bob} o v")).toBe(1);
  await story.restore({ prefix });
  expect(story.do("n1", "zrangebyscore p:alarms 1234 1234")).toEqual(["a1:ada"]);
});

test("keys of default are restored into the keyspace that owns their prefix, or not at all", async () => {
  const story = new Scene();
  story.do("n1", "mset p:k saved k saved");
  await story.backUp("default");
  story.do("n1", "del p:k k");
  story.createKeyspace({ name: "p", shards: 1, replication: "gossip" });
  await expect(story.restore({})).rejects.toThrow("cannot hold");
  story.drop();
  story.createKeyspace({ name: "p", shards: 2 });
  expect(await story.restore({})).toMatchObject({ notes: [] });
  expect(story.do("n1", "mget p:k k")).toEqual(["saved", "saved"]);
});

describe("while default is restored", () => {
  async function emptied(nodes = 1): Promise<Scene> {
    const story = new Scene(nodes);
    story.do("n1", "mset p:k saved k saved");
    await story.backUp("default");
    story.do("n1", "del p:k k");
    return story;
  }

  test.each([false, true])("no keyspace is created (merging: %s)", async (merges) => {
    const story = await emptied();
    if (merges) story.do("n1", "set other v");
    await expect(story.restore({ merges }, "keys")).rejects.toThrow("killed");
    const spec = { name: "p", shards: 1 };
    expect(story.admin("n1", { type: "keyspace-create", spec })).toMatchObject({ code: "contended" });
    await story.restore({ merges });
    story.createKeyspace(spec);
    expect(story.do("n1", "get p:k")).toBe("saved");
  });

  test("a keyspace created just before default was closed gets its keys", async () => {
    const story = await emptied();
    await story.restore({ afterCheck: () => story.createKeyspace({ name: "p", shards: 1 }) });
    expect(story.do("n1", "get p:k")).toBe("saved");
  });

  test("counts and lists are refused, and watches wait for the end", async () => {
    const story = await emptied();
    const node = story.host("n1").node!;
    const { group } = node.shards()[0]!;
    await expect(story.restore({}, "keys")).rejects.toThrow("killed");
    const listener = { onStart: vi.fn(), onEvents: vi.fn(), onEnd: vi.fn() };
    node.watch(group, {}, listener);
    await expect(story.restore({}, "open")).rejects.toThrow("killed");
    const replies: unknown[] = [];
    for (const call of [commandCall(".dbsize"), commandCall(".ledgers", "", "10")])
      node.executeOn(group, call, {}, (reply) => replies.push(plain(reply)));
    story.pass(4000);
    expect(listener.onEvents).not.toHaveBeenCalled();
    expect(replies).toEqual([expect.stringMatching(CLOSED), expect.stringMatching(CLOSED)]);
    await story.restore({ merges: true });
    story.pass(100);
    expect(listener.onEvents.mock.calls[0]![0]).toMatchObject([{ changes: [{}, {}] }]);
  });

  test("a replica that was cut off serves none of its keys, though its catalog lags", async () => {
    const story = await emptied(3);
    const away = story.host("n3");
    story.isolate(away);
    away.isCatalogLagging = true;
    story.pass(8000);
    await expect(story.restore({}, "open")).rejects.toThrow("killed");
    story.cluster.network.heal();
    story.pass(4000);
    expect(story.do("n3", "get k", { consistency: "stale" })).toMatch(CLOSED);
    await passing(
      story.cluster,
      new Restores(story.host("n1").node!).open([{ keyspace: "default", prefix: "" }]),
    );
    expect(story.do("n3", "get k", { consistency: "stale" })).toBe("saved");
  });
});

describe("versions stay above those of a restore", () => {
  const expectAboveFloor = (story: Scene): void => {
    story.do("n1", "set p:k new");
    expect(story.do("n1", ".version p:k")).toBeGreaterThan(1e10);
  };

  test.each(["raft", "paxos"] as const)(
    "when its %s keyspace is saved and dropped at once",
    async (replication) => {
      const story = new Scene();
      story.createKeyspace({ name: "p", shards: 1, replication });
      story.do("n1", "set p:k saved");
      await story.backUp("p");
      story.drop();
      await story.restore({});
      expectAboveFloor(story);
      expect((await story.backUp("p")).keyspaces[0]!.commandNumber).toBeGreaterThanOrEqual(1e10);
      story.drop();
      expectAboveFloor(story);
    },
  );

  test("in a keyspace that takes its prefix from the restored default", async () => {
    const story = new Scene();
    await story.backUp("default");
    await story.restore({});
    story.createKeyspace({ name: "p", shards: 1 });
    expectAboveFloor(story);
  });
});

test("a server serves the keys of a lost lease again once a restore brings the lease back", async () => {
  const story = new Scene();
  story.createKeyspace({ name: "p", shards: 1 });
  const { db, process } = await passing(
    story.cluster,
    story.open<Record<never, never>>({ keyspaces: {}, directories }),
  );
  const serving = await passing(
    story.cluster,
    db.directory("p:rooms").serve({ url: "a", ttl: 60_000 }, { error() {} }),
  );
  const tokenAfterRenewal = (): Promise<number> =>
    passing(
      story.cluster,
      story.sleep(22_000).then(() => serving.handle("k", ({ token }) => token)),
    );
  await tokenAfterRenewal();
  let token = await tokenAfterRenewal();
  await story.backUp("p");
  for (const restores of [false, true]) {
    process.pause();
    story.drop();
    if (restores) await story.restore({});
    else story.createKeyspace({ name: "p", shards: 1 });
    process.resume();
    const earlier = token;
    token = await tokenAfterRenewal();
    expect(token).toBeGreaterThan(earlier);
  }
});

test("a node whose disk hangs does not hold a restore up", async () => {
  const story = new Scene(3);
  story.do("n1", "set k saved");
  await story.backUp("default");
  story.host("n3").disk.setDelay(Infinity);
  story.do("n1", "del k", { timeout: 10_000 });
  story.pass(5000);
  await expect(story.restore({}, "keys")).rejects.toThrow("killed");
  expect(story.do("n3", "set k early")).toMatch(/^CONTENDED/);
  await story.restore({});
  expect(story.do("n3", "get k")).toBe("saved");
});

test("a nearly full cache whose keys have one tag is restored whole, and not under a lower limit", async () => {
  const story = new Scene();
  const create = (maxBytes: number): unknown =>
    story.createKeyspace({ name: "p", shards: 4, limits: { maxBytes, eviction: "allkeys-lru" } });
  const keys = Array.from({ length: 90 }, (_, at) => `p:{a}${at}`);
  create(100_000);
  story.answers(keys.map((key) => story.ask("n1", `set ${key} ${"v".repeat(1000)}`)));
  await story.backUp("p");
  story.drop();
  create(50_000);
  await expect(story.restore({})).rejects.toThrow(/size limit .* nothing was restored/);
  story.drop();
  await story.restore({});
  story.pass(3000);
  expect(story.do("n1", `exists ${keys.join(" ")}`)).toBe(90);
});

test("creating a keyspace while default is being resharded fails with an error that is retried", async () => {
  const story = new Scene();
  const { spec } = (await story.backUp("default")).keyspaces[0]!;
  expect(story.admin("n1", { type: "keyspace-alter", name: "default", limits: {}, shards: 4 }).ok).toBe(true);
  const created = new Restores(story.host("n1").node!).create({ ...spec, name: "p" });
  await expect(passing(story.cluster, created)).rejects.toThrow(Interruption);
});

describe("a restore that replaces", () => {
  const replaces = true;
  const onShard = (story: Scene, ...words: [string, ...string[]]): Promise<unknown> => {
    const node = story.host("n1").node!;
    const { group } = node.shards().find(({ keyspace }) => keyspace === "p")!;
    return passing(
      story.cluster,
      new Promise((done) => node.backup!.ask(group, commandCall(...words), (reply) => done(plain(reply)))),
    );
  };

  /** Takes the backup from one node, since that of a merging shard would poll others in real time. */
  async function changed(
    replication: "raft" | "chain" | "gossip" | "quorum" | "paxos",
    shards = 2,
  ): Promise<Scene> {
    const [source, story] = [new Scene(), new Scene(3)];
    for (const each of [source, story]) {
      each.createKeyspace({ name: "p", shards, replication });
      for (const text of ["set p:k saved", "set p:gone saved", "incrby p:n 5"]) each.do("n1", text);
    }
    await story.backUp("p", source);
    story.pass(1000);
    for (const text of ["del p:gone", "set other v", "incrby p:n 2", "set p:k later", "set p:new later"])
      story.do("n3", text);
    return story;
  }

  function expectSaved(story: Scene): void {
    for (const node of ["n3", "n2", "n1"])
      expect(["p:k", "p:gone", "p:n", "p:new", "other"].map((key) => story.do(node, `get ${key}`))).toEqual([
        "saved",
        "saved",
        "5",
        null,
        "v",
      ]);
  }

  test.each(["raft", "chain", "gossip", "quorum", "paxos"] as const)(
    "keeps a %s keyspace closed after each kill, and ends with the keys of the backup",
    async (replication) => {
      const story = await changed(replication);
      for (const moment of ["clear", "keys", "open"] as const) {
        await expect(story.restore({ replaces }, moment)).rejects.toThrow("killed");
        expect(story.do("n3", "get p:k")).toMatch(CLOSED);
      }
      await story.restore({ replaces });
      expectSaved(story);
    },
  );

  test("waits for all replicas of a merging keyspace, then removes keys that only one had", async () => {
    const story = await changed("gossip");
    story.isolate(story.host("n3"));
    expect(story.do("n3", `sadd p:apart ${Array.from({ length: 2100 }, (_, at) => at).join(" ")}`)).toBe(
      2100,
    );
    story.pass(3000);
    await expect(story.restore({ replaces })).rejects.toThrow("waits for n3");
    expect(story.do("n1", "exists p:k")).toBe(1);
    story.cluster.network.heal();
    await story.restore({ replaces });
    expectSaved(story);
    expect(story.do("n3", "exists p:apart")).toBe(0);
  });

  test("cannot be finished by a merging restore, or from a backup of half-replaced keys", async () => {
    const story = await changed("raft");
    await expect(story.restore({ replaces }, "clear")).rejects.toThrow("killed");
    await expect(story.restore({ merges: true })).rejects.toThrow("are being replaced");
    (await story.backUp("p")).time += 60_000;
    await expect(story.restore({ replaces })).rejects.toThrow("are being replaced");
  });

  test("finds all keys of a keyspace that was resharded", async () => {
    const story = await changed("raft");
    const keys = Array.from({ length: 20 }, (_, at) => `p:${at}`);
    expect(story.do("n1", `mset ${keys.join(" v ")} v`)).toBe("OK");
    expect(story.admin("n1", { type: "keyspace-alter", name: "p", limits: {}, shards: 3 }).ok).toBe(true);
    story.pass(5000);
    await story.restore({ replaces, match: "p:[1k]*" });
    expect(story.do("n1", `exists ${keys.join(" ")}`)).toBe(9);
    await story.restore({ replaces });
    expectSaved(story);
    expect(story.do("n1", `exists ${keys.join(" ")}`)).toBe(0);
  });

  test("is named with its pattern while it is unfinished", async () => {
    const story = await changed("raft", 1);
    await expect(story.restore({ replaces, match: "p:k*" }, "clear")).rejects.toThrow("killed");
    const { problems } = diagnose(healthReports(story.cluster)[0]!.view);
    expect(problems.find(({ code }) => code === "restoring")?.text).toContain(
      "Keys of p that match 'p:k*' are closed",
    );
  });

  test("ignores the delayed keys of a run that was taken over, or has ended", async () => {
    const story = await changed("raft", 1);
    const owner = (): string => story.host("n1").node!.backup!.catalog.restoring![0]!.owner!.id;
    const write = (run: string) => onShard(story, ".restore", "0", RUN_TOKEN + run);
    await expect(story.restore({ replaces }, "keys")).rejects.toThrow("killed");
    const first = owner();
    expect(await write(first)).toEqual([]);
    await expect(story.restore({ replaces }, "open")).rejects.toThrow("killed");
    const second = owner();
    expect([await write(first), await write(second)]).toEqual([
      expect.stringMatching("not closed for this"),
      [],
    ]);
    await story.restore({ replaces });
    expect(await write(second)).toMatch("not closed for this");
  });

  test("holds up a merge that is running, until its own keys are whole", async () => {
    const story = await changed("raft", 1);
    await expect(story.restore({ merges: true }, "keys")).rejects.toThrow("killed");
    const { id } = story.host("n1").node!.backup!.catalog.restoring![0]!.owner!;
    const write = (key: string) => onShard(story, ".restore", "0", RUN_TOKEN + id, key, "no piece");
    await expect(story.restore({ replaces, prefix: "p:k" }, "open")).rejects.toThrow("killed");
    expect(await write("p:k")).toMatch("not closed for this");
    expect(await write("p:gone")).not.toMatch("not closed for this");
    await story.restore({ replaces, prefix: "p:k" });
    expect(await write("p:k")).not.toMatch("not closed for this");
  });

  test("ignores a delayed removal command", async () => {
    const story = await changed("raft", 1);
    const remove = (version: number) => onShard(story, ".restore-clear", String(version), "p:k");
    await expect(story.restore({ replaces }, "clear")).rejects.toThrow("killed");
    expect(await remove(0)).toBe(0);
    await expect(story.restore({ replaces }, "open")).rejects.toThrow("killed");
    expect(await remove(1e15)).toMatch("not closed for a replacement");
    await story.restore({ replaces });
    expect(await remove(1e15)).toMatch("not closed for a replacement");
    expectSaved(story);
  });

  test("rolls a ledger back under a higher version, and leaves locks as they are", async () => {
    const story = new Scene();
    story.createKeyspace({ name: "p", shards: 1 });
    for (const text of ["ledger.append p:log a", "lock.acquire p:freed me 3600000"]) story.do("n1", text);
    const proof = story.do("n1", "ledger.prove p:log 0");
    await story.backUp("p");
    await onShard(story, ".restore", "50000000000", "token");
    for (const text of ["ledger.append p:log b", "del p:freed", "lock.acquire p:held me 3600000"])
      story.do("n1", text);
    expect(story.do("n1", "ledger.prove p:log 0")).not.toEqual(proof);
    const version = story.do("n1", ".version p:log") as number;
    await story.restore({ replaces });
    expect(story.do("n1", "ledger.prove p:log 0")).toEqual(proof);
    expect(story.do("n1", ".version p:log")).toBeGreaterThan(version);
    expect([story.do("n1", "exists p:freed"), story.do("n1", "exists p:held")]).toEqual([0, 1]);
  });

  test("removes nothing if the backup lacks the keys, or has one that is too long", async () => {
    const story = new Scene();
    story.createKeyspace({ name: "p", shards: 1 });
    story.do("n1", `set p:${"k".repeat(200)} v`);
    await story.backUp("p");
    story.drop();
    story.createKeyspace({ name: "p", shards: 1, limits: { maxKeyBytes: 100 } });
    story.do("n1", "set p:new v");
    await expect(story.restore({ replaces, prefix: "p:n" })).rejects.toThrow("none of these keys");
    await expect(story.restore({ replaces })).rejects.toThrow("allows 100");
    expect(story.do("n1", "get p:new")).toBe("v");
  });

  test("removes nothing if the disks take only deletions", async () => {
    const story = await changed("raft");
    for (const { disk } of story.cluster.hosts) disk.setCapacity(disk.used() + 1_000_000);
    story.pass(3000);
    await expect(story.restore({ replaces })).rejects.toThrow(/disk of n1 .* nothing was changed/);
    expect(story.do("n1", "get p:k")).toBe("later");
  });

  test("needs disk space for the selected keys at every replica, unless it has already begun", async () => {
    const story = new Scene(3);
    story.do("n1", `mset small saved large ${"v".repeat(400_000)}`);
    await story.backUp("default");
    story.do("n1", "mset small later large later");
    await story.leaveRoom(50_000);
    await expect(story.restore({ replaces })).rejects.toThrow("disk of n3");
    await story.restore({ replaces, prefix: "small" });
    expect(story.do("n1", "mget small large")).toEqual(["saved", "later"]);
    await story.leaveRoom(1_000_000);
    await expect(story.restore({ replaces }, "open")).rejects.toThrow("killed");
    await story.leaveRoom(700_000);
    await story.restore({ replaces });
    expect(story.do("n1", "strlen large")).toBe(400_000);
  });

  test("counts the space of a whole keyspace that it deletes", async () => {
    const story = new Scene(3);
    story.do("n1", `set large ${"v".repeat(400_000)}`);
    await story.backUp("default");
    story.do("n1", `set large ${"w".repeat(400_000)}`);
    await story.leaveRoom(300_000);
    await story.restore({ replaces });
    expect(story.do("n1", "getrange large 0 0")).toBe("v");
  });

  test("is refused without disk space like any restore, and a merge stops before the reserve", async () => {
    const story = new Scene(3);
    story.do("n1", `set large ${"v".repeat(400_000)}`);
    await story.backUp("default");
    story.do("n1", "del large");
    story.pass(4000);
    await story.leaveRoom(100_000);
    await expect(story.restore({})).rejects.toThrow(/disk of n3 .* nothing was changed/);
    story.do("n1", "set other 1");
    await story.leaveRoom(-1_000_000);
    await expect(story.restore({ merges: true })).rejects.toThrow("n3 has no room to spare");
    expect(story.do("n1", "exists large")).toBe(0);
  });

  test("interrupts a backup of a paxos keyspace, which is read key by key", async () => {
    const story = await changed("paxos", 1);
    const backups = new Backups(new Holder(story.host("n1").node!));
    const { id } = await passing(story.cluster, backups.cut({ keyspaces: ["p"], attempt: 1 }));
    await expect(story.restore({ replaces }, "keys")).rejects.toThrow("killed");
    await expect(passing(story.cluster, backups.chunk(id, 0, 0))).rejects.toThrow(
      "a restore or a deletion in p has begun",
    );
  });

  test("spares a keyspace that has left default, unless its prefix is named", async () => {
    const story = new Scene();
    story.do("n1", "mset p:k saved k saved");
    await story.backUp("default");
    story.createKeyspace({ name: "p", shards: 1 });
    story.do("n1", "mset p:k later k later");
    await story.restore({ replaces });
    expect(story.do("n1", "mget p:k k")).toEqual(["later", "saved"]);
    await story.restore({ replaces, prefix: "p:" });
    expect(story.do("n1", "get p:k")).toBe("saved");
  });

  test("removes what clients wrote to default after a drop", async () => {
    const story = await changed("raft");
    story.drop();
    expect(story.do("n1", "mset p:k stray p:new stray")).toBe("OK");
    const began = story.cluster.scheduler.now();
    await expect(story.restore({ replaces }, "clear")).rejects.toThrow("killed");
    // Backups wait for the take-over, which must end promptly although the keys are closed.
    story.pass(500);
    expect(story.cluster.scheduler.now() - began).toBeLessThan(5000);
    expect(openHandovers(story.host("n1").node!.backup!.catalog)).toEqual([]);
    await story.restore({ replaces });
    expectSaved(story);
  });
});

test("damaged collections come back as they were, and one without elements is left out", async () => {
  const source = new Harm(1);
  source.run("sadd u:surplus a b", "sadd u:deleted c", "set u:intact 1");
  source.remember();
  source.run("srem u:surplus a", "del u:deleted");
  source.revert("n1", element("a"), header("u:deleted"));
  const scene = new Scene();
  await scene.backUp("u", source);
  expect(JSON.stringify(await scene.restore({}))).toMatch(/u:deleted.. was left out/);
  expect(scene.do("n1", "exists u:intact u:deleted")).toBe(1);
  expect(scene.do("n1", "smembers u:surplus")).toMatch(/^DAMAGED/);
});

test("a rollback replaces keys that are closed as damaged, and a repair then opens them", async () => {
  const [harm, scene] = [new Harm(1), new Scene()];
  harm.run("sadd u:set a b", "set u:intact saved");
  await scene.backUp("u", harm);
  harm.remember();
  harm.run("srem u:set a", "set u:intact later");
  harm.revert("n1", element("a"));
  harm.verify();
  expect(JSON.stringify(await scene.restore({ replaces: true }, undefined, harm))).toContain(
    "stay closed as damaged",
  );
  expect(harm.do("n1", "get u:intact")).toBe("saved");
  harm.verify({});
  expect(harm.do("n1", "scard u:set")).toBe(2);
  harm.expectClean();
});
