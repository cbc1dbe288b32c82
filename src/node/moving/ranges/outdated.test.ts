/** Watchers, clients and nodes that have not heard of a resharding (src/data/shard/ranges/SPEC.md). */
import { expect, test, vi } from "vitest";
import { SYSTEM_GROUP } from "../../../core/ids.ts";
import { following } from "../../../core/placement/layout.ts";
import { reasonOfWatchEnd } from "../../../core/reasons.ts";
import { SEEN_ELSEWHERE } from "../../../core/replication/seen.ts";
import { plain } from "../../../sim/stories.testkit.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { runClientRequest } from "../../requests/client-request.ts";
import { Resharded } from "./resharding.testkit.ts";

/** Returns a node that goes on reaching all shards, and hears nothing more of the catalog. */
function outdate(story: Resharded): string {
  const away = ["n2", "n3"].find(
    (name) => !story.host(name).node!.running!.replicas.ordered(SYSTEM_GROUP)!.isLeader,
  )!;
  const { replicas } = story.host(away).node!.running!;
  const deliver = replicas.deliver.bind(replicas);
  vi.spyOn(replicas, "deliver").mockImplementation((...message) => {
    if (message[1] !== SYSTEM_GROUP) deliver(...message);
  });
  return away;
}

test.each([
  ["spread", "current"],
  ["spread", "outdated"],
  ["range", "current"],
  ["range", "outdated"],
] as const)(
  "a watch of %s keys ends when they move to a new shard, at a node whose catalog is %s",
  (placement, catalog) => {
    const story = new Resharded({ placement });
    story.fill(20);
    const host = catalog === "outdated" ? outdate(story) : "n2";
    const heard: unknown[] = [];
    story.host(host).node!.watch(story.keyspace.shardList[0]!.group, following(story.keyspace), {
      onStart: () => heard.push("start"),
      onEvents: () => undefined,
      onEnd: (error, detail) => heard.push(reasonOfWatchEnd(error, detail)),
    });
    story.pass(200);
    expect(heard).toEqual(["start"]);
    story.reshard(2);
    if (placement === "range") story.admin("n1", { type: "range-split", name: "k", key: "10010", shard: 1 });
    story.until("keys to move", () => story.stored()[1]! > 0);
    story.pass(200);
    expect(heard).toEqual(["start", "resharded"]);
  },
);

test("a read that sends back the position of another shard is refused", () => {
  const story = new Resharded();
  story.do("n1", "set k:a v");
  story.pass(200);
  const replies: unknown[] = [];
  const { group } = story.keyspace.shardList[0]!;
  const operation = { kind: "command", ...commandCall("get", "k:a") } as const;
  const rest = { write: false, maxStaleness: null, quorum: null, ack: null, timeout: 1000 };
  for (const atLeast of [0, SEEN_ELSEWHERE]) {
    const request = { group, operation, consistency: "sequential", atLeast, ...rest } as const;
    runClientRequest(story.host("n1").node!, request, (reply) => replies.push(plain(reply)));
    story.pass(200);
  }
  expect(replies).toEqual(["v", expect.stringContaining("Upgrade the library")]);
});
