import * as fc from "fast-check";
import { expect, test } from "vitest";
import { tries } from "../../../test/extent.ts";
import { context } from "../classes/context.ts";
import { Definition } from "../classes/definition.ts";
import { ObjectState } from "../classes/object-state.ts";
import { applyDelta, type Delta } from "../protocol/delta.ts";
import { toWire } from "../protocol/values.ts";
import { callContext } from "../state/calls/call-context.ts";
import { partOf } from "../state/parts/part.ts";
import { Deltas } from "./diff.ts";
import { VisitorIdentity } from "./identity.ts";
import type { Branch, Tree } from "./tree.ts";
import { type ViewFunction, Views } from "./views.ts";

interface Card {
  readonly text: string;
  readonly marks: number[];
}

class Game {
  deck: Card[] = [];
  open: Card[] = [];
  pinned = new Map<number, Card | undefined>();
  dealt = 0;

  add(count: number, padding = 0): void {
    for (let i = 0; i < count; i++) this.deck.push({ text: `<${this.dealt++}>`.padEnd(padding), marks: [] });
  }
  show(at: number): void {
    this.open.push(...this.deck.splice(at, 1));
  }
  hide(at: number): void {
    this.deck.unshift(...this.open.splice(at, 1));
  }
  mark(at: number): void {
    for (const cards of [this.deck, this.open]) cards[at]?.marks.push(at);
  }
  pin(at: number): void {
    if (!this.pinned.delete(at)) this.pinned.set(at, this.open[at]);
  }
  turn(): void {
    this.open = this.open.toReversed();
  }
}

const definition = new Definition(Game, {}, { replicated: false });
type Player = { id: string; team?: string; isAdmin?: true };

function watch(view: (game: Game, player: Player) => unknown) {
  const [owner, follower] = [ObjectState.create(definition, "g"), ObjectState.create(definition, "g")];
  const views = new Views("g", view as ViewFunction, Infinity);
  return {
    game: owner.view as Game,
    of: (player: Player = { id: "ada" }): Tree => views.of(follower.view, new VisitorIdentity(player)),
    anew: (): Tree => views.anew(follower.view, new VisitorIdentity({ id: "bob" })),
    call(method: string, ...args: number[]): void {
      const applied = owner.apply(method, JSON.stringify(args), callContext("g", 0, 0));
      if (!applied.ok) throw applied.thrown;
      if (applied.patch !== null) follower.applyPatch(applied.patch);
    },
  };
}

test("the first view plus its differences equals a fresh view, and no difference reveals what the view hides", async () => {
  const step = fc.tuple(
    fc.constantFrom("add", "show", "show", "hide", "mark", "pin", "turn"),
    fc.nat(3),
    fc.boolean(),
  );
  const view = ({ deck, open, pinned }: Game) => ({ open, pinned, left: deck.length });
  const property = fc.property(
    fc.array(step, { minLength: 20, maxLength: 40 }),
    fc.constantFrom(0, 33),
    (steps, cards) => {
      const { game, of, call } = watch(view);
      call("add", cards);
      for (let card = 0; card < cards; card++) call("show", 0);
      let sent: Tree | undefined;
      let shown: unknown;
      for (const [method, argument, isSkipped] of steps) {
        call(method, argument);
        if (isSkipped) continue;
        const text = new Deltas().between(sent, (sent = of()));
        if (text !== undefined) shown = applyDelta(shown, JSON.parse(text) as Delta);
        const fresh = JSON.stringify(toWire(view(game)));
        expect(JSON.stringify(toWire(shown))).toBe(fresh);
        for (const card of text?.match(/<\d+>/g) ?? []) expect(fresh).toContain(card);
      }
    },
  );
  await fc.assert(property, tries(20, 500));
});

test("one changed field of a 1 MiB view takes under 100 bytes, and copies only its own path again", () => {
  const { of, call } = watch(({ deck }) => deck);
  call("add", 1_024, 1_024);
  const before = of() as Branch;
  call("mark", 500);
  const after = of() as Branch;
  expect(after.size).toBeGreaterThan(2 ** 20);
  expect(new Deltas().between(before, after)!.length).toBeLessThan(100);
  expect(after.slots.filter((card, at) => card !== before.slots[at])).toHaveLength(1);
});

test.each<[string, (player: Player) => unknown, number]>([
  ["nothing", () => 1, 2],
  ["the team", ({ team }) => team, 3],
  ["the id in one team", (player) => (player.team === "red" ? player.id : "blue"), 4],
  ["a field that some lack", (player) => player.isAdmin, 2],
  ["the whole visitor", (player) => [player], 5],
])("a view that reads %s runs once for the visitors who agree in it", (_what, read, expected) => {
  let runs = 0;
  const { of } = watch((_game, player) => (runs++, read(player)));
  const players: Player[] = ["blue", "red", "red", "blue"].map((team, id) => ({ id: `p${id}`, team }));
  for (const player of [{ id: "root", team: "blue", isAdmin: true } as const, ...players]) {
    const delta = JSON.parse(new Deltas().between(undefined, of(player))!) as Delta;
    expect(applyDelta(undefined, delta)).toEqual(read(player));
  }
  expect(runs).toBe(expected);
});

test("a first view is shared only if a new run agrees", () => {
  let hasExpired = false;
  const { of, anew } = watch(() => (hasExpired ? null : { text: "secret" }));
  expect(of()).toBe(anew());
  hasExpired = true;
  expect(anew()).toBeNull();
});

test("a part of the state keeps no references to replaced arrays that once contained it", () => {
  let card: unknown;
  const { of, call } = watch(({ open }) => (card = open[0]));
  call("add", 1);
  call("show", 0);
  for (let turn = 0; turn < 20; turn++, of()) call("turn");
  expect(partOf(card)!.revision!.holders).toHaveLength(1);
});

test("a view that reads context().caller is computed for each visitor", () => {
  const { of } = watch(() => context().caller!.id);
  expect([of({ id: "ada" }), of({ id: "bob" })]).toEqual(["ada", "bob"]);
});

test("a view can neither write, nor await, nor ask the time", () => {
  expect(watch((game) => game.add(1)).of).toThrow(/read-?only/i);
  expect(watch(() => Promise.resolve(1)).of).toThrow("cannot await");
  expect(watch(() => context().now).of).toThrow("no time");
});
