/** What a program and an operator see of a split (src/data/shard/ranges/SPEC.md, S4 to S7). */
import { expect, test } from "vitest";
import type { AdminRequest, AdminResult } from "../../../api/admin.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import { keyGroupOf } from "../../../core/placement/hash-slot.ts";
import type { DatabaseCall } from "../../../data/engine/database-call.ts";
import { checkedChoice } from "../../../sim/checkers/checked-choice.ts";
import { compareReplicas } from "../../../sim/oracle/compare-replicas.ts";
import { type Asked, plain } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/workloads/workload.ts";
import type { CallOptions } from "../../api.ts";
import { Resharded } from "./resharding.testkit.ts";

class Split extends Resharded {
  constructor(options: ConstructorParameters<typeof Resharded>[1] = {}) {
    super({ autoSplit: true }, options);
  }

  /** Begins a split as a leader does. */
  begin(shards: number): void {
    const command = { type: "keyspace-alter", name: "k", limits: {}, shards, splitFor: "load" } as const;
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
  const story = new Split({ node: { requestTimeout: 1000 } });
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
  story.host("n1").node!.admin(request, (result) => results.push(result));
  story.until("an answer", () => results.length > 0);
  expect(results[0]).toMatchObject({ ok: true });
  story.until("the switch", () => story.keyspace.migration?.phase === "done");
  story.pass(1000);
  expect(story.keyspace).toMatchObject({ replication, shards });
  expect(story.answers(keys.map((key) => story.ask("n3", `get ${key}`)))).toEqual(keys.map(() => "value"));
});
