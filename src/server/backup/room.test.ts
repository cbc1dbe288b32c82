import { expect, test } from "vitest";
import { NoRoom } from "./errors.ts";
import { checkRoom, type Demand } from "./room.ts";

test.each([
  ["the largest shards of its share, also in the log", [[10, 40, 20, 30]], 0.5, 140],
  ["all keyspaces together", [[10], [20]], 1, 60],
  ["its part of a keyspace that is to be created", [[10, 40]], null, 80],
  ["only the end of a long log", [[2 ** 30]], 1, 2 ** 30 + 2 ** 26],
])("a node needs room for %s", (_, keyspaces, share, needed) => {
  const demands = (room: number): Demand[] =>
    keyspaces.map((sizes) => ({
      sizes,
      replicas: 1,
      disks: ["n1", "n2"].map((node) => ({ node, room, share })),
    }));
  expect(() => checkRoom(demands(needed + 1))).not.toThrow();
  expect(() => checkRoom(demands(needed - 1))).toThrow(NoRoom);
});
