import { expect, test } from "vitest";
import { ALARMS_KEY } from "../../../api/objects/served.ts";
import { passing } from "../../../client/cluster.testkit.ts";
import { ClientStory } from "../../../client/simulated.testkit.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { served, servedContext } from "../../../entries/client.ts";

/** Whether the timer of an unloaded object has run by the end of `tell`, which begins with an idle server. */
async function hasRung(
  nodes: number,
  tell: (story: ClientStory, set: (after: number) => Promise<void>) => Promise<void>,
): Promise<boolean> {
  let rung = false;
  class Bell {
    set(after: number): void {
      servedContext().timers.set("_ring", { after });
    }
    _ring(): void {
      rung = true;
    }
  }
  const story = new ClientStory({ nodes, defaultShards: 1, peerVersion: PEER_VERSION });
  story.createKeyspace({ name: "bells", shards: 1 });
  async function play(): Promise<void> {
    const { db } = await story.open({ keyspaces: { bells: served(Bell) } });
    await db.bells.serve({ idle: 200 });
    await story.sleep(4000);
    await tell(story, (after) => db.bells.get("b").call.set(after));
    db.close();
  }
  await passing(story.cluster, play());
  return rung;
}

test("a timer runs within a second when the cluster's time steps past it", async () => {
  const rung = await hasRung(1, async (story, set) => {
    await set(19_000);
    await story.sleep(4000);
    const host = story.host("n1");
    host.leapBy(5000);
    // Nodes follow a step only once it has lasted.
    while (host.clock!.wall() - host.node!.wall() > 1000) await story.sleep(100);
    await story.sleep(1000);
  });
  expect(rung).toBe(true);
});

test("a timer is on time after the leader of the index has fallen silent", async () => {
  const rung = await hasRung(3, async (story, set) => {
    story.leaderOf(`bells:${ALARMS_KEY}`).clock!.pause();
    await set(6500);
    await story.sleep(7000);
  });
  expect(rung).toBe(true);
});
