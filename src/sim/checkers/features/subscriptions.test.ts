import { expect, test } from "vitest";
import { formatVerdict } from "../verdict.ts";
import { type ChannelHistory, checkSubscriptions, type Publication, type Stretch } from "./subscriptions.ts";

/** Unless changed, all overlap, each on a connection of its own. */
const message = (id: number, more: Partial<Publication> = {}): Publication => ({
  id,
  channel: "a",
  connection: `connection ${id}`,
  isTooLarge: false,
  begun: 10 + id,
  label: "",
  outcome: "ok",
  ...((more.outcome ?? "ok") === "ok" && { acknowledged: 50 + id }),
  ...more,
});

const hears = (ids: readonly number[], more: Partial<Stretch> = {}): Stretch => ({
  subscriber: "s",
  channels: ["a"],
  confirmed: 1,
  heard: ids.map((id, at) => ({ id, channel: "a", at: 100 + at })),
  end: "lasted",
  ...more,
});

const judged = (
  publications: readonly Publication[],
  stretches: readonly Stretch[],
  more: Partial<ChannelHistory> = {},
): string =>
  formatVerdict(checkSubscriptions({ publications, stretches, commits: [], hadFaults: true, ...more }));

const THREE = [message(1), message(2), message(3)];
const TOLD = { end: "told" } as const;
const UNKNOWN = { outcome: "info", error: "timeout" } as const;

test("only what was published is heard, and once", () => {
  expect(judged([message(1, UNKNOWN), message(2, UNKNOWN)], [hears([1])])).toBe("ok");
  expect(judged([], [hears([1])])).toContain("nobody has published");
  expect(judged([message(1, { channel: "b" })], [hears([1])])).toContain("nobody has published");
  expect(judged([message(1)], [hears([1, 1])])).toContain("twice");
  expect(judged([message(1, { outcome: "fail" })], [hears([1])])).toContain("was refused");
});

test("a message that is too large commits nothing", () => {
  const large = [message(1, { ...UNKNOWN, isTooLarge: true })];
  expect(judged(large, [], { hadFaults: false })).toBe("ok");
  expect(judged(large, [], { commits: [[1]] })).toContain("is too large");
});

test("overlapping messages come in any order, but in the same one for all", () => {
  expect(judged(THREE, [hears([3, 1, 2]), hears([3, 1, 2])])).toBe("ok");
  expect(judged(THREE, [hears([3, 1, 2]), hears([3, 2, 1])])).toContain("was heard by s before");
});

test("an acknowledgement, a connection and a commit each fix the order", () => {
  const reversed = [hears([2, 1])];
  expect(judged([message(1), message(2, { begun: 60, acknowledged: 61 })], reversed)).toContain("was begun");
  const pipelined = { connection: "c" };
  expect(judged([message(1, pipelined), message(2, pipelined)], reversed)).toContain("same connection");
  expect(judged([message(1, { ...pipelined, ...UNKNOWN }), message(2, pipelined)], reversed)).toBe("ok");
  expect(judged([message(1), message(2)], reversed, { commits: [[1, 2]] })).toContain("was committed");
});

test("a stretch may begin late and be told early, but has no hole", () => {
  const all = hears([1, 2, 3]);
  expect(judged(THREE, [all, hears([2], { ...TOLD, confirmed: 20 })])).toBe("ok");
  expect(judged(THREE, [all, hears([2], TOLD)])).toContain("missed message 1");
  expect(judged(THREE, [all, hears([1, 3], { ...TOLD, confirmed: 20 })])).toContain("missed message 2");
  // Nothing says that message 2 came before message 3.
  expect(judged(THREE, [hears([1, 3], TOLD)])).toBe("ok");
});

test("a subscriber that is never told misses nothing of its channels that is known to exist", () => {
  expect(judged([message(1, { channel: "b" })], [hears([])])).toBe("ok");
  expect(judged([message(1)], [hears([], { confirmed: 20 })])).toBe("ok");
  expect(judged([message(1)], [hears([])])).toContain("never told");
  expect(judged([message(1, UNKNOWN)], [hears([]), hears([1])])).toContain("never told");
  expect(judged([message(1, UNKNOWN)], [hears([])], { commits: [[1]] })).toContain("never told");
});

test("without faults nobody is told, and nothing fails", () => {
  expect(judged(THREE, [hears([1, 2, 3])], { hadFaults: false })).toBe("ok");
  expect(judged([], [hears([], TOLD)], { hadFaults: false })).toContain("was interrupted");
  expect(judged([message(1, UNKNOWN)], [], { hadFaults: false })).toContain("has failed");
});
