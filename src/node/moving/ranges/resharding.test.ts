import { expect, test, vi } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import type { AdminRequest } from "../../../api/admin.ts";
import { sha1 } from "../../../data/scripts/sha1.ts";
import { compareReplicas } from "../../../sim/oracle/compare-replicas.ts";
import {
  RESHARDING_STORIES,
  type ReshardingStory,
  tryReshardingStory,
} from "../../../sim/stories/resharding.testkit.ts";
import { type Asked, plain } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { partitions } from "../../../sim/world/network-faults.ts";
import { Resharded } from "./resharding.testkit.ts";

test("keys of every type spread over more shards and gather in fewer, while pipelined writes keep their order", () => {
  const story = new Resharded();
  story.fill(2400);
  const many = Array.from({ length: 5000 }, (_, i) => i).join(" ");
  const writes = ["set k:s v ex 900", `sadd k:set ${many}`, `hset k:h ${many}`, `zadd k:z ${many}`];
  for (const write of [...writes, "rpush k:l a b", "xadd k:x 1-1 f v", "ledger.append k:g e"])
    story.do("n1", write);
  const reads = ["pexpiretime k:s", "scard k:set", "hget k:h 4998", "zrank k:z 4999", "lrange k:l 0 -1"];
  const look = (): unknown[] =>
    [...reads, "xrange k:x - +", "ledger.head k:g"].map((read) => story.do("n3", read));
  const before = look();
  const asked: Asked[] = [];
  const write = (): void => void asked.push(story.ask("n2", "incr k:n"), story.ask("n2", "incr k:n"));

  story.reshard(4, write);
  for (const keys of story.stored()) expect(Math.abs(keys - 602)).toBeLessThan(30);
  story.reshard(2, write);
  expect(story.stored().slice(2)).toEqual([0, 0]);
  expect(story.keyspace.shardList.map(({ retired }) => retired)).toEqual([undefined, undefined, true, true]);
  expect(look()).toEqual(before);
  expect(story.answers(asked)).toEqual(asked.map((_, i) => i + 1));
  expect([story.at(0, ".dbsize"), story.at(1, ".dbsize")]).toEqual([2408, 0]);
  expect(compareReplicas(story.cluster)).toEqual([]);
});

test("a slot with many keys moves whole", () => {
  const story = new Resharded();
  story.do("n1", `mset ${Array.from({ length: 300 }, (_, i) => `k:{a}${i} v`).join(" ")} k:{b} v`);
  story.reshard(2);
  expect(story.stored()).toEqual([1, 300]);
});

test("a scan that began before lists every key once, while slots move", () => {
  const story = new Resharded({ shards: 3 });
  const keys = story.fill(900);
  const found: string[] = [];
  let [shard, from] = [0, ""];
  const page = (): void => {
    if (shard === story.keyspace.shardList.length) return;
    const [next, some] = story.at(shard, ".scan", from, "7", "", "") as [string | null, string[]];
    expect(some.length).toBeLessThanOrEqual(7);
    found.push(...some);
    [shard, from] = next === null ? [shard + 1, ""] : [shard, next];
  };
  for (let i = 0; i < 50; i++) page();
  let turns = 0;
  const sometimes = (): void => (++turns % 6 === 0 ? page() : undefined);
  story.reshard(5, sometimes);
  story.reshard(1, sometimes);
  expect(shard).toBeLessThan(3);
  for (let i = 0; i < 500; i++) page();
  expect(found.sort()).toEqual(keys);
});

test.each(Object.keys(RESHARDING_STORIES) as ReshardingStory[])("%s", (name) => {
  for (const seed of seeds(extent({ gate: 1, soak: 10 }))) expect(tryReshardingStory(name, seed)).toEqual([]);
});

test("the default keyspace is resharded with its scripts, waiters and prefixes", () => {
  const story = new Resharded({ name: "default" });
  story.createKeyspace({ name: "other", shards: 1 });
  const script = "return(redis.call(ARGV[1],ARGV[2]))";
  expect(story.do("n1", `eval ${script} 1 a{x} incr b{x}`)).toBe(1);
  const got: Record<string, unknown> = {};
  for (const name of ["n3", "n1"]) {
    story.host(name).node!.block(commandCall("blpop", "{x}", "0"), {}, (reply) => (got[name] = plain(reply)));
    story.pass(100);
  }
  story.alter(3);
  expect(story.admin("n1", { type: "keyspace-create", spec: { name: "late" } })).toMatchObject({
    message: expect.stringContaining('"default" is changing to 3 shards'),
  });
  story.reshard(3);
  const known = `evalsha ${sha1(Buffer.from(script))}`;
  expect(story.do("n1", `${known} 1 a{x} incr b{x}`)).toBe(2);
  expect(story.do("n1", `${known} 1 a{x} incr b`)).toContain("is in another shard");
  expect(story.do("n1", `${known} 0 echo home`)).toBe("home");
  for (const element of "ab") {
    story.do("n1", `rpush {x} ${element}`);
    story.pass(150);
  }
  expect(got).toEqual({ n3: ["{x}", "a"], n1: ["{x}", "b"] });
  expect(story.at(2, ".prefix-states")).toEqual(["other", "closed"]);
  for (const key of ["late:a", "late:b", "late:c"]) story.do("n1", `set ${key} v`);
  story.createKeyspace({ name: "late", shards: 1 });
  expect([story.do("n2", "exists late:a late:b late:c"), story.at(0, ".dbsize")]).toEqual([3, 1]);
});

test("a flush and a new shard count are accepted in the middle of resharding", () => {
  const story = new Resharded();
  story.fill(8400);
  const planned = story.admin("n2", {
    type: "keyspace-alter",
    name: "k",
    limits: {},
    shards: 4,
    dryRun: true,
  });
  expect(planned).toHaveProperty("plan.resharding", {
    from: 1,
    to: 4,
    unit: "slot",
    moved: 0,
    total: 12_288,
  });
  story.alter(2);
  story.until("some progress", () => story.keyspace.resharding!.moved > 0);
  expect(story.keyspace.resharding).toMatchObject({ from: 1, to: 2, unit: "slot", total: 8192 });
  // One slice: 4,000 of the 4,200 keys that leave.
  expect(story.keyspace.resharding!.moved / 8192).toBeCloseTo(4000 / 4200, 1.5);
  expect(story.at(0, ".flush")).toBe("OK");
  const keys = story.fill(50);
  story.reshard(1);
  expect(story.stored()).toEqual([50, 0]);
  expect(story.at(0, ".scan", "", "100", "", "")).toEqual([null, keys]);
});

test("ranges leave retired shards, and the balancer fills new ones", () => {
  const story = new Resharded({ placement: "range", limits: { maxRangeBytes: 4096 } });
  const keys = story.fill(600);
  story.reshard(3);
  story.until("ranges in all shards", () => story.stored().every((count) => count > 0));
  story.reshard(1);
  story.pass(3000);
  expect(story.stored()).toEqual([600, 0, 0]);
  expect(story.at(0, ".scan", "", "1000", "", "")).toEqual([null, keys]);
});

test("invalid requests are refused with the reason", () => {
  const story = new Resharded();
  const alter = (name: string, shards: number): AdminRequest => ({
    type: "keyspace-alter",
    name,
    limits: {},
    shards,
  });
  const migrate = (replication: "chain" | "gossip"): AdminRequest => ({
    type: "migration-start",
    name: "k",
    to: { replication },
  });
  const refusal = (request: AdminRequest): unknown =>
    (story.admin("n1", request) as { message?: string }).message;
  story.createKeyspace({ name: "g", replication: "gossip", shards: 1 });
  expect(refusal(alter("g", 2))).toContain("gossip has none");
  expect(refusal(alter("k", 0))).toContain("from 1 to 1024");
  story.alter(2);
  expect(refusal(migrate("chain"))).toContain("is changing to 2 shards");
  story.reshard(2);
  expect(refusal(migrate("gossip"))).toContain("it was resharded");
  expect(refusal({ type: "range-split", name: "k", key: "a" })).toContain("spread by hash");
  expect(refusal(migrate("chain"))).toBeUndefined();
  expect(refusal(alter("k", 3))).toContain("is migrating");
});

test("a key moves with its slot although its renaming was lost with a primary during the indexing", () => {
  const story = new Resharded({ replication: "primary", ack: "primary", replicas: 2 }, { nodes: 5 });
  story.do("n1", "set k:{a}old v", { ack: "all" });
  const mover = story.cluster.hosts.find(({ node }) => node!.running!.context.leadsSystemGroup())!;
  const { context } = mover.node!.running!;
  expect(story.keyspace.shardList[0]!.replicas).not.toContain(context.self);
  const askShard = context.askShard.bind(context);
  const held: Parameters<typeof askShard>[] = [];
  const holding = vi.spyOn(context, "askShard").mockImplementation((...asked) => {
    if ([".slot-list", ".slot-index"].includes(asked[1].spec.name)) held.push(asked);
    else askShard(...asked);
  });
  story.alter(2);
  story.until("the indexing", () => held.length > 0);
  holding.mockRestore();

  const primary = story.leaderOf("k:{a}old");
  const others = story.othersThan(mover).map(({ name }) => name);
  story.cluster.network.block(partitions.isolate(others, primary.name));
  expect(story.do(primary.name, "rename k:{a}old k:{a}new")).toBe("OK");
  askShard(...held[0]!);
  story.pass(20);
  primary.crash();
  story.until("the end", () => mover.node!.keyspaces().every(({ resharding }) => resharding === undefined));
  expect(story.do(mover.name, "mget k:{a}old k:{a}new")).toEqual(["v", null]);
});

test("during and after resharding, a script lists all keys that it asks for, or is refused", () => {
  const story = new Resharded();
  story.fill(200);
  story.do("n1", "mset k:{a}1 v k:{a}2 v");
  const ask = (pattern: string): Asked =>
    story.ask("n2", `eval return(#redis.call('keys','${pattern}')) 1 k:{a}`);
  const [tagged, all]: [Asked[], Asked[]] = [[], []];
  const refused = expect.stringMatching(/other shards/) as unknown;
  for (const shards of [3, 1]) {
    story.reshard(shards, () => {
      tagged.push(ask("k:{a}*"));
      all.push(ask("k:*"));
    });
    expect(story.answers([ask("k:*")])).toEqual([shards === 1 ? 202 : refused]);
  }
  expect(story.answers(tagged)).toEqual(tagged.map(() => 2));
  for (const count of story.answers(all)) expect(count).toEqual(typeof count === "number" ? 202 : refused);
  expect(compareReplicas(story.cluster)).toEqual([]);
});
