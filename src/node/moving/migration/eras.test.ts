/** A story for each of the invariants E1 to E6 of SPEC.md. */
import { expect, test } from "vitest";
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import { applyCatalogCommand } from "../../catalog/commands.ts";
import { rehashed } from "../../catalog/old-data/placement.ts";
import { MigrationStory } from "./migration.testkit.ts";

const SOURCES = [
  { replication: "raft" },
  { replication: "primary", ack: "primary" },
  { replication: "chain" },
  { replication: "active", answer: "first" },
] as const;

const otherThan = ({ replication }: (typeof SOURCES)[number]): "chain" | "raft" =>
  replication === "raft" ? "chain" : "raft";

test.each(SOURCES)(
  "E1, E3: $replication does nothing behind a seal, also if it misses the switch",
  (source) => {
    const story = new MigrationStory(source);
    const release = story.holdIn("sealing", otherThan(source));
    const writes = story.holders.map(({ name }) => story.ask(name, "incr c:b"));
    story.pass(20);
    const reads = story.holders.map(({ name }) => story.ask(name, "get c:a"));
    story.pass(20);
    const late = story.holders.findLast(
      ({ node }) => !node!.running!.replicas.ordered(SYSTEM_GROUP)!.isLeader,
    )!;
    const old = story.holders.map((host) => story.replica(host)!);
    let hears = false;
    story.intercept(late, (group, deliver) => (hears || group !== SYSTEM_GROUP) && deliver());
    expect([...reads, ...writes].filter(({ done }) => done)).toEqual([]);
    const base = old[0]!.appliedIndex;
    release();
    story.pass(100);
    hears = true;
    expect(new Set(story.answers(writes))).toEqual(new Set([1, 2, 3]));
    expect(story.answers(reads)).toEqual(["0", "0", "0"]);
    expect(old.map(({ appliedIndex }) => appliedIndex)).toEqual([base, base, base]);
  },
);

test("E1: a catalog that has switched lifts no seal of the old log", () => {
  const story = new MigrationStory();
  const release = story.holdIn("sealing", "chain");
  const write = story.ask("n1", "incr c:a");
  story.pass(30);
  const old = story.replica(story.host("n1"))!;
  const base = old.appliedIndex;
  release();
  story.untilPhase("done");
  old.flushTurn();
  expect(old.appliedIndex).toBe(base);
  expect(story.answers([write])).toEqual([1]);
});

test.each(SOURCES)("E2: $replication does not stop at a seal that only its leader has", (source) => {
  const story = new MigrationStory(source);
  const release = story.holdIn("catching-up", otherThan(source));
  const leader = story.replica(story.leaderOf("c:a"))!;
  const { lastIndex } = leader.machine;
  for (const host of story.holders)
    story.intercept(host, (group, deliver) => group !== leader.group && deliver());
  release();
  story.pass(100);
  expect(leader.machine.lastIndex).toBeGreaterThan(lastIndex);
  expect(leader.sealedBy).toBeNull();
});

test("E3: a member of a chain that does not know whether the seal is committed reads nothing on its own", () => {
  const story = new MigrationStory({ replication: "chain" });
  const release = story.holdIn("catching-up", "raft");
  const head = story.leaderOf("c:a");
  story.intercept(head, (group, deliver) => group !== story.group && deliver());
  release();
  story.pass(50);
  const read = story.ask(head.name, "get c:a");
  story.pass(50);
  expect(read.done).toBe(false);
});

test("E4: a founder that loses power after its report enters the era from its store", () => {
  const story = new MigrationStory();
  const seal = story.holdIn("catching-up", "chain");
  story.do("n1", "incr c:a");
  seal();
  story.untilPhase("done");
  for (const host of story.cluster.hosts) host.crash();
  for (const host of story.cluster.hosts) host.start();
  story.ready();
  expect(story.holders.map(({ name }) => story.do(name, "get c:a"))).toEqual(["1", "1", "1"]);
});

test.each(SOURCES)("E5: late messages of an earlier era of $replication reach no replica", (source) => {
  const story = new MigrationStory(source);
  const heard: (() => void)[] = [];
  for (const host of story.holders)
    story.intercept(host, (group, deliver) => {
      if (group === story.group) heard.push(deliver);
      deliver();
    });
  for (const to of ["n2", "n3", "n1"]) {
    story.admin("n1", { type: "transfer-leader", group: story.group, to });
    story.do(to, "incr c:a");
  }
  story.migrate(otherThan(source));
  const late = [...heard];
  story.migrate(source.replication);
  const states = (): unknown[] => story.holders.map((host) => story.replica(host)!.describe());
  const [before, logged] = [states(), story.logged.length];
  for (const deliver of late) deliver();
  expect(states()).toEqual(before);
  expect(story.logged.slice(logged)).toEqual([]);
  expect(story.do("n1", "incr c:a")).toBe(4);
});

test("E5: late news of an earlier era's view changes nothing", () => {
  const story = new MigrationStory({ replication: "primary" });
  const { group } = story;
  const view = story.catalog.groups.find(({ id }) => id === group)!.view!;
  const next = { ...view, epoch: view.epoch + 1, members: view.members.slice(1) };
  story.migrate("chain");
  const { catalog } = applyCatalogCommand(story.catalog, {
    type: "views-next",
    views: [{ group, view: next }],
  });
  expect(catalog.groups).toEqual(story.catalog.groups);
});

test.each(["before", "after"])("E6: a holder that left %s the switch comes back by a snapshot", (when) => {
  const story = new MigrationStory({ placement: "rendezvous" }, 4);
  const { catalog, holders, group } = story;
  // Nodes join until one takes a holder's place, which gets it back when they leave.
  const joiners: string[] = [];
  let left = holders[0];
  for (let next = catalog; joiners.length === 0 || left === undefined;) {
    const name = `n${5 + joiners.length}`;
    expect(joiners.push(name)).toBeLessThan(20);
    next = applyCatalogCommand(next, {
      type: "node-join",
      name,
      instance: name,
      addresses: catalog.nodes[0]!,
    }).catalog;
    const { replicas } = rehashed(next, next.groups).find(({ id }) => id === group)!;
    left = holders.find(({ node }) => !replicas.includes(node!.running!.identity.node));
  }
  story.witness = holders.find((host) => host !== left)!.name;
  story.migrate("chain");
  if (when === "before") left.crash();
  else story.migrate("raft");
  story.pass(2000);
  for (const name of joiners) {
    story.cluster.addHost(name).start();
    story.pass(3000);
  }
  expect(story.holders).not.toContain(left);
  expect(story.migrate("raft")).toMatchObject({ phase: "done", to: { replication: "raft" } });
  story.do(story.witness, "incr c:a");
  for (const node of joiners) story.admin(story.witness, { type: "node-remove", node });
  if (when === "before") left.start();
  story.until("a new replica", () => left.node?.running?.replicas.ordered(group) !== undefined);
  expect(story.replica(left)!.configuration.voters).toEqual([]);
  story.pass(5000);
  expect(story.replica(left)!.appliedIndex).toBeGreaterThan(0);
  expect(story.do(left.name, "get c:a", { consistency: "stale" })).toBe("1");
  expect(story.logged.filter((line) => line.startsWith("error"))).toEqual([]);
});
