/** States that exceed the keyspace's limit for values (src/data/types/directory/SPEC.md, D10). */
import { expect, test } from "vitest";
import { passing } from "../cluster.testkit.ts";
import type { Codec } from "../schema/codec.ts";
import { Scene } from "./scene.testkit.ts";

const codec: Codec<number> = {
  encode: (visits) => new Uint8Array(2000).fill(visits),
  decode: (bytes) => bytes[0]!,
};

/** The key `k` has had one visit at `a`. */
async function begin(scene: Scene) {
  const a = await scene.serve("a", { codec, share: true });
  const { rooms } = await scene.connect();
  await scene.visit(rooms, "k");
  await scene.serve("b", { codec, share: true });
  return { scene, a, rooms };
}

const play = (story: (begun: Awaited<ReturnType<typeof begin>>) => Promise<void>) => () => {
  const scene = new Scene({ nodes: 1, defaultShards: 1 });
  scene.createKeyspace({ name: "counts", shards: 1 });
  scene.admin("n1", { type: "keyspace-alter", name: "default", limits: { maxValueBytes: 1000 } });
  return passing(scene.cluster, begin(scene).then(story));
};

test(
  "a key with too large a state is neither moved nor shared, and keeps its state",
  play(async ({ scene, a, rooms }) => {
    expect(await rooms.move("k", "b")).toMatchObject({ name: "a" });
    expect(await rooms.share("k", 2)).toMatchObject([{ name: "a" }]);
    await scene.sleep(15_000);
    expect(await scene.visit(rooms, "k")).toBe(2);
    expect(a.errors).toMatchObject([{ code: "too-large" }, { code: "too-large" }]);
    expect((await rooms.info()).totals).toMatchObject({ moved: 0, orphaned: 0 });
  }),
);

test.each([0, 5, 20, 500])("a drain %i ms after a move ends, and counts the key as orphaned", (after) =>
  play(async ({ scene, a, rooms }) => {
    await Promise.all([rooms.move("k", "b"), scene.sleep(after).then(() => a.serving.drain())]);
    expect(await scene.visit(rooms, "k")).toBe(1);
    expect(String(a.errors.at(-1))).toContain("moves without it");
    expect((await rooms.info()).totals).toMatchObject({ moved: 0, orphaned: 1 });
  })(),
);
