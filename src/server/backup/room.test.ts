import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { DiskEstimate } from "./disk-estimate.ts";
import type { TargetDisk } from "./endpoint.ts";
import { NoRoom } from "./errors.ts";
import { lackOfRoom } from "./room.ts";

test.each<[string, number[][], Omit<TargetDisk, "node" | "room">, number]>([
  ["the shards that it holds", [[10, 40, 20, 30]], { share: 0.5, holds: [true, false, true, false] }, 30],
  [
    "its share if the number of shards has changed",
    [[10, 40, 20, 30]],
    { share: 0.5, holds: [true, false] },
    50,
  ],
  ["all keyspaces together", [[10], [20]], { share: 1 }, 30],
  ["its part of a keyspace that is to be created", [[10, 40]], { share: null }, 25],
  ["what the replaced keys do not return", [[100]], { share: 1, stored: 100 }, 25],
])("a node needs room for %s", (_, keyspaces, disk, needed) => {
  const lackAt = (room: number): NoRoom | null =>
    lackOfRoom(
      keyspaces.map((sizes) => ({
        sizes,
        replicas: 1,
        disks: ["n1", "n2"].map((node) => ({ node, room, ...disk })),
      })),
      true,
    );
  expect(lackAt(needed + 1)).toBeNull();
  expect(lackAt(needed - 1)).toBeInstanceOf(NoRoom);
});

test.each<[string, (at: number) => Uint8Array, number]>([
  ["random values in full", (at) => createHash("sha512").update(String(at)).digest(), 1],
  ["repetitive values as compressed", () => new Uint8Array(1000), 1 / 8],
  ["large values as their slots", () => new Uint8Array(100_000), 106_496 / 100_000],
])("the estimate counts %s", (_, valueOf, share) => {
  const estimate = new DiskEstimate();
  const values = Array.from({ length: 100 }, (_value, at) => valueOf(at));
  for (const value of values) estimate.add(value.length, [value]);
  expect(estimate.bytes).toBe(share * 100 * values[0]!.length);
});
