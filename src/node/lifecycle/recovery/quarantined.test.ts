import { expect, test } from "vitest";
import { binaryString } from "../../../core/bytes.ts";
import { callsOf } from "../../../data/engine/log/batch.ts";
import { Disaster } from "./recovery.testkit.ts";

/** The third `incr k:killer` ends every old node that runs it. */
function outbreak(replication: "raft" | "gossip", nodes: number): Disaster {
  let isArmed = false;
  const story = new Disaster({
    nodes,
    quarantine: {},
    killer: (operation, host, stage) =>
      isArmed &&
      stage === "run" &&
      host.startsWith("n") &&
      callsOf(operation).some(({ args }) => args.map(binaryString).includes("k:killer"))
        ? "throw"
        : null,
  });
  story.create({ name: "k", replication, shards: 1 });
  for (const key of ["killer", "killer", "other"]) story.do("n1", `incr k:${key}`);
  story.pass(50);
  // So the system group can neither hear of it nor rule.
  if (nodes === 3)
    story.crash(story.cluster.hosts.findLast((host) => host !== story.findLeader("k:killer"))!.name);
  isArmed = true;
  story.ask("n1", "incr k:killer");
  story.pass(300);
  return story;
}

test.each([
  ["raft", 1, "victim"],
  ["raft", 3, "victim"],
  ["raft", 3, "witness"],
  ["gossip", 3, "victim"],
] as const)(
  "%s on %i nodes: a fatal write unknown to the catalog is skipped in the log of a %s",
  async (replication, nodes, who) => {
    const story = outbreak(replication, nodes);
    const { name } = story.cluster.hosts.find(({ isUp }) => isUp === (who === "witness"))!;
    const { problems } = await story.recover([name]);
    expect(story.do("r1", "mget k:killer k:other")).toEqual(["2", "1"]);
    expect(story.do("r1", "incr k:killer")).toMatch(/^QUARANTINED/);
    expect(problems.find(({ code }) => code === "held-write")?.text).toContain("INCR k:killer in k/0");
  },
);
