import { expect, test } from "vitest";
import { call, type MapRecords, Shard } from "../../../data/data.testkit.ts";
import { elementSpace, isElementSpace, isKeySpace } from "../../../data/engine/records/header.ts";
import { stateOf } from "./holder.ts";
import { changesToReopenOffers, withOffersReturned } from "./returned-offers.ts";
import { pages, type Ranges } from "./snapshot-chunks.ts";

/** In pages of three records. */
const rangesOf =
  (records: MapRecords): Ranges =>
  async (request) =>
    records.load({ ...request, limit: Math.min(request.limit, 3) });

test("a snapshot includes elements offered to blocked clients, and a log's base copy does not", async () => {
  const shard = new Shard();
  const long = Array.from({ length: 200 }, (_, i) => String(i).padEnd(i % 2 === 0 ? 400 : 40, "."));
  const waits = ["blpop long 0", "blmpop 0 1 long left count 30", "brpop long 0", "bzpopmax z 0"];
  for (const [at, wait] of [...waits, "blpop short 0", "blpop short 0", "blpop deleted 0"].entries())
    shard.run(".wish-turn", String(at).padEnd(11, "-"), ...wait.split(" "));
  shard.write(call("rpush", "long", ...long), call("zadd", "z", 1, "a", 2, "b"));
  shard.write(call("rpush", "short", "a", "b"), call("rpush", "deleted", "a"), call("del", "deleted"));
  const meta = shard.machine.encodeMeta();
  const { keySpace } = stateOf(meta);

  const ranges = await withOffersReturned(rangesOf(shard.records), stateOf(meta));
  const copy = new Shard(undefined, meta);
  const copySpace = async (space: string): Promise<void> => {
    for await (const records of pages(ranges, space))
      for (const { id, value } of records) copy.records.put(space, id, value);
  };
  await copySpace(keySpace);
  for (const header of copy.records.spaces.get(keySpace)!.values()) await copySpace(elementSpace(header));
  expect(["long", "short", "deleted"].map((key) => copy.run("lrange", key, 0, -1))).toEqual([
    long,
    ["a", "b"],
    [],
  ]);
  expect(copy.run("zrange", "z", 0, -1)).toEqual(["a", "b"]);

  for (const [space, id, value] of await changesToReopenOffers(rangesOf(shard.records), stateOf(meta)))
    if (value === null) copy.records.delete(space, id);
    else copy.records.put(space, id, value);
  const kept = ({ records }: Shard) =>
    [...records.spaces].filter(([space]) => isKeySpace(space) || isElementSpace(space) || space === "w");
  expect(new Map(kept(copy))).toEqual(new Map(kept(shard)));
});
