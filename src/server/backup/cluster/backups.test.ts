import { expect, test } from "vitest";
import { passing } from "../../../client/cluster.testkit.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { Backups } from "./backups.ts";
import { Holder } from "./holder.ts";

test("a restart leaves the last failure, until the next backup", async () => {
  const story = new Story({ nodes: 1, defaultShards: 1 });
  const host = story.host("n1");
  const backups = () => new Backups(new Holder(host.node!));
  const reasons = (): string[] => {
    story.pass(100);
    return story.statusOf("n1").backupFailures!.map(({ reason }) => reason);
  };
  for (const reason of ["no credentials", "the disk is full"])
    await passing(story.cluster, backups().failed({ keyspaces: [], of: "backup", reason, advice: "" }));
  expect(reasons()).toEqual(["the disk is full"]);

  host.crash();
  host.start();
  story.ready();
  expect(reasons()).toEqual(["the disk is full"]);

  const good = { keyspaces: [], time: host.node!.wall(), tested: false, follows: false, interval: null };
  await passing(story.cluster, backups().finished(good));
  expect(reasons()).toEqual([]);
});
