import { expect, onTestFinished, test, vi } from "vitest";
import { passing } from "../../client/cluster.testkit.ts";
import { directories } from "../../client/directory/directory.ts";
import { ClientStory } from "../../client/simulated.testkit.ts";
import { PEER_VERSION } from "../../core/world.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import { register } from "../../entries/client.ts";
import * as requests from "../../node/requests/client-request.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { commandCall } from "../../sim/operations/workload.ts";
import { DroppedKeyspaces } from "./dropped-keyspaces.ts";

const codeOf = (connection: DroppedKeyspaces, operation: Operation): unknown =>
  connection.refuse({ write: true, operation } as requests.ClientRequest)?.code;

const leave = (key: string): Operation => ({
  kind: "command",
  ...commandCall("directory.leave", key, "s", "1"),
});

test("an older client writes a dropped keyspace's keys into default only on purpose", () => {
  const story = new Story({ nodes: 1, defaultShards: 1, peerVersion: PEER_VERSION });
  const node = story.host("n1").node!;
  const tell = vi.fn();
  story.createKeyspace({ name: "p", shards: 1 });
  const earlier = new DroppedKeyspaces(node, tell);
  story.admin("n1", { type: "keyspace-drop", name: "p" });
  const later = new DroppedKeyspaces(node, tell);
  expect(codeOf(earlier, leave("p:rooms"))).toBe("unknown-keyspace");
  expect(codeOf(later, leave("p:servers"))).toBe("unknown-keyspace");
  expect(codeOf(later, leave("p:rooms"))).toBeUndefined();

  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const calls = [commandCall("incr", "k"), commandCall("incr", "p:k")];
  const batch: Operation = { kind: "transaction", calls, watched: [] };
  const transaction: Operation = { ...batch, mode: "atomic" };
  // A client that meant the keyspace would have sent these to one of its shards.
  expect(codeOf(later, batch)).toBeUndefined();
  expect(codeOf(later, { ...transaction, calls: calls.slice(1) })).toBeUndefined();
  for (let i = 0; i < 2; i++) expect(codeOf(later, transaction)).toBe("wrong-shard");
  expect(tell).toHaveBeenCalledOnce();
  now.mockReturnValue(1000);
  expect(codeOf(later, transaction)).toBeUndefined();

  story.createKeyspace({ name: "p", shards: 1 });
  expect(codeOf(earlier, leave("p:servers"))).toBeUndefined();
});

test("a current client begins new directories in default, and resumes a dropped one only in its keyspace", async () => {
  const story = new ClientStory({ nodes: 1, defaultShards: 1, peerVersion: PEER_VERSION });
  story.createKeyspace({ name: "p", shards: 1 });
  const connection = new DroppedKeyspaces(story.host("n1").node!, () => undefined);
  const { runClientRequest } = requests;
  const guarded = vi.spyOn(requests, "runClientRequest");
  guarded.mockImplementation((node, request, done) => {
    const refusal = connection.refuse(request);
    return refusal === null ? runClientRequest(node, request, done) : done(refusal, null);
  });
  onTestFinished(() => guarded.mockRestore());
  const opened = story.open({ keyspaces: { default: register() }, directories });
  const { db } = await passing(story.cluster, opened);
  const write = (name: string) => passing(story.cluster, db.directory(name).configure({ churn: 0.5 }));
  await write("p:old");

  story.admin("n1", { type: "keyspace-drop", name: "p" });
  await write("p:new");
  await expect(write("p:old")).rejects.toMatchObject({ code: "unknown-keyspace" });
  expect([story.do("n1", "exists p:new"), story.do("n1", "exists p:old")]).toEqual([1, 0]);

  story.createKeyspace({ name: "p", shards: 1 });
  await write("p:old");
  await write("p:new");
  expect(story.do("n1", "exists p:new p:old")).toBe(2);
  expect(guarded).toHaveBeenCalled();
});
