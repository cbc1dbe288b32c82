/** Whether there is time for another attempt after a slow one, on whole nodes in virtual time. */
import { expect, test } from "vitest";
import { PEER_VERSION } from "../../core/world.ts";
import { passing } from "../cluster.testkit.ts";
import { register } from "../index.ts";
import { ClientStory } from "../simulated.testkit.ts";
import { AttemptTimer } from "./attempt-timer.ts";

/** More than a third of the default timeout. */
const DELAY_MS = 12_000;

/** Adds 1 to a key, which another write sets to 10 during the first attempt. */
function updateAfter(delay: "outage" | "slow function", replication: "raft" | "paxos"): Promise<unknown> {
  const story = new ClientStory({ defaultShards: 1, peerVersion: PEER_VERSION });
  story.admin("n1", { type: "keyspace-create", spec: { name: "stock", shards: 1, replication } });
  story.pass(1000);
  const update = async (): Promise<unknown> => {
    const { db } = await story.open({ keyspaces: { stock: register<number>({ replication } as object) } });
    if (delay === "outage")
      for (const host of story.cluster.hosts) {
        host.crash("process");
        story.cluster.scheduler.after(DELAY_MS, () => host.start());
      }
    return db.stock.update("tea", async (stock = 0) => {
      if (delay === "slow function") await story.sleep(DELAY_MS);
      if (stock === 0) await db.stock.set("tea", 10);
      return stock + 1;
    });
  };
  return passing(story.cluster, update());
}

const REPLICATIONS = ["raft", "paxos"] as const;

test.each(REPLICATIONS)(
  "in %s, an attempt whose read waited out an outage is repeated",
  async (replication) => {
    expect(await updateAfter("outage", replication)).toBe(11);
  },
);

test.each(REPLICATIONS)(
  "in %s, a function too slow for the time left is not repeated",
  async (replication) => {
    await expect(updateAfter("slow function", replication)).rejects.toMatchObject({
      code: "conflict",
      definite: true,
    });
  },
);

test.each([
  [450, 450],
  [3000, 3000],
  [20_000, 3000],
])("two concurrent requests of %i ms count as %i ms", async (waited, counted) => {
  let now = 0;
  const timer = new AttemptTimer({ now: () => now });
  const requests = [timer.request(Promise.resolve()), timer.request(Promise.resolve())];
  now = waited;
  await Promise.all(requests);
  expect(timer.usualTimeUntil(now)).toBe(counted);
});
