import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { describe, expect, test } from "vitest";
import { createGlobals } from "./index.ts";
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

describe("with a limit on what it holds", () => {
  const MIB = 2 ** 20;
  const run = (source: string) =>
    inPieces(source, { heldBytes: 6 * MIB, memoryBytes: 20 * MIB }, { steps: 10_000, maxSteps: 1e9 }).results;
  const LARGE = "('x'):rep(1e4)";

  test.each([
    "local t = {} for i = 1, 1e9 do t[i] = {} end",
    `local t = {} for i = 1, 1e9 do t[${LARGE} .. i] = true end`,
    `local t for i = 1, 1e9 do t = setmetatable({${LARGE}}, t) end`,
    `local t = {} local function never() return t end for i = 1, 1e9 do t[i] = ${LARGE} end`,
    `local f for i = 1, 1e9 do local g, s = f, ${LARGE} f = function() return function() return g, s end end end`,
    `local function f(...) for i = 1, 1e9 do (...)[i] = ${LARGE} end end return pcall(f, {})`,
    `local function f(s) return f(s:rep(2):sub(1, 1e5)) .. s end f(${LARGE})`,
    `local t = {} for i = 1, 1e9 do t[i] = coroutine.wrap(function() local s = ${LARGE} coroutine.yield() end) t[i]() end`,
    `return coroutine.wrap(function() local t = {} for i = 1, 1e9 do t[i] = ${LARGE} end end)()`,
    `local t = {} for i = 1, 1e9 do t[i] = ${LARGE}:gmatch('x') end`,
    `return ${LARGE}:gsub('x', function() return ${LARGE} end)`,
  ])("what it keeps counts: %s", (source) => {
    expect(() => run(source)).toThrow(exceeded("held"));
  });

  test.each([
    "local t = {i, {}, ('x'):rep(1e4)} t.cycle = t",
    `kept[i] = ${LARGE}:sub(1, 20)`,
    `kept[i % 10] = ${LARGE}`,
    `local s = ${LARGE} kept.last = function() return s end`,
    `kept[i] = tostring({${LARGE}})`,
  ])("its garbage does not: %s", (body) => {
    expect(
      run(`local kept = {} for i = 1, 1500 do ${body} end return collectgarbage('count') > 12 * 1024`),
    ).toEqual([true]);
  });

  test("a substring counts while it is kept, and not as allocated", () => {
    const source = (name: string): string =>
      `local s, t = ('x'):rep(3e5), {} for i = 1, 1000 do ${name} = s:sub(1, 1e5) end return 1`;
    expect(run(source("t.last"))).toEqual([1]);
    expect(() => run(source("t[i]"))).toThrow(exceeded("held"));
  });

  test.each([
    "s:sub(1, 36)",
    "('%.36s'):format(s)",
    "s:gsub('%z.*', '', 1)",
    "struct.pack('c36', s)",
    "('a'):gmatch(s)",
    "(function() while #s > 36 do s = s:sub(#s / 3) end return s end)()",
  ])("a small part does not keep its source in the heap: %s", (part) => {
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    const used: number[] = [];
    const measure = (): undefined => {
      collect();
      used.push(process.memoryUsage().heapUsed);
    };
    const source = `local t = {} measure()
      for i = 1, 200 do local s = ('x'):rep(40) .. '\\0' .. ('y'):rep(1e5) s:byte(1) t[i] = ${part} end measure() return #t`;
    const options = {
      globals: createGlobals({ measure }),
      heldBytes: 96 * MIB,
      memoryBytes: 384 * MIB,
      steps: 1e9,
    };
    expect(inPieces(source, options, { steps: 10_000, maxSteps: 1e9 }).results).toEqual([200]);
    expect(used[1]! - used[0]!).toBeLessThan(8 * MIB);
  });
});
