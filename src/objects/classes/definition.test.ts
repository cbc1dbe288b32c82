// oxlint-disable typescript/no-extraneous-class -- The tests declare minimal classes.
import { EventEmitter } from "node:events";
import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { replicated, served, type ServedKeyspace } from "../../entries/client.ts";
import { context } from "./context.ts";
import { type ClassOptions, Definition } from "./definition.ts";
import { ObjectState } from "./object-state.ts";
import type { Calls, ObjectClass, StateOf } from "./types.ts";

class Base {
  close(): void {}
}

class Auction extends Base {
  bids = new Map<string, { amounts: number[]; at: Date }>();
  winner?: string;

  get count(): number {
    return this.bids.size;
  }
  bid(user: string, amount: number): number {
    // Neither this.#comment nor the string is a private field.
    return `${user} this.#text`.length + amount;
  }
  _helper(): void {}
  onAlarm(): void {}
  override toString(): string {
    return "auction";
  }
}

const secrets = new WeakMap<object, number>();

/** What compilers make of `#secret = 1`. */
class Compiled {
  constructor() {
    secrets.set(this, 1);
  }
  reveal(): unknown {
    return secrets.get(this);
  }
}

class Cart {
  readonly prices: Map<string, number>;

  constructor(prices: Map<string, number>) {
    this.prices = prices;
  }
  priceOf(item: string): number | undefined {
    return this.prices.get(item);
  }
}

const define = (Class: unknown, options: unknown = {}): Definition =>
  new Definition(Class as ObjectClass, options as ClassOptions<object>, {
    replicated: true,
    hooks: ["onAlarm"],
  });

test("callers reach only the public methods of the class and of those that it extends", () => {
  const definition = define(Auction);
  expect(definition.methods).toEqual(["bid", "close"]);
  for (const name of ["constructor", "__proto__", "toString", "count", "bids", "_helper", "onAlarm"])
    expect(() => definition.encodeCall(name, [])).toThrow(
      `no method "${name}" that can be called. It has: bid, close.`,
    );
  for (const name of ["constructor", "__proto__", "toString", "count", "_helper"])
    expect(() => definition.functionOf(name)).toThrow("no method");
});

test.each<[string, unknown, unknown?]>([
  ["Pass the class itself", new Auction()],
  ["extends Map", class extends Map {}],
  [
    "Name it _secret",
    class {
      #secret = 1;
      read(): number {
        return this.#secret;
      }
    },
  ],
  [
    "this.bid: A field cannot hold a function",
    class {
      bid = (): number => 1;
    },
  ],
  [
    "this.inner.0: An instance of Base",
    class {
      inner = [new Base()];
    },
  ],
  [
    "the async method load",
    class {
      async load(): Promise<void> {}
    },
  ],
  [
    "the generator all",
    class {
      *all(): Generator<number> {
        yield 1;
      }
    },
  ],
  [
    "Date.now() differs",
    class {
      created = Date.now();
    },
  ],
  [
    "must work without arguments",
    class {
      size: number;
      constructor(text: string) {
        this.size = text.length;
      }
    },
  ],
  ['version is a whole number from 1, not "2"', Auction, { version: "2" }],
  ["maxStateBytes is a whole number", Auction, { maxStateBytes: 0 }],
  ["migrate was removed. Turn it into migrations", Auction, { version: 2, migrate: () => undefined }],
  ['no method "bidd"', Auction, { schemas: { bidd: z.tuple([]) } }],
  ["schemas.bid is not a Standard Schema", Auction, { schemas: { bid: [z.string()] } }],
  ['methods lists "bidd"', Auction, { methods: ["bidd"] }],
  ["readOnly is an array", Auction, { readOnly: "bid" }],
  ["classes is an object of classes", Auction, { classes: [Base] }],
  ["Write _name instead of #name", Compiled],
  ["Compiled has #private members", Auction, { classes: { Compiled } }],
  ["extends EventEmitter", class extends EventEmitter {}],
  ["Only a served class can have dependencies", Cart],
  ["a schema for each method", Auction, { schemas: z.tuple([]) }],
])("a declaration is refused: %s", (message, Class, options) => {
  expect(() => define(Class, options)).toThrow(message);
});

test("a constructor knows the name of its object", () => {
  class Room {
    floor = context().name.split("/")[1]!.length;
  }
  expect(ObjectState.create(new Definition(Room, {}, { replicated: true }), "a/bcd").view.floor).toBe(3);
});

test("the types of calls and of the state are derived from the class", () => {
  expectTypeOf<keyof Calls<Auction>>().toEqualTypeOf<"bid" | "close" | "onAlarm">();
  expectTypeOf<Calls<Auction>["bid"]>().toEqualTypeOf<(user: string, amount: number) => Promise<number>>();
  expectTypeOf<Calls<{ load(): Promise<1> }>["load"]>().toEqualTypeOf<() => Promise<1>>();
  expectTypeOf<keyof StateOf<Auction>>().toEqualTypeOf<"bids" | "winner" | "count">();
  const misuse = (state: StateOf<Auction>): ClassOptions<Auction>[] => {
    // @ts-expect-error A field is read-only.
    state.winner = "ada";
    // @ts-expect-error So is a map,
    state.bids.clear();
    // @ts-expect-error and what it holds.
    state.bids.get("ada")!.amounts.push(1);
    expectTypeOf(state.bids.get("ada")!.at).toEqualTypeOf<Date>();
    return [
      { schemas: { bid: z.tuple([z.string(), z.number()]) } },
      // @ts-expect-error The schema must yield the parameters of the method.
      { schemas: { bid: z.tuple([z.number(), z.number()]) } },
      // @ts-expect-error The option is refused.
      { version: 2, migrate: () => undefined },
    ];
  };
  expect(misuse).toBeTypeOf("function");
});

test("the option methods limits what is callable, also in the types", () => {
  expect(() => define(Auction, { methods: ["bid"] }).checkMethod("close")).toThrow("It has: bid.");
  const [one, other] = [served(Auction, { methods: ["bid"] }), replicated(Auction, { methods: ["bid"] })];
  expectTypeOf<keyof ReturnType<ReturnType<typeof one.open>["get"]>["call"]>().toEqualTypeOf<"bid">();
  expectTypeOf<
    keyof Awaited<ReturnType<ReturnType<typeof other.open>["open"]>>["call"]
  >().toEqualTypeOf<"bid">();
});

test("a served class needs its dependencies only where it is served, and does not store them", () => {
  expectTypeOf(served(Cart).open).returns.toEqualTypeOf<ServedKeyspace<Cart, [Map<string, number>], never>>();
  const declared = new Definition(Cart as ObjectClass<Cart>, {}, { replicated: false });
  expect(() => declared.servedWith([], console.error)).toThrow("serve({ dependencies");
  const selling = (price: number): Definition<Cart> =>
    declared.servedWith([new Map([["tea", price]])], console.error);
  const snapshot = ObjectState.create(selling(1), "cart").snapshot();
  expect(snapshot).not.toContain("prices");
  expect(ObjectState.restore(selling(2), "cart", snapshot).read((cart) => cart.priceOf("tea"))).toBe(2);
});
