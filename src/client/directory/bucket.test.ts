/** A server's half of buckets (src/data/types/directory/SPEC.md, "Buckets"). */
import { expect, test } from "vitest";
import * as directoryCalls from "../../api/types/directory/calls.ts";
import { counter } from "../../entries/client.ts";
import { directories } from "./directory.ts";
import { Remote } from "./remote.ts";
import { Scene, TTL } from "./scene.testkit.ts";
import { Serving } from "./serving.ts";

/** A server that owns the key `k` implicitly, with the state 7. */
async function holderIn(scene: Scene) {
  let remote!: Remote;
  const withRemote: typeof directories = (caller, zone) => {
    remote = new Remote(caller.driver, "rooms", caller.defaultTimeout);
    return directories(caller, zone);
  };
  const { db } = await scene.open({ keyspaces: { counts: counter() }, directories: withRemote });
  const rooms = db.directory("rooms");
  const released: string[] = [];
  const serving = await Serving.start<number>(
    remote,
    { url: "a", ttl: TTL },
    { released: (key, reason) => (released.push(`${key} ${reason}`), 7), error() {} },
    { implicitAbove: 0 },
  );
  await serving.askFor("k");
  expect([serving.owns("k"), await rooms.owners("k")]).toEqual([true, []]);
  return { remote, rooms, serving, released };
}

test(
  "a drain hands over the state of an implicit key",
  Scene.play(async (scene) => {
    const b = await scene.serve("b", { weight: 0.001 });
    const { serving } = await holderIn(scene);
    await serving.drain();
    await scene.sleep(200);
    expect(b.visits.get("k")).toBe(7);
  }),
);

test(
  "a server gives up its lease if the directory has forgotten its bucket",
  Scene.play(async (scene) => {
    const { remote, rooms, serving, released } = await holderIn(scene);
    const { lease } = (await rooms.info()).servers[0]!;
    const { bucket } = await remote.ask(directoryCalls.orders(lease, 0));
    await remote.ask(directoryCalls.bucket(lease, 0, bucket!.token));
    await serving.askFor("another");
    expect(released).toContain("k lost");
  }),
);
