import { describe, expect, test } from "vitest";
import { PEER_VERSION } from "../../core/world.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { extent } from "../../../test/extent.ts";
import { soakTest } from "../../../test/soak.testkit.ts";

const REFUSED = /second cluster.* It was not done/;

/** A cluster has grown from n1. All its nodes are down, and n1 has lost its disk. */
function withoutFounder(others = ["n2", "n3"]) {
  const story = new Story({ nodes: 1, peerVersion: PEER_VERSION, defaultShards: 1 });
  story.do("n1", "set old 1");
  for (const name of others) story.cluster.addHost(name).start();
  story.pass(8000);
  const first = story.statusOf("n1").cluster!;
  for (const host of story.cluster.hosts) host.crash();
  story.host("n1").wipe();
  return { story, first, n1: story.host("n1") };
}

describe("a founder that has lost its disk while the others are down", () => {
  test("rejoins them if nothing was written to its second cluster", () => {
    const { story, first, n1 } = withoutFounder();
    n1.start();
    story.ready();
    expect(story.do("n1", "get old")).toBeNull();
    story.cluster.start();
    story.until("n1 to rejoin", () => story.statusOf("n1").cluster === first && n1.node!.ready);
    expect(story.do("n1", "incr old")).toBe(2);
  });

  test("keeps its second cluster's data, but refuses writes while the first claims it", () => {
    const { story, first, n1 } = withoutFounder();
    n1.start();
    story.ready();
    story.do("n1", "set new 1");
    n1.crash();
    story.cluster.start();
    story.pass(15_000);
    expect(story.statusOf("n1").claimedBy?.cluster).toBe(first);
    expect(story.statusOf("n1").ready).toBe(false);
    for (const text of ["incr new", "eval return(1) 1 new"]) expect(story.do("n1", text)).toMatch(REFUSED);
    expect(story.do("n1", "get new")).toBe("1");
    for (const host of story.othersThan(n1)) host.crash();
    n1.crash();
    n1.start();
    story.until("n1 to start", () => n1.node?.ready === true);
    expect(story.do("n1", "incr new")).toMatch(REFUSED);
    story.until("the claim to end", () => story.statusOf("n1").claimedBy === undefined);
    expect(story.do("n1", "incr new")).toBe(2);
  });

  test.each(["is not larger", ...extent({ gate: [], soak: ["has no majority", "is not the named one"] })])(
    "takes writes if the claiming cluster %s",
    (reason) => {
      const { story, first, n1 } = withoutFounder();
      n1.start();
      story.ready();
      story.do("n1", "set new 1");
      if (reason === "is not larger") story.cluster.addHost("n4", ["n1"]).start();
      story.pass(2000);
      for (const name of reason === "has no majority" ? ["n2"] : ["n2", "n3"]) story.host(name).start();
      story.pass(6000);
      expect(story.statusOf("n1").claimedBy?.cluster).toBe(first);
      if (reason === "is not the named one") {
        n1.clusterId = story.statusOf("n1").cluster!;
        n1.crash();
        n1.start();
        story.pass(3000);
      }
      expect(story.do("n1", "incr new")).toBe(2);
    },
  );

  soakTest("blocks writes in its second cluster only until it is removed from it", () => {
    const others = ["n2", "n3", "n4"];
    const { story, n1 } = withoutFounder(others);
    n1.start();
    story.ready();
    story.cluster.addHost("n5", ["n1"]).start();
    story.pass(5000);
    for (const name of others) story.host(name).start();
    story.pass(6000);
    expect(story.do("n5", "incr new")).toMatch(REFUSED);
    expect(story.admin("n5", { type: "node-remove", node: "n1" })).toMatchObject({ ok: true });
    story.until("n1 to leave", () => story.statusOf("n5").nodes.length === 1);
    story.pass(3000);
    expect(story.do("n5", "incr new")).toBe(1);
  });

  test("founds nothing if its cluster is named, and refuses the directory of another", () => {
    const { story, first, n1 } = withoutFounder();
    n1.clusterId = first.slice(0, 8);
    n1.start();
    story.pass(5000);
    expect(story.statusOf("n1").cluster).toBeNull();
    expect(story.statusOf("n1").obstacle?.reason).toContain("remove the option to found a new cluster");
    story.cluster.start();
    story.ready();
    expect(story.do("n1", "get old")).toBe("1");
    n1.crash();
    n1.clusterId = "00000000";
    n1.start();
    story.until("the refusal", () => n1.refusal?.includes(`belongs to cluster ${first}`) === true);
    n1.wipe();
    n1.start();
    story.pass(5000);
    expect(story.statusOf("n1").cluster).toBeNull();
  });
});
