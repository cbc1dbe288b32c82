import { expect, test } from "vitest";
import { ByteWriter } from "../../../core/bytes.ts";
import { ALL_SLOTS } from "../../../core/placement/slots.ts";
import { call, Shard } from "../../data.testkit.ts";
import { EMPTY } from "../../engine/keys/keys.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import type { Sizes } from "./scans.ts";
import type { ExportedKeys } from "./transfer.ts";

const SLICE = ["\0\x01", ALL_SLOTS.to] as const;

function pack(...keys: string[]): Uint8Array {
  const writer = new ByteWriter();
  for (const key of keys) writer.binary(key);
  return writer.finish();
}

/** A shard that had these keys when its index began. */
function indexing(...keys: string[]): { readonly source: Shard; readonly id: string } {
  const source = new Shard();
  for (const key of keys) source.run("set", key, "old");
  source.run(".slot-order", ALL_SLOTS.from, ALL_SLOTS.to);
  const [id] = source.run(".slot-begin", "1", SLICE[0]) as [number];
  return { source, id: String(id) };
}

/** Moves the slice in exports of `bytes`, and returns the target. */
function move(source: Shard, bytes: number): Shard {
  const target = new Shard();
  target.run(".slot-order", "", "");
  expect(source.run(".range-freeze", "1", ...SLICE)).toEqual(SLICE);
  for (let from: Uint8Array | null = EMPTY; from !== null;) {
    const [parcels, next] = source.read(call(".range-keys", "1", String(bytes), from)) as ExportedKeys;
    target.run(".range-import", "1", ...SLICE, ...parcels);
    from = next;
  }
  target.run(".range-adopt", "1", "7", ...(source.run(".range-release", "1") as number[]).map(String));
  for (let isLeft = true; isLeft;) isLeft = source.run(".range-purge", "1") === 1;
  expect(source.machine.keys).toBe(0);
  for (const shard of [source, target]) checkRecords(shard);
  return target;
}

test.each([1, 40, 10_000])(
  "keys that change after they were listed move as they are, in exports of %i bytes",
  (bytes) => {
    const keys = ["{a}kept", "{a}gone", "{a}anew", "{a}brief", "{a}last"];
    const { source, id } = indexing(...keys, "b");
    source.run("del", "{a}gone", "{a}anew");
    source.run("mset", "{a}anew", "new", "{a}added", "new");
    source.run("expire", "{a}brief", "100");
    source.run(".slot-pack", id, "", pack(...keys), pack("b"));
    source.run(".slot-pack", id, "", pack("{a}kept"));
    source.run(".slot-packed", id, "", "");
    const target = move(source, bytes);
    expect(target.run("mget", ...keys, "b", "{a}added")).toEqual([
      "old",
      null,
      "new",
      "old",
      "old",
      "old",
      "new",
    ]);
    expect(target.machine.keys).toBe(6);
  },
);

test("an export and a purge go on beyond pages of keys that are all gone", () => {
  const { source, id } = indexing("{a}kept");
  const gone = pack(...Array.from({ length: 128 }, (_, i) => `{a}${i}`));
  source.run(".slot-pack", id, "", ...Array.from({ length: 70 }, () => gone), pack("{a}kept"));
  source.run(".slot-packed", id, "", "");
  expect(move(source, 10_000).run("get", "{a}kept")).toBe("old");
});

test("a superseded mover cannot complete the index, but a mover without packs can", () => {
  const { source, id } = indexing("a", "b");
  source.run(".slot-pack", id, "", pack("a"));
  source.run(".slot-packed", id, "", "b");
  expect(source.run(".slot-packed", id, "", "")).toBeNull();
  expect(source.run(".slot-packed", `${id}0`, "b", "")).toBeNull();
  expect(source.run(".range-freeze", "1", ...SLICE)).toBeNull();
  expect(source.run(".slot-begin", "1", "\x10\0")).toEqual([Number(id), SLICE[0], "b"]);
  source.run(".slot-index", "1", SLICE[0]);
  expect(move(source, 10_000).run("mget", "a", "b")).toEqual(["old", "old"]);
});

test("a pack that is empty, cut off or too long is refused", () => {
  const { source, id } = indexing("a");
  for (const bad of [EMPTY, pack("abc").subarray(0, 3), pack(...Array.from({ length: 129 }, () => "a"))])
    expect(source.run(".slot-pack", id, "", bad)).toEqual({ error: expect.stringContaining("pack") });
});

test("the sizes of a slice include a large value that follows a small one in its pack", () => {
  const { source, id } = indexing("{a}small", "{a}large");
  source.run("set", "{a}large", "x".repeat(1024 * 1024));
  source.run(".slot-pack", id, "", pack("{a}small", "{a}large"));
  const [, , , bytes] = source.read(call(".range-sizes", ...SLICE, "1000")) as Sizes;
  expect(Math.max(...bytes)).toBeGreaterThan(1024 * 1024);
});

test("a shard cannot be held whole while it has an index, which even the trial of a flush would reset", () => {
  const { source } = indexing("a");
  expect(source.run(".flush-shards", "a", "*9")).toEqual({ error: expect.stringMatching(/shard/) });
  expect(source.machine.keys).toBe(1);
  source.run(".slot-unindex", "2");
  expect(source.run(".flush-shards", "a", "*9")).toEqual({ status: "OK" });
});
