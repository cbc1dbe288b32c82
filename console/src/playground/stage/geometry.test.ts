import { expect, test } from "vitest";
import { LIMITS } from "../../../../src/sim/playground/history.ts";
import { findRoom, type Label, lane, layOut } from "./geometry.ts";

const named = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);

test.each([
  [320, 272],
  [390, 340],
  [400, 900],
  [1800, 500],
])("all fit on a stage of %i by %i without touching", (width, height) => {
  for (let nodes = 1; nodes <= LIMITS.nodes; nodes++) {
    const layout = layOut({ width, height }, named("n", nodes), named("c", LIMITS.clients));
    const places = [...layout.places.values()];
    for (const [i, a] of places.entries()) {
      expect(Math.min(a.x, a.y, layout.width - a.x, layout.height - a.y)).toBeGreaterThan(a.radius);
      for (const b of places.slice(0, i))
        expect(Math.hypot(a.x - b.x, a.y - b.y)).toBeGreaterThan(a.radius + b.radius + 30);
    }
  }
});

test("the two directions of a link have lanes on opposite sides", () => {
  const a = { x: 0, y: 0, radius: 10, captionAbove: false };
  const b = { ...a, x: 100 };
  expect(lane(a, b, 6)).toEqual({ from: { x: 14, y: 6 }, to: { x: 86, y: 6 } });
  expect(lane(b, a, 6)).toEqual({ from: { x: 86, y: -6 }, to: { x: 14, y: -6 } });
});

test("labels at one spot are stacked until there is no room", () => {
  const label = { x: 0, y: 0, width: 50 };
  const placed: Label[] = [];
  for (let i = 0; i < 4; i++) placed.push(findRoom(label, placed)!);
  expect(placed.map(({ y }) => y)).toEqual([-18, 18, -36, 36]);
  expect(findRoom(label, placed)).toBeNull();
  expect(findRoom({ ...label, x: 50 }, placed)?.y).toBe(-18);
});
