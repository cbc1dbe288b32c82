/** What ordinary classes do: instances, caches, callbacks, loggers, new fields and large states. */
import { AsyncResource } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { runInThisContext } from "node:vm";
import { describe, expect, test, vi } from "vitest";
import { context } from "../classes/context.ts";
import { type ClassOptions, Definition } from "../classes/definition.ts";
import { decodeValue } from "../classes/encoding.ts";
import { GeneratorRun } from "../classes/generator-run.ts";
import { applyAsync } from "../classes/object-state.testkit.ts";
import { type Applied, ObjectState } from "../classes/object-state.ts";
import { plainCopy } from "../classes/plain-copy.ts";
import { callContext } from "./calls/call-context.ts";
import { revisionOf } from "./parts/revisions.ts";

class Line {
  cents = 300;
}

type Script = (self: Order, given?: unknown) => unknown;
let script: Script;

class Order {
  total = 0;
  items: unknown[] = [];
  byId = new Map([[1, new Date(0)]]);
  bump = (): number => ++this.total;

  run(given?: unknown): unknown {
    return script(this, given);
  }
}

const define = (replicated: boolean, options: ClassOptions<Order> = {}, Class = Order): Definition<Order> =>
  new Definition(Class, { classes: { Line }, transient: ["bump"], ...options }, { replicated });
const definition = define(true);
const order = (of = definition): ObjectState<Order> => ObjectState.create(of, "order");
const CONTEXT = callContext("order", 1e12, 1);

function apply(
  state: ObjectState<Order>,
  body: Script,
  given?: unknown,
): Applied & { readonly result?: string } {
  script = body;
  return state.apply("run", definition.encodeCall("run", [given]), CONTEXT, "compare");
}

test("instances, typed arrays and buffers keep their types in arguments, the state and results", () => {
  const [state, value] = [
    order(),
    [new Line(), Buffer.from("hi"), BigInt64Array.of(-1n), { $map: { class: "Line" } }],
  ];
  apply(state, (self, given) => (self.items = given as unknown[]), value);
  const loaded = ObjectState.restore(definition, "order", state.snapshot());
  expect(decodeValue(apply(loaded, (self) => self.items).result!, definition.classes)).toStrictEqual(value);
  expect(plainCopy(loaded.view).items).toStrictEqual(value);
  expect(state.snapshot()).toContain('"format":2');
  const unaware = define(true, { classes: {} });
  expect(ObjectState.restore(unaware, "order", state.snapshot()).snapshot()).toBe(state.snapshot());
  expect(apply(order(unaware), () => 1, value)).toMatchObject({ error: { code: "invalid-value" } });
});

test("a Buffer leaves a replicated state in format 1, with the digest of a Uint8Array", () => {
  const [one, other] = [order(), order()];
  apply(one, (self) => self.items.push(Buffer.of(1)));
  apply(other, (self) => self.items.push(Uint8Array.of(1)));
  expect(one.snapshot().replace(" AQ", "AQ")).toBe(other.snapshot());
});

describe("a stored member with the name of an accessor", () => {
  class OldBid {
    cents = 100;
    euros = 1;
  }
  class Bid {
    cents = 100;
    get euros(): number {
      return this.cents / 100;
    }
  }
  class Priced {
    top = new Bid();
    get total(): number {
      return this.top.cents;
    }
  }
  class Lot extends Priced {
    raise(): void {
      this.top.cents += 100;
    }
    show(): unknown {
      return [this.total, this.top.euros, Object.keys(this), { ...this.top }];
    }
  }
  class OldLot {
    top = new OldBid();
    total = 100;
  }
  const [before, after] = [
    new Definition(OldLot, { classes: { Bid: OldBid } }, { replicated: true }),
    new Definition(Lot, { classes: { Bid } }, { replicated: true }),
  ];
  const stored = ObjectState.create(before, "lot").snapshot();

  test("is hidden from live and pinned proxies, and stays stored", async () => {
    const state = ObjectState.restore(after, "lot", stored);
    expect(state.apply("raise", "[]", CONTEXT).ok).toBe(true);
    const shown = { result: '[200,2,["top"],{"cents":200}]' };
    expect(state.apply("show", "[]", CONTEXT)).toMatchObject(shown);
    expect(await state.readAsync("show", "[]", CONTEXT)).toMatchObject(shown);
    expect(ObjectState.restore(before, "lot", state.snapshot()).view).toEqual({
      top: { cents: 200, euros: 1 },
      total: 100,
    });
  });

  test("wins if it is a field that shadows the getter of a base class", () => {
    class Fixed extends Lot {
      constructor() {
        super();
        Object.defineProperty(this, "total", {
          value: 5,
          writable: true,
          enumerable: true,
          configurable: true,
        });
      }
    }
    const fixed = new Definition(Fixed, { classes: { Bid } }, { replicated: true });
    const state = ObjectState.restore(fixed, "lot", ObjectState.create(fixed, "lot").snapshot());
    expect({ ...state.view }).toMatchObject({ total: 5 });
  });

  test("wins beside a setter, which may stand for a renamed field", () => {
    class Renamed {
      _cents = 0;
      get cents(): number {
        return this._cents;
      }
      set cents(cents: number) {
        this._cents = cents;
      }
    }
    class NextLot {
      top = new Renamed();
    }
    const renamed = new Definition(NextLot, { classes: { Bid: Renamed } }, { replicated: true });
    expect(ObjectState.restore(renamed, "lot", stored).view.top.cents).toBe(100);
  });
});

test("a closure in a transient field writes to the state", () => {
  const state = ObjectState.restore(definition, "order", order().snapshot());
  expect(apply(state, (self) => self.bump())).toMatchObject({ patch: expect.stringContaining('"total",1') });
});

describe("a constructor that puts its instance into a WeakMap", () => {
  const declare = (setup: string, body: string) => (): Definition => {
    const helpers = "const w = new WeakMap(), add = (self, map) => map.set(self, 0);";
    const source = `{ ${helpers} (class { constructor() { ${setup} } read() { ${body} } }) }`;
    return new Definition(runInThisContext(source) as new () => object, {}, { replicated: true });
  };

  test.each([
    "return summary(this)",
    "return w.get(this) ?? 1",
    "if (!w.has(this)) w.set(this, []); return w.get(this).length",
    "let seen = w.get(this); if (!seen) w.set(this, (seen = []))",
    "return memo(w, this)",
  ])("is accepted if methods work without the WeakMap's entry: %s", (body) => {
    expect(declare("w.set(this, [])", body)().methods).toEqual(["read"]);
  });

  test.each([
    ["w.set(this, 0)", "w.set(this, w.get(this) + 1)"],
    ["w.set(this, 0)", 'return g(this, w, "f")'],
    ["add(this, w, 0)", "return g(w, this)"],
  ])("is refused if it keeps state there: %s, %s", (setup, body) => {
    expect(declare(setup, body)).toThrow("Write _name instead of #name");
  });
});

describe("a write from a promise that an earlier call did not await", () => {
  async function scene(): Promise<{
    error: unknown;
    reported: unknown[];
    next: Promise<Applied>;
    end: () => void;
  }> {
    const reported: unknown[] = [];
    const state = order(define(false).servedWith([], (error) => reported.push(error)));
    const resolvers: (() => void)[] = [];
    const wait = (): Promise<void> => new Promise((resolve) => resolvers.push(resolve));
    let late!: Promise<unknown>;
    script = (self) => void (late = wait().then(() => self.total++));
    await applyAsync(state, "run", [], CONTEXT);
    script = wait;
    const next = applyAsync(state, "run", [], CONTEXT);
    resolvers[0]!();
    return { error: await late.catch((thrown: unknown) => thrown), reported, next, end: resolvers[1]! };
  }

  test("throws and is reported, and the running call goes on if the error is caught", async () => {
    const { error, reported, next, end } = await scene();
    end();
    expect([error, ...reported]).toMatchObject([{ code: "bad-request" }, { code: "bad-request" }]);
    expect(await next).toMatchObject({ ok: true, patch: null });
  });

  test("fails the running call instead of the process if nothing catches the error", async () => {
    const { error, next } = await scene();
    process.emit("uncaughtExceptionMonitor", error as Error);
    process.rawListeners("uncaughtException")[0]!(error as Error, "uncaughtException");
    expect(await next).toMatchObject({ error: { code: "bad-request" } });
  });
});

test("a callback's uncaught write to a removed value fails its call instead of the process", async () => {
  const state = order(define(false).servedWith([], () => undefined));
  const removed = state.view.items as unknown[];
  apply(state, (self) => (self.items = []));
  let write!: Promise<unknown>;
  script = () =>
    new Promise((resolve) => void (write = Promise.resolve().then(() => resolve(removed.push(1)))));
  const call = applyAsync(state, "run", [], CONTEXT);
  const error = await write.catch((thrown: unknown) => thrown);
  process.listeners("unhandledRejection")[0]!(error, write);
  expect(await call).toMatchObject({ error: { message: expect.stringContaining("removed") } });
});

describe("a generator", () => {
  function start(body: Script): { state: ObjectState<Order>; step: () => Promise<void> } {
    const state = order(define(false).servedWith([], () => undefined));
    const call = { definition: definition as Definition, method: "run", args: "[]", context: CONTEXT };
    const run: GeneratorRun = new GeneratorRun(state.graph, { ...call, beforeWrite: () => run.begin() });
    script = body;
    return {
      state,
      async step() {
        await run.step(false);
        run.begin();
        run.commit();
      },
    };
  }

  test("stores the write of a connection's callback that it awaits", async () => {
    const connection = new AsyncResource("connection");
    const { state, step } = start(async function* (self) {
      yield new Promise((resolve) => setImmediate(connection.bind(() => resolve(++self.total))));
    });
    await step();
    expect(state.view.total).toBe(1);
  });

  test("finds and removes an object that it put into the state before a yield", async () => {
    const { state, step } = start(async function* (self) {
      const job = {};
      yield self.items.push(job, new Set([job]));
      self.items.splice(self.items.indexOf(job), 1);
      (self.items[0] as Set<object>).delete(job);
    });
    await step();
    await step();
    expect(plainCopy(state.view.items)).toEqual([new Set()]);
  });

  test("does not overwrite another call's change when it writes to an array that it kept across a yield", async () => {
    const { state, step } = start(async function* (self) {
      const counts = [0, 0];
      yield (self.items = counts);
      yield counts[0]!++;
      yield counts[1]!++;
    });
    await step();
    apply(state, (self) => (self.items[1] = 5));
    await step();
    await expect(step()).rejects.toThrow("reach the object through this");
    expect(state.view.items).toEqual([1, 5]);
  });
});

test("a new field gets its initial value once, and older code keeps it", () => {
  class Later extends Order {
    tags = ["new"];
  }
  const [later, old] = [define(true, {}, Later), order()];
  const state = ObjectState.restore(later, "order", old.snapshot());
  state.addFields()!.undo();
  old.applyPatch(state.addFields()!.patch);
  expect(old.view).toMatchObject({ tags: ["new"] });
  apply(old, (self) => Reflect.deleteProperty(self, "tags"));
  expect(ObjectState.restore(later, "order", old.snapshot()).addFields()).toBeNull();
});

test("a change renews only the revisions of its object and of those that hold it", () => {
  const state = order();
  const revisions = (): unknown[] => [state.view, state.view.byId, state.view.items].map(revisionOf);
  const before = revisions();
  apply(state, (self) => self.byId.get(1)!.setTime(5));
  expect(revisions().map((each) => before.includes(each))).toEqual([false, false, true]);
});

test.each<Script>([
  (self) => self.total++,
  (self) => self.items.push(1),
  (self) => self.byId.forEach((_, __, map) => map.clear()),
  (self) => self.byId.get(1)!.setTime(5),
])("a read-only method fails if it writes: %s", async (write) => {
  const state = order(define(true, { readOnly: ["run"] }));
  const refused = { error: { message: expect.stringContaining("readOnly") } };
  expect(apply(state, write)).toMatchObject(refused);
  expect(await state.readAsync("run", [], CONTEXT)).toMatchObject(refused);
  expect(() => state.read(write)).toThrow("readOnly");
  expect(state.snapshot()).toBe(order().snapshot());
});

test("a large state is saved, loaded and migrated in slices, while calls go on", async () => {
  const state = order();
  script = (self) => void (self.items = Array.from({ length: 7000 }, () => ({ text: ',[1,"a],[2,' })));
  state.apply("run", "[]", CONTEXT);
  const expected = state.snapshot();
  const pause = vi.fn(async () =>
    apply(state, (self) => ((self.items.at(-1) as { text: string }).text += "!")),
  );
  const pausing = async <R>(work: Promise<R>): Promise<R> => {
    const result = await work;
    expect(pause).toHaveBeenCalled();
    pause.mockClear();
    return result;
  };
  expect(await pausing(state.snapshotInSlices(pause))).toBe(expected);
  const loaded = await pausing(
    ObjectState.restoreInSlices(define(false, { version: 2 }), "order", expected, [], pause),
  );
  expect(loaded.snapshot()).toBe(expected);
  expect((await pausing(loaded.migratedInSlices(pause))).view.items).toHaveLength(7000);
});

describe("the guard that runs a call twice", () => {
  let nextId = 0;

  test.each<Script>([
    (self) => self.items.push(nextId++),
    (self) => self.items.push(randomUUID()),
    (self) => self.items.push(new Date().getUTCFullYear()),
    (self) => Math.random() > 2 && self.total++,
    () => Date.now(),
  ])("refuses %s", (body) => {
    const state = order();
    expect(apply(state, body)).toMatchObject({ error: { code: "nondeterministic" } });
    expect(state.snapshot()).toBe(order().snapshot());
  });

  test("lets a logger read the clock", () => {
    const state = order();
    expect(apply(state, (self) => (Date.now(), self.items.push(context().random()))).result).toBe("1");
  });

  test("warns once of the local time zone", () => {
    const warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
    const state = order(define(true));
    const local: Script = (self) => self.items.push(new Date(context().now).getDate());
    expect([apply(state, local).ok, apply(state, local).ok]).toEqual([true, true]);
    expect(warn.mock.calls).toEqual([[expect.stringContaining("uses getDate")]]);
    warn.mockRestore();
  });
});

describe("a write in the callback of a connection", () => {
  function scene(): {
    state: ObjectState<Order>;
    errors: unknown[];
    call: () => Promise<Applied>;
    answer: () => void;
  } {
    const [errors, callbacks]: [unknown[], (() => void)[]] = [[], []];
    const state = order(define(false).servedWith([], (error) => errors.push(error)));
    let connection: AsyncResource | undefined;
    script = (self) => {
      connection ??= new AsyncResource("connection");
      return new Promise((resolve) => callbacks.push(() => resolve(++self.total)));
    };
    return {
      state,
      errors,
      call: () => applyAsync(state, "run", [], CONTEXT),
      answer: () => connection!.runInAsyncScope(callbacks.shift()!),
    };
  }

  test("is committed with the method that awaits it, even if an earlier call opened the connection", async () => {
    const { state, errors, call, answer } = scene();
    for (const result of ["1", "2"])
      expect((await Promise.all([call(), answer()]))[0]).toMatchObject({ result });
    expect([state.view.total, errors]).toEqual([2, []]);
  });

  test("is reported after its call was aborted, and no other call commits it", async () => {
    const { state, errors, call, answer } = scene();
    void call();
    state.abort(new Error("too slow"));
    const next = call();
    answer();
    answer();
    expect(await next).toMatchObject({ error: { code: "bad-request" } });
    expect([state.view.total, errors.length]).toEqual([0, 1]);
    expect((await Promise.all([call(), answer()]))[0]).toMatchObject({ result: "1" });
  });
});
