/** Placement by size, from the nodes' measurements to the moves: stories in virtual time. */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { REPLICATIONS } from "../../core/replication/replications.ts";
import { SINCE } from "../../core/versions.ts";
import type { Sizes } from "../catalog/state.ts";
import { MEASURE_TOPIC } from "../replicas/storage/size-reporter.ts";
import { reserveOf } from "../replicas/storage/volume.ts";
import { Growth } from "./growth.testkit.ts";

/** Large enough for files of their own. The twelve keys of a story take 840 kB. */
const VALUE_BYTES = 70_000;

function leaveRoom(story: Growth, name: string, bytes: number): void {
  const { disk, node } = story.host(name);
  disk.setCapacity(disk.used() + reserveOf(node!.running!.storage.sizes, 0) + bytes);
}

const recorded = (story: Growth): Sizes | null =>
  story.host(story.witness).node!.running!.context.table().catalog.sizes ?? null;

test.each(REPLICATIONS.slice(0, extent({ gate: 1, soak: Infinity })))(
  "%s: a repair that fits nowhere is reported and not tried, and ends once there is room",
  (replication) => {
    const story = new Growth({
      nodes: 4,
      placement: { replaceAfter: 1000 },
      node: { defaultKeyspace: { replication } },
    });
    story.write("", VALUE_BYTES);
    leaveRoom(story, "n4", 400_000);
    story.pass(4000);
    story.host("n1").crash();
    story.eventually("the report", () => story.placement.shortfalls.length > 0);
    expect(story.placement.shortfalls).toMatchObject([
      { problem: "room", text: expect.stringContaining("n4") },
    ]);
    story.pass(12_000);
    expect(story.logged.filter((line) => line.includes("moving replicas"))).toEqual([]);
    story.host("n4").disk.setCapacity(Infinity);
    story.eventually("the repair", () => story.placement.keyspaces[0]!.copies === 3);
    expect([story.placement.shortfalls, recorded(story)]).toEqual([[], null]);
    expect(story.do("n4", "strlen k0")).toBe(VALUE_BYTES);
  },
);

test.each(seeds(extent({ gate: 1, soak: 10 })))(
  "a nearly full node sheds within its zone, once, although the planning node crashes (seed %i)",
  (seed) => {
    const story = new Growth({
      seed,
      nodes: 5,
      siteOf: (host) => ({ zone: { n4: "n2", n5: "n1" }[host] ?? host }),
    });
    story.write("", VALUE_BYTES);
    story.pass(4000);
    expect(story.holders("default")).toEqual(["n1", "n2", "n3"]);
    leaveRoom(story, "n1", 50_000);
    story.until("the sizes", () => recorded(story) !== null);
    const leader = story.systemLeader!;
    leader.crash();
    story.pass(300 * seed);
    leader.start();
    // A restart gives a node room again.
    if (leader.name === "n1") {
      story.until("its start", () => Boolean(leader.node?.running));
      leaveRoom(story, "n1", 50_000);
    }
    story.eventually(
      "the move",
      () => story.holders("default").join() === "n2,n3,n5" && story.placement.moving.length === 0,
    );
    story.logged.length = 0;
    story.pass(30_000);
    expect(story.logged.filter((line) => line.includes("changing the members"))).toEqual([]);
    expect([story.placement.shortfalls, story.do("n1", "strlen k0")]).toEqual([[], VALUE_BYTES]);
  },
);

test.each([
  ["the destination never reports", ["n4"]],
  ["the holders never report", ["n2", "n3"]],
])("a repair ends although %s sizes", (_, silent) => {
  const story = new Growth({ nodes: 4, placement: { replaceAfter: 1000 } });
  story.write("");
  expect(story.holders("default")).toEqual(["n1", "n2", "n3"]);
  for (const name of silent)
    story.host(name).node!.running!.context.inquiries.serve(MEASURE_TOPIC, () => null);
  story.host("n1").crash();
  story.eventually("the repair", () => story.holders("default").includes("n4"));
  story.settle();
  story.expectKept("");
});

test("a catalog whose release could not read them gets no sizes", () => {
  const story = new Growth({ peerVersion: SINCE.sizes - 1 });
  story.write("", VALUE_BYTES);
  story.pass(4000);
  leaveRoom(story, "n1", 50_000);
  story.pass(15_000);
  expect(recorded(story)).toBeNull();
});
