import { expect, test } from "vitest";
import { passing } from "../../../client/cluster.testkit.ts";
import { ClientStory } from "../../../client/simulated.testkit.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { served, servedContext, table } from "../../../entries/client.ts";

const MIB = 1024 * 1024;

class Room {
  messages = table<string>();
  say(text: string): string {
    return this.messages.add(text);
  }
  remove(key: string): void {
    this.messages.delete(key);
  }
  removeAndRemind(key: string): void {
    this.remove(key);
    servedContext().timers.set("count", { after: 600_000 });
  }
  count(): Promise<number> {
    return this.messages.count();
  }
}

test("on full disks a new server starts and deletes rows and objects at once, while a call that adds waits for room", async () => {
  const story = new ClientStory({
    defaultShards: 1,
    peerVersion: PEER_VERSION,
    disk: { capacity: 100 * MIB },
  });
  story.createKeyspace({ name: "rooms", shards: 1 });
  const disks = story.cluster.hosts.map(({ disk }) => disk);
  async function play(): Promise<void> {
    const { db } = await story.open({ keyspaces: { rooms: served(Room) } });
    const server = await db.rooms.serve();
    const keys: string[] = [];
    for (let i = 0; i < 4; i++) keys.push(await db.rooms.get("a").call.say("x".repeat(2000)));
    await server.drain();
    for (const disk of disks) disk.setCapacity(disk.used() + 20 * MIB);
    await story.sleep(2500);

    const began = story.cluster.scheduler.now();
    await db.rooms.serve();
    let isSaid = false;
    const said = db.rooms
      .get("b")
      .call.say("more")
      .then(() => (isSaid = true));
    await db.rooms.get("a").call.remove(keys[0]!);
    await db.rooms.get("a", { idempotencyKey: "once" }).call.remove(keys[1]!);
    await db.rooms.get("a").call.removeAndRemind(keys[2]!);
    expect([await db.rooms.get("a").call.count(), await db.rooms.delete("a"), isSaid]).toEqual([
      1,
      true,
      false,
    ]);
    expect(story.cluster.scheduler.now() - began).toBeLessThan(2000);
    for (const disk of disks) disk.setCapacity(100 * MIB);
    await said;
    db.close();
  }
  await passing(story.cluster, play());
});
