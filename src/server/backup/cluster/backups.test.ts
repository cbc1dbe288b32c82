import { expect, test } from "vitest";
import { passing } from "../../../client/cluster.testkit.ts";
import { Harm, header } from "../../../node/cluster/repair/harm.testkit.ts";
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

test("a cut names the keyspaces whose keys are closed as damaged, and has all others", async () => {
  const story = new Harm(2);
  story.run("set u:a old");
  story.remember();
  story.run("set u:a new");
  story.revert("n1", header("u:a"));
  story.verify();
  const cut = new Backups(new Holder(story.host("n1").node!)).cut({ keyspaces: [], attempt: 1 });
  expect(await passing(story.cluster, cut)).toMatchObject({
    keyspaces: [{ spec: { name: "default" } }, { spec: { name: "u" } }],
    notes: ["u had keys that were closed as damaged"],
  });
});
