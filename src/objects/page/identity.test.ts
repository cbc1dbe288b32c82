import * as fc from "fast-check";
import { expect, test } from "vitest";
import { keepIdentity } from "./identity.ts";

const card = (id: number) => ({ id, tags: [], drawn: new Date(id), face: Uint8Array.of(id) });

test("parts keep their identity when they move within a list, to another container, or inside a changed part", () => {
  const last = { picked: card(2), hand: [card(1), card(2), card(3), card(4)], pile: new Map() };
  const hand = [card(2), { ...card(4), id: 5 }, card(1)];
  const next = keepIdentity({ picked: card(2), hand, pile: new Map([["top", new Set([card(3)])]]) }, last);
  expect(next.picked).toBe(last.picked);
  expect(next.hand.map((each) => last.hand.indexOf(each))).toEqual([1, -1, 0]);
  expect(next.hand[1]!.drawn).toBe(last.hand[3]!.drawn);
  expect(next.pile.get("top")!.has(last.hand[2]!)).toBe(true);
});

test("keepIdentity returns an equal value and changes neither argument, also among many equal parts", async () => {
  const { tree } = fc.letrec((tie) => {
    const list = fc.array(tie("tree"), { maxLength: 3 });
    return {
      tree: fc.oneof(
        { maxDepth: 3 },
        fc.constantFrom(0, -0, "0", NaN, undefined),
        list,
        list.map((items) => new Set(items)),
        list.map((items) => new Map(items.entries())),
        list.map((items) => Object.fromEntries(items.entries())),
      ),
    };
  });
  await fc.assert(
    fc.property(tree, tree, (a, b) => {
      const [last, next] = [[a, b], new Set([structuredClone(b), a, structuredClone(a)])];
      const before = structuredClone([last, next]);
      expect(keepIdentity(next, last)).toEqual(before[1]);
      expect([last, next]).toEqual(before);
      expect(keepIdentity(before[0], last)).toBe(last);
    }),
  );
});
