import { describe, expect, test } from "vitest";
import { extent } from "../../../../test/extent.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { NULL_ARRAY } from "../../../core/reply.ts";
import { preparedOf, type PreparedPart } from "../../../data/shard/transactions/in-doubt.ts";
import type { Asked } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { threeRegions } from "../../../sim/world/regions.ts";
import type { CallOptions } from "../../api.ts";
import { TransactionStory } from "./transactions.testkit.ts";

const ALL = "incr a:k; incr b:k; incr c:k";
const READ = "get a:k; get b:k; get c:k";
const ONCE = { envelope: { kind: "idempotency", key: binaryBytes("once"), lifetime: 600_000 } } as const;

test("on any shard, an error spares the rest of EXEC, but undoes an atomic transaction", () => {
  const story = new TransactionStory();
  for (const bad of ["a:text", "c:text"]) {
    story.do("n1", `set ${bad} x`);
    expect(story.exec("n2", `${ALL}; incr ${bad}`, { mode: "atomic" })).toMatch(/^ERR value is not/);
  }
  expect(story.exec("n2", "incr a:k; incr a:text", { mode: "atomic" })).toMatch(/^ERR value is not/);
  expect(story.exec("n3", `incr a:text; ${ALL}`)).toEqual([expect.stringMatching(/^ERR/), 1, 1, 1]);
});

test.each(["a:k", "c:k"])("a change of the watched key %s aborts the whole transaction", (key) => {
  const story = new TransactionStory();
  const watched = [story.watch(key)];
  story.do("n1", `set ${key} 5`);
  expect(story.exec("n2", "incr b:k", {}, watched)).toEqual(NULL_ARRAY);
  expect(story.exec("n2", "incr b:k", { mode: "atomic" }, watched)).toContain(`CONFLICT The key "${key}"`);
  expect(story.exec("n2", "incr b:k", {}, [story.watch(key)])).toEqual([1]);
});

test("retries of a transaction commit once, even if the first changed a watched key", () => {
  const story = new TransactionStory();
  const watched = [story.watch("a:k")];
  const copies = ["n1", "n2", "n3"].map((host) => story.begin(host, ALL, ONCE, watched));
  expect(story.answers(copies)).toEqual(copies.map(() => [1, 1, 1]));
  expect(story.exec("n1", ALL, ONCE, watched)).toEqual([1, 1, 1]);
  expect(story.exec("n1", `${ALL}; incr a:k`, ONCE)).toMatch(/^IDEMPOTENCYMISMATCH/);
  expect(story.exec("n1", READ)).toEqual(["1", "1", "1"]);
});

test("transactions that want the same keys, whoever decides them, all commit, one after the other", () => {
  const story = new TransactionStory();
  const deciders = ["a:k", "b:k", "c:k"].map((key) =>
    story.host("n1").node!.groupOfKey(binaryBytes(key), 0)!,
  );
  const asked = Array.from({ length: 90 }, (_, i) =>
    story.begin(`n${1 + (i % 3)}`, ALL, { decider: deciders[Math.floor(i / 3) % 3]! }),
  );
  const answers = (story.answers(asked) as number[][]).sort(([a], [b]) => a! - b!);
  expect(answers).toEqual(asked.map((_, i) => [i + 1, i + 1, i + 1]));
  expect(story.metric("transactions_recovered_total")).toBe(0);
});

test("a transaction is one request in flight until its answer, and none while it is finished", () => {
  const story = new TransactionStory();
  const asked = story.begin("n1", ALL);
  expect(story.metric("requests_in_flight")).toBe(1);
  story.answers([asked]);
  expect(story.metric("transactions_prepared")).toBeGreaterThan(0);
  expect(story.metric("requests_in_flight")).toBe(0);
});

describe("large transactions of a session", () => {
  const large = (key: string): string => `set a:${key} ${"x".repeat(200_000)}; incr c:k`;

  function withSession() {
    const story = new TransactionStory({}, 1, { limits: { maxUnsyncedBytes: 2 ** 20 } });
    const decider = story.host("n1").node!.groupOfKey(binaryBytes("c:k"), 0)!;
    let token: unknown;
    story.host("n1").node!.executeOn(decider, commandCall(".session-open"), {}, (reply) => (token = reply));
    story.until("a session", () => token !== undefined);
    const numbered = (sequence: number): CallOptions => ({
      decider,
      envelope: { kind: "session", token: token as number, sequence, acknowledged: 1 },
    });
    return { story, numbered };
  }

  test("are refused while their room is full, unlike small ones and those of other clients", () => {
    const { story, numbered } = withSession();
    const asked = [1, 2, 3].map((n) => story.begin("n1", large(`k${n}`), numbered(n)));
    const others = [story.begin("n1", "incr a:k; incr c:k", numbered(4)), story.begin("n1", large("k5"))];
    const done = expect.any(Array);
    expect(story.answers([...asked, ...others])).toEqual([
      done,
      done,
      expect.stringMatching(/^OVERLOADED.*Too many large/),
      done,
      done,
    ]);
    story.pass(100);
    expect(story.exec("n1", large("k3"), numbered(3))).toEqual(["OK", 5]);
  });

  test("give their room back when they fail", () => {
    const { story, numbered } = withSession();
    story.do("n1", "set b:text x");
    for (const n of [1, 2, 3]) {
      const options = { ...numbered(n), mode: "atomic" } as const;
      expect(story.exec("n1", `${large("k")}; incr b:text`, options)).toMatch(/^ERR value is not/);
    }
    story.isolate(story.host("n1"));
    for (const n of [4, 5, 6])
      expect(story.exec("n1", large("k"), { ...numbered(n), timeout: 500 })).toMatch(/^CLUSTERDOWN/);
  });

  test("start no second attempt for a copy, which later gets the first one's reply", () => {
    const { story, numbered } = withSession();
    const copies = [1, 2].map(() => story.begin("n1", large("k"), numbered(1)));
    expect(story.answers(copies)).toEqual([["OK", 1], expect.stringMatching(/^OVERLOADED.*earlier copy/)]);
    story.pass(100);
    expect(story.exec("n1", large("k"), numbered(1))).toEqual(["OK", 1]);
  });
});

test("pipelined writes wait for a held key, and keep their order", () => {
  const story = new TransactionStory();
  const { name } = story.leaderOf("a:k");
  story.begin("n1", "append a:k 0; incr c:k");
  story.untilPrepared();
  const writes = ["append a:k 1", "set a:flag up", "append a:k 2"].map((text) => story.ask(name, text));
  expect(story.answers(writes)).toEqual([2, "OK", 3]);
  expect(story.watch("a:flag").version).toBe(story.watch("a:k").version - 2);
});

test("a value that its new keyspace does not take stays where it was", () => {
  const story = new TransactionStory();
  story.admin("n1", { type: "keyspace-alter", name: "b", limits: { maxValueBytes: 2048 } });
  story.pass(500);
  story.do("n1", `set a:k ${"x".repeat(3000)}`);
  expect(story.do("n1", "rename a:k b:k")).toMatch(/^ERR string exceeds/);
  expect(story.exec("n1", "strlen a:k; exists b:k")).toEqual([3000, 0]);
});

test("while the decider is down its keys are refused by name, others are served, and a forced drop frees them", () => {
  const story = new TransactionStory();
  story.createKeyspace({ name: "lone", shards: 1, replicas: 1 });
  story.pass(1500);
  const down = story.leaderOf("lone:k");
  const { name } = story.cluster.hosts.find((host) => host !== down)!;
  story.begin(down.name, "incr a:k; incr lone:k");
  story.untilPrepared();
  down.crash();
  story.pass(1000);
  expect(story.do(name, "incr a:k")).toMatch(/^CONTENDED The key "a:k"/);
  expect(story.do(story.leaderOf("a:k").name, "get a:k")).toMatch(/^CONTENDED The key "a:k"/);
  for (const host of story.cluster.hosts.filter(({ isUp }) => isUp))
    expect(story.do(host.name, "get a:k", { timeout: 200 })).toMatch(/^CONTENDED The key "a:k"/);
  expect(story.do(name, "get a:k", { consistency: "stale" })).toBeNull();
  expect(story.do(name, "incr a:other")).toBe(1);
  story.admin(name, { type: "keyspace-drop", name: "lone", force: true });
  story.until("the key to be free", () => story.metric("transactions_prepared") === 0);
  expect(story.do(name, "incr a:k")).toBe(1);
});

describe("between continents", () => {
  function farStory(): TransactionStory {
    const story = new TransactionStory({ replication: "chain" }, 1, threeRegions(150));
    story.pass(3000);
    return story;
  }

  test("a transaction of many steps is not taken for abandoned, and requests for its keys wait for it", () => {
    const story = farStory();
    const patient = { timeout: 20_000 };
    story.do("n1", "set a:k v");
    const moves = "rename a:k b:k; rename b:k c:k; rename c:k a:k; rename a:k b:k";
    const began = story.cluster.scheduler.now();
    const moved = story.begin("n1", moves, patient);
    story.untilPrepared();
    story.pass(1000);
    const waiting = [story.ask("n2", "get b:k", patient), story.ask("n3", "append b:k w", patient)];
    expect(story.answers([moved])).toEqual([["OK", "OK", "OK", "OK"]]);
    expect(story.cluster.scheduler.now() - began).toBeGreaterThan(4000);
    expect(story.answers(waiting)).toEqual([expect.stringMatching(/^vw?$/), 2]);
    expect(story.metric("transactions_recovered_total")).toBe(0);
  });

  test("a prepare that waits for a key when its caller's time ends does not get the key afterwards", () => {
    const story = farStory();
    const leader = story.leaderOf("a:k");
    const far = story.cluster.hosts.find((host) => host !== leader)!;
    story.exec(far.name, READ);
    story.until("free keys", () => story.metric("transactions_prepared") === 0);
    // Both prepares and both aborts arrive together. The first abort frees the key for the second prepare.
    leader.clock!.pause();
    story.answers([1, 2].map(() => story.begin(far.name, "incr a:k; incr c:k", { timeout: 50 })));
    story.pass(180);
    leader.clock!.resume();
    story.pass(2500);
    expect(story.metric("transactions_prepared")).toBe(0);
  });

  test("a coordinator whose caller's time ends during the decision still frees the keys", () => {
    const story = farStory();
    story.exec("n1", ALL);
    story.until("free keys", () => story.metric("transactions_prepared") === 0);
    const began = story.cluster.scheduler.now();
    story.exec("n1", ALL);
    const takes = story.cluster.scheduler.now() - began;
    story.until("free keys", () => story.metric("transactions_prepared") === 0);
    expect(story.exec("n1", ALL, { timeout: takes - 300 })).toMatch(/^TIMEOUT/);
    story.until("free keys", () => story.metric("transactions_prepared") === 0);
    expect(story.metric("transactions_recovered_total")).toBe(0);
    expect(story.exec("n2", READ)).toEqual(["3", "3", "3"]);
  });
});

describe.each([
  { replication: "raft" },
  { replication: "chain" },
  { replication: "active", order: "agreed" },
  { replication: "primary", ack: "primary" },
] as const)("with $replication", (how) => {
  test("what is acknowledged is read at every node", () => {
    const story = new TransactionStory(how);
    for (let round = 1; round <= 6; round++) {
      story.exec(`n${1 + (round % 3)}`, ALL);
      const reads = ["n1", "n2", "n3"].flatMap((host) =>
        ["a", "b"].map((name) => story.ask(host, `get ${name}:k`)),
      );
      expect(story.answers(reads)).toEqual(reads.map(() => String(round)));
    }
  });

  test("a node that dies at any moment leaves all or nothing within a failover, and a repetition counts once", () => {
    const story = new TransactionStory(how);
    const now = (): number => story.cluster.scheduler.now();
    const before = now();
    story.exec("n1", ALL);
    const takes = now() - before;
    const moments = extent({ gate: how.replication === "raft" ? 12 : 4, soak: 90 });
    for (let moment = 0; moment < moments; moment++) {
      const once = { envelope: { ...ONCE.envelope, key: binaryBytes(`at ${moment}`) } };
      const [victim, survivor] = [story.host(`n${1 + (moment % 3)}`), `n${1 + ((moment + 1) % 3)}`];
      story.exec("n1", READ);
      story.begin("n1", ALL, once);
      story.pass((1.5 * takes * moment) / moments);
      victim.crash("process");
      story.pass(1500);
      expect(story.metric("transactions_prepared")).toBe(0);
      expect(new Set(story.exec(survivor, READ) as string[]).size).toBe(1);
      expect(story.exec(survivor, ALL, once)).toEqual([moment + 2, moment + 2, moment + 2]);
      victim.start();
      story.ready();
      story.pass(3000);
    }
  });
});

test("recovery from a hung coordinator follows the decider, at any point of the hang", () => {
  const story = new TransactionStory({ replicas: 1 });
  const [participant, decider] = [story.leaderOf("a:k"), story.leaderOf("b:k")];
  const coordinator = story.cluster.hosts.find((host) => host !== participant && host !== decider)!;
  const group = participant.node!.groupOfKey(binaryBytes("a:k"), 0)!;
  const counts = (): number[] => (story.exec(decider.name, "get a:k; get b:k") as string[]).map(Number);
  const settled = (id: string): string => {
    const result = story.admin(decider.name, { type: "transaction-settle", group, id });
    return result.ok ? result.detail : result.message;
  };
  const outcomes = new Set<string>();
  for (let round = 0; round < 16; round++) {
    const asked = story.begin(coordinator.name, "incr a:k; incr b:k");
    story.untilPrepared();
    story.pass(round / 4);
    coordinator.clock!.pause();
    story.pass(100);
    let parts: PreparedPart[] | null = null;
    decider.node!.executeOn(
      group,
      commandCall(".prepared", "", "9"),
      {},
      (reply) => (parts = preparedOf(reply)),
    );
    story.until("the listing", () => parts !== null);
    for (const { id, keys } of parts!) {
      expect(keys.map((key) => binaryString(key))).toEqual(["a:k"]);
      const outcome = settled(id);
      outcomes.add(outcome);
      expect([story.metric("transactions_prepared"), settled(id)]).toEqual([0, "not in doubt"]);
      expect(counts()).toEqual(outcome === "committed" ? [round + 1, round + 1] : [round, round]);
    }
    coordinator.clock!.resume();
    story.answers([asked]);
    expect(counts()).toEqual([round + 1, round + 1]);
    story.pass(500);
  }
  expect(outcomes).toEqual(new Set(["committed", "aborted"]));
});

test.each(["raft", "active"] as const)(
  "%s: requests without a timeout outwait a slow transaction, in order",
  (replication) => {
    const story = new TransactionStory({ replication });
    story.do("n1", "set a:k 0");
    for (const { disk } of story.cluster.hosts) disk.setFaults({ syncLatency: { min: 400, max: 400 } });
    const moves = Array.from({ length: 3 }, () => "rename a:k b:k; rename b:k a:k").join("; ");
    const moved = story.begin("n1", moves, { timeout: 60_000 });
    const writes = new Map(["n1", "n2", "n3"].map((host) => [host, [] as Asked[]]));
    const reads: Asked[] = [];
    while (!moved.done) {
      story.pass(700);
      for (const [host, asked] of writes) {
        asked.push(story.ask(host, "incr a:k"));
        reads.push(story.ask(host, "exists a:k"));
      }
    }
    expect(moved.answer).toHaveLength(6);
    expect(new Set(story.answers(reads))).toEqual(new Set([1]));
    for (const asked of writes.values()) {
      const counts = story.answers(asked);
      expect(counts).toEqual(counts.map(Number).sort((a, b) => a - b));
    }
    expect(story.do("n1", "get a:k")).toBe(String(reads.length));
  },
);
