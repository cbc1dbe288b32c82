import { describe, expect, test, vi } from "vitest";
import { FakeCluster, passing } from "./cluster.testkit.ts";
import { type ClientOptions, type Keyspaces, openClient } from "./connect.ts";
import { counter, map, register, set } from "./keyspaces/declare.ts";
import { list } from "./lists/declare.ts";

const open = <const K extends Keyspaces>(cluster: FakeCluster, options: ClientOptions<K>) =>
  passing(cluster, cluster.open(options));

const refused = (code: string, ...words: readonly string[]) =>
  expect.objectContaining({
    code,
    definite: true,
    message: expect.stringMatching(new RegExp(words.join(".*"), "s")),
  });

describe("opening", () => {
  test("gives a handle for each keyspace, and closes", async () => {
    const cluster = new FakeCluster(1, { accounts: 2, hits: 4 });
    const db = await open(cluster, {
      keyspaces: { accounts: register<{ balance: number }>(), hits: counter() },
    });
    await passing(cluster, db.accounts.set("alice", { balance: 10 }));
    expect(await passing(cluster, db.accounts.get("alice"))).toEqual({ balance: 10 });
    expect(await passing(cluster, db.hits.increment("home"))).toBe(1);
    expect(cluster.value("accounts", "accounts:alice")).toBe('{"balance":10}');
    db.close();
    expect(db.status()).toMatchObject({ calls: 0, alarms: 0 });
    await expect(db.hits.get("home")).rejects.toMatchObject({ code: "aborted" });
    expect(cluster.scheduler.pending).toBe(0);
  });

  test.each([undefined, 11])("refuses a cluster of version %s, and creates nothing", async (version) => {
    const cluster = new FakeCluster(1, {});
    cluster.clusterVersion = version;
    await expect(open(cluster, { keyspaces: { hits: counter() }, ensure: true })).rejects.toEqual(
      refused("upgrade-pending", "Upgrade all nodes to Kvorum 1.3.0 or later"),
    );
    expect(cluster.topology().keyspaces.map(({ name }) => name)).not.toContain("hits");
  });

  test("waits for a cluster that is about to finish its upgrade", async () => {
    const cluster = new FakeCluster(1, { hits: 1 });
    cluster.clusterVersion = 11;
    cluster.scheduler.after(1500, () => (cluster.clusterVersion = 12));
    const db = await open(cluster, { keyspaces: { hits: counter() } });
    expect(await passing(cluster, db.hits.increment("home"))).toBe(1);
  });

  test("names all keyspaces that are missing, in one definite error", async () => {
    const cluster = new FakeCluster(1, { hits: 1 });
    const keyspaces = { accounts: register(), hits: counter(), tags: set<string>() };
    await expect(open(cluster, { keyspaces })).rejects.toEqual(
      refused("unknown-keyspace", "accounts", "tags"),
    );
    expect(cluster.scheduler.pending).toBe(0);
  });

  test("ensure creates what is missing, as declared, and waits until it is served", async () => {
    const cluster = new FakeCluster(1, { hits: 1 });
    const limits = { maxValueBytes: 5_000 };
    const db = await open(cluster, {
      keyspaces: { accounts: register<number>({ shards: 5, replicas: 2, limits }), hits: counter() },
      ensure: true,
    });
    const made = cluster.topology().keyspaces.find(({ name }) => name === "accounts");
    expect(made).toMatchObject({ shards: 5, replicas: 2, limits });
    await passing(cluster, db.accounts.set("a", 1));
  });

  test("two clients that ensure the same keyspace at once both open", async () => {
    const cluster = new FakeCluster(1, {});
    const options = { keyspaces: { hits: counter({ shards: 3 }) }, ensure: true };
    const both = [1, 2].map(() => cluster.open(options));
    await passing(cluster, Promise.all(both));
    expect(cluster.topology().keyspaces).toHaveLength(1);
  });

  test("a keyspace that the cluster refuses to create gives a definite error", async () => {
    const cluster = new FakeCluster(1, {});
    const keyspaces = { hits: counter({ replicas: 9 }) };
    await expect(open(cluster, { keyspaces, ensure: true })).rejects.toEqual(
      refused("contradiction", "hits", "9 replicas"),
    );
  });

  test("a keyspace that differs from its declaration is refused, listing each difference", async () => {
    const cluster = new FakeCluster(1, { hits: 4, tags: 1 });
    const wrong = {
      hits: counter({ replication: "chain" }),
      tags: map<string>({ placement: "ring" }),
    };
    await expect(open(cluster, { keyspaces: wrong, ensure: true })).rejects.toEqual(
      refused(
        "contradiction",
        "hits has replication raft, declared is chain",
        "tags has placement spread, declared is ring",
      ),
    );
    await open(cluster, { keyspaces: { hits: counter({ shards: 4, replication: "raft" }), tags: map() } });
  });

  test("a program starts although its keyspace has other limits than it declares", async () => {
    const limits = { maxKeyBytes: 9, maxValueBytes: 7, maxBytes: 1e6, eviction: "allkeys-lru" } as const;
    const opening = open(new FakeCluster(1, { hits: 1 }), { keyspaces: { hits: counter({ limits }) } });
    await expect(opening).resolves.toHaveProperty("hits");
  });

  test("replicas, shards and regions apply at creation, and operators may change them later", async () => {
    const cluster = new FakeCluster(1, { hits: 4 });
    const create = vi.spyOn(cluster, "createKeyspace");
    const wanted = {
      replicas: 2,
      shards: 3,
      survives: "zone",
      leaderRegion: "eu",
      regions: ["eu", "us"],
      readReplicas: { us: 1 },
    } as const;
    await open(cluster, { keyspaces: { hits: counter(wanted), likes: counter(wanted) }, ensure: true });
    expect(create.mock.calls).toEqual([[{ name: "likes", ...wanted }]]);
    expect(cluster.topology().keyspaces[0]).toMatchObject({ name: "hits", replicas: 3, shards: 4 });
  });

  test("the options of gossip are asked for at creation, and not compared afterwards", async () => {
    const cluster = new FakeCluster(1, {});
    const create = vi.spyOn(cluster, "createKeyspace");
    for (const mode of ["pull", "both"] as const) {
      const likes = counter({ replication: "gossip", gossip: { mode, k: 4 } });
      await open(cluster, { keyspaces: { likes }, ensure: true });
    }
    expect(create.mock.calls).toEqual([
      [{ name: "likes", replication: "gossip", gossip: { mode: "pull", k: 4 } }],
    ]);
  });

  test("takes declarations that a program has copied, or written itself", async () => {
    const cluster = new FakeCluster(1, {});
    const { values } = register<number>();
    const lines = list<number>();
    const db = await open(cluster, {
      ensure: true,
      keyspaces: {
        hits: { kind: "counter", options: {} },
        exact: { ...counter(), bigint: true },
        ages: { kind: "map", options: { shards: 1 }, values },
        tags: { ...set<string>(), values },
        lines: { kind: "opened", options: lines.options, open: lines.open },
      },
    });
    expect(await passing(cluster, db.hits.increment("a"))).toBe(1);
    expect(await passing(cluster, db.exact.increment("a"))).toBe(1n);
    expect(await passing(cluster, db.ages.set("a", "ann", 7))).toBe(true);
    expect(await passing(cluster, db.tags.add("a", 7))).toBe(true);
    expect(await passing(cluster, db.lines.push("a", 7))).toBe(1);
  });

  test("fails as unreachable within the timeout when there is no cluster", async () => {
    const cluster = new FakeCluster(1);
    const silent = { ...cluster.connect(), listen: () => undefined, refresh: () => undefined };
    const opening = openClient(silent, cluster.runtime, { keyspaces: {}, openTimeout: 700 });
    await expect(passing(cluster, opening)).rejects.toEqual(refused("unreachable"));
    expect(cluster.scheduler.now()).toBeCloseTo(700, 0);
  });

  test("a keyspace cannot have the name of a method", async () => {
    const cluster = new FakeCluster(1, { close: 1 });
    // @ts-expect-error close is a method of every database
    await expect(open(cluster, { keyspaces: { close: counter() } })).rejects.toEqual(
      refused("bad-request", "close"),
    );
    // @ts-expect-error so is status
    await expect(open(cluster, { keyspaces: { status: counter() } })).rejects.toEqual(
      refused("bad-request", "status"),
    );
  });
});
