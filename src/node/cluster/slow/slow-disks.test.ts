import { expect, test } from "vitest";
import { extent } from "../../../../test/extent.ts";
import { REPLICATIONS } from "../../../core/replication/replications.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { healthReports } from "../../../sim/oracle/service.ts";
import type { SimulatedHost } from "../../../sim/simulated-host.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { diagnose } from "../../report/diagnosis.ts";

/** With three shards each, every node is the head, the middle and the tail of some chain. */
function storyWith(replications: readonly (typeof REPLICATIONS)[number][], nodes = 3) {
  const story = new Story({ nodes, peerVersion: PEER_VERSION, defaultShards: 1, writesDurably: true });
  for (const replication of replications) story.createKeyspace({ name: replication, replication, shards: 3 });
  story.pass(3000);
  const { hosts } = story.cluster;
  const candidates = replications.flatMap((name) => Array.from({ length: 20 }, (_, i) => `${name}:${i}`));
  const keys = [
    ...new Map(candidates.map((key) => [hosts[0]!.node!.groupOfKey(Buffer.from(key), 0), key])).values(),
  ];
  const askAll = (command: (key: string) => string, timeout: number) =>
    hosts.flatMap(({ name }) =>
      keys.map((key) => ({ name, key, asked: story.ask(name, command(key), { timeout }) })),
    );
  /** The writes and reads, of every shard through every node, that fail within the timeout. */
  const failures = (timeout = 500): string[] =>
    [(key: string) => `set ${key} OK`, (key: string) => `get ${key}`].flatMap((command) => {
      const all = askAll(command, timeout);
      story.answers(all.map(({ asked }) => asked));
      return all.flatMap(({ name, key, asked }) =>
        asked.answer === "OK" ? [] : `${name} ${command(key)}: ${String(asked.answer)}`,
      );
    });
  const writeFor = (seconds: number): void => {
    for (let second = 0; second < seconds; second++) {
      askAll((key) => `set ${key} OK`, 2000);
      story.pass(1000);
    }
  };
  const diagnoses = () => healthReports(story.cluster).map(({ view }) => diagnose(view));
  const shards = () => healthReports(story.cluster)[0]!.view.shards;
  const terms = () => shards().map(({ term }) => term);
  return { story, hosts, failures, writeFor, diagnoses, shards, terms };
}

const FAULTS = {
  "log hangs": ({ disk }) => disk.setDelay(Infinity),
  "log crawls": ({ disk }) => disk.setDelay(400),
  "store hangs": ({ store }) => store.setDelay(Infinity),
  "store crawls": ({ store }) => store.setDelay(1500),
} satisfies Record<string, (host: SimulatedHost) => void>;

test.each(Object.entries(FAULTS).slice(0, extent({ gate: 1, soak: 4 })))(
  "a node whose %s gives up all that it leads, is named by health, and returns",
  (fault, strike) => {
    const { story, failures, writeFor, diagnoses, shards, terms } = storyWith(REPLICATIONS);
    const victim = story.host(shards()[0]!.leader!);
    strike(victim);
    writeFor(4);
    expect(failures()).toEqual([]);
    // A store is first written to two seconds after the log.
    if (fault.startsWith("store")) writeFor(3);
    expect(shards().filter(({ leader }) => leader === victim.name)).toEqual([]);
    for (const { health, problems } of diagnoses()) {
      expect(health).toBe("degraded");
      expect(problems.find(({ code }) => code === "disk-slow")?.text).toContain(victim.name);
    }
    expect(victim.node!.gauges()).toMatchObject({ disk_slow: 1, ready: 0 });
    const before = terms();
    story.pass(fault === "log hangs" ? 4000 : 40_000);
    expect(failures()).toEqual([]);
    expect(terms()).toEqual(before);

    victim.healDisk();
    story.pass(8000);
    expect(failures()).toEqual([]);
    expect(diagnoses().flatMap(({ problems }) => problems)).toEqual([]);
    expect(story.cluster.violations()).toEqual([]);
  },
);

test.each(extent({ gate: [1200], soak: [300, 1200, 4000] }))(
  "when all disks take %i ms, no leader or view changes",
  (delay) => {
    const { story, hosts, failures, terms } = storyWith(["raft", "primary", "chain", "active"]);
    const before = terms();
    for (const { disk } of hosts) disk.setDelay(delay);
    expect(failures(29_000)).toEqual([]);
    story.pass(3000);
    for (const host of hosts) host.healDisk();
    story.pass(delay + 4000);
    expect(terms()).toEqual(before);
  },
);

test("a node with a slow disk serves again when a faster one is lost", () => {
  const { story, writeFor } = storyWith(["raft", "chain"]);
  story.host("n1").disk.setDelay(200);
  writeFor(4);
  story.host("n2").crash();
  story.pass(5000);
  expect(["raft", "chain"].map((name) => story.do("n1", `set ${name}:a 1`))).toEqual(["OK", "OK"]);
});

test("a node whose log hangs refuses at once what needs a newer catalog", () => {
  const { story, writeFor } = storyWith(["raft"]);
  story.host("n2").disk.setDelay(Infinity);
  writeFor(4);
  story.createKeyspace({ name: "new", shards: 1 });
  const began = story.cluster.scheduler.now();
  expect(story.do("n2", "set new:a 1")).toMatch(/disk hangs.*It was not done/);
  expect(story.admin("n2", { type: "keyspace-drop", name: "raft" })).toMatchObject({ code: "no-leader" });
  expect(story.cluster.scheduler.now() - began).toBeLessThan(100);
});

test("a single node serves from a slow disk, and is unavailable while it hangs", () => {
  const { hosts, failures, writeFor, diagnoses } = storyWith(["raft", "chain"], 1);
  hosts[0]!.disk.setDelay(400);
  writeFor(4);
  expect(failures(2000)).toEqual([]);
  expect(diagnoses()[0]).toMatchObject({ health: "degraded", problems: [{ code: "disk-slow" }] });
  hosts[0]!.disk.setDelay(Infinity);
  writeFor(4);
  expect(diagnoses()[0]!.health).toBe("unavailable");
});

test("health reports a shard that answers nothing for an unknown reason", () => {
  const { story, failures, writeFor, diagnoses } = storyWith(["raft"]);
  const node = story.leaderOf("raft:0").node!;
  const replica = node.running!.replicas.get(node.groupOfKey(Buffer.from("raft:0"), 0)!)!;
  const take = replica.take.bind(replica);
  replica.take = () => replica.wake();
  writeFor(5);
  for (const diagnosis of diagnoses())
    expect(diagnosis).toMatchObject({ health: "unavailable", problems: [{ code: "stalled" }] });
  replica.take = take;
  story.pass(2000);
  expect(failures()).toEqual([]);
  expect(diagnoses()[0]!.health).toBe("healthy");
});

test("health reports the shards that refuse writes because followers are full", () => {
  const { story, diagnoses, shards } = storyWith(["chain"]);
  const [first, second] = story.othersThan(story.host(shards()[1]!.leader!));
  const unwritable = (): string =>
    diagnoses()[0]!
      .problems.flatMap(({ code, text }) => (code === "no-room" ? text : []))
      .join();
  first!.disk.setCapacity(first!.disk.used() + 1_000_000);
  story.pass(3000);
  expect(story.do(second!.name, "set chain:a 1")).toMatch(/full/);
  expect(unwritable()).toContain("chain");
  expect(unwritable()).not.toContain("default");
  second!.disk.setCapacity(second!.disk.used() + 1_000_000);
  story.pass(3000);
  expect(story.do("n1", "set a 1")).toMatch(/full/);
  expect(unwritable()).toContain("default");
});

test.each(extent({ gate: [400], soak: [0, 400, 700] }))(
  "when a slow write blocks each node once, %i ms apart, no view changes",
  (apart) => {
    const { story, hosts, failures, shards, terms } = storyWith(["primary"]);
    const leader = story.host(shards()[0]!.leader!);
    expect(failures()).toEqual([]);
    const before = terms().slice(2);
    for (const { disk } of hosts) disk.setDelay(700);
    for (let i = 0; i < 20; i++) story.ask(leader.name, `set primary:${i} OK`);
    story.pass(5);
    const startOf = (host: SimulatedHost): number => (host === story.othersThan(leader)[0] ? apart : 0);
    for (let time = 0; time <= 700 + apart; time += 100) {
      for (const host of hosts) {
        if (time === startOf(host)) host.clock!.pause();
        if (time === startOf(host) + 700) host.clock!.resume();
      }
      story.pass(100);
    }
    expect(failures(29_000)).toEqual([]);
    expect(terms().slice(2)).toEqual(before);
  },
);

test("a store that only waits for turns of an overloaded event loop is not slow", () => {
  const { hosts, writeFor } = storyWith(["raft"]);
  hosts[0]!.loopLag = 300;
  // Four turns for a scan, and eight for a write.
  hosts[0]!.store.setDelay(4 * 300);
  writeFor(7);
  expect(hosts[0]!.node!.gauges()).toMatchObject({ disk_slow: 0 });
});

test("a store is not slow for one long scan, if it answers others meanwhile", () => {
  const { story, hosts } = storyWith([]);
  hosts[0]!.node!.running!.storage.state.latencyOf("scans").begin(0);
  story.pass(4000);
  expect(hosts[0]!.node!.gauges()).toMatchObject({ disk_slow: 0 });
});

test.each(extent<("primary" | "chain")[]>({ gate: ["chain"], soak: ["primary", "chain"] }))(
  "%s takes writes within 3 s after a log hangs",
  (replication) => {
    for (const phase of extent({ gate: [600], soak: [0, 300, 600, 900] })) {
      const { story, failures, shards } = storyWith([replication]);
      story.pass(phase);
      story.host(shards()[0]!.leader!).disk.setDelay(Infinity);
      expect(failures(3000)).toEqual([]);
    }
  },
);
