import { expect, test } from "vitest";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { groupId, nodeId } from "../../../core/ids.ts";
import { call, type Plain, Shard } from "../../data.testkit.ts";
import type { CommandCall } from "../../engine/contract.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import { slottedBeside } from "../../engine/sessions/slotted-keys.ts";
import { END } from "../../engine/state/ahead.ts";
import { NOT_HERE } from "../../engine/state/ownership.ts";
import { NO_CLAIM } from "../../engine/transactions/holds.ts";
import { attemptId, type Step } from "../../engine/log/transaction-steps.ts";
import type { PageAhead } from "./ahead.ts";
import type { ExportedElements, ExportedKeys } from "./transfer.ts";

const REFUSED = { error: NOT_HERE.message };

const restarted = ({ records, machine }: Shard): Shard => new Shard(records.snapshot(), machine.encodeMeta());

/** The keys from m on are frozen in step 1. */
function frozen() {
  const source = new Shard();
  source.run("mset", "a", "stays", "n", "1");
  source.run("set", "o", "brief", "px", "100");
  source.runUnpacked("hset", "p", "field", "1");
  source.run(".range-freeze", "1", "m", "z");
  const [parcels] = source.read(call(".range-keys", "1", "1000", "")) as ExportedKeys;
  const [elements] = source.read(call(".range-elements", "1", "1000", "p", "")) as ExportedElements;
  const copyTo = (target: Shard): Plain => target.run(".range-import", "1", "m", "z", ...parcels, elements);
  const handTo = (target: Shard): Plain =>
    target.run(".range-adopt", "1", "7", ...(source.run(".range-release", "1") as number[]).map(String));
  return { source, target: new Shard(), copyTo, handTo };
}

test("at most one shard serves a key, also after a restart in any phase", () => {
  const { source, target, copyTo, handTo } = frozen();
  const served = (): Plain =>
    [source, target].map(restarted).map((shard) => [shard.run("get", "n"), shard.run("incr", "n")]);
  copyTo(target);
  expect(served()).toEqual([
    ["1", REFUSED],
    [REFUSED, REFUSED],
  ]);
  source.run(".range-release", "1");
  expect(served()).toEqual([
    [REFUSED, REFUSED],
    [REFUSED, REFUSED],
  ]);
  handTo(target);
  expect(served()).toEqual([
    [REFUSED, REFUSED],
    ["1", 2],
  ]);
  expect(source.run("append", "a", "!")).toBe(6);
});

test("a second mover, however late, changes nothing", () => {
  const { source, target, copyTo, handTo } = frozen();
  expect(source.run(".range-freeze", "1", "a", "z")).toEqual(["m", "z"]);
  source.run(".range-purge", "1");
  expect(source.machine.keys).toBe(4);
  copyTo(target);
  copyTo(target);
  handTo(target);
  source.run(".range-purge", "1");
  target.run("del", "n");
  target.run("hset", "p", "field", "2");
  copyTo(target);
  source.run(".range-freeze", "1", "m", "z");
  expect(source.run(".range-keys", "1", "1000", "")).toBeNull();
  expect([target.run("get", "n"), target.run("hget", "p", "field")]).toEqual([null, "2"]);
  expect([source.machine.keys, target.machine.keys]).toEqual([1, 2]);
  for (const shard of [source, target]) checkRecords(shard);

  target.run(".range-flush", "2");
  target.run("set", "n", "later");
  target.run(".range-flush", "2");
  expect(target.run("get", "n")).toBe("later");
});

test("versions stay, and what has expired does not return at a target whose clock is behind", () => {
  const { source, target, copyTo, handTo } = frozen();
  const { version } = source.watch("p");
  source.time += 200;
  source.run(".expire");
  expect([source.run("get", "o"), source.machine.keys]).toEqual([null, 4]);
  copyTo(target);
  handTo(target);
  expect([target.run("get", "o"), target.watch("p").version]).toEqual([null, version]);
  target.run("hset", "p", "field", "2");
  expect(target.watch("p").version).toBeGreaterThan(2 * source.machine.history.revision);
});

test("a slice is not copied while a transaction holds one of its keys, and nothing new is prepared on it", () => {
  const source = new Shard();
  const order = (step: Step, ...calls: CommandCall[]): Plain =>
    source.order({ kind: "transaction", watched: [], calls, step });
  const id = attemptId(1, nodeId(1), 1);
  const prepare = {
    type: "prepare",
    id,
    waits: false,
    decider: groupId(9),
    timeoutMs: 1,
    later: NO_CLAIM,
  } as const;
  order(prepare, call("get", "n"));
  source.run(".range-freeze", "1", "m", "z");
  expect(source.read(call(".range-keys", "1", "1000", ""))).toHaveProperty("code", "contended");
  expect(order({ ...prepare, id: attemptId(2, nodeId(1), 1) }, call("get", "o"))).toEqual(REFUSED);
  order({ type: "finish", id, commit: true });
  expect(source.run(".range-keys", "1", "1000", "")).toHaveLength(3);
});

/** The hash `{a}` is tracked in step 1, and copied ahead with a field or two in each page. */
function tracked() {
  const shards = { source: new Shard(), target: new Shard() };
  const send = (side: keyof typeof shards, ...words: Parameters<typeof call>): Plain => {
    shards[side] = restarted(shards[side]);
    return shards[side].run(...words);
  };
  const slots = [Uint8Array.of(32, 0), Uint8Array.of(64, 0)] as const;
  shards.source.runUnpacked("hset", "{a}", "f", "1", "g", "1", "h", "1");
  send("source", ".slot-order", Uint8Array.of(0, 0), slots[1]);
  send("target", ".slot-order", slots[1], slots[1]);
  send("source", ".slot-index", "1", slots[0]);
  send("source", ".slot-track", "1", "0", "{a}");
  let position: Uint8Array = new Uint8Array(5);
  /** Returns the command that it has sent to the target. */
  const copyPage = (): Parameters<typeof call> => {
    const [parcel, next] = shards.source.read(call(".slot-ahead", "1", "4", position)) as Exclude<
      PageAhead,
      0 | null
    >;
    const words: Parameters<typeof call> = [".slot-stage", "1", position, next, parcel];
    send("target", ...words);
    position = next;
    return words;
  };
  const importKeys = (): Plain => {
    const [parcels] = shards.source.read(call(".range-keys", "1", "1000", "")) as ExportedKeys;
    return send("target", ".range-import", "1", ...slots, ...parcels);
  };
  const handOver = (): Plain => {
    send(
      "target",
      ".range-adopt",
      "1",
      "7",
      ...(send("source", ".range-release", "1") as number[]).map(String),
    );
    send("source", ".range-purge", "1");
    for (const shard of Object.values(shards)) checkRecords(shard);
    return send("target", "hmget", "{a}", "f", "g", "h", "i");
  };
  const freeze = (): Plain => send("source", ".range-freeze", "1", ...slots);
  return {
    shards,
    send,
    slots,
    copyPage,
    freeze,
    importKeys,
    handOver,
    isAtEnd: () => binaryString(position) === END,
  };
}

test("a collection that is copied ahead arrives as it was frozen, in spite of restarts and late pages", () => {
  const { send, copyPage, freeze, importKeys, handOver, isAtEnd } = tracked();
  const first = copyPage();
  send("source", "hset", "{a}", "f", "2", "i", "2");
  send("source", ".slot-track", "1", "1");
  send("source", "hdel", "{a}", "g");
  freeze();
  while (!isAtEnd()) copyPage();
  send("target", ...first);
  expect([importKeys(), importKeys()]).toEqual([[0], [0]]);
  expect(handOver()).toEqual(["2", null, "1", "2"]);
});

test("a copy that is incomplete when its header arrives is not used, also if another mover goes on with it", () => {
  const { shards, send, slots, copyPage, freeze, importKeys, handOver, isAtEnd } = tracked();
  copyPage();
  send("source", "hdel", "{a}", "f");
  freeze();
  importKeys();
  while (!isAtEnd()) copyPage();
  expect(importKeys()).toEqual([]);
  const [elements] = shards.source.read(call(".range-elements", "1", "1000", "{a}", "")) as ExportedElements;
  send("target", ".range-import", "1", ...slots, elements);
  expect(handOver()).toEqual([null, "1", "1", null]);
});

test("a copy of a step that was given up takes nothing of the target's size limit", () => {
  const { shards, send, slots, copyPage } = tracked();
  const counted = (): number => shards.target.machine.bound!.bytes;
  send("target", ".bound", "1", "1000", "allkeys-lru");
  send("target", ".share", "1");
  copyPage();
  send("target", ".share", "2");
  expect([shards.target.machine.bound!.size!.bytes > 0, counted()]).toEqual([true, 0]);

  send("source", ".slot-index", "2", slots[0]);
  send("source", ".range-freeze", "2", ...slots);
  const [parcels] = shards.source.read(call(".range-keys", "2", "1000", "")) as ExportedKeys;
  send("target", ".range-import", "2", ...slots, ...parcels);
  send("target", ".share", "3");
  expect(counted()).toBe(shards.target.machine.bound!.size!.bytes);
});

test("no reply is remembered in a frozen slot, also for keys that stay, and an earlier one is still given", () => {
  const { shards, freeze } = tracked();
  const under = (name: string) =>
    slottedBeside(binaryBytes("{a}"), { kind: "idempotency", key: binaryBytes(name), lifetime: 1000 });
  const increment = (name: string): Plain =>
    shards.source.order({ kind: "command", ...call("incr", "{b}"), envelope: under(name) });
  expect(increment("early")).toBe(1);
  freeze();
  const receipt = { envelope: under("late"), digest: "", reply: null, places: [] };
  const step = { type: "refuse", receipt } as const;
  const refusal = shards.source.order({ kind: "transaction", watched: [], calls: [], step });
  expect([increment("early"), increment("late"), refusal]).toEqual([1, REFUSED, REFUSED]);
});

const DAY = 86_400_000;

function leap(shard: Shard): void {
  shard.time += DAY;
  shard.run(".expire");
  shard.time -= DAY;
}

test("a slice from a shard whose time is ahead expires no key of the target", () => {
  const { source, target, copyTo, handTo } = frozen();
  copyTo(target);
  leap(source);
  handTo(target);
  expect(target.machine.logTime - target.time).toBeLessThan(1000);
});

test("a shard whose time is ahead begins no move until it is set back", () => {
  const { target, copyTo, handTo } = frozen();
  leap(target);
  const refused = { error: expect.stringContaining("ahead") };
  expect([copyTo(target), target.run(".range-freeze", "1", "a", "b")]).toEqual([refused, refused]);
  target.run(".rewind");
  copyTo(target);
  handTo(target);
  expect(target.run("get", "o")).toBe("brief");
});
