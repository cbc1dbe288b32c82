import { expect, test } from "vitest";
import { PEER_VERSION } from "../../core/world.ts";
import { passing } from "../cluster.testkit.ts";
import { counter } from "../keyspaces/declare.ts";
import { ClientStory } from "../simulated.testkit.ts";

const KEYS = ["a", "b", "c", "d", "e", "f"];

test("a watch, and one resumed from before, get each key's changes once and in order through resharding", async () => {
  const story = new ClientStory({ peerVersion: PEER_VERSION, defaultShards: 1 });
  story.createKeyspace({ name: "hits", shards: 1 });
  const run = async (): Promise<void> => {
    const { db } = await story.open({ keyspaces: { hits: counter({ shards: 1 }) } });
    const watch = db.hits.watch();
    const from = await watch.started();
    let rounds = 0;
    const heard = async (changes: typeof watch): Promise<unknown[]> => {
      const values = KEYS.map((): unknown[] => []);
      for await (const change of changes) {
        if (change.kind !== "set") break;
        values[KEYS.indexOf(change.key)]!.push(change.value);
        if (values.every(({ length }) => length === 60)) break;
      }
      return values;
    };
    const live = heard(watch);
    for (const shards of [3, 5, 2]) {
      story
        .host("n1")
        .node!.admin({ type: "keyspace-alter", name: "hits", limits: {}, shards }, () => undefined);
      for (let i = 0; i < 20; i++, await story.sleep(40)) {
        rounds++;
        await Promise.all(KEYS.map((key) => db.hits.increment(key)));
        const read = await Promise.all(KEYS.map((key) => db.hits.get(key, { consistency: "sequential" })));
        expect(read).toEqual(KEYS.map(() => rounds));
      }
    }
    const all = KEYS.map(() => Array.from({ length: 60 }, (_, i) => i + 1));
    expect(await live).toEqual(all);
    expect(await heard(db.hits.watch({ from }))).toEqual(all);
    expect(await db.hits.count()).toBe(KEYS.length);
    expect(story.host("n1").node!.keyspaces().at(-1)!.layout!.totals.moves).toBeGreaterThan(5);
    await db.close();
  };
  await passing(story.cluster, run());
});
