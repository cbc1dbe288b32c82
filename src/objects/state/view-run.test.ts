import { expect, test } from "vitest";
import { Definition } from "../classes/definition.ts";
import { ObjectState } from "../classes/object-state.ts";
import { plainCopy } from "../classes/plain-copy.ts";
import { timelessContext } from "./calls/call-context.ts";
import { runView } from "./view-run.ts";

class Game {
  board: Record<string, { piece: string }> = { e2: { piece: "pawn" }, e1: { piece: "king" } };
  seen = new Set<string>();
  moves = 0;
  cache = new Map<string, number>();
  format = new Intl.NumberFormat("en");
  count = (): number => this.moves++;

  get seenCount(): number {
    return this.seen.size;
  }
  move(from: string, to: string): void {
    this.board[to] = { ...this.board[from]! };
    delete this.board[from];
  }
  look(square: string): void {
    this.seen.add(square);
    this._cache().set(square, this.count());
  }
  view(): string {
    return this.format.format(1000);
  }
  _cache(): Map<string, number> {
    return this.cache;
  }
}

const transient = ["seen", "moves", "cache", "format", "count"];

const viewOf = <T extends object>(state: ObjectState<T>, view: (object: T) => unknown): unknown =>
  runView(state.view, timelessContext("game"), () => view(state.view as T), plainCopy);

const game = (replicated = false): ObjectState<Game> =>
  ObjectState.create(new Definition(Game, { transient }, { replicated }), "game");

test.each<[string, (game: Game) => unknown]>([
  ["seen", ({ seenCount }) => seenCount],
  ["moves", ({ moves }) => moves],
  ["moves", (self) => (self.moves = 1)],
  ["cache", (self) => self._cache().size],
  ["format", (self) => self.view()],
])("a view's use of the transient field %s is refused", (field, view) => {
  expect(() => viewOf(game(), view)).toThrow(`cannot use this.${field}`);
});

test("a view of a replicated class may use transient fields, since the gateway runs the methods", () => {
  expect(viewOf(game(true), ({ seenCount }) => seenCount)).toBe(0);
});

test("a view cannot catch the refusal", () => {
  const view = (self: Game): unknown => {
    try {
      return self.moves;
    } catch {
      return 0;
    }
  };
  expect(() => viewOf(game(), view)).toThrow("cannot use this.moves");
});

test("a view that reads a missing constructor dependency is refused", () => {
  class Shop {
    prices: { tea: number } | undefined;
    constructor(prices?: { tea: number }) {
      this.prices = prices;
    }
  }
  const state = ObjectState.create(new Definition(Shop, {}, { replicated: false }), "shop");
  expect(() => viewOf(state, ({ prices }) => prices?.tea ?? 0)).toThrow("cannot use this.prices");
});

test("a view may change the state only if it reverts the change itself", () => {
  const state = game();
  const before = state.snapshot();
  const tryMove = (self: Game): unknown => {
    self.move("e2", "e4");
    const squares = Object.keys(self.board);
    self.move("e4", "e2");
    return squares;
  };
  expect(viewOf(state, tryMove)).toEqual(["e1", "e4"]);
  expect(() => viewOf(state, (self) => self.move("e2", "e4"))).toThrow("cannot change the state");
  expect(() => viewOf(state, (self) => (self.move("e2", "e4"), JSON.parse("")))).toThrow(SyntaxError);
  expect([state.snapshot(), state.graph.isOpen]).toEqual([before, false]);
});

test("a view cannot write to Object through a key such as constructor", () => {
  const group = (key: string): unknown =>
    ((({} as Record<string, Record<string, true>>)[key] ??= {})["mark"] = true);
  expect(() => viewOf(game(), () => group("constructor"))).toThrow("in a Map");
  expect("mark" in Object).toBe(false);
});
