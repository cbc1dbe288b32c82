import { expect, test } from "vitest";
import { extent } from "../../../../test/extent.ts";
import { soakTest } from "../../../../test/soak.testkit.ts";
import type { KeyspaceDeclaration } from "../../../api/keyspaces.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { Double } from "../../../core/reply.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { Shard } from "../../../data/data.testkit.ts";
import type { CandidatePage } from "../../../data/shard/eviction/candidates.ts";
import { Scheduler } from "../../../sim/scheduler.ts";
import { SimulatedClock } from "../../../sim/simulated-clock.ts";
import { type Asked, Story } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { block } from "../../requests/blocked-calls.testkit.ts";
import { Evictor } from "./evictor.ts";
import { Victims } from "./victims.ts";

const VALUE = "x".repeat(1000);
const LIMIT = 100_000;

function cache(spec: Partial<KeyspaceDeclaration>, peerVersion: number = PEER_VERSION): Story {
  const story = new Story({ defaultShards: 1, peerVersion });
  story.until("the upgrade", () => story.host("n1").node!.clusterVersion === peerVersion);
  story.createKeyspace({
    name: "c",
    shards: 1,
    limits: { maxBytes: LIMIT, eviction: "allkeys-lru" },
    ...spec,
  });
  story.pass(500);
  return story;
}

const sizes = (story: Story): number[] =>
  story.cluster.hosts.flatMap(({ node }) => node?.metrics().gauges["bounded_bytes"] ?? []);

const fill = (story: Story, host: string, from: number, length: number): Asked[] =>
  Array.from({ length }, (_, at) => story.ask(host, `set c:${from + at} ${VALUE}`));

test.each(["raft", "primary", "chain", "active"] as const)(
  "%s keeps the limit under a burst of writes",
  (replication) => {
    const story = cache({ replication });
    const asked = fill(story, "n2", 0, 500);
    let most = 0;
    for (let left = 5000; left > 0 && !asked.at(-1)!.done; left--) {
      story.pass(1);
      most = Math.max(most, ...sizes(story));
    }
    expect(new Set(story.answers(asked))).toEqual(new Set(["OK"]));
    // A front end of `active` may have its answers before its own state shows the writes.
    expect(most).toBeLessThan(LIMIT + (replication === "active" ? 2 : 1) * 17_000);
    // The burst may outrun the simulator's small log, and a follower then needs a snapshot of over 50 chunks.
    story.until("all replicas to be within the limit", () => sizes(story).every((size) => size <= LIMIT));
    story.pass(200);
    expect(sizes(story).filter((size) => size > 0.95 * LIMIT && size <= LIMIT)).toHaveLength(3);
    expect([story.do("n1", "exists c:0"), story.do("n1", "exists c:499")]).toEqual([0, 1]);
  },
);

test("keys that are read at a follower survive, also a failover, and the replicas stay equal", () => {
  const story = cache({});
  const leader = story.leaderOf("c:a");
  const [reader, writer] = story.othersThan(leader).map(({ name }) => name) as [string, string];
  story.do(writer, "sadd c:hot m");
  for (let round = 0; round < 12; round++) {
    const asked = fill(story, writer, round * 30, 30);
    if (round === 6) leader.crash();
    expect(new Set(story.answers(asked))).toEqual(new Set(["OK"]));
    expect(story.do(reader, "scard c:hot")).toBe(1);
    story.pass(200);
  }
  leader.start();
  story.ready();
  story.pass(1000);
  const [first, ...others] = sizes(story);
  expect([first! <= LIMIT, others]).toEqual([true, [first, first]]);
  const keys = Array.from({ length: 360 }, (_, at) => `c:${at}`).join(" ");
  const seen = story.cluster.hosts.map(({ name }) =>
    story.do(name, `mget ${keys}`, { consistency: "stale" }),
  );
  expect(seen).toEqual([seen[0], seen[0], seen[0]]);
});

test("a key that is read in a transaction over several shards counts as used", () => {
  const story = cache({});
  story.do("n1", "set c:hot 1");
  const calls = [commandCall("get", "c:hot"), commandCall("incr", "plain")];
  for (let round = 0; round < 6; round++) {
    story.answers(fill(story, "n1", round * 30, 30));
    story.host("n1").node!.transaction(calls, [], {}, () => undefined);
    story.pass(100);
  }
  expect(story.do("n1", "mget c:hot c:0 plain")).toEqual(["1", null, "6"]);
  expect(story.host("n1").node!.metrics().counters["keyspace_hits_total"]).toBeGreaterThanOrEqual(6);
});

test.each([
  ["rpush c:l x y", "blpop c:l 0", "lrange c:l 0 -1"],
  ["zadd c:l 1 x 2 y", "bzpopmin c:l 0", "zrange c:l 0 -1"],
])("after %s, a full keyspace takes back an element popped for a cancelled waiter", (push, pop, read) => {
  const story = cache({ limits: { maxBytes: 1000 } });
  const outcomes = new Set<string>();
  for (let delay = 0; delay < 16; delay++) {
    story.do("n1", "del c:l c:filler");
    const waiter = block(story, "n2", pop);
    story.ask("n1", push);
    story.ask("n1", `set c:filler ${VALUE}`);
    story.pass(delay);
    const leaves = waiter.answers.length === 0;
    if (leaves) waiter.cancel();
    story.pass(100);
    outcomes.add(`${leaves} ${String(story.do("n1", read))}`);
  }
  expect(outcomes).toEqual(new Set(["true x,y", "false y"]));
});

test("a shard that found only held keys evicts them later, also if it had room meanwhile", () => {
  const scheduler = new Scheduler();
  const shard = new Shard();
  const evictor = new Evictor(
    {
      clock: new SimulatedClock(scheduler),
      isLeader: () => true,
      wantedBound: () => null,
      propose: (call, done) => done(shard.write(call)[0]!),
      askShard: (_group, _call, _timeout, done) => done(null),
      ask: (call, done) => done(shard.read(call)),
    },
    () => shard.machine,
  );
  shard.run(".bound", 1, 500, "volatile-lru");
  shard.run("set", "volatile", 1, "ex", 100);
  // The verdict of a search during which a transaction held the key.
  shard.run(".evict-none", shard.machine.commandNumber);
  evictor.onLead();
  shard.run("set", "lasting", VALUE);
  evictor.advance();
  scheduler.run(10);
  expect(shard.run("exists", "volatile")).toBe(0);
});

test("a limit counts older data, follows resharding, and refuses across shards as a whole", () => {
  const story = cache({ limits: {} });
  story.answers(fill(story, "n1", 0, 80));
  const alter = (change: object): unknown =>
    story.admin("n1", { type: "keyspace-alter", name: "c", limits: {}, ...change }).ok;
  alter({ limits: { maxBytes: 2 * LIMIT, eviction: "allkeys-random" } });
  story.pass(200);
  const before = sizes(story);
  expect(before[0]).toBeGreaterThan(80_000);
  expect(alter({ shards: 3 })).toBe(true);
  story.until("the end of resharding", () =>
    story.statusOf("n1").keyspaces.every(({ resharding }) => !resharding),
  );
  story.pass(500);
  expect(sizes(story)).toEqual(before);
  expect(story.host("n1").node!.metrics().gauges["bounded_limit_bytes"]).toBeLessThan(2 * LIMIT + 4);
  alter({ limits: { maxBytes: 1000, eviction: "volatile-ttl" } });
  story.pass(200);
  for (const keys of ["plain 1 c:0 1", "c:0 1 plain 1"])
    expect(story.do("n2", `mset ${keys}`)).toMatch(/^OOM /);
  expect([story.do("n2", "get plain"), story.do("n2", "del c:0")]).toEqual([null, 1]);
});

test("a keyspace far over a lowered limit takes writes while it shrinks", () => {
  const story = cache({ limits: { maxBytes: 100 * LIMIT, eviction: "allkeys-lru" } });
  story.answers(fill(story, "n1", 0, 600));
  story.admin("n1", { type: "keyspace-alter", name: "c", limits: { maxBytes: 1 } });
  const { name, node } = story.leaderOf("c:a");
  const size = (): number => node!.metrics().gauges["bounded_bytes"]!;
  story.until("eviction", () => size() < 5 * LIMIT);
  expect(story.answers(fill(story, name, 600, 1))).toEqual(["OK"]);
  expect(size()).toBeGreaterThan(LIMIT / 5);
  story.until("an empty keyspace", () => size() === 0);
});

test("keyspaces that cannot keep a limit say why", () => {
  const story = cache({});
  const limits = { maxBytes: LIMIT };
  const refusalOf = (spec: Partial<KeyspaceDeclaration>): unknown =>
    story.admin("n1", { type: "keyspace-create", spec: { name: "d", limits, ...spec } });
  for (const replication of ["gossip", "quorum", "paxos"] as const)
    expect(refusalOf({ replication })).toMatchObject({ message: expect.stringContaining("need a log") });
  expect(refusalOf({ placement: "range" })).toMatchObject({ message: expect.stringContaining("range") });
  const migration = story.admin("n1", { type: "migration-start", name: "c", to: { replication: "gossip" } });
  expect(migration).toMatchObject({ message: expect.stringContaining("keeps no size limit") });
});

test("a search spares hot keys that are neighbours, also after its first pool is used up", () => {
  const cold = new Set(Array.from({ length: 30_000 }, (_, at) => 160_000 + at));
  const victims = new Victims(false, () => true);
  const search = (): void => {
    const { from, to } = victims.nextSpan;
    const end = Number(to) || 190_000;
    const page: CandidatePage[2][number][] = [];
    let id = Number(from) || 100_000;
    for (; id < end && page.length < 1000; id++)
      if (id < 160_000 || cold.has(id))
        page.push([binaryBytes(String(id)), 1, new Double(cold.has(id) ? 1 : 2), 1, new Double(0)]);
    victims.add([id < end ? binaryBytes(String(id)) : null, 0, page], 1);
  };
  for (let round = 0; round < 20; round++) {
    while (victims.needsPage(false)) search();
    for (const { key } of victims.take(1000, Infinity)) cold.delete(Number(key));
  }
  expect(cold.size).toBe(10_000);
});

/** Writes keys that all lie in the shard of the tag, and returns the different answers. */
const fillTag = (story: Story, tag: string, length: number, rest = ""): unknown[] => [
  ...new Set(
    story.answers(Array.from({ length }, (_, at) => story.ask("n2", `set c:{${tag}}${at} ${VALUE}${rest}`))),
  ),
];

const keysOfTag = (story: Story, tag: string, length: number, command = "exists"): unknown =>
  story.do("n2", `${command} ${Array.from({ length }, (_, at) => `c:{${tag}}${at}`).join(" ")}`);

function reshard(story: Story, shards: number): void {
  expect(story.admin("n1", { type: "keyspace-alter", name: "c", limits: {}, shards }).ok).toBe(true);
  story.until("the end of resharding", () =>
    story.statusOf("n1").keyspaces.every(({ resharding }) => !resharding),
  );
  story.pass(1500);
}

const PROTOCOLS = (["raft", "active", "primary", "chain"] as const).slice(0, extent({ gate: 1, soak: 4 }));

test.each(PROTOCOLS)("%s refuses writes only while all shards together are full", (replication) => {
  const story = cache({ replication, shards: 4, limits: { maxBytes: LIMIT } });
  expect(fillTag(story, "a", 90)).toEqual(["OK"]);
  expect(fillTag(story, "b", 30)).toEqual(["OK", expect.stringMatching(/^OOM/)]);
  expect(keysOfTag(story, "b", 30)).toBe(6);
  keysOfTag(story, "a", 50, "del");
  expect(fillTag(story, "b", 50)).toEqual(["OK"]);
});

test("a nearly full cache whose keys have one tag keeps them through resharding", () => {
  const story = cache({});
  fillTag(story, "a", 90);
  for (const shards of [4, 2]) {
    reshard(story, shards);
    expect(keysOfTag(story, "a", 90)).toBe(90);
  }
  story.answers(fill(story, "n1", 0, 100));
  story.pass(500);
  expect(sizes(story).filter((size) => size > 0.9 * LIMIT && size <= LIMIT + 4)).toHaveLength(3);
});

test.each((["allkeys-lru", "allkeys-lfu", "volatile-ttl"] as const).slice(0, extent({ gate: 1, soak: 3 })))(
  "%s evicts the old keys of one shard for the new keys of another",
  (eviction) => {
    const story = cache({ shards: 4, limits: { maxBytes: LIMIT, eviction } });
    fillTag(story, "a", 90, " ex 100");
    story.pass(2000);
    expect(fillTag(story, "b", 70, " ex 1000")).toEqual(["OK"]);
    story.pass(500);
    expect(keysOfTag(story, "b", 70)).toBe(70);
    expect(sizes(story).filter((size) => size > 0.9 * LIMIT && size <= LIMIT)).toHaveLength(3);
  },
);

test("a shard without volatile keys takes writes while another has some", () => {
  const story = cache({ shards: 2, limits: { maxBytes: LIMIT, eviction: "volatile-lru" } });
  fillTag(story, "a", 90, " ex 100");
  expect(fillTag(story, "b", 90)).toEqual(["OK"]);
  expect(fillTag(story, "b", 150)).toContainEqual(expect.stringMatching(/^OOM/));
  expect(keysOfTag(story, "a", 90)).toBe(0);
});

test.each(extent({ gate: [], soak: [0, 2, 4, 6, 8, 12, 18, 24] }))(
  "a crash %i ms into borrowing loses no room and no key",
  (delay) => {
    const story = cache({ shards: 4 });
    const victim = story.leaderOf(delay % 4 === 0 ? "c:{a}" : "c:{b}");
    const { name } = story.othersThan(victim)[0]!;
    const asked = Array.from({ length: 94 }, (_, at) => story.ask(name, `set c:{a}${at} ${VALUE}`));
    story.pass(delay);
    victim.crash();
    expect(new Set(story.answers(asked))).toEqual(new Set(["OK"]));
    victim.start();
    story.ready();
    story.pass(4000);
    expect(keysOfTag(story, "a", 94, "del")).toBe(94);
    fillTag(story, "b", 94);
    story.pass(500);
    expect(keysOfTag(story, "b", 94)).toBe(94);
  },
);

test.each(extent({ gate: [], soak: PROTOCOLS }))(
  "%s holds a lowered limit over shards that have lent their shares",
  (replication) => {
    const story = cache({ replication, shards: 4, limits: { maxBytes: 5 * LIMIT, eviction: "allkeys-lru" } });
    fillTag(story, "a", 450);
    story.admin("n1", { type: "keyspace-alter", name: "c", limits: { maxBytes: LIMIT } });
    story.pass(3000);
    expect(keysOfTag(story, "a", 450)).toBeGreaterThan(85);
    expect(Math.max(...sizes(story))).toBeLessThanOrEqual(LIMIT);
    expect(new Set(story.answers(fill(story, "n1", 0, 500)))).toEqual(new Set(["OK"]));
    story.pass(500);
    expect(sizes(story).filter((size) => size > 0.9 * LIMIT && size <= LIMIT)).toHaveLength(3);
  },
);

test("a keyspace is created over existing keys only if they fit its limit, in whichever shard", () => {
  const story = cache({ name: "other" });
  fillTag(story, "a", 90);
  const create = (maxBytes: number): unknown =>
    story.admin("n1", {
      type: "keyspace-create",
      spec: { name: "c", shards: 4, limits: { maxBytes, eviction: "allkeys-lru" } },
    });
  expect(create(LIMIT / 2)).toMatchObject({ code: "too-large" });
  expect(create(LIMIT)).toMatchObject({ ok: true });
  story.pass(1500);
  expect(keysOfTag(story, "a", 90)).toBe(90);
});

test("a keyspace still frees expired keys, and evicts, after a migration", () => {
  const story = cache({});
  story.admin("n1", { type: "migration-start", name: "c", to: { replication: "chain" } });
  story.pass(1000);

  story.do("n1", `set c:brief ${VALUE} px 100`);
  story.pass(1000);
  expect(Math.max(...sizes(story))).toBeLessThan(VALUE.length);
  expect(new Set(story.answers(fill(story, "n1", 0, 150)))).toEqual(new Set(["OK"]));
});

function setLimit(story: Story, maxBytes: number, host = "n1"): void {
  expect(story.admin(host, { type: "keyspace-alter", name: "c", limits: { maxBytes } }).ok).toBe(true);
  story.pass(1500);
}

/** The keys of each tag in turn can fill the limit, and no more. */
function expectWholeRoom(story: Story): void {
  for (const tag of ["a", "b"]) {
    fillTag(story, tag, 120);
    expect(keysOfTag(story, tag, 120, "del")).toBe(96);
  }
}

test("a shard keeps no loans beyond a lowered limit", () => {
  const story = cache({ shards: 4, limits: { maxBytes: 2 * LIMIT } });
  fillTag(story, "a", 190);
  setLimit(story, LIMIT);
  keysOfTag(story, "a", 190, "del");
  expectWholeRoom(story);
});

soakTest("a shard that was down while the limit was removed and reset gains no extra room", () => {
  const story = cache({ shards: 4, replicas: 1, limits: { maxBytes: LIMIT } });
  fillTag(story, "a", 90);
  keysOfTag(story, "a", 90, "del");
  const borrower = story.leaderOf("c:{a}");
  const { name } = story.othersThan(borrower)[0]!;
  borrower.crash();
  story.pass(3000);
  for (const maxBytes of [0, LIMIT]) setLimit(story, maxBytes, name);
  borrower.start();
  story.ready();
  story.pass(2000);
  for (const tag of ["b", "c", "d"]) fillTag(story, tag, 20);
  fillTag(story, "a", 90);
  expect(keysOfTag(story, "a", 90)).toBe(36);
});

test.each(extent({ gate: [], soak: [0, 10, 20, 40, 80] }))(
  "borrowing %i ms into a migration loses no room",
  (delay) => {
    const story = cache({ shards: 4, limits: { maxBytes: LIMIT } });
    expect(story.admin("n1", { type: "migration-start", name: "c", to: { replication: "chain" } }).ok).toBe(
      true,
    );
    story.pass(delay);
    expect(fillTag(story, "a", 90)).toEqual(["OK"]);
    story.pass(3000);
    expectWholeRoom(story);
  },
);

soakTest("a full keyspace has the same room after resharding through a crash", () => {
  const story = cache({ shards: 2, limits: { maxBytes: LIMIT } });
  fillTag(story, "a", 120);
  story.admin("n1", { type: "keyspace-alter", name: "c", limits: {}, shards: 5 });
  story.pass(300);
  const victim = story.leaderOf("c:{a}");
  victim.crash();
  victim.start();
  story.ready();
  for (const shards of [4, 1]) {
    reshard(story, shards);
    expectWholeRoom(story);
    fillTag(story, "a", 120);
  }
});

soakTest(
  "a resharded cache keeps its keys through the upgrade from version 5, and gains the whole room",
  () => {
    const story = cache({}, 5);
    reshard(story, 4);
    for (const tag of ["a", "b", "c", "d"]) fillTag(story, tag, 20);
    for (const host of story.cluster.hosts) {
      host.crash("process");
      host.peerVersion = PEER_VERSION;
      host.start();
      story.ready();
    }
    story.until("the upgrade", () => story.host("n1").node!.clusterVersion === PEER_VERSION);
    story.pass(4000);
    expect(["a", "b", "c", "d"].map((tag) => keysOfTag(story, tag, 20, "del"))).toEqual([20, 20, 20, 20]);
    story.admin("n1", { type: "keyspace-alter", name: "c", limits: { eviction: "noeviction" } });
    story.pass(1500);
    expectWholeRoom(story);
  },
);

test("the end of a transaction does not wait for room behind writes that wait for its keys", () => {
  const story = cache({});
  story.createKeyspace({ name: "d", shards: 1 });
  story.pass(500);
  story.answers(fill(story, "n1", 0, 150));
  const { name } = story.leaderOf("c:held");
  const isHeld = (): boolean =>
    story
      .host(name)
      .node!.shards()
      .some(
        ({ keyspace, group }) =>
          keyspace === "c" &&
          story.host(name).node!.running!.replicas.ordered(group)!.applier.prepared.size > 0,
      );
  const transaction = story.ask(name, "mset c:held 1 d:other 1");
  story.until("the key is held", isHeld);

  const writes = ["set c:held 2", `set c:large ${VALUE.repeat(30)}`].map((line) => story.ask(name, line));

  expect(story.answers([transaction, ...writes])).toEqual(["OK", "OK", "OK"]);
});

test.each(["noeviction", "volatile-lru", "allkeys-lru"] as const)(
  "under %s, commands between the shards of a full keyspace are answered at once",
  (eviction) => {
    const story = cache({ shards: 2, limits: { maxBytes: LIMIT, eviction } });
    const commands = (a: string, b: string): string[] => [
      `smove ${a}set ${b}set ${a}`,
      `lmove ${a}list ${b}list left right`,
      `copy ${a}list ${b}copy`,
      `sunionstore ${b}union ${a}set`,
      `msetnx ${a}one 1 ${b}two 2`,
      `mset ${a}one 1 ${b}two 2`,
    ];
    const tags = ["c:{a}", "c:{b}"] as const;
    for (const tag of tags)
      for (const line of [`sadd ${tag}set ${tag} x`, `rpush ${tag}list a b`]) story.do("n1", line);
    story.answers(fill(story, "n1", 0, 150));

    for (const line of [...commands(...tags), ...commands(tags[1], tags[0])]) {
      const asked = story.ask("n2", line);
      story.until(line, () => asked.done, 200);
      expect(String(asked.answer)).toMatch(/^(OOM .*|\w+)$/);
    }
  },
);

test("a step of a transaction does not wait for room that is kept for writes to its keys", () => {
  const story = cache({ shards: 2 });
  story.answers(fill(story, "n1", 0, 150));
  story.do("n1", "set c:{a} 1");
  const { name, node } = story.leaderOf("c:{b}");
  const { applier } = node!.running!.replicas.ordered(node!.groupOfKey(binaryBytes("c:{b}"), 0)!)!;
  const copy = story.ask(story.othersThan(story.host(name))[0]!.name, "copy c:{a} c:{b}");
  story.until("the key is held", () => applier.prepared.size > 0);

  const write = story.ask(name, `set c:{b} ${VALUE.repeat(30)}`);

  story.pass(200);
  expect([copy.answer, write.answer]).toEqual([1, "OK"]);
});

test("room that a transaction has freed in another shard is there for the next write", () => {
  const story = cache({ shards: 2, limits: { maxBytes: LIMIT } });
  story.do("n1", `set c:{b} ${VALUE.repeat(30)}`);
  const filling = Array.from({ length: 100 }, (_, at) => story.ask("n1", `set c:{a}${at} ${VALUE}`));
  expect(story.answers(filling).at(-1)).toMatch(/^OOM/);
  const { node, name } = story.leaderOf("c:{a}");
  const writes: Asked[] = [];
  node!.transaction([commandCall("del", "c:{b}"), commandCall("del", "c:{a}")], [], {}, () =>
    writes.push(story.ask(name, "set c:{a} 1")),
  );
  story.pass(500);
  expect(story.answers(writes)).toEqual(["OK"]);
});
