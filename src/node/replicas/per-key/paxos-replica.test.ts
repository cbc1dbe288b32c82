/** Whole nodes with a paxos keyspace `p`, in virtual time. */
import { expect, test } from "vitest";
import { extent } from "../../../../test/extent.ts";
import { soakTest } from "../../../../test/soak.testkit.ts";
import { Failure } from "../../../core/reply.ts";
import { MAX_RECEIPTS, SESSION_IDLE_MS } from "../../../data/shard/per-key/receipts.ts";
import type { CallOptions } from "../../api.ts";
import { compareReplicas } from "../../../sim/oracle/compare-replicas.ts";
import { plain, Story } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";

const NAMES = ["n1", "n2", "n3"];

class PaxosStory extends Story {
  constructor(nodes = 3) {
    super({ nodes, defaultShards: 1 });
    this.createKeyspace({ name: "p", replication: "paxos", shards: 1 });
    this.pass(300);
  }

  gauge(host: string, name: string): number | undefined {
    const { gauges, counters } = this.host(host).node!.metrics();
    return { ...gauges, ...counters }[`paxos_${name}`];
  }

  slots(names = NAMES): readonly unknown[] {
    return names.map((name) => this.gauge(name, "slots"));
  }

  /** All at once. */
  many(count: number, command: (i: number) => Parameters<Story["ask"]>): readonly unknown[] {
    const asked = Array.from({ length: count }, (_, i) => this.ask(...command(i)));
    return this.answers(asked);
  }

  /** Sets `p:k` if it has this version. */
  setsAt(host: string, version: unknown): boolean {
    const call = commandCall("set", "p:k", "mine");
    const replies: unknown[] = [];
    const watched = [{ key: call.args[0]!, database: 0, version: version as number }];
    this.host(host).node!.transaction([call], watched, {}, (reply) => replies.push(reply));
    this.until("the transaction", () => replies.length > 0);
    expect(replies[0]).not.toBeInstanceOf(Failure);
    return Array.isArray(replies[0]);
  }

  onShard(host: string, name: string, ...args: readonly string[]): unknown {
    const node = this.host(host).node!;
    const replies: unknown[] = [];
    const { group } = node.shards().find(({ keyspace }) => keyspace === "p")!;
    node.executeOn(group, commandCall(name, ...args), {}, (reply) => replies.push(plain(reply)));
    this.until(name, () => replies.length > 0);
    return replies[0];
  }
}

const upTo = (count: number): readonly number[] => Array.from({ length: count }, (_, i) => i + 1);

test("commands on strings answer as in a raft keyspace, through whichever node", () => {
  const story = new PaxosStory();
  const script =
    `get K; set K 1 xx; setnx K 5; setnx K 6; incrby K 7; decr K; incrbyfloat K 0.5; incr K; append K x; strlen K; setrange K 1 yz;
    getrange K 0 2; getset K a; set K b get ex 100; ttl K; set K c keepttl; expire K 50 gt; persist K; pttl K; getex K ex 9; type K; mget K K;
    object encoding K; setbit K 20 1; bitcount K; bitfield K incrby u4 0 3; dump K; getdel K; exists K; pfadd K a b; pfcount K; mset K m;
    pexpireat K 1; get K; setex K 5 v; unlink K; del K`.split(/;\s+/);
  const run = (key: string): unknown =>
    script.map((text, i) => [text, story.do(NAMES[i % 3]!, text.replaceAll("K", key))]);
  expect(run("p:k")).toEqual(run("k"));
});

test("increments through three nodes at once each count once, and share rounds", () => {
  const story = new PaxosStory();
  const answers = upTo(20).flatMap(() => story.many(30, (i) => [NAMES[i % 3]!, "incr p:n"]));
  expect(new Set(answers)).toEqual(new Set(upTo(600)));
  expect(story.gauge("n1", "conflicts_total")).toBeGreaterThan(0);
  expect(story.gauge("n1", "accepts_total")).toBeLessThan(60);
});

test("a node without a replica passes the writes of a key on in their order", () => {
  const story = new PaxosStory(4);
  for (const host of [...NAMES, "n4"])
    expect(story.many(50, () => [host, `incr p:${host}`])).toEqual(upTo(50));
  expect(story.slots([...NAMES, "n4"])).toContain(0);
});

test("nothing is left of keys that were only read, deleted or expired, and versions do not come back", () => {
  const story = new PaxosStory();
  story.many(10, (i) => ["n1", `get p:${i}`]);
  expect(story.slots()).toEqual([0, 0, 0]);
  story.do("n1", "set p:k a");
  const version = story.do("n1", ".version p:k") as number;
  story.do("n2", "del p:k");
  story.do("n3", "set p:never a xx");
  story.do("n3", ".version p:watched");
  story.many(700, (i) => ["n2", `set p:${i} a px 100`]);
  story.pass(7000);
  expect(story.slots()).toEqual([0, 0, 0]);
  story.do("n3", "set p:k a");
  expect(story.do("n1", ".version p:k")).toBeGreaterThan(version);
});

test.each([
  ["deleted", ["set p:k a", "del p:k"], 0],
  ["expired", ["set p:k a px 10"], 100],
  ["deleted and forgotten", ["set p:k a", "del p:k"], 12_000],
])("a key that was watched while absent has changed if it was set and %s", (_, commands, wait) => {
  const story = new PaxosStory();
  const version = story.do("n1", ".version p:k");
  for (const command of commands) story.do("n2", command);
  story.pass(wait);
  expect(story.setsAt("n1", version)).toBe(false);
  expect(story.do("n3", "get p:k")).toBeNull();
});

test("a watched key is not changed by commands that leave it absent, nor by forgetting other keys", () => {
  const story = new PaxosStory();
  for (const command of ["set p:other a", "del p:other"]) story.do("n2", command);
  story.pass(4000);
  const version = story.do("n1", ".version p:k");
  for (const command of ["del p:k", "set p:k a xx", "get p:k", ".version p:k"]) story.do("n2", command);
  story.pass(3000);
  expect(story.gauge("n1", "forgotten_total")).toBe(1);
  expect(story.setsAt("n3", version)).toBe(true);
});

test("a node that was down catches up, and only then are deletions forgotten", () => {
  const story = new PaxosStory();
  story.do("n1", "set p:old a");
  story.pass(100);
  story.host("n3").crash();
  story.do("n1", "del p:old");
  story.many(600, (i) => ["n1", `set p:${i} a`]);
  story.pass(12_000);
  expect(story.slots(["n1", "n2"])).toEqual([601, 601]);
  story.host("n3").start();
  story.pass(15_000);
  expect(story.slots()).toEqual([600, 600, 600]);
  expect(story.do("n3", "get p:old")).toBeNull();
  expect(compareReplicas(story.cluster)).toEqual([]);
});

test.each(NAMES)("a replica that has lost a record is named by verify, and its node heals: %s", (name) => {
  const story = new PaxosStory();
  story.many(20, (i) => ["n1", `set p:${i} a`]);
  story.pass(3000);
  const host = story.host(name);
  const { id } = host.node!.status();
  const { group } = host.node!.shards().find(({ keyspace }) => keyspace === "p")!;
  host.crash("process");
  expect(host.store.loseRecord(group, 0.5)).toBe(true);
  host.start();
  story.ready();
  const result = story.admin("n1", { type: "verify", group });
  const wrong = result.ok && result.verification?.replicas.filter(({ state }) => state === "wrong");
  expect(wrong).toMatchObject([{ node: name }]);
  story.pass(10_000);
  expect(host.node!.status().id).toBeGreaterThan(id!);
  expect([story.slots(), compareReplicas(story.cluster)]).toEqual([[20, 20, 20], []]);
});

test("without a majority a write fails with a definite error", () => {
  const story = new PaxosStory();
  story.do("n1", "set p:k a");
  for (const name of ["n2", "n3"]) story.host(name).crash();
  story.pass(100);
  expect(story.do("n1", "set p:k b")).toMatch(/Fewer replicas are reachable/);
  for (const answer of story.many(2, (i) => ["n1", "set p:k b", { ...keyed(i), timeout: 1000 }]))
    expect(answer).toMatch(/Fewer replicas are reachable/);
  story.host("n2").start();
  expect(story.do("n1", "get p:k")).toBe("a");
});

test("all keys outlive the replacement of every node", () => {
  const story = new PaxosStory();
  story.many(600, (i) => ["n1", `set p:${i} ${i + 1}`]);
  for (const node of NAMES) {
    story.cluster.addHost().start();
    story.ready();
    expect(story.admin("n4", { type: "node-remove", node })).toMatchObject({ ok: true });
    story.until(`${node} to leave`, () => story.host("n4").node!.nodes().length === 3);
    story.cluster.retire(story.host(node));
  }
  expect(story.many(600, (i) => ["n6", `get p:${i}`])).toEqual(upTo(600).map(String));
});

test("a node that loses its replica answers the writes that it has proposed, once each and in their order", () => {
  const story = new PaxosStory();
  const asked = NAMES.map((): ReturnType<Story["ask"]>[] => []);
  let isWriting = true;
  const write = (): void => {
    if (!isWriting) return;
    NAMES.forEach((name, at) => asked[at]!.push(story.ask(name, `incr p:${name}`)));
    story.cluster.scheduler.after(2, write);
  };
  write();
  expect(story.admin("n1", { type: "keyspace-alter", name: "p", limits: {}, replicas: 1 })).toMatchObject({
    ok: true,
  });
  const holds = (name: string): boolean =>
    story.statusOf(name).replicas.some(({ keyspace }) => keyspace === "p");
  story.pass(1000);
  isWriting = false;
  expect(NAMES.filter(holds)).toHaveLength(1);
  for (const writes of asked) expect(story.answers(writes)).toEqual(upTo(writes.length));
});

test("writes at a new replica wait for those that its node has forwarded to a slow one", () => {
  const story = new PaxosStory();
  const alter = (replicas: number): unknown =>
    story.admin("n1", { type: "keyspace-alter", name: "p", limits: {}, replicas });
  alter(1);
  story.pass(1000);
  for (const name of NAMES) story.host(name).disk.setFaults({ syncLatency: { min: 150, max: 150 } });
  const asked = NAMES.map((): ReturnType<Story["ask"]>[] => []);
  for (const i of upTo(100))
    story.cluster.scheduler.after(30 * i, () =>
      NAMES.forEach((name, at) => asked[at]!.push(story.ask(name, `incr p:${name}`, { timeout: 20_000 }))),
    );
  expect(alter(3)).toMatchObject({ ok: true });
  story.pass(3000);
  for (const writes of asked) expect(story.answers(writes)).toEqual(upTo(100));
});

test.each([0, 1, 2])("a node without a replica writes other keys while replica %i is silent", (at) => {
  const story = new PaxosStory(4);
  const holders = story.cluster.hosts.filter(({ name }) =>
    story.statusOf(name).replicas.some(({ keyspace }) => keyspace === "p"),
  );
  const { name } = story.othersThan(...holders)[0]!;
  story.do(name, "incr p:a");
  holders[at]!.clock!.pause();
  const first = story.ask(name, "incr p:a");
  story.pass(300);
  const [second, other] = [story.ask(name, "incr p:a"), story.ask(name, "incr p:b")];
  story.pass(300);
  expect(other.answer).toBe(1);
  holders[at]!.clock!.resume();
  expect(story.answers([first, second])).toEqual([2, 3]);
});

test("a shard is scanned and counted over several pages", () => {
  const story = new PaxosStory();
  story.onShard("n1", ".session-open");
  story.many(1100, (i) => ["n1", `set p:${1000 + i} a`]);
  story.many(2, (i) => ["n2", i === 0 ? "del p:1001" : "pexpire p:1002 1"]);
  story.pass(5);
  expect(story.onShard("n3", ".scan", "", "4", "", "")).toEqual(["p:1003\0", ["p:1000", "p:1003"]]);
  expect(story.onShard("n3", ".scan", "p:2", "500", "*99", "STRING")).toEqual([null, ["p:2099"]]);
  expect(story.onShard("n3", ".dbsize")).toBe(1098);
  expect(story.onShard("n3", ".randomkey")).toMatch(/^p:\d{4}$/);
  story.many(1100, (i) => ["n2", `del p:${1000 + i}`]);
  expect([story.onShard("n1", ".dbsize"), story.onShard("n1", ".randomkey")]).toEqual([0, null]);
  expect(story.onShard("n2", ".session-open")).toBe(2);
});

test("a write of a session is not done again, also after its key was deleted and forgotten", () => {
  const story = new PaxosStory();
  const session = (): CallOptions => ({
    envelope: {
      kind: "session",
      token: story.onShard("n1", ".session-open") as number,
      sequence: 1,
      acknowledged: 1,
    },
  });
  const first = session();
  expect(story.many(3, (i) => [NAMES[i]!, "incr p:n", first])).toEqual([1, 1, 1]);
  story.do("n1", "del p:n");
  expect([story.do("n2", "incr p:n", first), story.do("n2", "get p:n")]).toEqual([1, null]);
  story.pass(SESSION_IDLE_MS + 7000);
  // The count of sessions.
  expect(story.slots()).toEqual([1, 1, 1]);
  expect(story.do("n3", "incr p:n", first)).toMatch(/session/i);
  expect(story.do("n3", "incr p:n", session())).toBe(1);
});

const inSession = (token: unknown, sequence = 1): CallOptions => ({
  envelope: { kind: "session", token: token as number, sequence, acknowledged: 1 },
});

test("a session that was never opened is refused, and does not expire later ones", () => {
  const story = new PaxosStory();
  expect(story.do("n1", "del p:k", inSession(2 ** 50))).toMatch(/session/i);
  story.pass(SESSION_IDLE_MS + 7000);
  const token = story.onShard("n1", ".session-open") as number;
  expect(story.do("n2", "incr p:new", inSession(token))).toBe(1);
  expect(story.do("n2", "incr p:new", inSession(token + 1))).toMatch(/session/i);
});

test("a replica that has not stored the opening of a session yet takes its writes, in their order", () => {
  const story = new PaxosStory();
  story.host("n3").disk.setFaults({ syncLatency: { min: 200, max: 200 } });
  const token = story.onShard("n1", ".session-open");
  expect(story.many(20, (i) => ["n3", "incr p:n", inSession(token, i + 1)])).toEqual(upTo(20));
});

const keyed = (i: number, lifetime = 60_000): CallOptions => ({
  envelope: { kind: "idempotency", key: Uint8Array.of(i >> 8, i), lifetime },
  timeout: 20_000,
});

test("a key remembers any number of idempotency keys for their lifetime, also when it is deleted", () => {
  const story = new PaxosStory();
  const count = MAX_RECEIPTS + 50;
  expect(story.many(count, (i) => ["n1", "incr p:n", keyed(i, 5000)])).toEqual(upTo(count));
  // This node has not seen the archive yet, so all of these are proposed twice.
  expect(story.many(4, (i) => ["n3", "incr p:n", i % 2 === 0 ? keyed(count + i, 5000) : {}])).toEqual(
    upTo(4).map((i) => count + i),
  );
  expect(story.onShard("n3", ".scan", "", "4", "", "")).toEqual([null, ["p:n"]]);
  story.do("n1", "del p:n");
  expect(story.many(10, (i) => ["n2", "incr p:n", keyed(100 * i)])).toEqual(
    upTo(10).map((i) => 100 * i - 99),
  );
  expect(story.do("n2", "decr p:n", keyed(4))).toMatch(/idempotency/i);
  story.pass(5100);
  expect(story.do("n2", "incr p:n", keyed(4))).toBe(1);
  story.pass(8000);
  expect(story.slots()).toEqual([1, 1, 1]);
});

soakTest("a key takes idempotency keys with more than a MiB of replies", () => {
  const story = new PaxosStory();
  const swap = (i: number): string =>
    String(story.do(NAMES[i % 3]!, `getset p:k ${i}${"v".repeat(60_000)}`, keyed(i)));
  swap(0);
  expect([...upTo(20), 2].map((i) => Number.parseInt(swap(i)) + 1)).toEqual([...upTo(20), 2]);
});

test.each(extent({ gate: [], soak: [30, 80, 130, 200, 300] }))(
  "increments that are repeated through all nodes count once, with a crash after %i ms",
  (delay) => {
    const story = new PaxosStory();
    const count = 1200;
    const [first, second] = NAMES.map((name, at) =>
      upTo(count).map((i) => story.ask(name, "incr p:n", keyed((i + 400 * at) % count))),
    );
    story.pass(delay);
    story.host("n3").crash("power");
    const answers = story.answers(first!);
    expect(new Set(answers)).toEqual(new Set(upTo(count)));
    expect(story.answers(second!)).toEqual([...answers.slice(400), ...answers.slice(0, 400)]);
    story.host("n3").start();
    story.ready();
    story.host("n1").crash("power");
    expect(story.many(count, (i) => ["n3", "incr p:n", keyed((i + 1) % count)])).toEqual(answers);
  },
);
