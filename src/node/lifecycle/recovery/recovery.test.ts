import { describe, expect, it } from "vitest";
import { fromReply, type Lease } from "../../../api/types/directory/replies.ts";
import { REPLICATIONS } from "../../../core/replication/replications.ts";
import { MapReply } from "../../../core/reply.ts";
import { readFence } from "../../../io/storage/fence.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { handoverOf } from "../../catalog/handovers.ts";
import type { Examination } from "./losses.ts";
import { Disaster } from "./recovery.testkit.ts";

const codes = ({ problems }: Examination): string[] => problems.map(({ code }) => code);
const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i);

function withAllProtocols(): Disaster {
  const story = new Disaster();
  for (const replication of REPLICATIONS) story.create({ name: replication, replication, shards: 1 });
  return story;
}

/** Runs the command in every keyspace, whose name stands for `@`. */
const everywhere = (story: Disaster, host: string, command: string) =>
  Object.fromEntries(
    REPLICATIONS.map((name) => [
      name,
      story.do(
        host,
        command.replace("@", name),
        name === "quorum" && story.host(host).node!.nodes().length === 1 ? { quorum: 1 } : {},
      ),
    ]),
  );
const all = (answer: unknown) => Object.fromEntries(REPLICATIONS.map((name) => [name, answer]));

describe("a recovered cluster", () => {
  it("has the state and the log of its survivor in all protocols, and grows until it can lose that node", async () => {
    const story = withAllProtocols();
    for (const i of numbers(20)) everywhere(story, "n1", `set @:${i} ${"x".repeat(1000)}`);
    everywhere(story, "n1", "incr @:count");
    story.pass(5000);
    everywhere(story, "n3", "incr @:count");
    everywhere(story, "n2", "del @:0");
    story.pass(500);

    const found = await story.recover(["n3"]);
    expect(codes(found)).toEqual(["recent-writes", "log-tail"]);
    expect(found.shards.slice(1)).toMatchObject(
      REPLICATIONS.map(() => ({ keys: 20, left: 1, replicas: 3, sources: ["n3"] })),
    );
    expect(everywhere(story, "r1", "get @:count")).toEqual(all("2"));

    story.join("r2", "r3");
    expect(everywhere(story, "r1", "incr @:count")).toEqual(all(3));
    story.pass(1000);
    story.crash("r1");
    story.pass(10_000);
    expect(everywhere(story, "r2", "incr @:count")).toEqual(all(4));
    expect(everywhere(story, "r3", "strlen @:19")).toEqual(all(1000));
    expect(everywhere(story, "r3", "get @:0")).toEqual(all(null));
  });

  it("tells nodes that have the old clusterId the new one, and never to give up the recovered directory", async () => {
    const story = new Disaster();
    story.fence = true;
    const old = story.statusOf("n1").cluster!;
    await story.recover(["n1"]);
    const cluster = story.statusOf("r1").cluster!;
    const [first, second] = [story.host("r1"), story.cluster.addHost("r2", ["r1"])];
    second.clusterId = old.slice(0, 8);
    second.start();
    story.until("the refusal", () => second.refusal?.includes("`kvorum recover` has replaced") === true);
    second.crash();
    second.clusterId = cluster;
    second.start();
    story.ready();

    first.crash();
    first.clusterId = old;
    first.start();
    story.until("the refusal", () => first.refusal !== null);
    expect(first.refusal).toContain(`set clusterId to ${cluster}`);
    expect(first.refusal).not.toMatch(/(new|empty) directory/);
  });

  it("keeps the copy of a node that gave way, and advises checking it before a restore", async () => {
    const story = new Disaster({ writesDurably: true });
    story.create({ name: "chain", replication: "chain", shards: 1 });
    story.host("n3").disk.setDelay(25);
    for (const i of numbers(60)) {
      story.do("n1", `set chain:a ${i}`);
      story.pass(100);
    }
    const { problems } = await story.recover(["n3"]);
    expect(problems.find(({ code }) => code === "shard-outdated")?.advice).toMatch(/^Compare its last write/);
    expect(story.do("r1", "get chain:a")).toBe("59");
  });

  it("takes the best of several survivors, in whichever order they are given", async () => {
    const story = withAllProtocols();
    for (const key of ["changed", "deleted"]) everywhere(story, "n1", `set @:${key} old`);
    story.pass(1000);
    story.crash("n1");
    story.pass(10_000);
    everywhere(story, "n2", "set @:changed new");
    everywhere(story, "n2", "del @:deleted");
    story.pass(500);
    story.crash("n2", "n3");
    story.host("n1").start();
    story.pass(1000);
    expect(story.do("n1", "set gossip:alone here")).toBe("OK");

    for (const [into, names] of [
      ["r1", ["n1", "n2"]],
      ["s1", ["n2", "n1"]],
    ] as const) {
      expect(codes(await story.recover(names, into))).toContain("majority-left");
      expect(everywhere(story, into, "get @:changed")).toEqual(all("new"));
      expect(everywhere(story, into, "get @:deleted")).toEqual(all(null));
      expect(story.do(into, "get gossip:alone")).toBe("here");
    }
  });

  it("names the shards without a survivor, and begins them empty", async () => {
    const story = new Disaster();
    for (const replication of REPLICATIONS)
      story.create({ name: replication, replication, shards: 3, replicas: 1 });
    const found = await story.recover(["n2"]);
    expect(codes(found).filter((code) => code === "shard-lost")).toHaveLength(REPLICATIONS.length);
    for (const i of numbers(8)) expect(everywhere(story, "r1", `incr @:${i}`)).toEqual(all(1));
  });

  it("does not report a remaining majority if any shard has lost its own", async () => {
    const story = new Disaster({ nodes: 5, defaultShards: 5 });
    story.pass(1000);
    const found = await story.recover(["n1", "n2", "n3"]);
    expect(found.shards.map(({ left }) => left)).toContain(1);
    expect(codes(found)).not.toContain("majority-left");
  });

  it("never reuses a version that only lost nodes knew, even after a second recovery", async () => {
    const story = new Disaster();
    story.create({ name: "p", replication: "paxos", shards: 1 });
    const write = (host: string, key: string): number => {
      story.do(host, `incr ${key}`);
      return Number(story.do(host, `.version ${key}`));
    };
    for (const key of ["a", "p:a"]) write("n1", key);
    story.pass(500);
    story.crash("n3");
    story.pass(5000);
    const keys = ["a", "new", "p:a", "p:new"];
    let highest = Math.max(...numbers(5).flatMap(() => keys.map((key) => write("n1", key))));
    for (const [from, into] of [
      ["n3", "r1"],
      ["r1", "s1"],
    ] as const) {
      await story.recover([from], into);
      const versions = keys.map((key) => write(into, key));
      expect(Math.min(...versions)).toBeGreaterThan(highest);
      highest = Math.max(...versions);
    }
  });

  it.each([
    ["locks", "lock.acquire l someone 100"],
    ["directories", "directory.join d http://server"],
  ])("never reuses a token of %s", async (_kind, command) => {
    const story = new Disaster();
    const take = (host: string): number => {
      const reply = story.do(host, command);
      const token = reply instanceof MapReply ? (fromReply(reply) as Lease).lease : reply;
      story.pass(500);
      return Number(token);
    };
    const first = take("n1");
    story.crash("n3");
    story.pass(5000);
    const lost = take("n1");
    expect(lost).toBeGreaterThan(first);
    await story.recover(["n3"]);
    expect(take("r1")).toBeGreaterThan(lost + 1e9);
  });

  it("calls off the creation of a keyspace that is taking keys over, and says so", async () => {
    const story = new Disaster();
    story.do("n1", "set p:a 1");
    const node = story.host("n1").node!;
    node.admin({ type: "keyspace-create", spec: { name: "p", shards: 1 } }, () => undefined);
    story.until("the copy", () => handoverOf(node.backup!.catalog, "p")?.phase === "copying");
    expect(codes(await story.recover(["n1"]))).toContain("creation");
    expect(story.do("r1", "get p:a")).toBe("1");
  });

  it.each([
    [10, "raft"],
    [3000, "gossip"],
  ])("keeps a keyspace %i ms after its migration to gossip began, with %s", async (delay, replication) => {
    const story = new Disaster();
    story.create({ name: "m", shards: 1 });
    story.do("n1", "incr m:a");
    story.admin("n1", { type: "migration-start", name: "m", to: { replication: "gossip" } });
    story.pass(delay);
    await story.recover(["n1"]);
    const { keyspaces, replicas } = story.host("r1").node!.status();
    expect(keyspaces[1]).toMatchObject({ name: "m", replication });
    expect(replicas.map(({ keyspace }) => keyspace)).not.toContain("m:next");
    expect(story.do("r1", "incr m:a")).toBe(2);
  });

  it.each([10, 3000])(
    "keeps a keyspace %i ms after its migration began, and can migrate it again",
    async (delay) => {
      const story = new Disaster();
      story.create({ name: "m", replication: "chain", shards: 1 });
      story.do("n1", "incr m:a");
      const outdate = story.host("n2").copyDirectory();
      story.admin("n1", { type: "migration-start", name: "m", to: { replication: "raft" } });
      story.pass(delay);
      story.do("n1", "incr m:a");
      story.pass(20);
      story.crash("n2");
      outdate();
      await story.recover(["n2", "n1"]);
      expect(
        story.admin("r1", { type: "migration-start", name: "m", to: { replication: "primary" } }).ok,
      ).toBe(true);
      story.until("the switch", () => story.host("r1").node!.keyspaces()[1]!.replication === "primary");
      story.join("r2");
      expect(story.do("r2", "incr m:a")).toBe(3);
    },
  );

  it("ends up with its replicas in different zones, though the processes of one machine join first", async () => {
    const story = new Disaster({ siteOf: (host) => ({ zone: host.slice(0, 2) }) });
    await story.recover(["n1"]);
    story.join("r1.2", "r1.3", "r2", "r2.2", "r3");
    const node = story.host("r1").node!;
    const holders = node.nodes().filter(({ id }) => node.shards()[0]!.replicas.includes(id));
    expect(holders.map(({ zone }) => zone)).toEqual(["r1", "r2", "r3"]);
  });

  it("is marked as unfinished after a power failure at any step, until an attempt gets through", async () => {
    const story = new Disaster();
    story.do("n1", "set a 1");
    story.pass(100);
    const target = story.cluster.addHost("r1", []);
    let effects = 1;
    for (; (await story.attempt(["n1"], target, effects)) === null; effects++)
      expect(readFence(target.disk)).toEqual({ why: "unfinished" });
    expect(effects).toBeGreaterThan(8);
    expect(readFence(target.disk)).toBeNull();
    target.start();
    story.ready();
    expect(story.do("r1", "get a")).toBe("1");
  });
});

describe("old nodes", () => {
  it("go on serving beside a rehearsal, also when they start one by one or are cut off", async () => {
    const story = new Disaster();
    story.create({ name: "g", replication: "gossip", shards: 1 });
    story.pass(2000);
    await story.recover(["n1"]);
    story.host("n2").start();
    story.pass(15_000);
    expect(story.do("n2", "set g:a 1")).toContain("kvorum recover has made a new one");
    for (const name of ["n1", "n3"]) story.host(name).start();
    story.ready();
    story.pass(2000);
    expect(story.do("n2", "set a 1")).toBe("OK");
    expect(story.statusOf("r1").livePredecessor?.cluster).toBe(story.statusOf("n1").cluster);
    story.crash("n1", "n3");
    story.pass(15_000);
    expect(story.do("n2", "set g:a 1")).toBe("OK");
  });

  it("can be ordered to stop at their old addresses, even as a majority", async () => {
    const story = new Disaster();
    story.fence = true;
    await story.recover(["n1"]);
    for (const name of ["n2", "n3"]) story.host(name).start();
    story.pass(1500);
    for (const name of ["n2", "n3"]) {
      expect(story.host(name).refusal).toContain("this node is fenced");
      expect(readFence(story.host(name).disk)).toEqual({
        why: "replaced",
        successor: story.host("r1").node!.status().cluster,
      });
    }
  });

  it("leave no store open, which would keep their process alive, if they are stopped while they read their log", () => {
    const story = new Disaster({ nodes: 1 });
    const host = story.host("n1");
    host.crash();
    host.start();
    story.until("the log", () => host.node?.status().waiting?.reason === "the log to be recovered");
    host.node!.close(() => undefined);
    story.pass(2000);
    const errors: unknown[] = [];
    host.store.open((error) => errors.push(error));
    story.pass(100);
    expect(errors).toEqual([null]);
  });

  it("are stopped at new addresses when they connect, and can join with an empty directory", async () => {
    const story = new Disaster();
    story.do("n1", "set a 1");
    story.pass(100);
    const [n2, n3] = [story.host("n2"), story.host("n3")];
    n2.wipe();
    await story.attempt(["n1"], n2);
    n2.start();
    story.ready();
    n3.move();
    n3.start();
    story.until("n3 to be fenced", () => n3.refusal?.includes("fenced") === true, 8000);
    n3.wipe();
    n3.start();
    story.ready();
    expect(story.do("n3", "get a")).toBe("1");
  });
});

/** Each of the two shards is on one node, so that one of them can be of any earlier moment than the other. */
async function apart(
  placement: "spread" | "range",
  early: string,
  delay: number,
  begin: (story: Disaster) => void,
) {
  const story = new Disaster();
  story.create({ name: "k", shards: 2, replicas: 1, placement });
  const node = story.host("n1").node!;
  const holders = node
    .shards()
    .filter(({ keyspace }) => keyspace === "k")
    .map(({ replicas }) => `n${replicas[0]!}`);
  const host = story.host(holders[early === "first" ? 0 : 1]!);
  begin(story);
  story.pass(delay);
  const restore = host.copyDirectory();
  story.pass(1500);
  host.crash();
  restore();
  return { story, found: await story.recover(holders) };
}

it("a transaction is not reported as torn just because its coordinator's clock was ahead", async () => {
  const story = new Disaster();
  story.create({ name: "k", shards: 2 });
  const nodes = ["n1", "n2", "n3"];
  const calls = [commandCall("incr", "k:{a}"), commandCall("incr", "k:{b}")];
  const leaders = story
    .host("n1")
    .node!.shards()
    .filter(({ keyspace }) => keyspace === "k")
    .map(({ leader }) => `n${leader}`);
  const { node, clock } = story.host(nodes.find((name) => !leaders.includes(name))!);
  clock!.jumpWall(200);
  const send = (): void => node!.transaction(calls, [], {}, () => clock!.setTimer(3, send));
  send();
  story.pass(100);
  story.admin("n1", { type: "migration-start", name: "k", to: { replication: "chain" } });
  story.until("the switch", () => node!.keyspaces().some(({ replication }) => replication === "chain"));
  // The decider still remembers transactions from before the new logs.
  story.pass(30);

  expect(codes(await story.recover(nodes))).not.toContain("transaction-torn");
  expect(story.do("r1", "incr k:{a}")).toBe(story.do("r1", "incr k:{b}"));
});

describe("shards recovered from different points in time", () => {
  it("have a transaction in both or in neither, or it is reported as torn", async () => {
    const outcomes = new Set<string | undefined>();
    for (const early of ["first", "second"]) {
      for (const delay of [0, 2, 4, 8, 500]) {
        const { story, found } = await apart("spread", early, delay, (before) =>
          before
            .host("n1")
            .node!.transaction(
              [commandCall("incr", "k:{a}"), commandCall("incr", "k:{b}")],
              [],
              {},
              () => undefined,
            ),
        );
        const outcome = found.transactions[0]?.outcome;
        expect(story.do("r1", "exists k:{a} k:{b}"), `${early} ${delay}`).toBe(outcome === "torn" ? 1 : 2);
        outcomes.add(outcome);
      }
    }
    expect(outcomes).toEqual(new Set(["torn", "completed", undefined]));
  });

  it("abort a transaction that was prepared and never decided, and free its keys", async () => {
    const story = new Disaster();
    story.create({ name: "k", shards: 2, replicas: 1 });
    const names = ["n1", "n2", "n3"];
    const isPrepared = (name: string): boolean =>
      [...story.host(name).node!.running!.replicas.all()].some(
        (replica) => replica.kind === "ordered" && replica.applier.prepared.size > 0,
      );
    story.ask("n1", "mset k:{a} 1 k:{b} 1");
    story.until("a prepared part", () => names.some(isPrepared));
    expect(codes(await story.recover(names))).toContain("transaction-in-doubt");
    expect(story.do("r1", "msetnx k:{a} 2 k:{b} 2")).toBe(1);
  });

  it("have each key of a moving range once and whole, or the range is reported", async () => {
    const kept = new Set<number>();
    for (const early of ["first", "second"]) {
      for (const delay of [0, 10, 20, 30, 45, 1000]) {
        const { story, found } = await apart("range", early, delay, (before) => {
          for (const i of numbers(6)) before.do("n1", `sadd k:${i} a b c`);
          before
            .host("n1")
            .node!.admin({ type: "range-split", name: "k", key: "3", shard: 1 }, () => undefined);
        });
        const members = () =>
          numbers(6).map(
            (i) => (story.do("r1", `smismember k:${i} a b c`) as number[]).filter(Boolean).length,
          );
        const sizes = members();
        const whole = sizes.filter((size) => size === 3).length;
        expect(found.shards.reduce((sum, { keys }) => sum + keys, 0)).toBe(whole);
        expect(whole === 6 || codes(found).includes("range-incomplete")).toBe(true);
        kept.add(whole);

        expect(story.admin("r1", { type: "range-move", name: "k", key: "0", shard: 1 }).ok).toBe(true);
        story.pass(2000);
        expect(members()).toEqual(sizes);
        for (const i of numbers(6)) expect(story.do("r1", `sadd k:${i} d`)).toBe(1);
      }
    }
    expect(kept).toEqual(new Set([3, 6]));
  });
});
