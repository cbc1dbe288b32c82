import { expect, test } from "vitest";
import { type Clock, type Logger, PEER_VERSION } from "../../core/world.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { diagnoseClock } from "../report/diagnosis.ts";
import { ClusterClock } from "./cluster-clock.ts";
import { extent } from "../../../test/extent.ts";

const DAY = 86_400_000;

const storyOf = (nodes: number): Story => {
  const story = new Story({ nodes, defaultShards: 1, peerVersion: PEER_VERSION });
  story.pass(2000);
  return story;
};

const problemsAt = (story: Story, name: string): string[] =>
  [...diagnoseClock(story.host(name).node!.status())].map(({ text }) => text);

function expectTimeToPass(story: Story, name: string): void {
  story.do(name, "set short x px 500");
  story.pass(400);
  expect(story.do(name, "get short")).toBe("x");
  story.pass(200);
  expect(story.do(name, "get short")).toBe(null);
}

function restart(story: Story, name: string, leap: number): void {
  const host = story.host(name);
  host.crash("process");
  host.leapBy(leap);
  host.start();
  story.ready();
}

test.each([DAY, -DAY])("a leader whose clock is off by %i ms uses peer time, and reports it", (leap) => {
  const story = storyOf(3);
  story.do("n1", "set long x ex 3600");
  const { name } = story.leaderOf("long");
  story.host(name).leapBy(leap);
  story.pass(15_000);
  expectTimeToPass(story, name);
  expect(problemsAt(story, name)).toEqual([expect.stringMatching(/is 86\d\d\d\.\d s (ahead of|behind) the/)]);
  expect(story.host(name).node!.metrics().gauges["clock_skew_seconds"]).toBeCloseTo(leap / 1000, 0);
  const others = ["n1", "n2", "n3"].filter((other) => other !== name);
  expect(Math.abs(story.host(name).node!.wall() - story.host(others[0]!).node!.wall())).toBeLessThan(1000);
  expect(others.flatMap((other) => problemsAt(story, other))).toEqual([]);

  restart(story, name, leap);
  expectTimeToPass(story, name);
  expect(story.do(name, "ttl long")).toBeGreaterThan(3570);
  expect(story.do(name, "ttl long")).toBeLessThan(3590);
});

test.each([1, 3])("%i clocks: a brief clock step is ignored, and a lasting one is followed", (nodes) => {
  const story = storyOf(nodes);
  const step = (leap: number): void => story.cluster.hosts.forEach((host) => host.leapBy(leap));
  story.do("n1", "set long x ex 3600");
  step(DAY);
  story.pass(5000);
  expectTimeToPass(story, "n1");
  step(0);
  story.pass(2000);
  expect(story.do("n1", "get long")).toBe("x");

  step(DAY);
  story.pass(13_000);
  expect(story.do("n1", "get long")).toBe(null);
  story.do("n1", "set during x px 6000");
  step(0);
  story.pass(4000);
  expect(story.do("n1", "mget long during")).toEqual([null, "x"]);
  expectTimeToPass(story, "n1");
  story.pass(5000);
  expect(story.do("n1", "get during")).toBe(null);
  for (const { name } of story.cluster.hosts) expect(problemsAt(story, name)).toEqual([]);
});

test("a node that starts with a wrong clock expires nothing in a shard that it leads alone", () => {
  const story = storyOf(3);
  const spec = { name: "one", replication: "raft", shards: 1, replicas: 1 } as const;
  expect(story.admin("n1", { type: "keyspace-create", spec })).toMatchObject({ ok: true });
  story.do("n1", "set one:long x ex 3600");
  const host = story.leaderOf("one:long");
  const others = story.cluster.hosts.filter((other) => other !== host);
  for (const other of others) other.crash("process");
  host.crash("process");
  host.leapBy(DAY);
  host.start();
  story.pass(3000);
  for (const other of others) other.start();
  story.ready();
  expect(story.do("n1", "get one:long")).toBe("x");
});

test("a single node that was started with a wrong clock recovers when it is started with the right one", () => {
  const story = storyOf(1);
  restart(story, "n1", 365 * DAY);
  story.do("n1", "lock.acquire l dead 2000");
  restart(story, "n1", 0);
  expectTimeToPass(story, "n1");
  expect(story.do("n1", "exists l")).toBe(1);
  story.pass(2000);
  expect(story.do("n1", "exists l")).toBe(0);
  expect(story.logged.join("\n")).toContain("the log time was ahead of the clock");
});

test("a log time that is ahead is reported until it is set back", () => {
  const story = storyOf(1);
  restart(story, "n1", DAY);
  story.do("n1", "set any write");
  const host = story.host("n1");
  host.crash("process");
  host.leapBy(0);
  host.start();
  const isReported = (): boolean =>
    host.node !== null && problemsAt(story, "n1").some((text) => text.includes("so nothing expires there"));
  story.until("the report", isReported);
  story.pass(2000);
  expect(problemsAt(story, "n1")).toEqual([]);
});

test("the time that a machine was suspended counts at once, and a step of its clock does not", () => {
  const machine = { wall: DAY, suspended: 0 };
  const readings = { now: () => 5, wall: () => machine.wall, suspended: () => machine.suspended };
  const clock = new ClusterClock(readings as Clock, {} as Logger);
  Object.assign(machine, { wall: 2 * DAY, suspended: DAY });
  expect(clock.wall()).toBe(2 * DAY);
  machine.wall = 3 * DAY;
  expect(clock.wall()).toBe(2 * DAY);
});

test.each([1, 3])(
  "%i clocks that are implausibly far ahead at a start are followed only if they stay",
  (nodes) => {
    const story = storyOf(nodes);
    story.do("n1", "set long x ex 3600");
    const startAll = (leap: number): void => {
      const earliest = story.host("n1").node!.wall();
      for (const host of story.cluster.hosts) {
        host.crash("process");
        host.leapBy(leap);
        host.plausibleTime = { earliest, latest: earliest + 60_000 };
      }
      story.cluster.start();
      story.ready();
    };
    startAll(DAY);
    story.pass(30_000);
    expectTimeToPass(story, "n1");
    expect(problemsAt(story, "n1")).toEqual([expect.stringContaining("ahead of the cluster's time")]);
    startAll(0);
    expect(story.do("n1", "get long")).toBe("x");
    startAll(DAY);
    story.pass(63_000);
    expect(story.do("n1", "get long")).toBe(null);
  },
);

test.each([
  [1, "raft"],
  [3, "raft"],
  [3, "chain"],
  [3, "active"],
] as const)(
  "TTLs set during an unconfirmed step of %i clocks keep their length: %s",
  (nodes, replication) => {
    const story = storyOf(nodes);
    story.createKeyspace({ name: "a", replication, shards: 1 });
    story.do("n1", "set a:before x ex 60");
    story.pass(100);
    for (const host of story.cluster.hosts) host.leapBy(DAY);
    story.do("n1", "set a:during x ex 60");
    story.do("n1", "lock.acquire a:lock me 60000");
    story.pass(20_000);
    expect(["before", "during", "lock"].map((key) => story.do("n1", `ttl a:${key}`))).toEqual([-2, 40, 40]);
  },
);

test.each((["paxos", "gossip", "quorum"] as const).slice(0, extent({ gate: 2, soak: 3 })))(
  "TTLs set at any node during an unconfirmed clock step keep their length: %s",
  (replication) => {
    const story = storyOf(extent({ gate: 2, soak: 4 }));
    const names = story.cluster.hosts.map(({ name }) => name);
    story.createKeyspace({ name: "a", replication, shards: 1 });
    story.do("n1", "set a:before x ex 60");
    story.pass(100);
    for (const host of story.cluster.hosts) host.leapBy(DAY);
    const envelope = { kind: "idempotency", key: Uint8Array.of(1), lifetime: 60_000 } as const;
    const count = (): unknown => story.do("n1", "incr a:n", replication === "paxos" ? { envelope } : {});
    if (replication === "paxos") count();
    for (const name of names) story.do(name, "setex a:shared 60 x");
    const lines = [
      "set a:kept x px 60000",
      "persist a:kept",
      "set a:later x",
      "expire a:later 60",
      "set a:later y nx ex 9",
    ];
    for (const line of lines) story.do("n2", line);
    const steps = extent({ gate: 6, soak: 600 });
    const asked = Array.from({ length: steps }, (_, at) => {
      story.pass(12_000 / steps);
      return story.ask(names[at % names.length]!, `set a:${at} x ex 60`);
    });
    story.pass(1000);
    const left = (key: string | number): unknown => story.do("n1", `ttl a:${key}`);
    expect(["before", "shared", "kept", "later"].map(left)).toEqual([-2, 47, -1, 47]);
    expect([...asked.keys()].filter((at) => Math.abs(Number(left(at)) - 53) > 7)).toEqual([]);
    expect(count()).toBe(1);
  },
);
