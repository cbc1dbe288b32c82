/** Typed clients while keyspaces begin and end, and while a node has yet to hear of that. */
import { describe, expect, test } from "vitest";
import type { AdminRequest, AdminResult } from "../api/admin.ts";
import { type GroupId, groupId } from "../core/ids.ts";
import type { Failure } from "../core/reply.ts";
import { PEER_VERSION } from "../core/world.ts";
import { ledger, lock, queue, register } from "../entries/client.ts";
import { runClientRequest } from "../node/requests/client-request.ts";
import { commandCall } from "../sim/operations/workload.ts";
import { passing } from "./cluster.testkit.ts";
import { directories } from "./directory/directory.ts";
import { ClientStory } from "./simulated.testkit.ts";

class Scene extends ClientStory {
  constructor(nodes: number) {
    super({ nodes, defaultShards: 1, peerVersion: PEER_VERSION });
  }

  change(request: AdminRequest, at = "n1"): Promise<AdminResult> {
    return new Promise((done) => this.host(at).node!.admin(request, done));
  }

  play(tell: () => Promise<void>): Promise<void> {
    return passing(this.cluster, tell());
  }
}

const UNKNOWN = { code: "unknown-keyspace" };

describe("calls to a dropped keyspace never write to default", () => {
  const one = { shards: 1 };

  test("a transaction whose outcome is decided in another keyspace", async () => {
    const story = new Scene(1);
    for (const name of ["gone", "kept"]) story.createKeyspace({ name, ...one });
    await story.play(async () => {
      const { db } = await story.open({ keyspaces: { gone: register(), kept: register() } });
      await story.change({ type: "keyspace-drop", name: "gone" });
      const both = db.transaction((tx) => {
        tx.gone.set("k", 1);
        tx.kept.set("k", 1);
      });
      await expect(both).rejects.toMatchObject(UNKNOWN);
      db.close();
    });
    expect(story.do("n1", "exists gone:k kept:k")).toBe(0);
  });

  test("directories, locks, queues and ledgers", async () => {
    const story = new Scene(1);
    story.createKeyspace({ name: "undeclared", ...one });
    await story.play(async () => {
      const keyspaces = { locks: lock(one), jobs: queue(one), books: ledger(one) };
      const { db } = await story.open({ keyspaces, ensure: true, directories });
      await db.directory("undeclared:d").configure({});
      await db.locks.acquire("k");
      const waiting = Promise.allSettled([db.locks.acquire("k"), db.jobs.consume().next()]);
      for (const name of ["undeclared", ...Object.keys(keyspaces)])
        await story.change({ type: "keyspace-drop", name });
      await expect(db.books.append("k", 1)).rejects.toMatchObject(UNKNOWN);
      await expect(db.jobs.enqueue(1)).rejects.toMatchObject(UNKNOWN);
      for (const name of ["undeclared:d", "locks:d"])
        await expect(db.directory(name).configure({})).rejects.toMatchObject(UNKNOWN);
      await story.sleep(15_000);
      db.close();
      await waiting;
      const node = story.host("n1").node!;
      const home = node.shards()[0]!.group;
      expect(await new Promise((done) => node.executeOn(home, commandCall(".dbsize"), {}, done))).toBe(0);
    });
  });
});

describe("a node that has not heard of a new keyspace", () => {
  function withLaggingNode(): Scene {
    const story = new Scene(3);
    story.isolate(story.host("n3"));
    story.pass(2000);
    story.createKeyspace({ name: "p", shards: 1, placement: "range" });
    return story;
  }

  test("refuses watches, requests and administration as retryable, unlike a current node", async () => {
    const story = withLaggingNode();
    const codesAt = async (at: string, group: GroupId, name: string): Promise<unknown[]> => {
      const node = story.host(at).node!;
      const operation = { kind: "command", ...commandCall("get", `${name}:k`) } as const;
      const how = { consistency: "stale", atLeast: 0, maxStaleness: null, quorum: null, ack: null } as const;
      const read = { ...how, group, operation, write: false, timeout: 5000 };
      const results = [
        await story.change({ type: "verify", group }, at),
        await story.change({ type: "range-split", name, key: "m" }, at),
      ];
      return [
        await new Promise((onEnd) => node.watch(group, {}, { onStart() {}, onEvents() {}, onEnd })),
        await new Promise((done) => runClientRequest(node, read, (reply) => done((reply as Failure).code))),
        ...results.map((result) => !result.ok && result.code),
      ];
    };
    await story.play(async () => {
      const { group } = story.host("n1").node!.shards().at(-1)!;
      expect(await codesAt("n3", group, "p")).toEqual(["no-leader", "no-leader", "no-leader", "no-leader"]);
      expect(await codesAt("n1", groupId(99), "q")).toEqual([
        "unknown-keyspace",
        "wrong-shard",
        "bad-request",
        "unknown-keyspace",
      ]);
    });
  });

  test("does not make clients report the keyspace as missing", async () => {
    const story = withLaggingNode();
    await story.play(async () => {
      for (let client = 0; client < 8; client++) {
        const { db, transport } = await story.open({ keyspaces: { p: register() } });
        transport.refresh();
        await story.sleep(50);
        expect(await db.p.keys().next()).toMatchObject({ done: true });
        db.close();
      }
      await expect(story.open({ keyspaces: { q: register() } })).rejects.toMatchObject(UNKNOWN);
    });
  });
});

test("a node that has not heard of a resharding refuses a new watch with a retryable error", async () => {
  const story = new Scene(3);
  story.createKeyspace({ name: "p", shards: 1 });
  story.pass(500);
  story.host("n3").isCatalogLagging = true;
  story.pass(2000);
  story.admin("n1", { type: "keyspace-alter", name: "p", limits: {}, shards: 2 });
  const node = story.host("n3").node!;
  const operation = { kind: "command", ...commandCall(".range-revisions") } as const;
  const how = {
    consistency: "linearizable",
    atLeast: 0,
    maxStaleness: null,
    quorum: null,
    ack: null,
  } as const;
  const read = { ...how, group: node.shards().at(-1)!.group, operation, write: false, timeout: 5000 };
  await story.play(async () => {
    const reply = await new Promise((done) => runClientRequest(node, read, done));
    expect(reply).toMatchObject({ code: "no-leader" });
  });
});
