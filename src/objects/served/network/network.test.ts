import { expect, test } from "vitest";
import type { AdminRequest } from "../../../api/admin.ts";
import { passing } from "../../../client/cluster.testkit.ts";
import { ClientStory } from "../../../client/simulated.testkit.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { context, served } from "../../../entries/client.ts";

class Tally {
  count = 0;
  read(): number {
    return this.count;
  }
  add(): number {
    return ++this.count;
  }
}

test("a server and its caller go on when their dropped keyspace is created again", async () => {
  const story = new ClientStory({ nodes: 1, defaultShards: 1, peerVersion: PEER_VERSION });
  const spec = { name: "tallies", shards: 1 };
  const change = (request: AdminRequest): Promise<unknown> =>
    new Promise((done) => story.host("n1").node!.admin(request, done));
  const errors: unknown[] = [];
  story.createKeyspace(spec);

  async function play(): Promise<void> {
    const { db, transport } = await story.open({ keyspaces: { tallies: served(Tally) } });
    await db.tallies.serve({ onError: (error) => void errors.push(error) });
    const { call } = db.tallies.get("votes");
    expect(await call.add()).toBe(1);

    await change({ type: "keyspace-drop", name: spec.name });
    transport.refresh();
    await story.sleep(1000);
    await change({ type: "keyspace-create", spec });
    await story.sleep(1000);

    expect(await call.add()).toBe(1);
    db.close();
  }

  await passing(story.cluster, play());
  expect(errors).not.toContainEqual(expect.objectContaining({ code: "contradiction" }));
});

test("serve() fails for a keyspace that was dropped unnoticed, and works once it is created again", async () => {
  const story = new ClientStory({ nodes: 1, defaultShards: 1, peerVersion: PEER_VERSION });
  const spec = { name: "tallies", shards: 1 };
  const open = () => passing(story.cluster, story.open({ keyspaces: { tallies: served(Tally) } }));
  story.createKeyspace(spec);
  const [early, late] = [await open(), await open()];

  story.admin("n1", { type: "keyspace-drop", name: spec.name });
  await expect(passing(story.cluster, early.db.tallies.serve())).rejects.toMatchObject({
    code: "unknown-keyspace",
  });

  story.createKeyspace(spec);
  await passing(story.cluster, late.db.tallies.serve());
  expect(await passing(story.cluster, late.db.tallies.get("votes").call.add())).toBe(1);
});

test("reads that are sent to a server that has just left go to another", async () => {
  const story = new ClientStory({ nodes: 1, defaultShards: 1, peerVersion: PEER_VERSION });
  story.createKeyspace({ name: "tallies", shards: 1 });

  async function play(): Promise<void> {
    const { db } = await story.open({ keyspaces: { tallies: served(Tally, { readOnly: ["read"] }) } });
    const leaving = await db.tallies.serve();
    expect(await db.tallies.get("first").call.read()).toBe(0);
    await db.tallies.serve();
    await leaving.close();
    await story.sleep(400);

    expect(await db.tallies.get("second", { timeout: 3000 }).call.read()).toBe(0);
    db.close();
  }

  await passing(story.cluster, play());
});

test.each(["write", "read"] as const)(
  "the first %s after a suspension of the server's machine gets the present time",
  async (method) => {
    class Watch {
      write(): number {
        return context().now;
      }
      read(): number {
        return context().now;
      }
    }
    const story = new ClientStory({ nodes: 1, defaultShards: 1, peerVersion: PEER_VERSION });
    story.createKeyspace({ name: "watches", shards: 1 });

    async function play(): Promise<number> {
      const { db, process } = await story.open({
        keyspaces: { watches: served(Watch, { readOnly: ["read"] }) },
      });
      await db.watches.serve();
      const { call } = db.watches.get("a");
      const before = await call.write();
      await story.sleep(20);
      process.suspend();
      await story.sleep(3000);
      process.resume();
      const after = await call[method]();
      db.close();
      return after - before;
    }

    expect(await passing(story.cluster, play())).toBeGreaterThanOrEqual(3000);
  },
);

test("without a relay in the transport, serving and calling are refused", async () => {
  const story = new ClientStory({ nodes: 1, defaultShards: 1, peerVersion: PEER_VERSION });
  story.createKeyspace({ name: "tallies", shards: 1 });
  const { db, transport } = await passing(
    story.cluster,
    story.open({ keyspaces: { tallies: served(Tally) } }),
  );
  Object.assign(transport, { relay: undefined });

  const refusal = { code: "bad-request", message: expect.stringContaining("lacks relay()") };
  await expect(passing(story.cluster, db.tallies.serve())).rejects.toMatchObject(refusal);
  await expect(passing(story.cluster, db.tallies.get("votes").call.add())).rejects.toMatchObject(refusal);
});
