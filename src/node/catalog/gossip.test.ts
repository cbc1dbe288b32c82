import { expect, test } from "vitest";
import type { GossipSpec } from "../../core/replication/gossip.ts";
import { PEER_VERSION } from "../../core/world.ts";
import { specSchema } from "../../server/backup/repository/manifest.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { explainKeyspace } from "../report/explain.ts";

const LIKES = { name: "likes", replication: "gossip", shards: 1 } as const;

const alter = (story: Story, gossip: Partial<GossipSpec>, name = "likes") =>
  story.admin("n1", { type: "keyspace-alter", name, limits: {}, gossip });

const rumorsAt = (story: Story, host: string): unknown =>
  story.statusOf(host).replicas.find(({ keyspace }) => keyspace === "likes")!.detail;

test("running replicas follow the options, and writes arrive as rumors in every mode", () => {
  const story = new Story({ peerVersion: PEER_VERSION, defaultShards: 1 });
  story.createKeyspace({ ...LIKES, gossip: { mode: "pull", stop: "coin", k: 4 } });
  const heard = (): number[] =>
    ["n2", "n3"].map((host) => story.host(host).node!.metrics().counters["rumor_deltas_total"]!);
  const modes = { pull: "pull", both: "push-pull", push: "push" } as const;
  for (const [at, mode] of (["pull", "both", "push"] as const).entries()) {
    expect(alter(story, { mode }).ok).toBe(true);
    story.pass(500);
    expect(rumorsAt(story, "n3")).toMatchObject({ rumors: { mode: modes[mode], stop: "coin 4, feedback" } });
    story.do("n1", "incr likes:page");
    story.pass(300);
    expect([mode, ...heard()]).toEqual([mode, at + 1, at + 1]);
  }

  expect(alter(story, { fanout: 1, feedback: false }).ok).toBe(true);
  story.host("n3").crash();
  story.host("n3").start();
  story.ready();
  story.pass(1000);
  expect(rumorsAt(story, "n3")).toMatchObject({ rumors: { fanout: 1, stop: "coin 4, blind" } });
  const spec = story.statusOf("n3").keyspaces.find(({ name }) => name === "likes")!;
  expect(explainKeyspace(spec, null).gossip?.text).toMatch(/up to 1 other \(push\).*probability 1\/4.*blind/);
  expect(specSchema.parse(spec).gossip).toEqual(spec.gossip);

  expect(alter(story, { fanout: 0 })).toMatchObject({ code: "bad-request" });
  expect(alter(story, { mode: "shout" as "push" })).toMatchObject({ code: "bad-request" });
  expect(alter(story, { fanout: 2 }, "default")).toMatchObject({ code: "contradiction" });
});
