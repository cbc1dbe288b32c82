/** Copies stop short of the reserve, so clients go on writing: stories in virtual time. */
import { expect, test } from "vitest";
import type { StoppedCopy } from "../../../api/status.ts";
import type { Replication } from "../../../core/replication/replications.ts";
import { MigrationStory, refusal } from "../../moving/migration/migration.testkit.ts";

/** Large enough for files of their own, which count at once. */
const VALUE = "v".repeat(70_000);
const KEYS = 12;

class Scene extends MigrationStory {
  fill(prefix: string): void {
    for (let at = 0; at < KEYS; at++) expect(this.do("n1", `set ${prefix}${at} ${VALUE}`)).toBe("OK");
    this.pass(4000);
  }

  /** A negative number leaves room above the reserve, but none for copies. */
  leaveSpare(name: string, bytes: number): void {
    const { disk, node } = this.host(name);
    const { space, context } = node!.running!;
    let capacity = 2 ** 40;
    // The second time, the node has trimmed its log.
    for (const isFirst of [true, false, false]) {
      if (!isFirst) capacity += bytes - space.spareAt(context.self);
      disk.setCapacity(capacity);
      this.pass(4000);
    }
  }

  get stopped(): StoppedCopy[] {
    return this.cluster.hosts.flatMap(({ node }) => node!.status().stoppedCopies ?? []);
  }

  expectWritable(): void {
    expect(this.do("n1", "set other 1")).toBe("OK");
    expect(this.logged.filter((line) => line.includes("nearly full"))).toEqual([]);
  }
}

test("a migration is refused unless every holder has room for a second copy", () => {
  const story = new Scene();
  story.fill("c:");
  story.leaveSpare("n3", 400_000);
  expect(story.start("gossip")).toMatchObject(refusal("the disk of n3 has 391 KiB to spare"));
  expect(story.migrate("chain").phase).toBe("done");
  story.leaveSpare("n3", 4_000_000);
  expect(story.migrate("gossip").phase).toBe("done");
});

test("a migration gives up when a holder's room runs out meanwhile", () => {
  const story = new Scene();
  story.fill("c:");
  story.holdIn("catching-up", "gossip");
  story.leaveSpare("n3", -1000);
  story.pass(5000);
  expect(story.keyspace().migration).toMatchObject({
    phase: "failed",
    reason: expect.stringContaining("n3"),
  });
  story.pass(7000);
  expect(story.stopped[0]).toMatchObject({ keyspace: "c", waits: false });
  story.expectWritable();
});

test("resharding is refused if a node cannot hold its new shards", () => {
  const story = new Scene({ replicas: 1 });
  story.fill("c:");
  for (const { name } of story.cluster.hosts) story.leaveSpare(name, 100_000);
  const request = { type: "keyspace-alter", name: "c", limits: {}, shards: 3 } as const;
  expect(story.admin("n1", { ...request, dryRun: true })).toMatchObject(refusal("cannot be resharded"));
  expect(story.admin("n1", request)).toMatchObject(refusal("cannot be resharded"));
});

test("resharding moves nothing while a node has no room to spare, and then ends", () => {
  const story = new Scene();
  story.fill("c:");
  story.leaveSpare("n3", -1000);
  expect(story.admin("n1", { type: "keyspace-alter", name: "c", limits: {}, shards: 2 })).toMatchObject({
    ok: true,
  });
  story.pass(3000);
  expect(story.keyspace().resharding?.moved).toBe(0);
  expect(story.stopped).toMatchObject([{ keyspace: "c", waits: true }]);
  expect(story.do("n1", "set c:a 1")).toBe("OK");
  story.expectWritable();
  story.leaveSpare("n3", 50_000_000);
  story.until("the end", () => story.keyspace().resharding === undefined);
  expect(story.stopped).toEqual([]);
  for (let at = 0; at < KEYS; at++) expect(story.do("n2", `strlen c:${at}`)).toBe(VALUE.length);
});

test("resharding goes back to the former number if room stays short", () => {
  const story = new Scene();
  story.fill("c:");
  story.leaveSpare("n3", -1000);
  story.admin("n1", { type: "keyspace-alter", name: "c", limits: {}, shards: 2 });
  story.pass(45_000);
  expect(story.keyspace().shards).toBe(1);
  expect(story.keyspace().resharding).toBeUndefined();
  expect(story.stopped).toMatchObject([{ keyspace: "c", waits: false }]);
  story.expectWritable();
  for (let at = 0; at < KEYS; at++) expect(story.do("n2", `strlen c:${at}`)).toBe(VALUE.length);
});

test.each(["raft", "gossip", "paxos"] as const)(
  "a %s keyspace takes over no keys that do not fit",
  (replication) => {
    const story = new Scene();
    story.fill("p:");
    story.leaveSpare("n3", -1000);
    const spec = { name: "p", shards: 1, replication };
    expect(story.admin("n1", { type: "keyspace-create", spec })).toMatchObject(
      refusal("n3 has no room to spare"),
    );
    expect(story.do("n1", "strlen p:0")).toBe(VALUE.length);
    story.expectWritable();
  },
);

/** Asks for more replicas than one, and takes the room of the first node that is chosen before its copy arrives. */
function shortOfRoom(replication: Replication, replicas: number) {
  const story = new Scene({ replication, replicas: 1 });
  story.fill("c:");
  const others = story.cluster.hosts.filter((host) => !story.holders.includes(host));
  const group = () => story.host("n1").node!.running!.context.table().group(story.group)!;
  const chosen = () => others.find(({ node }) => group().replicas.includes(node!.running!.context.self));
  let isHeld = true;
  for (const other of others)
    story.intercept(other, (id, deliver) => (isHeld && id === story.group ? undefined : deliver()));
  story.admin("n1", { type: "keyspace-alter", name: "c", limits: {}, replicas });
  story.until("the copy to begin", () => chosen() !== undefined);
  const { name, disk, node } = chosen()!;
  // Beyond the few kilobytes that the node frees by itself: any spare byte admits a whole page.
  story.leaveSpare(name, -20_000);
  isHeld = false;
  const { space, context } = node!.running!;
  return { story, disk, group, self: context.self, spare: () => space.spareAt(context.self) };
}

test.each(["raft", "chain", "gossip", "quorum", "paxos"] as const)(
  "a new %s replica waits if its node's room runs out, and does not fill the disk",
  (replication) => {
    const { story, disk, group, spare } = shortOfRoom(replication, 3);
    story.until("the copy to wait", () => story.stopped.length > 0);
    story.pass(5000);
    expect(story.stopped).toContainEqual(expect.objectContaining({ keyspace: "c", waits: true }));
    expect(spare()).toBeGreaterThan(-VALUE.length);
    expect(story.do("n1", "set c:a 1")).toBe("OK");
    disk.setCapacity(2 ** 40);
    story.until("the copy", () => group().settled.length === 3, 200_000);
    story.pass(7000);
    expect(story.stopped).toEqual([]);
  },
);

test.each(["raft", "gossip", "quorum", "paxos"] as const)(
  "a new %s replica goes to another node if that has room, and asks nothing of the operator",
  (replication) => {
    const { story, group, self, spare } = shortOfRoom(replication, 2);
    story.until("the copy", () => group().settled.length === 2);
    story.pass(7000);
    expect(group().settled).not.toContain(self);
    expect(spare()).toBeGreaterThan(-VALUE.length);
    expect(story.stopped).toEqual([]);
    story.expectWritable();
  },
);

test("the repair of a settled replica needs no spare room", () => {
  const story = new Scene();
  story.leaveSpare("n3", -1000);
  const { copies, context } = story.host("n3").node!.running!;
  expect(copies.hasRoomFor(story.group, [context.self])).toBe(true);
});
