/** Stories of whole nodes, in virtual time. */
import { describe, expect, test, vi } from "vitest";
import type { GroupId } from "../core/ids.ts";
import type { OrderedReplica } from "./replicas/log/ordered-replica.ts";
import { extent } from "../../test/extent.ts";
import { SYSTEM_GROUP } from "../core/ids.ts";
import type { SimulatedHost } from "../sim/simulated-host.ts";
import { plain, Story } from "../sim/stories.testkit.ts";
import { commandCall } from "../sim/operations/workload.ts";
import { ShardRecords } from "../io/storage/state/records.ts";

describe("founding and joining", () => {
  test("three empty nodes found a cluster together, whatever node answers", () => {
    const story = new Story();
    expect(story.do("n1", "set a 1")).toBe("OK");
    expect(story.do("n2", "get a")).toBe("1");
    expect(story.do("n3", "incr a")).toBe(2);
    const status = story.statusOf("n1");
    expect(status.nodes.map((node) => [node.id, node.name])).toEqual([
      [1, "n1"],
      [2, "n2"],
      [3, "n3"],
    ]);
    expect(status.keyspaces[0]).toMatchObject({ name: "default", shards: 8, replicas: 3 });
  });

  test("leaders are spread over the nodes, and go back after a failure", () => {
    const story = new Story();
    const leading = () =>
      story.cluster.hosts.map(
        (host) =>
          host.node?.status().replicas.filter((replica) => replica.role === "leader" && replica.group > 0)
            .length ?? 0,
      );
    const isEven = () => [...leading()].sort().join() === "2,3,3";
    story.until("an even spread", isEven);
    story.host("n1").crash();
    story.until("the others to lead", () => leading().reduce((a, b) => a + b, 0) === 8);
    expect(isEven()).toBe(false);
    story.host("n1").start();
    story.ready();
    story.until("an even spread again", isEven, 60_000);
  });

  test("a node alone founds nothing while others of its list cannot be asked, and says whom it waits for", () => {
    const story = new Story();
    const lonely = new Story({ nodes: 1 });
    expect(lonely.do("n1", "set a 1")).toBe("OK");
    story.host("n1").wipe();
    story.host("n2").crash();
    story.host("n3").crash();
    story.host("n1").start();
    story.pass(5000);
    const { ready, waiting } = story.statusOf("n1");
    expect(ready).toBe(false);
    expect(waiting?.reason).toContain("n2 (n2:7412), n3 (n3:7412)");
    expect(story.do("n1", "get a")).toMatch(/^CLUSTERDOWN .*waiting for/);
  });

  test("a founder that lost its directory joins under a new id instead of founding", () => {
    const story = new Story();
    story.do("n2", "set kept yes");
    story.host("n1").wipe();
    story.host("n1").start();
    story.ready();
    expect(story.statusOf("n1").id).toBe(4);
    story.until("all shards to be held by the new node", () =>
      story.statusOf("n1").replicas.every((replica) => replica.voters.includes(4 as never)),
    );
    // Until the joint configurations are left behind, the lost directory still counts.
    story.pass(3000);
    story.host("n2").crash();
    expect(story.do("n1", "get kept")).toBe("yes");
  });

  test("a sole founder that lost its directory rejoins the nodes that had joined it", () => {
    const story = new Story({ nodes: 1 });
    const { cluster } = story.statusOf("n1");
    story.cluster.addHost("n2").start();
    story.cluster.addHost("n3").start();
    story.ready();
    story.createKeyspace({ name: "kept", replicas: 3 });
    story.do("n2", "set kept:a 1");
    story.pass(3000);
    story.host("n1").wipe();
    story.host("n1").start();
    story.ready(60_000);
    expect(story.statusOf("n1").cluster).toBe(cluster);
    expect(story.do("n1", "get kept:a")).toBe("1");
  });

  test("lists that name the founders in different orders found one cluster", () => {
    const story = new Story({
      initialOrder: (host, names) => [host, ...names.filter((name) => name !== host)],
    });
    expect(story.do("n3", "set a 1")).toBe("OK");
    expect(story.do("n1", "get a")).toBe("1");
    const clusters = story.cluster.hosts.map((host) => host.node!.status().cluster);
    expect(new Set(clusters).size).toBe(1);
  });

  test("a joining node gets the whole catalog, and a removed node keeps no replicas", () => {
    const story = new Story();
    story.do("n1", "set a 1");
    story.cluster.addHost("n4").start();
    story.ready();
    expect(story.do("n4", "get a")).toBe("1");
    expect(story.admin("n4", { type: "node-remove", node: "n2" })).toMatchObject({ ok: true });
    story.until("n2 to be gone", () => story.statusOf("n1").nodes.every((node) => node.name !== "n2"));
    story.host("n2").crash();
    expect(story.do("n4", "get a")).toBe("1");
    expect(story.statusOf("n4").replicas.filter((replica) => replica.keyspace === "default")).toHaveLength(8);
  });
});

describe("nodes that are started at other addresses", () => {
  const move = (story: Story, ...names: string[]): void => {
    for (const name of names) story.host(name).crash();
    for (const name of names) story.host(name).move();
    for (const name of names) story.host(name).start();
  };
  const told = (story: Story, by: string) =>
    story.statusOf(by).nodes.map(({ name, peer, resp, http }) => [name, peer, resp, http]);

  test("one moved node is found by the others, which report its new addresses", () => {
    const story = new Story();
    story.do("n1", "set a 1");
    move(story, "n3");
    story.ready();
    expect(story.do("n3", "incr a")).toBe(2);
    for (const by of ["n1", "n2", "n3"]) {
      story.until(
        `${by} to tell where n3 is`,
        () => told(story, by)[2]!.join() === "n3,n3:7422,n3:7420,n3:7421",
      );
    }
  });

  test("all nodes can move at once, repeatedly, with keyspaces of every protocol", () => {
    const story = new Story();
    story.createKeyspace({ name: "likes", replication: "gossip" });
    story.createKeyspace({ name: "carts", replication: "quorum" });
    for (let round = 1; round <= extent({ gate: 2, soak: 4 }); round++) {
      move(story, "n1", "n2", "n3");
      story.ready();
      for (const key of ["a", "likes:a", "carts:a"])
        expect(story.do(`n${1 + (round % 3)}`, `incr ${key}`)).toBe(round);
      // A counter that merges is read elsewhere once it has got there.
      story.pass(5000);
    }
  });

  test("nodes that know only the node they joined find each other through it", () => {
    const story = new Story({ nodes: 1 });
    story.cluster.addHost("n2", ["n1"]).start();
    story.ready();
    story.cluster.addHost("n3", ["n1"]).start();
    story.ready();
    story.do("n2", "set a 1");
    move(story, "n1", "n2", "n3");
    story.ready();
    expect(story.do("n3", "get a")).toBe("1");
  });

  test.each(["n1", "n3"])(
    "given an empty directory on %s, then it joins the others instead of founding anew",
    (empty) => {
      const story = new Story();
      const { cluster } = story.statusOf("n2");
      story.do("n2", "set a 1");
      story.host(empty).wipe();
      move(story, "n1", "n2", "n3");
      story.ready();
      expect(story.do(empty, "get a")).toBe("1");
      expect(story.statusOf(empty)).toMatchObject({ cluster, id: 4 });
    },
  );
});

test("a keyspace with one replica is spread over a node that joined, while it is written to, and nothing is lost", () => {
  const story = new Story({ nodes: 1 });
  const alter = { type: "keyspace-alter", name: "default", limits: {}, replicas: 1 } as const;
  expect(story.admin("n1", alter)).toMatchObject({ ok: true });
  const keys = Array.from({ length: 40 }, (_, i) => `key-${i}`);
  for (const key of keys) story.do("n1", `set ${key} first`);
  story.cluster.addHost("n2").start();
  story.ready();
  const heldBy = (name: string) =>
    story.statusOf(name).replicas.filter((replica) => replica.keyspace === "default").length;
  expect(heldBy("n1")).toBeGreaterThan(4);
  for (const key of keys) expect(story.do("n1", `set ${key} second`)).toBe("OK");
  story.until("half of the shards to have moved", () => heldBy("n1") === 4 && heldBy("n2") === 4);
  for (const key of keys) expect(story.do("n2", `get ${key}`)).toBe("second");
});

describe("members under new ids", () => {
  test("a node that was down finds a system leader that has since rejoined under a new id", () => {
    const story = new Story({ nodes: 5 });
    story.host("n3").crash();
    story.host("n2").wipe();
    story.host("n2").start();
    story.ready();
    const hasNewId = () => story.host("n2").node?.status().id === 6;
    story.until("n2 to be node 6", hasNewId);
    story.until("n2 to lead the system group", () => {
      const { replicas } = story.statusOf("n2");
      const system = replicas.find(({ keyspace }) => keyspace === "(system)");
      if (system?.role === "leader") return true;
      story.admin("n1", { type: "transfer-leader", group: SYSTEM_GROUP, to: "n2" });
      return false;
    });
    // n3 knows of no node 6 and refuses its connections: it has to ask the others who there is.
    story.host("n3").start();
    story.ready();
    expect(story.do("n3", "set a 1")).toBe("OK");
  });
});

describe("a restart on the smaller side of a partition", () => {
  test("given a node that restarts alone, then it serves the merging keyspaces that it knows and nothing else, and all converge", () => {
    const story = new Story();
    const create = (name: string, replication: "gossip" | "raft") =>
      story.admin("n1", { type: "keyspace-create", spec: { name, replication, shards: 2 } });
    create("likes", "gossip");
    create("accounts", "raft");
    story.until("every node to hold them", () =>
      story.cluster.hosts.every((host) => host.node!.status().replicas.length === 13),
    );
    expect(story.do("n3", "incr likes:a")).toBe(1);
    story.pass(10_000);
    for (const host of story.cluster.hosts) host.crash("process");
    story.host("n3").start();
    story.pass(1000);
    expect(story.host("n3").node!.ready).toBe(false);

    expect(story.do("n3", "incr likes:a")).toBe(2);
    expect(story.do("n3", "get likes:a")).toBe("2");
    expect(story.do("n3", "get likes:nothing")).toBe(null);
    for (const ordered of ["set accounts:a 1", "get plain", "get unknown:a", "set other:a 1"])
      expect(story.do("n3", ordered)).toMatch(/^CLUSTERDOWN .*waiting for/);
    // It is not known yet whether all of these are in a keyspace that merges.
    expect(story.do("n3", "del likes:a plain")).toMatch(/^CLUSTERDOWN .*waiting for/);

    story.host("n1").start();
    story.host("n2").start();
    story.ready();
    story.until("the others to have it", () =>
      ["n1", "n2", "n3"].every((name) => story.do(name, "get likes:a") === "2"),
    );
    expect(story.do("n1", "incr likes:a")).toBe(3);
    expect(story.do("n3", "set accounts:a 1")).toBe("OK");
  });

  test("writes that an isolated node took for a dropped keyspace are discarded", () => {
    const story = new Story();
    story.createKeyspace({ name: "likes", replication: "gossip", shards: 1 });
    story.until("every node to hold it", () =>
      story.cluster.hosts.every((host) => host.node!.status().replicas.length === 10),
    );
    story.pass(10_000);
    story.host("n3").crash("process");
    story.admin("n1", { type: "keyspace-drop", name: "likes" });
    story.pass(1000);
    story.host("n1").crash("process");
    story.host("n2").crash("process");
    story.host("n3").start();
    story.pass(1000);
    expect(story.do("n3", "incr likes:a")).toBe(1);
    story.host("n1").start();
    story.host("n2").start();
    story.ready();
    story.until("its replica to be deleted", () => story.statusOf("n3").replicas.length === 9);
    expect(story.do("n3", "get likes:a")).toBe(null);
  });
});

describe("keyspaces", () => {
  test("a key belongs to the keyspace before its first colon, where there is one", () => {
    const story = new Story();
    story.do("n1", "set users:1 before");
    expect(story.admin("n2", { type: "keyspace-create", spec: { name: "users", shards: 2 } })).toMatchObject({
      ok: true,
    });
    story.until("every node to know it", () =>
      story.cluster.hosts.every((host) => host.node!.keyspaces().length === 2),
    );
    // Keys of that name were in `default`, and have moved to their own keyspace.
    expect(story.do("n3", "get users:1")).toBe("before");
    expect(story.do("n3", "set users:1 after")).toBe("OK");
    expect(story.do("n1", "get users:1")).toBe("after");
  });

  test("a node that missed a keyspace's creation does not route its keys to default", () => {
    const answers = new Set<unknown>();
    for (let seed = 1; seed <= 5; seed++) {
      const story = new Story({ seed, defaultShards: 1, network: { delayMin: 1, delayMax: 40 } });
      story.host("n2").crash();
      // Had it led the system group, another node does by then.
      story.pass(1000);
      const made = story.admin("n1", { type: "keyspace-create", spec: { name: "b", shards: 1 } });
      expect(made).toMatchObject({ ok: true });
      const isKnown = () =>
        story
          .host("n1")
          .node!.keyspaces()
          .some(({ name }) => name === "b");
      story.until("the keyspace", isKnown);
      expect(story.do("n1", "set b:k 1")).toBe("OK");
      story.host("n2").start();
      for (let passed = 0; passed < 1000; passed += 5) {
        story.host("n2").node?.execute(commandCall("get", "b:k"), {}, (reply) => answers.add(plain(reply)));
        story.pass(5);
      }
    }
    expect([...answers].filter((answer) => !String(answer).startsWith("CLUSTERDOWN"))).toEqual(["1"]);
  });

  test("a dropped keyspace is gone with its data, and one of the same name starts empty", () => {
    const story = new Story();
    const create = () => story.admin("n1", { type: "keyspace-create", spec: { name: "k", shards: 2 } });
    create();
    story.do("n1", "set k:1 x");
    expect(story.admin("n2", { type: "keyspace-drop", name: "k" })).toMatchObject({ ok: true });
    story.until("its replicas to be deleted", () =>
      story.cluster.hosts.every((host) => host.node!.status().replicas.length === 9),
    );
    create();
    story.until("every node to know it", () =>
      story.cluster.hosts.every((host) => host.node!.keyspaces().length === 2),
    );
    expect(story.do("n3", "get k:1")).toBe(null);
    for (const host of story.cluster.hosts) host.crash();
    for (const host of story.cluster.hosts) host.start();
    story.ready();
    expect(story.do("n3", "get k:1")).toBe(null);
  });

  test("values and keys over the keyspace's limits are refused, and nothing changes", () => {
    const story = new Story();
    const limits = { maxKeyBytes: 16, maxValueBytes: 10 };
    story.createKeyspace({ name: "small", shards: 1, limits });
    expect(story.do("n1", "set small:1 12345678901")).toMatch(/^ERR A value has 11 bytes; 'small' allows 10/);
    expect(story.do("n1", "set small:12345678901 1")).toMatch(/^ERR A key has 17 bytes; 'small' allows 16/);
    story.do("n1", "set small:1 1234567890");
    expect(story.do("n1", "append small:1 x")).toMatch(/string exceeds maximum allowed size/);
    expect(story.do("n1", "get small:1")).toBe("1234567890");
  });

  test("multi-shard commands are merged if not atomic, and run as a transaction if atomic", () => {
    const story = new Story();
    for (let i = 0; i < 12; i++) story.do("n1", `set k${i} ${i}`);
    expect(story.do("n2", "mget k0 k1 nothing k11")).toEqual(["0", "1", null, "11"]);
    expect(story.do("n3", "exists k0 k1 k2 nothing k3")).toBe(4);
    expect(story.do("n1", "del k0 k1 k2 k3 k4 k5")).toBe(6);
    expect(story.do("n1", "mset k0 a k1 b k2 c")).toBe("OK");
    expect(story.do("n1", "get k0")).toBe("a");
    expect(story.do("n1", "mset {t}a 1 {t}b 2")).toBe("OK");
  });
});

describe("expiry", () => {
  test("a key expires by the order of the log, on its own, and is really freed", () => {
    const story = new Story();
    story.do("n1", "set gone x px 500");
    story.do("n1", "sadd members a b c");
    story.do("n1", "pexpire members 500");
    expect(story.do("n2", "get gone")).toBe("x");
    story.pass(600);
    expect(story.do("n3", "get gone")).toBe(null);
    expect(story.do("n3", "scard members")).toBe(0);
    const group = story.host("n1").node!.groupOfKey(new TextEncoder().encode("gone"), 0)!;
    expect(group).toBeGreaterThan(0);
  });

  test("no read shows a key from its end on, however slow the disks are, and a free lock is taken at once", () => {
    const story = new Story({ disk: { syncLatency: { min: 150, max: 200 } } });
    const names = ["n1", "n2", "n3"];
    story.do("n1", "set lock me px 400");
    const set = story.cluster.scheduler.now();
    story.until("the end", () => story.cluster.scheduler.now() >= set + 401);
    const looks = ["get lock", "exists lock", "pttl lock", "type lock", "mget lock", ".version lock"];
    const asked = names.flatMap((name) => looks.map((look) => story.ask(name, look)));
    const taken = story.ask("n2", "set lock you nx");
    story.answers([...asked, taken]);
    expect(taken.answer).toBe("OK");
    const seen = names.map((_, i) => asked.slice(i * looks.length, (i + 1) * looks.length - 1));
    for (const answers of seen)
      expect([
        [null, 0, -2, "none", [null]],
        ["you", 1, -1, "string", ["you"]],
      ]).toContainEqual(answers.map(({ answer }) => answer));
  });

  test("a key that was seen to be gone stays gone, also under a leader whose clock is behind", () => {
    const story = new Story({ node: { maxClockSkew: Infinity } });
    story.do("n1", "set gone x px 500");
    const former = story.leaderOf("gone");
    const others = story.othersThan(former);
    for (const { clock } of others) clock!.jumpWall(-60_000);
    story.pass(500);
    expect(story.do(former.name, "get gone")).toBe(null);
    former.crash();
    for (const { name } of others) expect(story.do(name, "get gone")).toBe(null);
    expect(story.do(others[0]!.name, "get gone", { consistency: "sequential" })).toBe(null);
  });

  test("an isolated replica still shows an expired key to a sequential read", () => {
    const story = new Story();
    story.do("n1", "set gone x px 500");
    const other = story.cluster.hosts.find((host) => host !== story.leaderOf("gone"))!;
    story.pass(100);
    story.isolate(other);
    story.pass(1000);
    expect(story.do(other.name, "get gone", { consistency: "sequential", timeout: 2000 })).toBe("x");
  });

  test("an expiry that came due while everything was down is done after the restart", () => {
    const story = new Story();
    story.do("n1", "set gone x px 3000");
    for (const host of story.cluster.hosts) host.crash();
    story.pass(10_000);
    for (const host of story.cluster.hosts) host.start();
    story.ready();
    story.pass(500);
    expect(story.do("n2", "get gone")).toBe(null);
  });
});

describe("limits and failures", () => {
  test("a collection of many megabytes is read, united and copied as a whole", () => {
    const story = new Story({ defaultShards: 1, nodes: 1 });
    const member = (i: number): string => String(i).padStart(1_000_000, "x");
    for (let i = 0; i < 10; i++) story.do("n1", `sadd s ${member(i)}`);
    expect((story.do("n1", "smembers s") as { readonly members: readonly unknown[] }).members).toHaveLength(
      10,
    );
    expect(story.do("n1", "sunionstore t s")).toBe(10);
    story.do("n1", "copy s c");
    expect(story.do("n1", `sismember c ${member(9)}`)).toBe(1);
  });

  test("many reads of a large collection at once are all answered, and writes come in between", () => {
    const story = new Story({ defaultShards: 1 });
    const members = Array.from({ length: 3000 }, (_, i) => `m${i}`);
    story.do("n1", `sadd s ${members.join(" ")}`);
    const leader = story.leaderOf("s").name;
    const reads = Array.from({ length: 12 }, () => story.ask(leader, "smembers s"));
    const given = story.ask(leader, "smembers s", { timeout: 0.01 });
    const missing = story.ask(leader, "smembers none");
    const written = story.ask(leader, "sadd s more");
    story.answers([...reads, given, missing, written]);
    const sizes = reads.map(
      ({ answer }) => (answer as { readonly members: readonly unknown[] }).members.length,
    );
    expect(sizes.filter((size) => size !== 3000 && size !== 3001)).toEqual([]);
    expect(written.answer).toBe(1);
  });

  test("reads of large collections in many shards load few at a time, and every shard gets its turn", () => {
    const story = new Story({ nodes: 1, defaultShards: 8 });
    // Smaller sets stay in memory after the first read.
    const members = Array.from({ length: 1001 }, (_, i) => `m${i}`).join(" ");
    const sets = Array.from({ length: 32 }, (_, i) => `s${i}`);
    for (const set of sets) story.do("n1", `sadd ${set} ${members}`);
    const loads: number[] = [];
    const { load } = ShardRecords.prototype;
    const spy = vi.spyOn(ShardRecords.prototype, "load").mockImplementation(function (
      this: ShardRecords,
      ...request
    ) {
      load.apply(this, request);
      loads.push(this.loadsAtNode);
    });
    const reads = sets.flatMap((set) => [
      story.ask("n1", `smembers ${set}`),
      story.ask("n1", `smembers ${set}`),
    ]);
    story.answers(reads);
    spy.mockRestore();
    expect(loads.length).toBeGreaterThanOrEqual(reads.length);
    // Four, and one for each other shard.
    expect(Math.max(...loads)).toBeLessThanOrEqual(4 + 7);
    for (const { answer } of reads) expect(answer).toMatchObject({ members: { length: 1001 } });
  });

  test("requests over the in-flight limit get a definite error, and the rest succeed", () => {
    const story = new Story({ limits: { maxInFlight: 10 } });
    const asked = Array.from({ length: 15 }, (_, i) => story.ask("n1", `set k${i} v`));
    const refused = asked.filter((request) => String(request.answer).startsWith("OVERLOADED"));
    expect(refused).toHaveLength(5);
    expect(refused[0]!.answer).toMatch(/It was not done/);
    story.answers(asked);
    expect(asked.filter((request) => request.answer === "OK")).toHaveLength(10);
  });

  test("without a majority a write is refused once its time is up, and says whether it may have been done", () => {
    const story = new Story();
    const leader = story.leaderOf("a");
    for (const host of story.cluster.hosts) if (host !== leader) host.crash();
    const write = story.do(leader.name, "set a 1");
    expect(write).toMatch(/^TIMEOUT .*It may have been done/);
    story.pass(5000);
    expect(story.do(leader.name, "set a 2")).toMatch(/^CLUSTERDOWN .*It was not done/);
    expect(story.do(leader.name, "get a")).toMatch(/^CLUSTERDOWN/);
  });

  test("given a leader whose disk is full, then it refuses writes until another leads, and takes part again with space", () => {
    const story = new Story();
    const leader = story.leaderOf("fill");
    leader.disk.setCapacity(leader.disk.used());
    const big = "x".repeat(20_000);
    const isFull = () => leader.node!.status().storage.problem === "the disk is full";
    for (let i = 0; !isFull(); i++) {
      story.ask(leader.name, `set fill ${big}${i}`);
      story.pass(20);
    }
    expect(story.do(leader.name, "set fill refused")).toMatch(/^DISKFULL .*It was not done/);
    story.until("another leader", () => ![leader, undefined].includes(story.findLeader("fill")));
    expect(story.do(leader.name, "set fill accepted")).toBe("OK");
    expect(story.leaderOf("fill")).not.toBe(leader);
    leader.disk.setCapacity(Number.POSITIVE_INFINITY);
    story.until("the disk to be healthy", () => leader.node!.status().storage.healthy);
    story.pass(1000);
    expect(story.do(leader.name, "get fill", { consistency: "stale" })).toBe("accepted");
    expect(story.do(leader.name, "get fill")).toBe("accepted");
  });

  test("given a node whose disk fails a sync, then its replicas stop and say so, and the others serve", () => {
    const story = new Story();
    story.do("n1", "set before 1");
    story.host("n1").disk.failNextSync();
    const answers = Array.from({ length: 10 }, (_, i) => story.ask("n2", `set k${i} v`));
    story.until("the failure to show", () => story.statusOf("n1").storage.healthy === false);
    story.answers(answers);
    const failed = story.statusOf("n1");
    expect(failed.storage.problem).toMatch(/sync/);
    expect(failed.replicas.every((replica) => replica.role === "failed")).toBe(true);
    story.pass(3000);
    for (let i = 0; i < 10; i++) expect(story.do("n2", `set k${i} again`)).toBe("OK");
    // The failed node is still a way to the others.
    expect(story.do("n1", "get before")).toBe("1");
  });

  test("given a follower that catches up for a long time, then its leader answers the reads that it is asked", () => {
    const story = new Story({
      limits: { compactAtBytes: 2000, compactForcedAtBytes: 6000, snapshotChunkBytes: 100 },
    });
    const lagging = story.cluster.hosts.find((host) => host !== story.leaderOf("{a}"))!;
    const leader = story.leaderOf("{a}");
    lagging.crash();
    for (let i = 0; i < 60; i++) story.do(leader.name, `set {a}${i} ${"x".repeat(500)}`);
    story.pass(5000);
    // A piece of the snapshot takes 60 ms from now on, and it has hundreds.
    story.cluster.network.setFaults({ ...story.cluster.network.faults, delayMin: 30, delayMax: 30 });
    lagging.start();
    story.ready();
    const lag = () =>
      lagging.node!.status().replicas.find(({ group }) => group === groupOf(lagging, "{a}"))!.appliedIndex;
    const before = lag();
    expect(String(story.do(lagging.name, "get {a}59"))).toHaveLength(500);
    expect(lag()).toBe(before);
    story.until("the follower to catch up", () => lag() > before + 50, 120_000);
    expect(String(story.do(lagging.name, "get {a}59"))).toHaveLength(500);
  });

  test("given a reader that has seen a write, then a replica that lags behind does not show it an older state", () => {
    const story = new Story();
    const leader = story.leaderOf("a").name;
    const follower = story.cluster.hosts.find(({ name }) => name !== leader)!.name;
    story.do(leader, "set a old");
    story.pass(1000);
    // From the leader's commit on, a follower needs 50 ms to hear of it.
    story.cluster.network.setFaults({ ...story.cluster.network.faults, delayMin: 50, delayMax: 50 });
    const written = story.ask(leader, "set a new");
    story.until("the write", () => written.done);
    expect(written.index).toBeGreaterThan(0);
    expect(story.do(follower, "get a", { consistency: "sequential" })).toBe("old");
    const own = story.ask(follower, "get a", { consistency: "sequential", atLeast: written.index! });
    story.until("the read", () => own.done);
    expect(own.answer).toBe("new");
    expect(own.index).toBeGreaterThanOrEqual(written.index!);
  });

  test("no node routes the keys of a new keyspace to the default keyspace", () => {
    const story = new Story();
    // Followers hear of a commit with the next heartbeat, and here later than that.
    story.cluster.network.setFaults({ ...story.cluster.network.faults, delayMin: 100, delayMax: 100 });
    story.createKeyspace({ name: "users", shards: 2 });
    const names = story.cluster.hosts.map((host) =>
      host.node!.keyspaceOfKey(new TextEncoder().encode("users:1"), 0),
    );
    expect(names).toEqual(["users", "users", "users"]);
    expect(story.admin("n2", { type: "keyspace-drop", name: "users" }).ok).toBe(true);
    const after = story.cluster.hosts.map((host) =>
      host.node!.keyspaceOfKey(new TextEncoder().encode("users:1"), 0),
    );
    expect(after).toEqual(["default", "default", "default"]);
  });

  test("a replica contacts its leader for a read only when the staleness bound is exceeded", () => {
    const story = new Story();
    const leader = story.leaderOf("a").name;
    const follower = story.cluster.hosts.find(({ name }) => name !== leader)!.name;
    story.do(leader, "set a old");
    story.pass(1000);
    story.cluster.network.setFaults({ ...story.cluster.network.faults, delayMin: 50, delayMax: 50 });
    story.do(leader, "set a new");
    const stale = (maxStaleness: number) => ({ consistency: "stale", maxStaleness, timeout: 1500 }) as const;
    expect(story.do(follower, "get a", { consistency: "stale" })).toBe("old");
    expect(story.do(follower, "get a", stale(200))).toBe("new");

    // Alone, it can still vouch for what it has just heard, and for nothing later.
    story.isolate(story.host(follower));
    story.do(leader, "set a newer");
    expect(story.do(follower, "get a", stale(1000))).toBe("new");
    story.pass(1000);
    expect(story.do(follower, "get a", stale(500))).toMatch(/NOLEADER|TIMEOUT|leader|deadline/i);
  });

  test("a new leader sends no snapshot to a replica that lacks only the last write", () => {
    const story = new Story({ limits: { compactAtBytes: 8000 } });
    const leader = story.leaderOf("{a}");
    const [lagging, next] = story.othersThan(leader) as [SimulatedHost, SimulatedHost];
    const log = () => (next.node!.running!.replicas.get(groupOf(next, "{a}")) as OrderedReplica).machine;
    const write = (value: string) => story.do(leader.name, `set {a} ${value.repeat(500)}`);
    while (log().logBytes < 7500) write("x");
    story.pass(100);
    lagging.crash("process");
    write("y");
    const start = log().logStart;
    story.until("a compaction", () => log().logStart > start);
    leader.crash();
    lagging.start();
    story.pass(10_000);
    expect(story.do(lagging.name, "getrange {a} 0 0")).toBe("y");
    expect(next.node!.metrics().counters["snapshot_bytes_total"]).toBe(0);
  });

  test("a replica that restarts late with a whole log needs no snapshot, though the others have compacted", () => {
    const story = new Story({ limits: { compactAtBytes: 8000 } });
    const leader = story.leaderOf("{a}");
    const late = story.othersThan(leader)[0]!;
    const others = story.othersThan(late);
    const write = (): void => {
      for (let i = 0; i < 20; i++) story.do(leader.name, `set {a} ${"x".repeat(500)}`);
    };
    write();
    story.pass(5000);
    late.store.setFull(true);
    write();
    story.pass(50);
    late.crash("process");
    late.store.setFull(false);
    story.pass(5000);
    for (const host of others) host.crash("process");
    for (const host of others) host.start();
    story.pass(5000);
    late.start();
    story.pass(5000);
    expect(others.map(({ node }) => node!.metrics().counters["snapshot_bytes_total"])).toEqual([0, 0]);
  });

  test("a group deleted before a restart does not keep the log from being truncated", () => {
    const limits = { compactAtBytes: 2000, compactForcedAtBytes: 6000, logRetainBytes: 128 * 1024 };
    const story = new Story({ limits });
    const host = story.host("n1");
    story.createKeyspace({ name: "brief", replication: "raft", shards: 2 });
    const held = () => host.node!.status().replicas.filter(({ keyspace }) => keyspace === "brief").length;
    story.until("the keyspace", () => held() === 2);
    story.admin("n1", { type: "keyspace-drop", name: "brief" });
    story.until("the keyspace to be gone", () => held() === 0);
    story.pass(100);
    host.crash("process");
    host.start();
    story.ready();
    for (let i = 0; i < 1000; i++) {
      story.do("n1", `set k${i % 7} ${"x".repeat(1000)}`);
      story.pass(20);
    }
    expect(host.node!.metrics().gauges["log_bytes"]).toBeLessThan(3 * limits.logRetainBytes);
  });
});

test("one seed replays one history", () => {
  const run = () => {
    const story = new Story({ seed: 77 });
    for (let i = 0; i < 20; i++) story.do(`n${(i % 3) + 1}`, `incr counter${i % 4}`);
    return story.cluster.scheduler.hash;
  };
  expect(run()).toBe(run());
});

function groupOf(host: SimulatedHost, key: string): GroupId {
  return host.node!.groupOfKey(new TextEncoder().encode(key), 0)!;
}
