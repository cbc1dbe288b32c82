/** Keyspaces with a primary: stories of whole clusters, in virtual time. */
import { expect, test } from "vitest";
import type { Ack } from "../../../core/replication/machine.ts";
import type { TimeAlone } from "../../../core/replication/ordered.ts";
import { call } from "../../../data/data.testkit.ts";
import { MAX_LEAD_MS } from "../../../data/engine/state/rewinds.ts";
import type { ClusterOptions } from "../../../sim/simulated-cluster.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import { Story } from "../../../sim/stories.testkit.ts";

function withPrimary(ack: Ack, nodes = 3, node: ClusterOptions["node"] = {}, lease = false): Story {
  const story = new Story({ nodes, node, raft: { lease } });
  story.createKeyspace({ name: "c", replication: "primary", ack, shards: 1, replicas: 3 });
  expect(story.do("n1", "set c:a 0")).toBe("OK");
  return story;
}

test("a dead primary is replaced within two election times, and no write is lost", () => {
  const story = withPrimary("majority");
  const lost = story.leaderOf("c:a");
  for (let i = 1; i <= 20; i++) expect(story.do("n1", `set c:a ${i}`)).toBe("OK");
  lost.crash("process");
  const [other] = story.othersThan(lost);
  const before = story.cluster.scheduler.now();
  expect(story.do(other!.name, "get c:a")).toBe("20");
  expect(story.cluster.scheduler.now() - before).toBeLessThan(1200);
  lost.start();
  story.ready();
  story.until("it to be a member again", () => membersOf(other!) === 3, 5000);
});

test("an isolated primary stops serving by its lease before another one can take over", () => {
  const story = withPrimary("majority", 3, {}, true);
  const old = story.leaderOf("c:a");
  story.isolate(old);
  const late = story.ask(old.name, "get c:a", { timeout: 4000 });
  story.pass(1000);
  const [other] = story.othersThan(old);
  expect(story.do(other!.name, "set c:a 1")).toBe("OK");
  const later = story.ask(old.name, "get c:a", { timeout: 2000 });
  story.pass(4000);
  // The first one came while it was sure of itself.
  expect(late.answer).toBe("0");
  expect(later.answer).toMatch(/^CLUSTERDOWN/);
});

test("a returning primary saves its unreplicated writes to a file, then catches up", () => {
  const story = withPrimary("primary");
  const old = story.leaderOf("c:a");
  const [other] = story.othersThan(old);
  story.isolate(old);
  expect(story.do(old.name, "set c:a lost")).toBe("OK");
  story.until("another primary", () => leaderAt(other!) !== leaderAt(old), 5000);
  expect(story.do(other!.name, "set c:a 2")).toBe("OK");
  story.cluster.network.heal();
  story.until("it to be a member again", () => membersOf(other!) === 3, 10_000);
  expect(story.logged.join("\n")).toMatch(
    /acknowledged writes are lost.*"writes":1,"file":"lost\/group-\d+-from-\d+\.jsonl"/,
  );
  expect(old.node!.metrics().counters["writes_lost_total"]).toBe(1);
  const kept: unknown[] = [];
  old.node!.lost.list((_error, files) => kept.push(...files!.map(({ file }) => file)));
  story.pass(100);
  old.node!.lost.read(String(kept[0]), (_error, bytes) => kept.push(new TextDecoder().decode(bytes)));
  story.pass(100);
  expect(kept).toEqual([
    expect.stringMatching(/^group-\d+-from-\d+\.jsonl$/),
    expect.stringMatching(/^\{"at":"[^"]+","command":\["set","c:a","lost"\]\}\n$/),
  ]);
  story.pass(100);
  expect(story.do(old.name, "get c:a", { consistency: "stale" })).toBe("2");
});

test("a write that only a crashed primary had is saved to a file when it returns", () => {
  const story = withPrimary("primary");
  const old = story.leaderOf("c:a");
  const [other] = story.othersThan(old);
  story.isolate(old);
  expect(story.do(old.name, "set c:a lost")).toBe("OK");
  // Its state was not on disk yet, but its log was.
  old.crash("process");
  story.pass(2000);
  story.cluster.network.heal();
  expect(story.do(other!.name, "set c:a 2")).toBe("OK");
  old.start();
  story.ready();
  story.until("it to be a member again", () => membersOf(other!) === 3, 10_000);
  expect(story.logged.join("\n")).toMatch(/acknowledged writes are lost.*"writes":1/);
  expect(story.do(old.name, "get c:a")).toBe("2");
});

test("a backup contacts its primary for a read only when the staleness bound is exceeded", () => {
  const story = withPrimary("primary");
  const primary = story.leaderOf("c:a");
  const [backup, other] = story.othersThan(primary);
  story.pass(1000);
  story.cluster.network.setFaults({ ...story.cluster.network.faults, delayMin: 30, delayMax: 30 });
  story.do(primary.name, "set c:a new");
  const stale = (maxStaleness: number) => ({ consistency: "stale", maxStaleness, timeout: 1000 }) as const;
  expect(story.do(backup!.name, "get c:a", { consistency: "stale" })).toBe("0");
  expect(story.do(backup!.name, "get c:a", stale(200))).toBe("new");
  // Of what it has just heard it can still speak when it is alone, and of nothing later.
  story.isolate(backup!);
  const before = story.cluster.scheduler.now();
  expect(story.do(backup!.name, "get c:a", stale(1000))).toBe("new");
  expect(story.cluster.scheduler.now() - before).toBeLessThan(5);
  expect(story.do(other!.name, "set c:a newer")).toBe("OK");
  story.pass(1000);
  expect(story.do(backup!.name, "get c:a", stale(500))).toMatch(/^(CLUSTERDOWN|TIMEOUT)/);
});

test("given a primary whose disk fails, while its node goes on, then another one takes over", () => {
  const story = withPrimary("majority");
  const broken = story.leaderOf("c:a");
  const [other] = story.othersThan(broken);
  broken.disk.failNextSync();
  story.ask(broken.name, "set c:a 1", { timeout: 1000 });
  story.until("its replica to fail", () => (statusAt(broken)?.failed ?? null) !== null, 2000);
  const before = story.cluster.scheduler.now();
  expect(["0", "1"]).toContain(story.do(other!.name, "get c:a"));
  expect(story.cluster.scheduler.now() - before).toBeLessThan(1500);
});

test("ack can be changed while the keyspace is in use", () => {
  const story = withPrimary("all");
  const [backup, other] = story.othersThan(story.leaderOf("c:a"));
  expect(story.admin("n1", { type: "keyspace-alter", name: "c", limits: {}, ack: "primary" })).toMatchObject({
    ok: true,
  });
  story.pass(100);
  story.isolate(backup!);
  const before = story.cluster.scheduler.now();
  expect(story.do(other!.name, "set c:a 1")).toBe("OK");
  expect(story.cluster.scheduler.now() - before).toBeLessThan(50);
});

test("a write can override its keyspace's ack, also when it is forwarded", () => {
  const story = withPrimary("all");
  const primary = story.leaderOf("c:a");
  const [backup, other] = story.othersThan(primary);
  story.isolate(backup!);
  const took = (ack: Ack | null): number => {
    const before = story.cluster.scheduler.now();
    expect(story.do(other!.name, "set c:a 1", ack === null ? {} : { ack })).toBe("OK");
    return story.cluster.scheduler.now() - before;
  };
  expect(took("majority")).toBeLessThan(50);
  expect(took("primary")).toBeLessThan(50);
  // Until the one that is gone is left out.
  expect(took(null)).toBeGreaterThan(200);
});

test("a batch waits for the strongest ack that any of its writes asks for", () => {
  const story = withPrimary("primary");
  const primary = story.leaderOf("c:a");
  story.isolate(story.othersThan(primary)[0]!);
  const quick = story.ask(primary.name, "set c:a 1");
  story.pass(50);
  expect(quick.answer).toBe("OK");
  const batch = [{}, { ack: "all" }, { ack: "majority" }] as const;
  const answers = batch.map((options) => story.ask(primary.name, "incr c:a", options));
  story.pass(50);
  expect(answers.map(({ answer }) => answer)).toEqual([undefined, undefined, undefined]);
  story.until(
    "the one that is gone to be left out",
    () => answers.every(({ answer }) => answer !== undefined),
    3000,
  );
  expect(answers.map(({ answer }) => answer)).toEqual([2, 3, 4]);
});

test("any node can tell how long writes are on the primary's disk alone", () => {
  const story = withPrimary("primary");
  const primary = story.leaderOf("c:a");
  const [backup] = story.othersThan(primary);
  const measured = (): number => {
    const told: TimeAlone[] = [];
    const group = backup!.node!.groupOfKey(new TextEncoder().encode("c:a"), 0)!;
    backup!.node!.timesAlone([group], (times) => told.push(...times));
    story.pass(100);
    expect(told).toHaveLength(1);
    return told[0]!.longest;
  };
  expect(measured()).toBeLessThan(50);
  story.cluster.network.setFaults({ ...story.cluster.network.faults, delayMin: 40, delayMax: 40 });
  expect(story.do(primary.name, "set c:a 1")).toBe("OK");
  story.pass(200);
  expect(measured()).toBeGreaterThan(70);
});

test("opening a session waits for all replicas, so a failover cannot reuse its token", () => {
  const story = withPrimary("primary");
  const primary = story.leaderOf("c:a");
  const open = (): { token?: unknown } => {
    const opened: { token?: unknown } = {};
    const group = primary.node!.groupOfKey(new TextEncoder().encode("c:a"), 0)!;
    primary.node!.executeOn(group, call(".session-open"), {}, (reply) => (opened.token = reply));
    return opened;
  };
  const first = open();
  story.pass(50);
  expect(first.token).toBeTypeOf("number");
  story.isolate(primary);
  const lost = open();
  expect(story.do(primary.name, "set c:a lost")).toMatch(/TIMEOUT/);
  expect(lost.token).not.toBeTypeOf("number");
});

test("with ack all, a key that was read as expired stays gone after a failover", () => {
  const story = withPrimary("primary", 3, { maxClockSkew: Infinity }, true);
  const primary = story.leaderOf("c:a");
  const others = story.othersThan(primary);
  // Were they further behind, the next primary would set the log time back, and the key would expire there too.
  for (const { clock } of others) clock!.jumpWall(-MAX_LEAD_MS + 100);
  expect(story.do(primary.name, "set c:a brief px 50", { ack: "all" })).toBe("OK");
  story.isolate(primary);
  story.pass(60);
  // The next primary, whose clock is behind, still has it: so this one must not say that it is gone.
  expect(story.do(primary.name, "get c:a")).toMatch(/^(CLUSTERDOWN|TIMEOUT)/);
  expect(story.do(others[0]!.name, "get c:a")).toBe("brief");
});

test("with ack primary, expiry also waits only for the primary", () => {
  const story = withPrimary("primary", 3, {}, true);
  const primary = story.leaderOf("c:a");
  story.do(primary.name, "set c:a brief px 50");
  story.isolate(primary);
  story.pass(60);
  expect(story.do(primary.name, "get c:a")).toBeNull();
});

test("a per-request ack is refused for raft, for reads, and for unknown values", () => {
  const story = withPrimary("majority");
  const ack = "all";
  expect(story.do("n1", "set a 1", { ack })).toMatch(
    /^CONTRADICTION 'default' is a raft keyspace.*Leave ack out/,
  );
  expect(story.do("n1", "get c:a", { ack })).toMatch(/^ERR A read waits for no replica/);
  expect(story.do("n1", "set c:a 1", { ack: "most" as Ack })).toMatch(
    /^ERR ack is one of primary, majority, all/,
  );
});

test("given a node that is removed, then its replicas move, and nothing is lost", () => {
  const story = withPrimary("majority", 4);
  const leaving = story.leaderOf("c:a");
  const [other] = story.othersThan(leaving);
  expect(story.admin(other!.name, { type: "node-remove", node: leaving.name })).toMatchObject({ ok: true });
  story.until("it to have left", () => other!.node!.status().nodes.length === 3, 30_000);
  expect(story.do(other!.name, "get c:a")).toBe("0");
});

const statusAt = (host: SimulatedHost) => {
  const group = host.node!.groupOfKey(new TextEncoder().encode("c:a"), 0);
  return host.node!.status().replicas.find((replica) => replica.group === group);
};
const leaderAt = (host: SimulatedHost) => statusAt(host)?.leader ?? null;
/** The member count of the view that this node knows; 0 where it has no replica. */
const membersOf = (host: SimulatedHost): number => statusAt(host)?.voters.length ?? 0;
