import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { ownCopy } from "../gateway/read-view.ts";
import { withOriginals } from "../page/originals.ts";
import { applyDelta } from "../protocol/delta.ts";
import { toWire } from "../protocol/values.ts";
import { keepIdentity } from "../page/identity.ts";
import { diff } from "./diff.ts";
import { Instances } from "./instances.ts";
import { Copier, type Tree } from "./tree.ts";

const KEY = "hunter2";
const warnings: string[] = [];

beforeEach(() => {
  warnings.length = 0;
  const warn = vi.spyOn(console, "warn").mockImplementation((text: string) => void warnings.push(text));
  onTestFinished(() => warn.mockRestore());
});

const treeOf = (value: unknown): Tree =>
  new Copier(Infinity, new Instances({ declaresGetters: false })).copy(value);
const received = <T>(value: T): T => applyDelta(undefined, diff(undefined, treeOf(value))!) as T;

class Line {
  cents: number;

  constructor(cents: number) {
    this.cents = cents;
  }
  get euros(): string {
    return (this.cents / 100).toFixed(2);
  }
  double(): number {
    return 2 * this.cents;
  }
}

class Refund extends Line {
  override get euros(): string {
    return `-${super.euros}`;
  }
}

class Cart {
  lines = [new Line(150), new Refund(50)];
  byName = new Map([["tea", this.lines[0]!]]);
  at = new Date(0);

  get total(): number {
    return Math.max(0, ...this.lines.map((line) => line.double()));
  }
  get dearest(): Line {
    return this.lines.toSorted((a, b) => b.cents - a.cents)[0]!;
  }
  get teaAt(): number {
    return this.lines.indexOf(this.byName.get("tea")!);
  }
  get day(): string {
    return new Date(this.at).toISOString().slice(0, 10);
  }
  get self(): this {
    return this;
  }
}

test("getters that are computed from fields arrive at every depth, and are not enumerable", () => {
  const cart = received(new Cart());
  expect([cart.total, cart.dearest.euros, cart.teaAt, cart.day]).toEqual([300, "1.50", 0, "1970-01-01"]);
  expect([cart.lines[1]!.euros, cart.byName.get("tea")!.euros, cart.self.total]).toEqual([
    "-0.50",
    "1.50",
    300,
  ]);
  expect(Object.keys(cart)).toEqual(["lines", "byName", "at"]);
  expect(toWire(cart.lines)).toEqual([{ cents: 150 }, { cents: 50 }]);
  received(new Cart());
  expect(
    warnings.map((text) => /of (\w+), even if private: (.*?)\./.exec(text)!.slice(1).join(": ")).sort(),
  ).toEqual(["Cart: total, dearest, teaAt, day, self", "Line: euros", "Refund: euros"]);
});

test("a getter arrives beside a computed name, with a helper of esbuild, and in the form of ES5", () => {
  const __name = <T>(named: T): T => named;
  class Price {
    cents = 350;
    declare half: number;

    get euros(): number {
      return __name(() => this.cents / 100)();
    }
    [KEY.toUpperCase()](): void {}
  }
  Object.defineProperty(Price.prototype, "half", {
    get: function half(this: Price) {
      return this.cents / 2;
    },
  });
  const { euros, half } = received(new Price());
  expect([euros, half]).toEqual([3.5, 175]);
});

test("a getter that uses anything which the page does not get throws at the page, with one warning", () => {
  class Vault {
    #pin = KEY;
    id = 1;
    user = { password: KEY, toJSON: () => "ada" };

    constructor() {
      Object.defineProperty(this, "hidden", { value: KEY });
    }
    sign(): string {
      return this.id + KEY;
    }
    get outer(): string {
      return KEY;
    }
    get throughMethod(): string {
      return this.sign();
    }
    get environment(): unknown {
      return process.env;
    }
    get pin(): string {
      return this.#pin;
    }
    get password(): string {
      return this.user.password;
    }
    get notEnumerable(): unknown {
      return Reflect.get(this, "hidden") ?? Object.getOwnPropertyDescriptor(this, "hidden")!.get!();
    }
    get caught(): string {
      try {
        return KEY;
      } catch {
        return "wrong";
      }
    }
    get age(): number {
      return Date.now();
    }
    get bump(): number {
      return ++this.id;
    }
    get _internal(): number {
      return this.id;
    }
  }
  const vault = new Vault();
  for (const copy of [received(vault), received(vault)]) {
    for (const name of Object.getOwnPropertyNames(copy).slice(2))
      expect(() => Reflect.get(copy, name)).toThrow(`The getter ${name} is not sent`);
    expect(Object.getOwnPropertyNames(copy)).toHaveLength(2 + 9);
    expect(copy).toEqual({ id: 1, user: "ada" });
  }
  expect(warnings).toHaveLength(9);
  expect(warnings[0]).toMatch(/the getter outer of Vault: it uses the outer variable KEY/);
});

test("differences keep getters current, also after the page has reused parts of its last view", () => {
  const cart = new Cart();
  let [tree, view] = [treeOf(cart), received(cart)];
  for (const cents of [400, 10]) {
    cart.lines.unshift(new Line(cents));
    const next = treeOf(cart);
    view = keepIdentity(applyDelta(structuredCopy(view), diff(tree, next)!) as Cart, view);
    tree = next;
    expect([view.total, view.lines[0]!.euros, view.teaAt]).toEqual([
      cart.total,
      cart.lines[0]!.euros,
      cart.teaAt,
    ]);
  }
});

/** Equal to the view, but with parts of its own. */
const structuredCopy = <T>(view: T): T => new Instances({ declaresGetters: false }).copy(view) as T;

test("a view that the server has read can be changed, and keeps its getters when it is serialized", () => {
  const lines = ownCopy(withOriginals(received([new Line(1), new Refund(2)]))).reverse();
  expect(lines).toEqual([{ cents: 2 }, { cents: 1 }]);
  expect(JSON.stringify(lines)).toBe('[{"cents":2,"euros":"-0.02"},{"cents":1,"euros":"0.01"}]');
});
