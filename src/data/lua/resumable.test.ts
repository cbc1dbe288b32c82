import { describe, expect, test } from "vitest";
import { evaluate, inPieces } from "./lua.testkit.ts";

const SHORT = { steps: 1000, maxSteps: 5000 };
const exceeded = (limit: string): unknown => expect.objectContaining({ limit });

describe("a resumable run", () => {
  test.each([
    "while true do end",
    "repeat until false",
    "for i = 1, 0, 0 do end",
    "for _ in type, 1 do end",
    "local function f() return f() end f()",
    "local function f(n) if n > 0 then f(n - 1) f(n - 1) end end f(99)",
    "xpcall(error, function() pcall(function() repeat until nil end) end)",
    "coroutine.wrap(function() while true do end end)()",
    "local t = {} for i = 1, 2000 do t[i] = -i end table.sort(t) table.sort(t, function(a, b) return a > b end)",
    "local t = {} for i = 1, 5000 do t[i] = 'x' end while true do table.concat(t) table.foreach(t, function() end) end",
    "local s = ('x'):rep(5000) while true do s:gsub('.', '') s:gsub('.', string.len) end",
  ])("pauses until its steps are used up: %s", (source) => {
    expect(() => inPieces(source, { steps: 300_000 }, SHORT)).toThrow(exceeded("steps"));
  });

  test.each([
    "return setmetatable({}, {__index = function() while true do end end}).x",
    "('a'):rep(50):find(('a*'):rep(30) .. 'b')",
  ])("stops what cannot pause: %s", (source) => {
    expect(() => inPieces(source, {}, SHORT)).toThrow(exceeded("piece"));
  });

  test("keeps its own random numbers and settings while others run", () => {
    const source = `cjson.encode_number_precision(3) local t = {}
      for i = 1, 50 do t[i] = cjson.encode(math.random()) .. tostring({}) end return table.concat(t)`;
    const { results, pieces } = inPieces(source);
    expect(results).toEqual(evaluate(source));
    expect(pieces).toBeGreaterThan(49);
  });

  test.each([
    "local function f() coroutine.wrap(f)() end f()",
    "local o = {} setmetatable(o, {__index = function() return coroutine.wrap(function() return o.x end)() end}) return o.x",
    `local last = type
     for i = 1, 5000 do
       local inner = last
       last = coroutine.wrap(function() coroutine.yield() inner(1) end) last()
     end last()`,
  ])("counts nested coroutines towards the depth: %#", (source) => {
    const ballast = Array.from({ length: 300_000 / 8 });
    const nest = (): unknown => inPieces(source, {}, { steps: 1e4, maxSteps: 1e9 });
    expect(() => Reflect.apply(nest, undefined, ballast)).toThrow(exceeded("depth"));
  });

  test("counts the stacks of suspended coroutines as memory", () => {
    const source = `local function f(n) if n == 0 then coroutine.yield() else f(n - 1) end end
      for i = 1, 100 do coroutine.wrap(f)(500) end`;
    expect(() => inPieces(source, { memoryBytes: 1e6 })).toThrow(exceeded("memory"));
  });
});

describe("deferred copies", () => {
  const options = { defersCopies: true, memoryBytes: 2e6 };

  test.each(["s = s .. 'item:' .. i .. ','", "s = 'item:' .. i .. ',' .. s"])("%s is linear", (append) => {
    const source = `local s = '' for i = 1, 5000 do if s ~= 'x' and #s >= 0 then ${append} end end return #s:upper()`;
    expect(evaluate(source, options)).toEqual([48_893]);
    expect(() => evaluate(source, { memoryBytes: 64 << 20 })).toThrow(exceeded("memory"));
  });

  test.each([
    "x:byte()",
    "x == s .. 'b'",
    "x < 'b'",
    "({})[x]",
    "tonumber(x)",
    "select('#' .. x)",
    "x .. x .. x",
  ])("are charged by %s", (read) => {
    const source = `local s = ('a'):rep(7e5) for i = 1, 9 do local x = s .. i local _ = ${read} end`;
    expect(() => evaluate(source, options)).toThrow(exceeded("memory"));
  });
});
