/** What a program and an operator see of a split (src/data/shard/ranges/SPEC.md, S4 to S7). */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import type { AdminRequest, AdminResult } from "../../../api/admin.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { keyGroupOf } from "../../../core/placement/hash-slot.ts";
import type { DatabaseCall } from "../../../data/engine/database-call.ts";
import type { Ownership } from "../../../data/engine/state/ownership.ts";
import { decodeShardState } from "../../../data/engine/state/shard-state.ts";
import { checkedChoice } from "../../../sim/checkers/checked-choice.ts";
import { compareReplicas } from "../../../sim/oracle/compare-replicas.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import { type Asked, plain } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import type { CallOptions } from "../../api.ts";
import { Resharded } from "../ranges/resharding.testkit.ts";

class Split extends Resharded {
  constructor(options: ConstructorParameters<typeof Resharded>[1] = {}) {
    super({ shards: "auto" }, options);
  }

  /** Begins a split as a leader does. */
  begin(shards: number): void {
    const command = { type: "keyspace-alter", name: "k", limits: {}, shards, splitFor: "size" } as const;
    this.host("n1").node!.running!.context.change(command, () => undefined);
  }

  /** Hashes of the last key group, which take three slices. */
  fillLastGroup(): string[] {
    const keys = Array.from({ length: 2400 }, (_, i) => `k:${i}`).filter(
      (key) => keyGroupOf(binaryBytes(key)) === 7,
    );
    this.answers(keys.map((key) => this.ask("n1", `hset ${key} n 0`)));
    return keys;
  }

  transact(calls: readonly DatabaseCall[], options: CallOptions = {}): Asked {
    const asked: Asked = { answer: undefined, index: null, done: false };
    this.host("n2").node!.transaction(calls, [], options, (reply) =>
      Object.assign(asked, { answer: plain(reply), done: true }),
    );
    return asked;
  }

  get twoPhaseCommits(): number {
    return this.host("n2").node!.running!.coordinator.counters.committed;
  }
}

const under = (key: string): CallOptions => ({
  envelope: { kind: "idempotency", key: binaryBytes(key.padEnd(256)), lifetime: 600_000 },
});

const commandsOf = (...texts: readonly string[]): DatabaseCall[] =>
  texts.map((text) => commandCall(...(text.split(" ") as [string, ...string[]])));

test("an idempotency key holds through splits and an operator's resharding, and costs no two-phase commit at rest", () => {
  const story = new Split();
  story.fillLastGroup();
  const send = (i: number): Asked =>
    i % 3 === 0
      ? story.transact(commandsOf(`incr k:{${i % 10}}a`, `incr k:{${i % 10}}b`), under(`${i}`))
      : story.ask("n2", `incr k:n${i % 10}`, under(`${i}`));
  const first = Array.from({ length: 30 }, (_, i) => send(i));
  const again: [number, Asked][] = [];
  const write = (): void => {
    const i = first.push(send(first.length)) - 1;
    for (const each of [i, i - 1, i % 30]) again.push([each, send(each)]);
  };
  story.reshard(2, write);
  story.answers(first);
  story.reshard(4);
  const before = story.twoPhaseCommits;
  for (let i = 0; i < 20; i++) write();
  story.answers(first);
  expect(story.twoPhaseCommits).toBe(before);
  expect(story.do("n2", "decr k:n1", under("1"))).toContain("another request");

  story.reshard(3);
  for (const i of first.keys()) again.push([i, send(i)]);
  expect(story.answers(again.map(([, asked]) => asked))).toEqual(again.map(([i]) => first[i]!.answer));
  const counters = Array.from({ length: 10 }, (_, i) => `k:n${i} k:{${i}}a`).join(" ");
  const counts = story.do("n3", `mget ${counters}`) as readonly string[];
  expect(counts.reduce((sum, count) => sum + Number(count), 0)).toBe(first.length);
  expect(compareReplicas(story.cluster)).toEqual([]);
});

test("a transaction with a script waits for its key group beyond the usual timeout, and runs whole and once", () => {
  const story = new Split({ requestTimeout: 1000 });
  const used = story.fillLastGroup().slice(0, 20);
  const source = "for\ti=1,#ARGV\tdo\tredis.call('hincrby',ARGV[i],'n',1)end\treturn(1)";
  const { context } = story.cluster.hosts.find(({ node }) => node!.running!.context.leadsSystemGroup())!.node!
    .running!;
  const askShard = context.askShard.bind(context);
  context.askShard = (...asked) =>
    void context.clock.setTimer(asked[1].spec.name === ".range-purge" ? 600 : 0, () => askShard(...asked));
  const asked: Asked[] = [];
  let turns = 0;
  story.reshard(2, () => {
    if (turns++ % 40 > 0) return;
    for (const other of used.slice(0, 4))
      asked.push(
        story.transact(commandsOf(`hincrby ${other} m 1`, `eval ${source} 1 ${used[0]} ${used.join(" ")}`)),
      );
  });
  expect(story.answers(asked)).toEqual(asked.map(() => [expect.any(Number), 1]));
  const counts = story.answers(used.slice(0, 4).map((key) => story.ask("n3", `hmget ${key} n m`)));
  expect(counts).toEqual(counts.map(() => [`${asked.length}`, `${asked.length / 4}`]));
});

/** Writes to large collections of one slot, and to a twin of each in a keyspace that stays as it is. */
function writeToBoth(story: Split, turn: number): Asked[][] {
  const writes = [
    `hset X:{a}h f${(turn * 7919) % 30_000} ${turn}`,
    `hdel X:{a}h f${(turn * 104_729) % 30_000}`,
    `lpop X:{a}l`,
    `rpush X:{a}l ${turn}`,
    turn === 12 ? "rename X:{a}z X:{a}y" : `zadd X:{a}${turn < 12 ? "z" : "y"} ${-turn} m${turn}`,
    turn === 8 ? "del X:{a}s" : `sadd X:{a}s ${turn}`,
  ];
  return ["k", "twin"].map((name) => writes.map((write) => story.ask("n2", write.replaceAll("X", name))));
}

function withLargeCollections(): Split {
  const story = new Split({ placement: { copyAheadRecords: 3 } });
  story.createKeyspace({ name: "twin", shards: 1 });
  const words = (count: number, word: (i: number) => string): string =>
    Array.from({ length: count }, (_, i) => word(i)).join(" ");
  for (const name of ["k", "twin"]) {
    story.do("n1", `hset ${name}:{a}h ${words(20_000, (i) => `f${i} v`)}`);
    story.do("n1", `rpush ${name}:{a}l ${words(2000, String)}`);
    story.do("n1", `zadd ${name}:{a}z ${words(500, (i) => `${i} m${i}`)}`);
    story.do("n1", `sadd ${name}:{a}s ${words(500, String)}`);
  }
  return story;
}

function ownershipOf(story: Split, shard: number): Ownership | null {
  const replica = story.host("n1").node!.running!.replicas.get(story.keyspace.shardList[shard]!.group);
  if (replica?.kind !== "ordered" || replica.records.meta.length === 0) return null;
  return decodeShardState(replica.records.meta, replica.records).ownership;
}

test("large collections take writes while they are copied, and only their last changes wait for the freeze", () => {
  const story = withLargeCollections();
  const sent: string[] = [];
  for (const { node } of story.cluster.hosts) {
    const { context } = node!.running!;
    const askShard = context.askShard.bind(context);
    context.askShard = (...asked) => {
      sent.push(asked[1].spec.name);
      if (asked[1].spec.name === ".range-elements")
        sent.push(...asked[1].args.map((arg) => binaryString(arg)));
      askShard(...asked);
    };
  }
  const asked: Asked[][][] = [];
  story.reshard(2, () => void asked.push(writeToBoth(story, asked.length)));
  const [replies, wanted] = [0, 1].map((side) => story.answers(asked.flatMap((turn) => turn[side]!)));
  expect(replies).toEqual(wanted);
  const reads = ["hgetall X:{a}h", "lrange X:{a}l 0 -1", "zrange X:{a}y 0 -1", "smembers X:{a}s"];
  const contents = (name: string): string =>
    JSON.stringify(reads.map((read) => story.do("n3", read.replace("X", name))));
  expect(contents("k") === contents("twin")).toBe(true);
  expect(story.stored()).toEqual([0, 4]);
  const whileFrozen = sent.slice(sent.indexOf(".range-freeze"));
  expect(whileFrozen.filter((word) => word === ".slot-ahead")).toHaveLength(1);
  expect(whileFrozen).not.toContain("k:{a}h");
  expect(compareReplicas(story.cluster)).toEqual([]);
});

test.each(seeds(extent({ gate: 1, soak: 10 })))(
  "writes with idempotency keys reach collections once, while nodes crash during a split (seed %i)",
  (seed) => {
    const story = new Split({ seed, placement: { copyAheadRecords: 0 } });
    const random = story.cluster.random.fork("test");
    const lists = ["a", "b", "c", "d", "e", "f"].map((tag) => `k:{${tag}}`);
    for (const list of lists) story.do("n1", `rpush ${list} - - - - -`);
    const isUp = ({ node }: SimulatedHost): boolean => node?.ready === true;
    const writes: Asked[][] = [];
    const send = (i: number): void => {
      const { name } = random.pick(story.cluster.hosts.filter(isUp));
      (writes[i] ??= []).push(story.ask(name, `rpush ${lists[i % lists.length]} ${i}`, under(`${i}`)));
    };
    story.alter(8);
    const isOver = (): boolean =>
      story.cluster.hosts.every(
        (host) => isUp(host) && host.node!.keyspaces().every((each) => !each.resharding),
      );
    for (let turn = 0, crashes = 0; !isOver(); turn++, story.pass(20)) {
      expect(turn).toBeLessThan(3000);
      for (const i of [writes.length, random.integer(0, writes.length)]) send(i);
      const mover = story.cluster.hosts.find(
        (host) => isUp(host) && host.node!.running!.context.leadsSystemGroup(),
      );
      if (crashes === 4 || !story.cluster.hosts.every(isUp) || random.next() > 0.1) continue;
      const victim = (crashes++ % 2 === 0 ? mover : undefined) ?? random.pick(story.cluster.hosts);
      victim.crash();
      victim.start();
    }
    for (const i of writes.keys()) send(i);
    const lengths = story.answers(writes.map((copies) => copies.at(-1)!));
    const stored = lists.map((list) => story.do("n1", `lrange ${list} 0 -1`) as readonly string[]);
    expect(stored.flat()).toHaveLength(5 * lists.length + writes.length);
    expect(lengths).toEqual(writes.map((_, i) => stored[i % lists.length]!.indexOf(`${i}`) + 1));
    story.pass(1000);
    expect(compareReplicas(story.cluster)).toEqual([]);
  },
);

test("a flush does not wait for collections that are being copied ahead, and leaves nothing of them", () => {
  const story = withLargeCollections();
  story.alter(2);
  story.until("a first page", () => ownershipOf(story, 1)?.staging?.copies.length === 1);
  expect(story.at(0, ".flush")).toBe("OK");
  expect(story.keyspace.layout!.totals.moves).toBe(0);
  story.reshard(2);
  expect([0, 1].map((shard) => ownershipOf(story, shard)!.isAtRest)).toEqual([true, true]);
  expect(story.stored()).toEqual([0, 0]);
});

test("a flush does not wait for the index of a split", () => {
  const story = new Split();
  story.fill(4500);
  const { context } = story.cluster.hosts.find(({ node }) => node!.running!.context.leadsSystemGroup())!.node!
    .running!;
  const askShard = context.askShard.bind(context);
  let pages = 0;
  context.askShard = (...asked) => {
    const isListing = asked[1].spec.name === ".slot-list";
    pages += Number(isListing);
    context.clock.setTimer(isListing ? 500 : 0, () => askShard(...asked));
  };
  story.alter(2);
  story.until("the first page", () => pages === 1);
  expect([story.at(0, ".flush"), pages]).toEqual(["OK", 1]);
  story.fill(50);
  story.reshard(2);
  expect(story.at(0, ".scan", "", "100", "", "")).toHaveProperty("1.length", 50);
});

test("a script whose SORT reads keys of its group by a pattern is undone and repeated while they move", () => {
  const story = new Split();
  const used = story.fillLastGroup().slice(0, 20);
  const list = `k:{${used[0]}}`;
  story.do("n1", `rpush ${list} ${used.map((key) => key.slice(2)).join(" ")}`);
  const source = "redis.call('incr',KEYS[1]..'n')return#redis.call('sort',KEYS[1],'get','k:*->n')";
  const asked: Asked[] = [];
  story.reshard(2, () => void asked.push(story.ask("n2", `eval ${source} 1 ${list}`)));
  expect(new Set(story.answers(asked))).toEqual(new Set([20]));
  expect(story.do("n1", `get ${list}n`)).toBe(`${asked.length}`);
});

test("a flush inside a transaction waits for a split, and reaches the new shards", () => {
  const story = new Split();
  story.fill(50);
  story.begin(4);
  story.until("the split", () => story.keyspace.layout?.totals.moves === 1);
  const asked = story.transact(commandsOf(".flush-shards k:0 *", "set k:after 1"));
  expect(story.answers([asked])).toEqual([["OK", "OK"]]);
  expect(story.at(0, ".scan", "", "100", "", "")).toEqual([null, ["k:after"]]);
});

test.each([
  ["chain", 2],
  ["gossip", 8],
] as const)("a migration to %s waits for a split, and ends with %i shards", (replication, shards) => {
  const story = new Split();
  const keys = story.fill(50);
  const request: AdminRequest = { type: "migration-start", name: "k", to: checkedChoice({ replication }) };
  const results: AdminResult[] = [];
  story.begin(2);
  story.until("the split", () =>
    story.cluster.hosts.some(({ node }) => node!.keyspaces().some((each) => each.resharding)),
  );
  story.host("n1").node!.admin(request, (result) => results.push(result));
  story.until("an answer", () => results.length > 0);
  expect(results[0]).toMatchObject({ ok: true });
  story.until("the switch", () => story.keyspace.migration?.phase === "done");
  story.pass(1000);
  expect(story.keyspace).toMatchObject({ replication, shards });
  expect(story.answers(keys.map((key) => story.ask("n3", `get ${key}`)))).toEqual(keys.map(() => "value"));
});
