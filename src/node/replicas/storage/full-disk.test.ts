/** Stories of nodes whose volumes are nearly full, in virtual time. */
import { expect, test } from "vitest";
import { PEER_VERSION } from "../../../core/world.ts";
import { SimulatedRandom } from "../../../sim/simulated-random.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import type { ShardSnapshot } from "../../cluster/backup/access.ts";

const MIB = 1024 * 1024;
const NAMES = ["n1", "n2", "n3"];

test("with all disks nearly full, any node accepts deletes, and writes then resume", () => {
  const story = new Story({ disk: { capacity: 100 * MIB } });
  const { hosts } = story.cluster;
  for (const name of NAMES) expect(story.do(name, `set ${name} x`)).toBe("OK");
  story.do("n1", "set lock me px 3000 nx");
  for (const { disk } of hosts) disk.setCapacity(disk.used() + 20 * MIB);
  story.pass(2500);
  for (const name of NAMES) {
    expect(story.do(name, "set more x")).toMatch(/^DISKFULL .*It was not done/);
    expect(story.do(name, `del ${name}`)).toBe(1);
  }
  story.pass(1000);
  for (const name of NAMES) expect(story.do(name, "get lock")).toBeNull();
  for (const { disk } of hosts) disk.setCapacity(100 * MIB);
  story.pass(3000);
  for (const name of NAMES) expect(story.do(name, "set more x")).toBe("OK");
});

test("a snapshot is given up before a filling disk refuses writes, and a full disk can still be read", () => {
  const story = new Story({ nodes: 1, defaultShards: 1, disk: { capacity: 100 * MIB } });
  const { disk, node } = story.host("n1");
  const leaveFree = (mebibytes: number): void => {
    disk.setCapacity(disk.used() + mebibytes * MIB);
    story.pass(2500);
  };
  let snapshot: ShardSnapshot;
  const take = (): void => {
    node!.backup!.snapshot(node!.groupOfKey(Buffer.from("a"), 0)!, (_, taken) => (snapshot = taken!));
    story.pass(100);
  };
  const read = (): string => {
    let outcome = "no answer";
    snapshot.range(
      { space: "k", from: "", limit: 1, bytes: 1 },
      (error) => (outcome = error?.message ?? "read"),
    );
    story.pass(100);
    return outcome;
  };
  leaveFree(200);
  take();
  leaveFree(80);
  expect(read()).toBe("read");
  leaveFree(32);
  expect(read()).toMatch(/given up its snapshot.*filling the disk/);
  expect(story.do("n1", "set a x")).toBe("OK");
  take();
  leaveFree(25);
  expect(read()).toMatch(/given up its snapshot/);
  take();
  story.pass(60_000);
  expect([story.do("n1", "set a y"), read()]).toEqual([expect.stringMatching(/^DISKFULL/), "read"]);
});

test("a leader takes writes as soon as its followers have plenty of room again", () => {
  const story = new Story({ defaultShards: 1, peerVersion: PEER_VERSION, disk: { capacity: 4000 * MIB } });
  const leader = story.leaderOf("a");
  const disks = story.othersThan(leader).map(({ disk }) => disk);
  for (const disk of disks) disk.setCapacity(disk.used() + 20 * MIB);
  story.pass(2500);
  expect(story.do(leader.name, "set a x")).toMatch(/^DISKFULL/);
  for (const disk of disks) disk.setCapacity(4000 * MIB);
  story.pass(200);
  expect(story.do(leader.name, "set a x")).toBe("OK");
});

test("given a node alone whose state store failed on a full disk, then it works again by itself, with everything", () => {
  const story = new Story({ nodes: 1 });
  const host = story.host("n1");
  host.store.failNextWrite("full");
  for (let i = 0; i < 20; i++) expect(story.do("n1", `set k${i} ${i}`)).toBe("OK");
  const isReady = (): boolean => host.node!.ready;
  story.until("the store to be opened anew", () => !isReady());
  story.until("the node to be ready", isReady);
  for (let i = 0; i < 20; i++) expect(story.do("n1", `incr k${i}`)).toBe(i + 1);
  story.until("all to be stored", () => host.node!.status().storage.overlayBytes === 0);
});

test("a node with little disk space reports starting first, and disk-full afterwards", () => {
  const story = new Story({ disk: { capacity: 200 * MIB } });
  for (const host of story.cluster.hosts) host.crash("process");
  const host = story.host("n1");
  host.disk.setCapacity(host.disk.used() + 4 * MIB);
  host.start();
  story.pass(3000);
  expect(host.node!.status().obstacle).toMatchObject({
    problem: "starting",
    reason: expect.stringContaining("majority"),
  });
  for (const name of ["n2", "n3"]) story.host(name).start();
  story.until("the node to have started", () => host.node!.status().waiting === null);
  expect(host.node!.status().obstacle?.problem).toBe("disk-full");
});

test.each(["leader", "follower"])(
  "given that only the disk of a %s is nearly full, then the cluster goes on, and it has everything later",
  (which) => {
    const story = new Story({ disk: { capacity: 100 * MIB } });
    const leader = story.leaderOf("a");
    const full = which === "leader" ? leader : story.cluster.hosts.find((host) => host !== leader)!;
    full.disk.setCapacity(full.disk.used());
    story.pass(5000);
    expect(story.leaderOf("a")).not.toBe(full);
    for (let i = 0; i < 50; i++)
      for (const name of NAMES) expect(story.do(name, `set a ${"x".repeat(3000)}${i}`)).toBe("OK");
    expect(story.do(full.name, "get a")).toMatch(/x49$/);
    full.disk.setCapacity(100 * MIB);
    story.until("its disk to be healthy", () => full.node!.status().storage.healthy);
    story.pass(3000);
    expect(story.do(full.name, "get a", { consistency: "stale" })).toMatch(/x49$/);
  },
);

const COPIES = Array.from({ length: 40 }, (_, i) => `copy${i}`);
const SMALL = { defaultShards: 1, peerVersion: PEER_VERSION, disk: { capacity: 64 * MIB } };

/** All at once, with a value of 1 MiB. Answers how many were acknowledged. */
function amplify(story: Story, name: string, command: (key: string) => string, prefix = ""): number {
  story.do(name, `setrange ${prefix}template ${MIB} x`);
  const asked = COPIES.map((key) => story.ask(name, command(prefix + key)));
  story.answers(asked);
  const refused = asked.filter(({ answer }) => typeof answer === "string");
  for (const { answer } of refused) expect(answer).toMatch(/^DISKFULL/);
  return asked.length - refused.length;
}

function untilStored(story: Story): void {
  const { hosts } = story.cluster;
  story.until("all to be stored", () => hosts.every(({ node }) => node!.status().storage.overlayBytes === 0));
}

function untilWritable(story: Story, name: string, key = "small"): void {
  story.until("the disks to have room", () =>
    story.cluster.hosts.every(({ node }) => node!.status().storage.healthy),
  );
  story.pass(2500);
  expect(story.do(name, `set ${key} x`)).toBe("OK");
}

test.each([
  ["COPY", (key: string) => `copy template ${key}`],
  ["SETRANGE", (key: string) => `setrange ${key} ${MIB} x`],
  ["a script", (key: string) => `eval return(redis.call('copy','template',KEYS[1])) 1 ${key}`],
])(
  "given a pipeline of %s that would overfill the disk, then only what fits is acknowledged",
  (_, command) => {
    const story = new Story({ ...SMALL, nodes: 1 });
    story.pass(500);
    const acknowledged = amplify(story, "n1", command);
    expect(acknowledged).toBeGreaterThan(15);
    expect(acknowledged).toBeLessThan(COPIES.length);
    untilStored(story);
    expect(story.do("n1", `del ${COPIES.join(" ")}`)).toBe(acknowledged);
    untilWritable(story, "n1");
  },
);

test("given writes that wait for room, then none overtakes them", () => {
  const story = new Story({ ...SMALL, nodes: 1 });
  story.pass(500);
  const commands = ["a", "b", "c", "d"].flatMap((value) => [`set from ${value}`, `copy from to-${value}`]);
  const asked = commands.map((command) => story.ask("n1", command));
  story.answers(asked);
  expect(story.do("n1", "mget to-a to-b to-c to-d")).toEqual(["a", "b", "c", "d"]);
});

test.each([
  ["raft", 2],
  ["chain", 1],
] as const)(
  "given %s with %i followers on small disks, then the leader does not overfill them",
  (replication, count) => {
    const story = new Story({ ...SMALL, disk: { capacity: 200 * MIB } });
    story.createKeyspace({ name: "k", shards: 1, replication });
    story.pass(5000);
    const leader = story.leaderOf("k:a");
    for (const { disk } of story.othersThan(leader).slice(0, count)) disk.setCapacity(disk.used() + 70 * MIB);
    story.pass(500);
    const acknowledged = amplify(story, leader.name, (key) => `copy k:template ${key}`, "k:");
    expect(acknowledged).toBeGreaterThan(3);
    expect(acknowledged).toBeLessThan(20);
    untilStored(story);
    expect(story.do(leader.name, `del ${COPIES.map((key) => `k:${key}`).join(" ")}`)).toBe(acknowledged);
    untilWritable(story, leader.name, "k:small");
  },
);

test("a full follower outside the majority buffers a bounded amount, and recovers", () => {
  const story = new Story({ ...SMALL, disk: { capacity: 200 * MIB }, limits: { maxOverlayBytes: 4 * MIB } });
  story.pass(5000);
  const leader = story.leaderOf("a");
  const full = story.cluster.hosts.find((host) => host !== leader)!;
  full.fillDisk(20 * MIB);
  const answers = COPIES.slice(0, 10).map((key) => {
    story.pass(1100);
    return story.do(leader.name, `setrange ${key} ${MIB} x`);
  });
  expect(answers.at(-1)).toMatch(/^DISKFULL .*replicas/);
  expect(full.node!.status().storage.overlayBytes).toBeLessThan(6 * MIB);
  expect(story.do(leader.name, "set small x")).toBe("OK");
  story.do(leader.name, `del ${COPIES.join(" ")}`);
  story.pass(3000);
  expect(story.do(leader.name, `setrange again ${MIB} x`)).toBe(MIB + 1);
});

test.each([false, true])(
  "deleting recovers a disk too full to store acknowledged data (restart: %s)",
  (restarts) => {
    const story = new Story({ ...SMALL, nodes: 1, limits: { maxOverlayBytes: 12 * MIB } });
    const host = story.host("n1");
    story.pass(500);
    story.do("n1", `setrange kept ${MIB} x`);
    story.do("n1", `setrange stored ${8 * MIB} x`);
    untilStored(story);
    host.store.setFull(true);
    expect(story.do("n1", `setrange pending ${15 * MIB} x`)).toBe(15 * MIB + 1);
    story.pass(100);
    host.disk.setCapacity(host.disk.used());
    host.store.setFull(false);
    if (restarts) {
      host.crash("process");
      host.start();
    }
    story.pass(10_000);
    expect(story.do("n1", "set small x")).toMatch(/^DISKFULL/);
    expect(story.do("n1", "del pending stored")).toBe(2);
    untilStored(story);
    host.crash("process");
    host.start();
    story.pass(5000);
    expect(story.do("n1", "exists kept stored pending")).toBe(1);
  },
);

test("checkpoints do not pile up before a full log, so a little room ends the wait", () => {
  const story = new Story({ nodes: 1, defaultShards: 1, disk: { capacity: 4000 * MIB } });
  const { disk, node } = story.host("n1");
  const waiting = (): number => node!.metrics().gauges["log_unsynced_bytes"]!;
  for (let i = 0; i < 20; i++) story.do("n1", `set k${i} ${"x".repeat(30_000)}`);
  disk.setCapacity(disk.used());
  story.pass(10_000);
  const before = waiting();
  story.pass(60_000);
  expect(before).toBeGreaterThan(30_000);
  expect(waiting() - before).toBeLessThan(30_000);
  disk.setCapacity(disk.used() + 4 * MIB);
  story.pass(1000);
  expect(story.do("n1", "del k0")).toBe(1);
});

test("given a node with a ballast, then the simulator's damage still hits the files that it reads", () => {
  const story = new Story({ ...SMALL, nodes: 1 });
  const host = story.host("n1");
  story.until("the ballast", () => host.disk.paths().includes("ballast"));
  const random = new SimulatedRandom(1);
  for (const where of [0.1, 0.5, 0.9]) expect(host.flipBit(where, random)).toMatch(/ of log\//);
});

test("a step of a transaction does not wait for space that is kept for writes to its keys", () => {
  const story = new Story({ nodes: 1, peerVersion: PEER_VERSION, disk: { capacity: 100 * MIB } });
  story.pass(1500);
  story.do("n1", "set a 1");
  const copy = story.ask("n1", "copy a b");
  story.until("held keys", () => story.host("n1").node!.metrics().gauges["transactions_prepared"]! > 0);
  const writes = Array.from({ length: 20 }, () => story.ask("n1", "copy b {b}2 replace"));
  story.pass(500);
  expect([copy, ...writes].filter(({ answer }) => answer !== 1)).toEqual([]);
});

test("full disks refuse whatever may hand out work, also with the setting of release 1.4 that let it pass", () => {
  const story = new Story({ defaultShards: 1, peerVersion: PEER_VERSION, disk: { capacity: 100 * MIB } });
  const setting = { type: "setting-change", name: "storage.drainWhenFull" as never, value: true } as const;
  expect(story.admin("n1", setting).ok).toBe(true);
  for (const command of ["rpush list a b", "xadd s 1 f v", "xgroup create s g 0"]) story.do("n1", command);
  for (const { disk } of story.cluster.hosts) disk.setCapacity(disk.used() + 20 * MIB);
  story.pass(2500);
  for (const command of [
    "rpoplpush list other",
    "rename list other",
    "eval return(redis.call('del','list')) 0",
    "queue.take jobs",
    "xreadgroup group g c streams s >",
    "xautoclaim s g c 0 0",
  ])
    expect([command, story.do("n1", command)]).toEqual([command, expect.stringMatching(/^DISKFULL /)]);
  expect([story.do("n1", "xack s g 1"), story.do("n1", "del list")]).toEqual([0, 1]);
});
