import { expect, test, vi } from "vitest";
import { apply, applyDrop, everything, G1, shown, TestNode } from "./state.testkit.ts";
import { NEEDS_FOR_A_READ } from "./stored-spaces.ts";
import { text } from "./world.testkit.ts";

/** A node that has restarted with the spaces `e1` and `e3` in its store, and has found the last one. */
function restarted(cacheBytes: number) {
  const node = new TestNode(1, { cacheBytes }, () => false);
  apply(node.state.openGroup(G1), ["e1", "a", "1"], ["e3", "a", "3"], ["f9", "a", "9"], ["e00", "a", "0"]);
  node.flush();
  node.restart();
  const records = node.state.openGroup(G1);
  for (let i = 0; i < NEEDS_FOR_A_READ; i++) records.get("e1", `absent ${i}`);
  return { node, records };
}

test("a space after the last stored one is not looked up until it is flushed", () => {
  const { node, records } = restarted(0);
  node.clock.run(100);
  const lookUps = vi.spyOn(node.store, "get");
  apply(records, ["e4", "a", "4"]);
  expect(records.get("e4", "b")).toBeUndefined();
  expect(lookUps).not.toHaveBeenCalled();
  node.flush();
  const found = ["e00", "e1", "e3", "e4", "f9"].map((space) => text(records.get(space, "a")));
  expect(found).toEqual(["0", "1", "3", "4", "9"]);
});

test("a space that is flushed while the last one is being read stays readable", () => {
  const { node, records } = restarted(0);
  apply(records, ["e5", "a", "5"]);
  node.flush();
  node.clock.run(100);
  expect(text(records.get("e5", "a"))).toBe("5");
});

test("a dropped space is purged only if it may have been stored", () => {
  const { node, records } = restarted(0);
  node.clock.run(100);
  apply(records, ["e4", "a", "4"], ["e5", "a", "5"]);
  applyDrop(records, "e3", "e4");
  node.flush();
  node.purge();
  expect(node.state.stats().purged).toBe(1);
  node.restart();
  const left = node.load(node.state.openGroup(G1), ...["e3", "e4", "e5"].map(everything));
  expect(left.map(shown)).toEqual(["", "", "a=5"]);
});

test("an absent record is looked up once, and is found after it is written and flushed", () => {
  const { node, records } = restarted(1_000_000);
  const lookUps = vi.spyOn(node.store, "get");
  expect([records.get("e3", "b"), records.get("e3", "b")]).toEqual([undefined, undefined]);
  expect(records.firstByte("e3", "b")).toBe(-1);
  expect(lookUps).toHaveBeenCalledTimes(1);
  for (const value of ["small", "large".repeat(2000)]) {
    records.get("e3", `${value.length}`);
    apply(records, ["e3", `${value.length}`, value]);
    node.flush();
    expect(text(records.get("e3", `${value.length}`))).toBe(value);
  }
});
