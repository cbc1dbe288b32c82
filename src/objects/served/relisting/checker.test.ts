import { expect, onTestFinished, test } from "vitest";
import { LISTS_KEY, SIGNATURES_KEY } from "../../../api/objects/served.ts";
import { passing } from "../../../client/cluster.testkit.ts";
import { ClientStory } from "../../../client/simulated.testkit.ts";
import { SINCE } from "../../../core/versions.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { build } from "../lists/fleet.testkit.ts";

test("a class with listed is served only once the nodes are upgraded, and other classes before", async () => {
  const story = new ClientStory({ nodes: 1, defaultShards: 1, peerVersion: SINCE.checkedLists - 1 });
  const wait = <T>(promise: Promise<T>): Promise<T> => passing(story.cluster, promise);
  const { db } = await wait(story.open({ keyspaces: build(), ensure: true }));
  onTestFinished(() => void db.close());
  await wait(db.sites.serve({ onError() {} }));
  await expect(wait(db.chargers.serve())).rejects.toMatchObject({ code: "upgrade-pending" });
  expect(story.do("n1", `exists chargers:${SIGNATURES_KEY} chargers:${LISTS_KEY}`)).toBe(0);

  const host = story.host("n1");
  host.crash("process");
  host.peerVersion = PEER_VERSION;
  host.start();
  await wait(db.chargers.serve());
  await wait(db.chargers.get("a").call.move("north"));
  await wait(db.chargers.relist());
});
