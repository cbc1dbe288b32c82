/** What a keyspace in etcd can do, it does as a Raft keyspace does; the rest it refuses. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { map, queue, register, set } from "../../../src/entries/client.ts";
import { within } from "../../../src/server/etcd/messages.ts";
import { lacks } from "../../requirements.ts";
import { type EtcdMember, Scene, type Site, take } from "./etcd.testkit.ts";

const scene = new Scene();
let etcd: EtcdMember;
let sites: Record<"raft" | "etcd", readonly [Site, Site]>;

beforeAll(async () => {
  if (lacks("etcd")) return;
  // etcd gives up on a request after two election timeouts and 5 s, which a busy machine must not reach.
  [etcd] = await scene.etcd(1, ["--election-timeout=10000"]);
  const raft = await scene.site({}, "raft");
  const open = () => scene.site({ endpoints: [etcd.url] });
  sites = { raft: [raft, raft], etcd: [await open(), await open()] };
});

afterAll(() => scene.end());

const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i);

describe.skipIf(lacks("etcd")).each(["raft", "etcd"] as const)("%s", (replication) => {
  test("registers have versions that grow, also after a deletion", async () => {
    const [{ db: a }, { db: b }] = sites[replication];
    expect([await a.flags.add("mode", "blue"), await b.flags.add("mode", "red")]).toEqual([true, false]);
    const { version } = (await b.flags.getEntry("mode"))!;
    const swap = await a.flags.compareAndSet("mode", version, "green");
    const second = (await b.flags.getEntry("mode"))!;
    expect(swap).toEqual({ swapped: true, version: second.version });
    expect(await b.flags.compareAndSet("mode", version, "red")).toEqual({ swapped: false });
    expect(await b.flags.compareAndDelete("mode", second.version)).toBe(true);
    await a.flags.set("mode", "green");
    expect((await b.flags.getEntry("mode"))!.version).toBeGreaterThan(second.version);
  });

  test("concurrent updates each apply once, keep the expiry, and can delete", async () => {
    const flags = (i: number) => sites[replication][i % 2]!.db.flags;
    await flags(0).update("updated", () => "", { expiresIn: 600_000 });
    await Promise.all(numbers(6).map((i) => flags(i).update("updated", (text) => `${text}x`)));
    expect(await flags(1).get("updated")).toBe("xxxxxx");
    expect(await flags(1).expiresIn("updated")).toBeGreaterThan(0);
    await flags(1).update("updated", () => undefined);
    expect(await flags(0).exists("updated")).toBe(false);
  });

  test("concurrent increments each count once", async () => {
    const counts = await Promise.all(
      numbers(400).map((i) => sites[replication][i % 2]!.db.ids.increment("n")),
    );
    expect(counts.sort((a, b) => a - b)).toEqual(numbers(400).map((i) => i + 1));
  });

  test("an idempotency key deduplicates across nodes", async () => {
    const [{ db: a }, { db: b }] = sites[replication];
    const once = { idempotencyKey: "order/1" };
    expect([await a.ids.increment("i", 5, once), await b.ids.increment("i", 5, once)]).toEqual([5, 5]);
    await expect(b.ids.increment("i", 6, once)).rejects.toMatchObject({ code: "idempotency-mismatch" });
  });

  test("a lock goes to the next in line, and fences its former holder", async () => {
    const [{ db: a }, { db: b }] = sites[replication];
    const first = await a.locks.acquire("job");
    expect(await b.locks.tryAcquire("job")).toBeNull();
    expect(await sites[replication][0].redis.memory("USAGE", "locks:job")).toBeGreaterThan(0);
    const waiting = b.locks.acquire("job");
    await expect.poll(async () => (await a.locks.inspect("job")).waiting).toBe(1);
    await a.flags.set("fenced", "first", { fence: first });
    await first.release();
    const second = await waiting;
    expect(second.token).toBeGreaterThan(first.token);
    const fence = { key: first.key, token: first.token };
    await expect(a.flags.set("fenced", "late", { fence })).rejects.toMatchObject({ code: "fenced" });
    expect(await b.flags.get("fenced")).toBe("first");
    await second.release();
  });

  test("an abandoned lock ends with its lease", async () => {
    const [a, b] = sites[replication];
    const token = (await a.redis.call("lock.acquire", "locks:left", "ada", 100)) as number;
    expect(await b.redis.call("lock.acquire", "locks:left", "bob", 600_000, "block", 0)).toBeGreaterThan(
      token,
    );
  });

  test("a transaction spans keyspaces", async () => {
    const add = ({ db }: Site) =>
      db.transaction(async (tx) => {
        tx.flags.set("log", `${(await tx.flags.get("log")) ?? ""}x`);
        tx.ids.increment("log");
      });
    await Promise.all(sites[replication].map(add));
    const [{ db }] = sites[replication];
    expect([await db.flags.get("log"), await db.ids.get("log")]).toEqual(["xx", 2]);
  });

  test("a watch tells every change, and resumes at another node", async () => {
    const [{ db: a }, { db: b }] = sites[replication];
    const watch = a.flags.watch({ prefix: "w" });
    await watch.started();
    await Promise.all([
      b.flags.set("w", "1"),
      b.flags.set("other", ""),
      b.flags.set("w", "2"),
      b.flags.delete("w"),
    ]);
    await b.flags.set("w", "3", { expiresIn: 50 });
    expect(await take(watch, 1)).toEqual([{ kind: "set", key: "w", value: "1" }]);
    expect(await take(b.flags.watch({ prefix: "w", from: watch.revision! }), 4)).toEqual([
      { kind: "set", key: "w", value: "2" },
      { kind: "delete", key: "w" },
      { kind: "set", key: "w", value: "3" },
      { kind: "expire", key: "w" },
    ]);
  });

  test("keys are listed by prefix, with their values", async () => {
    const [{ db: a }, { db: b }] = sites[replication];
    const entries = numbers(300).map((i) => [`list/é${i}`, String(i)] as const);
    await Promise.all(entries.map(([key, value]) => a.flags.set(key, value)));
    expect(new Map(await take(b.flags.entries({ prefix: "list/" })))).toEqual(new Map(entries));
  });

  test("a Redis client pipelines, and compares and sets with WATCH", async () => {
    const [{ redis }, { db }] = sites[replication];
    const replies = await redis.pipeline().set("flags:r", "a").append("flags:r", "b").get("flags:r").exec();
    expect(replies!.map(([, reply]) => reply)).toEqual(["OK", 2, "ab"]);
    await redis.watch("flags:r");
    await db.flags.set("r", "theirs");
    expect(await redis.multi().set("flags:r", "mine").exec()).toBeNull();
    await redis.rename("flags:r", "flags:s");
    expect(await redis.mget("flags:r", "flags:s")).toEqual([null, '"theirs"']);
  });

  test("WATCH of an absent key notices that it was created and removed again", async () => {
    const [{ redis }, site] = sites[replication];
    const other = site.redis.duplicate();
    onTestFinished(() => other.disconnect());
    const commitsAfter = async (change: () => Promise<unknown>): Promise<boolean> => {
      await redis.watch("flags:absent");
      await change();
      return (await redis.multi().set("flags:result", "1").exec()) !== null;
    };
    const create = () => other.set("flags:absent", "1");
    expect([
      await commitsAfter(() => create().then(() => other.del("flags:absent"))),
      await commitsAfter(() => other.multi().set("flags:absent", "1").del("flags:absent").exec()),
      await commitsAfter(() => create().then(() => other.flushall())),
      await commitsAfter(() => other.set("flags:unrelated", "1")),
      await commitsAfter(() => other.flushall()),
    ]).toEqual([false, false, false, true, true]);
  });

  test("HTTP compares and sets with entity tags", async () => {
    const [a, b] = sites[replication];
    const put = ({ http }: Site, headers: Record<string, string>): Promise<Response> =>
      fetch(`${http}/v1/keyspaces/flags/keys/h`, { method: "PUT", body: "v", headers });
    const match = { "if-match": (await put(a, { "if-none-match": "*" })).headers.get("etag")! };
    expect([(await put(b, match)).status, (await put(a, match)).status]).toEqual([204, 412]);
  });

  test("FLUSHALL leaves no key", async () => {
    const [a, b] = sites[replication];
    await a.redis.set("flags:f", "");
    await a.redis.flushall();
    expect([await b.redis.dbsize(), await b.redis.keys("*")]).toEqual([0, []]);
  });
});

describe.skipIf(lacks("etcd"))("specific to etcd", () => {
  test("unsupported operations do not compile, and are refused with the reason", async () => {
    const [{ db, redis }] = sites.etcd;
    // @ts-expect-error There are no collections.
    set<string>({ replication: "etcd" });
    // @ts-expect-error Likewise.
    map<string>({ replication: "etcd" });
    // @ts-expect-error Likewise.
    queue<string>({ replication: "etcd" });
    // @ts-expect-error etcd replicates by itself.
    register<string>({ replication: "etcd", replicas: 3 });
    await expect(redis.hset("flags:h", "f", "v")).rejects.toThrow(/HSET .* only strings, counters and locks/);
    await expect(redis.eval("return 1", 1, "flags:w")).rejects.toThrow(/no scripts/);
    const mixed = db.transaction((tx) => void [tx.ids.increment("a"), tx.local.set("b", "")]);
    await expect(mixed).rejects.toThrow(/both in etcd and outside/);
  });

  test("requests at its limits succeed, and larger ones are refused", async () => {
    const [{ redis }] = sites.etcd;
    const keys = numbers(33).map((i) => `flags:m${i}`);
    await Promise.all(keys.map((key) => redis.set(key, "", "EX", 3600)));
    await expect(redis.del(keys)).rejects.toThrow(/at most 32 keys/);
    expect(await redis.del(keys.slice(1))).toBe(32);
    const largest = "x".repeat(1024 * 1024);
    const both = ["flags:a", "flags:b"];
    await expect(redis.set("flags:a", `${largest}x`)).rejects.toThrow(/1048576/);
    await expect(redis.mset(both.flatMap((key) => [key, largest]))).rejects.toThrow(
      /limit of etcd.*not done/,
    );
    await Promise.all(both.map((key) => redis.set(key, largest)));
    // Two small requests whose rows do not fit into one write.
    expect(await Promise.all(both.map((key) => redis.expire(key, 3600)))).toEqual([1, 1]);
  });

  test("a value written by another program fails only its own key", async () => {
    const [{ redis }] = sites.etcd;
    await etcd.call("kv/put", { key: btoa("/kvorum/ids/keys/foreign"), value: btoa("7") });
    const replies = await redis.pipeline().incr("ids:foreign").incr("ids:own").exec();
    expect(replies!.map(([error, reply]) => error?.message ?? reply)).toEqual([
      expect.stringMatching(/another program/),
      1,
    ]);
  });

  test("after a compaction a watch goes on if it has missed nothing, and fails otherwise", async () => {
    const open = () => scene.site({ endpoints: [etcd.url], prefix: "/compacted/" });
    const { db } = await open();
    const watch = db.flags.watch();
    const early = await watch.started();
    await db.flags.set("a", "1");
    await take(watch, 1);
    await db.ids.increment("elsewhere");
    await etcd.call("kv/compaction", { revision: await etcd.revision() });
    const { flags } = (await open()).db;
    await expect(take(flags.watch({ from: early }), 1)).rejects.toMatchObject({ code: "compacted" });
    const resumed = flags.watch({ from: watch.revision! });
    await resumed.started();
    await db.flags.set("a", "2");
    expect(await take(resumed, 1)).toEqual([{ kind: "set", key: "a", value: "2" }]);
    // Its position is compacted and it has missed a change, but that came after the compaction.
    const late = (await open()).db.flags.watch({ from: watch.revision! });
    expect(await take(late, 1)).toEqual([{ kind: "set", key: "a", value: "2" }]);
  });

  test("the command line creates, explains and drops, and the data stays", async () => {
    const [{ redis, http }] = sites.etcd;
    const kvorum = async (line: string, url = http): Promise<string> => {
      const { run, out, err } = fakeProcess();
      await run(...line.split(" "), "--url", url);
      return out() + err();
    };
    const create = "keyspace create config --replication etcd";
    expect(await kvorum(create, sites.raft[0].http)).toMatch(/knows no etcd/);
    expect(await kvorum(`${create} --shards 2`)).toMatch(/cannot be chosen with etcd/);
    expect(await kvorum(`${create} --max-value-bytes 2MiB`)).toMatch(/at most 1 MiB/);
    expect(await kvorum(create)).toMatch(/config: stored in etcd/);
    expect(await kvorum("explain config")).toMatch(/etcd has committed/);
    expect(await kvorum("verify config")).toMatch(/no replicas to compare/);
    await redis.set("config:kept", "yes");
    await redis.set("config:brief", "", "PX", 1);
    const count = async (folder: string) =>
      (await etcd.call("kv/range", within(`/kvorum/config/${folder}/`))).count;
    await expect.poll(async () => [await count("keys"), await count("due")]).toEqual(["1", undefined]);
    expect(await kvorum("keyspace drop config --yes")).toMatch(/with its data in etcd/);
    expect(await redis.get("config:kept")).toBeNull();
    await kvorum(create);
    expect(await redis.get("config:kept")).toBeNull();
  });
});
