import { expect, test } from "vitest";
import type { AdminRequest } from "../../../api/admin.ts";
import type { KeyspaceDeclaration } from "../../../api/keyspaces.ts";
import { groupId } from "../../../core/ids.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { sha1 } from "../../../data/scripts/sha1.ts";
import { plain, Story } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import type { ReplyCallback } from "../../api.ts";
import { changeLayout, type RangeCommand } from "../../catalog/ranges.ts";

class Ranged extends Story {
  constructor(spec: Partial<KeyspaceDeclaration> = {}) {
    super({ defaultShards: 1, peerVersion: PEER_VERSION });
    this.pass(1500);
    this.change({ type: "keyspace-create", spec: { name: "r", placement: "range", shards: 3, ...spec } });
    this.pass(1000);
  }

  get node() {
    return this.host("n1").node!;
  }

  get keyspace() {
    return this.node.keyspaces().find(({ name }) => name === "r")!;
  }

  get layout() {
    return this.keyspace.layout!;
  }

  change(request: AdminRequest): void {
    expect(this.admin("n1", request)).toMatchObject({ ok: true });
  }

  /** `meanwhile` is called every millisecond. */
  move(shard: number, meanwhile?: () => void): void {
    const { moves } = this.layout.totals;
    this.change({ type: "range-move", name: "r", key: "", shard });
    for (let left = 30_000; this.layout.totals.moves === moves; this.pass(1)) {
      if (left-- === 0) throw new Error("the move does not end");
      meanwhile?.();
    }
  }

  answer(ask: (done: ReplyCallback) => void): unknown {
    const replies: unknown[] = [];
    ask((reply) => replies.push(plain(reply)));
    this.until("an answer", () => replies.length > 0);
    return replies[0];
  }

  whole(name: string, ...args: string[]): unknown {
    return this.answer((done) =>
      this.node.executeOn(this.keyspace.shardList[0]!.group, commandCall(name, ...args), {}, done),
    );
  }

  fill(count: number): string[] {
    const keys = numbers(count).map((i) => `r:${1000 + i}`);
    expect(this.do("n1", `mset ${keys.map((key) => `${key} value`).join(" ")}`)).toBe("OK");
    return keys;
  }
}

const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i);

test("keys of every type arrive as they were, large collections too", () => {
  const story = new Ranged();
  const many = numbers(9000).join(" ");
  for (const write of [
    "set r:s v ex 900",
    `sadd r:set ${many}`,
    `hset r:h ${many}`,
    `zadd r:z ${many}`,
    `rpush r:l ${many}`,
    "xadd r:x 1-1 a b",
    "queue.add r:q job",
  ])
    story.do("n1", write);
  const look = (): unknown[] => [
    ...["s", "set", "h", "z", "l", "x"].map((key) => story.do("n2", `dump r:${key}`)),
    ...["pexpiretime r:s", ".version r:z", "queue.job r:q @1"].map((read) => story.do("n2", read)),
    story.whole(".queues", "", "10"),
    story.whole(".dbsize"),
  ];
  const before = JSON.stringify(look());
  expect(before).toContain('[null,["r:q"]],7]');
  for (const shard of [1, 0]) {
    story.move(shard);
    expect(JSON.stringify(look())).toBe(before);
  }
});

test("pipelined writes keep their order, and none fails", () => {
  const story = new Ranged();
  const asked: { answer: unknown }[] = [];
  for (const shard of [1, 2, 0, 1])
    story.move(shard, () => asked.push(story.ask("n2", "incr r:n"), story.ask("n2", "incr r:n")));
  story.pass(500);
  expect(asked.length).toBeGreaterThan(50);
  expect(asked.map(({ answer }) => answer)).toEqual(asked.map((_, i) => i + 1));
});

test("sessions and idempotency keys detect a retry after the key has moved", () => {
  const story = new Ranged();
  const session = {
    kind: "session",
    token: story.whole(".session-open") as number,
    acknowledged: 1,
  } as const;
  const decider = story.keyspace.shardList[0]!.group;
  const send = (sequence: number): unknown[] => [
    story.do("n2", "incr r:n", { decider, envelope: { ...session, sequence } }),
    story.do("n3", "incr r:n", {
      envelope: { kind: "idempotency", key: Uint8Array.of(sequence), lifetime: 60_000 },
    }),
  ];
  expect(send(1)).toEqual([1, 2]);
  for (const shard of [1, 2, 0]) {
    story.move(shard);
    expect([...send(1), ...send(2)]).toEqual([1, 2, 3, 4]);
  }
});

test("a command's own conflict error is returned, whichever shard owns the range", () => {
  const story = new Ranged();
  for (const shard of [1, 2]) {
    story.move(shard);
    const envelope = { kind: "idempotency", key: Uint8Array.of(shard), lifetime: 60_000 } as const;
    expect(story.do("n1", "ledger.append r:l x ifsize 5", { envelope })).toMatch("has 0 entries, not 5");
  }
});

test("waiters keep their places, and are woken in the new shard", () => {
  const story = new Ranged();
  const got: Record<string, unknown> = {};
  for (const name of ["n3", "n1", "n2"]) {
    story.host(name).node!.block(commandCall("blpop", "r:l", "0"), {}, (reply) => (got[name] = plain(reply)));
    story.pass(100);
  }
  story.move(2);
  for (const element of "abc") {
    story.do("n1", `rpush r:l ${element}`);
    story.pass(150);
  }
  expect(got).toEqual({ n3: ["r:l", "a"], n1: ["r:l", "b"], n2: ["r:l", "c"] });
});

test("WATCH notices a key that came and went before its range moved", () => {
  const story = new Ranged();
  const set = commandCall("set", "r:k", "v");
  const watched = [{ key: set.args[0]!, database: 0, version: story.do("n1", ".version r:k") as number }];
  story.do("n1", "set r:k other");
  story.do("n1", "del r:k");
  story.move(1);
  story.answer((done) => story.node.transaction([set], watched, {}, done));
  expect(story.do("n1", "get r:k")).toBeNull();
});

test("a script follows its hash tag to a new shard, and cannot reach other keys", () => {
  const story = new Ranged();
  const script = "return(redis.call(ARGV[1],ARGV[2]))";
  expect(story.do("n1", `eval ${script} 1 r:{a}1 incr r:{a}2`)).toBe(1);
  story.move(1);
  const known = `evalsha ${sha1(Buffer.from(script))}`;
  expect(story.do("n1", `${known} 1 r:{a}1 incr r:{a}2`)).toBe(2);
  expect(story.do("n1", `${known} 1 r:{a}1 incr r:b`)).toContain("may be in another range");
  expect(story.do("n1", `${known} 2 r:a r:b incr r:b`)).toContain("must be equal up to the end of a {tag}");
  expect(story.do("n1", `${known} 1 r:a keys *`)).toContain("cannot list or count");
});

test("ranges split by size and spread; a flush in the middle of a move leaves nothing; then they merge, and all comes to rest", () => {
  const story = new Ranged({ limits: { maxRangeBytes: 4096 } });
  const keys = story.fill(1000);
  story.pass(10_000);
  expect(story.layout.ranges.map(({ figures }) => figures!.bytes <= 4096)).toEqual(
    numbers(8).map(() => true),
  );
  expect(new Set(story.layout.ranges.map(({ shard }) => shard)).size).toBe(3);
  expect(story.whole(".scan", "", "5000", "", "")).toEqual([null, keys]);
  story.change({ type: "range-move", name: "r", key: "", shard: (story.layout.ranges[0]!.shard + 1) % 3 });
  expect(story.whole(".flush")).toBe("OK");
  expect([story.whole(".dbsize"), story.whole(".scan", "", "10", "", "")]).toEqual([0, [null, []]]);
  story.pass(80_000);
  const { layout } = story;
  expect(layout.ranges).toHaveLength(1);
  story.pass(20_000);
  expect(story.layout).toBe(layout);
});

test.each<[string, (i: number) => string, number[]]>([
  ["many keys", (i) => `r:${i % 10}`, [0, 1]],
  ["one tag", (i) => `r:{hot}${i % 10}`, [0]],
  ["ever new keys at the end", (i) => `r:${10_000 + i}`, [0]],
])("load on %s", (_, keyOf, shards) => {
  const story = new Ranged({ limits: { maxRangeLoad: 35 } });
  for (let i = 0; i < 700; i++, story.pass(20)) story.ask(`n${1 + (i % 3)}`, `get ${keyOf(i)}`);
  expect(story.layout.ranges.map(({ shard }) => shard).sort((a, b) => a - b)).toEqual(shards);
});

test("a watch can start while a range is moving", () => {
  const story = new Ranged({ limits: { maxRangeBytes: 8192 } });
  story.fill(300);
  const starts: unknown[] = [];
  story.move(1, () => starts.push(story.whole(".range-revisions")));
  expect(starts.length).toBeGreaterThan(3);
  for (const start of starts) expect(start).toHaveLength(3);
});

test("an abandoned move leaves the keys already moved in a range of their own", () => {
  const { keyspace } = new Ranged();
  const step = { name: "r", group: 7, step: 1 };
  const commands: RangeCommand[] = [
    { type: "range-move", name: "r", key: "", shard: 2, automatic: true },
    { type: "range-switched", ...step, reached: "r:m", index: 5 },
    { type: "range-stepped", ...step },
    { type: "range-switched", ...step, reached: "r:m", index: 6 },
    { type: "range-stepped", ...step, step: 2 },
  ];
  const { layout } = commands.reduce((before, command) => ({ ...before, ...changeLayout(before, command) }), {
    ...keyspace,
    groups: [7, 8, 9].map(groupId),
  });
  expect(layout).toMatchObject({
    move: null,
    ranges: [
      { from: "r:", shard: 0 },
      { from: "r:m", shard: 2 },
    ],
  });
});

test("invalid requests are refused with the reason", () => {
  const story = new Ranged();
  const refusals: [AdminRequest, string][] = [
    [
      { type: "keyspace-create", spec: { name: "g", placement: "range", replication: "gossip" } },
      "needs one order",
    ],
    [{ type: "keyspace-create", spec: { name: "h", limits: { maxRangeLoad: 5 } } }, "placement range"],
    [{ type: "keyspace-alter", name: "r", limits: { maxRangeBytes: 5 } }, "from 1024"],
    [{ type: "range-split", name: "default", key: "a" }, "spread by hash"],
    [{ type: "range-split", name: "r", key: "{a}b" }, 'split at "{a}"'],
    [{ type: "range-split", name: "r", key: "a".repeat(257) }, "at most 256 bytes"],
    [{ type: "range-merge", name: "r", key: "a" }, "first range"],
    [{ type: "range-move", name: "r", key: "a", shard: 3 }, "shards 0 to 2"],
  ];
  for (const [request, reason] of refusals)
    expect(story.admin("n2", request)).toHaveProperty("message", expect.stringContaining(reason));
});
