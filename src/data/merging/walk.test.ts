import { expect, test } from "vitest";
import { Walk } from "./walk.ts";

test("a walk through one collection does not load its neighbours", () => {
  const walk = new Walk([{ space: "items", from: "a", to: "b" }]);
  expect(walk.requests()).toMatchObject([{ from: "a", to: "b" }]);
});
