import assert from "node:assert";
import { inspect } from "node:util";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { InvalidValueError } from "../../client/errors.ts";
import { KvorumError } from "../../core/errors.ts";
import { callContext } from "../state/calls/call-context.ts";
import { errorOf, type ErrorRecord, MethodError } from "../state/errors.ts";
import { context } from "./context.ts";
import { type ClassOptions, Definition } from "./definition.ts";
import { decodeValue, encodeArguments } from "./encoding.ts";
import { applyAsync } from "./object-state.testkit.ts";
import { type Applied, ObjectState } from "./object-state.ts";
import { plainCopy } from "./plain-copy.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- The tests put anything into a state.
type Anything = any;

/** Runs whatever a test wants as a method. */
let script: (self: Anything, ...args: Anything[]) => unknown;

class Box {
  count = 0;
  list = [{ n: 1 }];
  map = new Map<unknown, unknown>([["a", { n: 1 }]]);
  set = new Set([1]);
  date = new Date(0);
  bytes = new Uint8Array(4);

  get double(): number {
    return 2 * this.count;
  }
  set double(value: number) {
    this.count = value / 2;
  }
  run(...args: unknown[]): unknown {
    return script(this, ...args);
  }
}

const define = (options: ClassOptions<Box> = {}, replicated = true): Definition<Box> =>
  new Definition(Box, options, { replicated });
const box = (options?: ClassOptions<Box>): ObjectState<Box> => ObjectState.create(define(options), "box");

function apply(state: ObjectState<Box>, body: typeof script, ...args: unknown[]): Applied {
  script = body;
  return state.apply("run", encodeArguments(args), callContext("box", 1000, 1));
}

function done(applied: Applied): Extract<Applied, { ok: true }> {
  if (!applied.ok) throw applied.thrown;
  return applied;
}

/** The error as a caller in another process gets it. Checks that the call changed nothing. */
function failureOf(body: typeof script, state = box(), ...args: unknown[]): MethodError | KvorumError {
  const before = [state.snapshot(), state.size];
  const applied = apply(state, (self, ...rest) => (self.count++, body(self, ...rest)), ...args);
  assert(!applied.ok, "The call succeeded.");
  expect([state.snapshot(), state.size]).toEqual(before);
  return errorOf(JSON.parse(JSON.stringify(applied.error)) as ErrorRecord);
}

describe("the state", () => {
  test("compares equal to plain data, and has the getters and setters of its class", () => {
    const state = box();
    expect(state.view).toStrictEqual(new Box());
    assert.deepStrictEqual(state.view, new Box());
    expect(JSON.stringify(state.view)).toBe(JSON.stringify(new Box()));
    done(apply(state, (self) => (self.double = 6)));
    expect([state.view.count, state.view.double]).toEqual([3, 6]);
  });

  test.each<(view: Anything) => unknown>([
    (view) => view.count++,
    (view) => (view.double = 2),
    (view) => delete view.list[0].n,
    (view) => view.list.sort(),
    (view) => view.list.forEach((_: unknown, __: number, list: unknown[]) => list.pop()),
    (view) => view.map.get("a").n++,
    (view) => view.map.clear(),
    (view) => view.set.add(2),
    (view) => view.date.setUTCFullYear(2000),
  ])("refuses a write outside its calls: %s", (write) => {
    const state = box();
    expect(() => write(state.view)).toThrow("read-only outside its own methods");
    expect(failureOf(() => write(state.view)).message).toContain("read-only outside its own methods");
    expect(state.view).toEqual(new Box());
  });

  test.each<typeof script>([
    // Node.js marks each proxy as such, which also moves its line breaks.
    (self) => inspect(self, { depth: null }).replaceAll(/Proxy|[()\s]/g, ""),
    ({ list, map, set }) => [{ ...list[0] }, [...list.entries()], new Map(map), new Set(set)],
    ({ list, set }) => [set.add(list[0]).has(list.at(0)), list.includes([...set][1]), list.indexOf({ n: 1 })],
    ({ list, map }) => [list.push(map.get("a"), {}), list.lastIndexOf(map.get("a")), list.indexOf(list[2])],
    ({ list, map }) => [map.set(list[0], 1).get(list.pop()), map.delete([...map.keys()][1])],
    ({ list }) => [list.concat(list, [[1]]).flat(), list.toReversed(), list.with(0, 1), list.toSpliced(0, 1)],
    ({ list }) => [list.push(3, 1, 2), list.splice(), list.splice(-9, 1), list.toSorted(), `${list.sort()}`],
    ({ list }) => [Array.prototype.unshift.call(list, 1, 2), Array.prototype.splice.call(list, 1, 1)],
    ({ list }) => Array.from(list, (each) => list.length < 4 && list.push(each)),
    ({ map }) =>
      map.forEach((_: unknown, key: string) => key.length < 3 && map.set(`${key}a`, map.delete(key))),
    ({ date }) => [date.setUTCMonth(13, 2), JSON.stringify(date), +new Date(date), date.setTime(NaN)],
    ({ bytes }) => [bytes.subarray(1).fill(7), new DataView(bytes.buffer).setUint8(3, 1), bytes.sort()],
  ])("works with built-in functions as plain data does: %s", (body) => {
    const [state, plain] = [box(), new Box()];
    const snapshot = state.snapshot();
    const { result, patch } = done(apply(state, body));
    expect(decodeValue(result)).toEqual(body(plain));
    expect(state.view).toEqual(plain);
    expect(ObjectState.restore(define(), "box", snapshot, patch === null ? [] : [patch]).view).toEqual(plain);
  });

  test("can be copied into ordinary data", () => {
    const state = box();
    const copy = plainCopy(state.view);
    done(apply(state, (self) => self.list[0].n++));
    expect(structuredClone(copy)).toEqual({ ...new Box() });
    expect(structuredClone(plainCopy(state.view.list))).toEqual([{ n: 2 }]);
  });

  test("sees a write to bytes however the method reached them", () => {
    const state = box();
    const one = (): Uint8Array => new Uint8Array(1);
    const fields = {
      list: [one(), one(), one()],
      map: new Map([
        [1, one()],
        [2, one()],
      ]),
      set: new Set([one()]),
    };
    done(apply(state, (self) => void Object.assign(self, fields)));
    for (const reach of [
      (self: Anything) => self.list.find(() => true),
      (self: Anything) => self.list[self.list.push(self.list.shift()) - 1],
      (self: Anything) => self.map.get(1),
      (self: Anything) => [...self.map][1][1],
      (self: Anything) => [...self.set][0],
    ])
      expect(done(apply(state, (self) => reach(self)[0]++)).patch).toContain('"bytes"');
  });

  test("discards writes to its byte arrays that were made outside a call", () => {
    const state = box();
    (state.view.bytes as Uint8Array)[0] = 9;
    expect(state.snapshot()).toBe(box().snapshot());
    expect(done(apply(state, (self) => self.bytes[0]))).toMatchObject({ result: "0", patch: null });
  });

  test("includes changes to a newly stored object until the call ends, and none after that", () => {
    const state = box();
    const kept = { n: 1 };
    done(apply(state, (self) => (self.list.push(kept), kept.n++)));
    kept.n++;
    expect(state.view.list[1]).toEqual({ n: 2 });
  });

  test("refuses a write to a removed object, and copies one that is stored again", () => {
    const state = box();
    let dropped: Anything;
    done(apply(state, (self) => void (dropped = self.list.pop())));
    const snapshot = state.snapshot();
    expect(failureOf(() => dropped.n++, state).message).toContain("removed from the object's state");
    const { patch } = done(apply(state, (self) => self.list.push(dropped)));
    expect(ObjectState.restore(define(), "box", snapshot, [patch!]).view.list).toEqual([{ n: 1 }]);
  });

  test("takes __proto__ as a key like any other", () => {
    const state = box();
    done(apply(state, (self, key) => ((self.list[0][key] ??= {}).admin = true), "__proto__"));
    expect(JSON.stringify(state.view.list)).toBe('[{"n":1,"__proto__":{"admin":true}}]');
    expect("admin" in {}).toBe(false);
  });

  test("may be nested deeper than the call stack", () => {
    const state = box();
    const chain = Array.from({ length: 12_000 }).reduce((next) => [next], null);
    done(apply(state, (self) => void (self.list[0].n = chain)));
    const restored = ObjectState.restore(define(), "box", state.snapshot());
    done(apply(restored, (self) => void (self.list[0].n = 1)));
    expect(restored.size).toBe(box().size);
  });

  test.each<[string, typeof script]>([
    ["this.list.1.f: A function", (self) => self.list.push({ f: () => 1 })],
    ["this.map.b.0: An instance of RegExp", (self) => void self.map.set("b", [/x/])],
    ["this.map.a.n: A symbol", (self) => void (self.map.get("a").n = Symbol("s"))],
    ["this.x.y: A getter", (self) => void (self.x = Object.defineProperty({}, "y", { get: () => 1 }))],
    ["this.x.groups: A property of an array", (self) => void (self.x = /a/.exec("a"))],
    ["this.list.0.up: This refers to an object", (self) => void (self.list[0].up = self.list)],
    ["this.x.x: This refers to", (self) => void ((self.x = {}).constructor, (self.x.x = self.x))],
    ["this.list.1: This refers to", (self) => self.list.push(self)],
    ['"-1" is not an index', (self) => (self.list[-1] = 1)],
    ["cannot be frozen", (self) => Object.freeze(self.list)],
    ["not extensible", (self) => (self.map["b"] = 1)],
    ["not extensible", (self) => (self.bytes.used = 1)],
    ["result: An instance of Box", (self) => self],
    ["returned a promise", () => Promise.reject(new Error("later"))],
  ])("refuses what it cannot store: %s", (message, body) => {
    expect(failureOf(body).message).toContain(message);
  });
});

test("a patch has the size of the change", () => {
  const state = box();
  const keys = Array.from({ length: 2000 }, (_, index) => index);
  done(apply(state, (self) => void Object.assign(self, { list: keys, map: new Map(keys.entries()) })));
  done(apply(state, (self) => void (self.bytes = new Uint8Array(2000))));
  const lengthOf = (body: typeof script): number => done(apply(state, body)).patch!.length;
  expect(lengthOf((self) => void self.map.set(7, { n: 1 }))).toBeLessThan(100);
  expect(lengthOf((self) => self.map.delete(8))).toBeLessThan(100);
  expect(lengthOf((self) => self.list.push(self.list.shift()))).toBeLessThan(100);
  expect(lengthOf((self) => self.bytes[1000]++)).toBeLessThan(100);
  expect(lengthOf((self) => keys.forEach(() => (self.count++, self.list[0]++)))).toBeLessThan(1000);
  expect(done(apply(state, (self) => void self.map.set(1, 1))).patch).toBeNull();
});

test("a long call merges writes to a slot only while no insertion or removal lies between them", () => {
  const state = box();
  const snapshot = state.snapshot();
  const body = (self: Anything): void => {
    for (let round = 0; round < 20; round++) {
      self.list[0] = round;
      self.list.unshift(-1);
      self.map.delete("a");
      self.map.set("a", round);
    }
  };
  const plain = new Box();
  body(plain);
  const { patch, undo } = done(apply(state, body));
  expect(ObjectState.restore(define(), "box", snapshot, [patch!]).view).toEqual(plain);
  undo();
  expect(state.snapshot()).toBe(snapshot);
});

test("the digests of copies that once differed stay different", () => {
  const [one, other] = [box(), box()];
  expect(one.digest).toBe(other.digest);
  done(apply(one, (self) => (self.count = 1)));
  done(apply(other, (self) => (self.count = 2)));
  for (const state of [one, other]) done(apply(state, (self) => (self.count = 3)));
  expect(one.digest).not.toBe(other.digest);
});

test("stored snapshots, patches, digests and random numbers keep their form", () => {
  const state = box();
  expect(state.snapshot()).toBe(
    '{"format":1,"version":1,"fields":["count","list","map","set","date","bytes"],"nextId":8,' +
      '"digest":"c7f84b51f5ea2395","parts":[[0,"object","count",0,"list",[1],"map",[3],"set",[5],' +
      '"date",[6],"bytes",[7]],[1,"array",[2]],[3,"map","a",[4]],[5,"set",1],[6,"date",0],[7,"bytes",' +
      '"AAAAAA=="],[2,"object","n",1],[4,"object","n",1]]}',
  );
  const { patch } = done(
    apply(state, (self) => {
      self.list.push([undefined, -0, 1n, context().random()]);
      self.map.delete("a");
      self.set.clear();
      self.date.setTime(NaN);
      self.bytes[1] = self.count = 1;
    }),
  );
  expect(`${patch} ${state.digest}`).toBe(
    '["c7f84b51f5ea2395",[[8,"array",{"$undefined":null},-0,{"$bigint":"1"},0.5778717913173621]],[[1,' +
      '"splice",1,0,[8]],[3,"remove","a"],[5,"clear"],[6,"time",{"$number":"NaN"}],[0,"put","count",1],' +
      '[7,"bytes",1,"AQ=="]]] 04b5c92696fffabd',
  );
});

test("damaged data and a missing patch are refused", () => {
  const state = box();
  const snapshot = state.snapshot();
  const [first, second] = [1, 2].map(() => done(apply(state, (self) => self.count++)));
  const restore =
    (text: string, patches: string[] = []) =>
    () =>
      ObjectState.restore(define(), "box", text, patches);
  expect(restore(snapshot, [second!.patch!])).toThrow("a patch is missing");
  for (const text of [snapshot.slice(0, -1), "null", "{}", snapshot.replace("[1]", "[99]")])
    expect(restore(text)).toThrow('The stored state of "box" cannot be read');
  expect(restore(snapshot.replace('"format":1', '"format":3'))).toThrow("a newer release");
  expect(first!.undo).toThrow("Only the last call");
});

describe("arguments and results", () => {
  test("arrive as they were given", () => {
    const value = {
      z: [-0, NaN, undefined, 2n ** 70n, 1e21, "\ud800"],
      a: new Map([[new Date(5), new Set([Uint8Array.of(255)])]]),
      tags: [{ $map: 1 }, { $$date: undefined }, { $set: 1, other: undefined }, { ["__proto__"]: 1 }],
    };
    const echoed = decodeValue(done(apply(box(), (_, given) => given, value)).result);
    assert.deepStrictEqual(echoed, value);
    expect(Object.keys(echoed as object)).toEqual(["z", "a", "tags"]);
  });

  test("are checked by the schema at the caller, and again where the method runs", () => {
    const schemas = { run: z.tuple([z.string().transform((text) => `${text}!`)]) };
    expect(() => define({ schemas }).encodeCall("run", [1])).toThrow(InvalidValueError);
    expect(define({ schemas }).encodeCall("run", ["a"])).toBe('["a"]');
    expect(done(apply(box({ schemas }), (_, text) => text, "a")).result).toBe('"a!"');
    expect(failureOf(() => 1, box({ schemas }), 1)).toMatchObject({
      code: "invalid-value",
      issues: [{ path: [0] }],
    });
  });

  test.each(["{", "{}", '[{"$map":1}]', "[".repeat(5000) + "]".repeat(5000)])(
    "are refused as invalid-value if they are malformed (%#)",
    (text) => {
      expect(box().apply("run", text, callContext("box", 0, 0))).toMatchObject({
        error: { code: "invalid-value" },
      });
    },
  );
});

test("limits refuse a call, and leave the state as it was", () => {
  const state = box({ maxStateBytes: 1000, maxArgumentBytes: 100, maxResultBytes: 100 });
  const expectTooLarge = (option: string, body: typeof script, ...args: unknown[]): void => {
    const error = failureOf(body, state, ...args);
    expect(error).toBeInstanceOf(KvorumError);
    expect(error).toMatchObject({ code: "too-large", message: expect.stringContaining(option) });
  };
  expectTooLarge("maxArgumentBytes", () => 1, "€".repeat(40));
  expectTooLarge("maxResultBytes", () => "x".repeat(100));
  expectTooLarge("maxStateBytes", (self) => self.list.push({ text: "x".repeat(800) }));
  expectTooLarge("maxStateBytes", (self) => (self.list[4e9] = 1));
  // What is replaced no longer counts.
  for (let round = 0; round < 5; round++) done(apply(state, (self) => void (self.list = ["x".repeat(500)])));
  const lowered = ObjectState.restore(define({ maxStateBytes: 500 }), "box", state.snapshot());
  done(apply(lowered, (self) => void (self.list[0] = "x".repeat(400))));
});

describe("errors of methods", () => {
  test("keep their name, message and code", () => {
    class TooLow extends Error {
      code = 42;
    }
    const thrower = (thrown: unknown) => (): never => {
      throw thrown;
    };
    expect(failureOf(thrower(new TooLow("low")))).toMatchObject({ name: "TooLow", message: "low", code: 42 });
    expect(failureOf(thrower("text"))).toMatchObject({ name: "Error", message: "text" });
    // The caller must not take this for a timeout of its own call.
    const inner = failureOf(thrower(new KvorumError("timeout")));
    expect(inner).toBeInstanceOf(MethodError);
    expect(inner.code).toBe("timeout");
  });

  test("include an overflow of the stack", () => {
    const forever = (self: Anything): unknown => (self.list.unshift(self.list.pop()), forever(self));
    expect(failureOf(forever).name).toBe("RangeError");
  });
});

describe("the guard", () => {
  test.each([
    () => Date.now(),
    () => new Date(),
    () => Math.random(),
    () => performance.now(),
    () => crypto.randomUUID(),
  ])("catches %s", (use) => {
    const swallowing = (): void => assert.throws(use);
    const expected = { code: "nondeterministic", message: expect.stringContaining("context()") };
    expect(failureOf(use)).toMatchObject(expected);
    expect(failureOf(swallowing)).toMatchObject(expected);
    expect(use).not.toThrow();
    expect(apply(box({ guard: false }), use).ok).toBe(true);
  });

  test("allows a logger that has kept a reference to the real Date", () => {
    const RealDate = Date;
    expect(apply(box(), () => void RealDate.now()).ok).toBe(true);
  });

  test("allows the time of the context", () => {
    const state = box();
    done(apply(state, (self) => (self.date = new Date(context().now)) instanceof Date || assert.fail()));
    expect(state.view.date).toEqual(new Date(1000));
  });
});

describe("methods that await", () => {
  const start = (name: string, body: typeof script): [ObjectState<Box>, Promise<Applied>] => {
    const state = ObjectState.create(define({}, false), name);
    script = body;
    return [state, applyAsync(state, "run", "[]", callContext(name, 0, 0))];
  };

  test("keep their own contexts, and block other writes while they wait", async () => {
    const body = async (self: Anything): Promise<string> => {
      await new Promise(setImmediate);
      self.count++;
      return context().name;
    };
    const [[state, one], [, other]] = [start("a", body), start("b", body)];
    expect(() => (state.view as Anything).count++).toThrow("read-only");
    expect(context).toThrow("only in a method");
    expect([done(await one).result, done(await other).result, state.view.count]).toEqual(['"a"', '"b"', 1]);
  });

  test("cannot write into the next call once they are aborted", async () => {
    let late!: Promise<unknown>;
    const [state, first] = start("a", (self) => {
      self.count = 5;
      return (late = new Promise(setImmediate).then(() => (self.bytes[0]++, self.count++)));
    });
    state.abort(new Error("too slow"));
    // Node.js runs promises in another way between two immediates than after the last.
    setImmediate(() => undefined);
    script = async () => {
      await expect(late).rejects.toThrow("after the call had ended");
    };
    const second = applyAsync(state, "run", [], callContext("a", 0, 0));
    expect(await first).toMatchObject({ error: { message: "too slow" } });
    expect([done(await second).patch, state.view.count]).toEqual([null, 0]);
  });
});

describe("values of libraries", () => {
  /** As decimal.js makes its class. */
  function Decimal(this: Anything, digits: number): void {
    this.constructor = Decimal;
    this.digits = digits;
  }
  Decimal.prototype = {
    plus(this: Anything, other: Anything): unknown {
      return new this.constructor(this.digits + other.digits);
    },
  };

  test("an instance whose own member names its class is stored, passed and rebuilt", () => {
    const definition = define({ classes: { Decimal } });
    const state = ObjectState.create(definition, "box");
    done(apply(state, (self) => (self.price = new (Decimal as Anything)(1))));
    const restored = ObjectState.restore(definition, "box", state.snapshot());
    const { result } = done(apply(restored, ({ price }) => price.plus(price)));
    expect(decodeValue(result, definition.classes)).toEqual(
      Object.assign(Object.create(Decimal.prototype), { digits: 2 }),
    );
  });

  test.each<[object, string]>([
    [new (class UTCDate extends Date {})(0), "Copy it into a plain Date."],
    [new Intl.Locale("en"), "Use plain objects"],
    [
      new (class Secret {
        #value = 1;
        read(): number {
          return this.#value;
        }
      })(),
      "It has #private members.",
    ],
  ])(
    "the error for an instance does not suggest declaring a class that cannot be declared: %o",
    (value, advice) => {
      expect(failureOf((self) => (self.value = value)).message).toContain(advice);
    },
  );

  test("the guard watches Temporal.Now", () => {
    const day = (number: number): object => ({
      number,
      add: ({ milliseconds = 0 }) => day(number + milliseconds),
    });
    vi.stubGlobal("Temporal", { Now: { plainDateISO: () => day(1) } });
    // The traps are made once for each `Date`.
    vi.stubGlobal("Date", new Proxy(Date, {}));
    onTestFinished(() => void vi.unstubAllGlobals());
    script = (self) => (self.count = (globalThis as Anything).Temporal.Now.plainDateISO().number);
    expect(box().apply("run", "[]", callContext("box", 0, 1), "compare")).toMatchObject({
      error: { code: "nondeterministic", message: expect.stringContaining("Temporal.Now.plainDateISO()") },
    });
  });
});

describe("versions", () => {
  class Next {
    total = 0;
    note = "new";
  }
  const next = (options: ClassOptions<Next>): ObjectState<Next> =>
    ObjectState.restore(new Definition(Next, options, { replicated: true }), "box", box().snapshot());

  test("a migration gets plain data, and missing fields get their initial values", () => {
    const old = next({
      version: 3,
      migrations: { 2: (old, from) => ({ total: old.list.push(1) + 10 * from }), 3: null },
    });
    expect({ ...old.migrated().view }).toEqual({ total: 12, note: "new" });
    expect([old.version, old.migrated().version]).toEqual([1, 3]);
    expect(old.snapshot()).toBe(box().snapshot());
    expect(next({ version: 2, migrations: { 2: (old) => void (old.total = 1) } }).migrated().view.total).toBe(
      1,
    );
  });

  test("older code and a bad migration are refused", () => {
    const newer = next({ version: 2 }).migrated().snapshot();
    expect(() => ObjectState.restore(define(), "box", newer)).toThrow("has version 2 of its class");
    const migrating = (step: () => Anything) => () =>
      next({ version: 2, migrations: { 2: step } }).migrated();
    expect(migrating(async () => ({}))).toThrow("cannot await");
    expect(migrating(() => 1)).toThrow("instead of an object with all fields");
    expect(migrating(() => ({ total: Date.now() }))).toThrow("differs from copy to copy");
    expect(migrating(() => ({ total: context().now }))).toThrow("only context().name");
  });
});
