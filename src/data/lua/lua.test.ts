import { describe, expect, test } from "vitest";
import {
  call,
  charge,
  checkString,
  compile,
  createGlobals,
  LuaError,
  LuaLimit,
  LuaTable,
  protectGlobals,
  run,
  stepsLeft,
  useGlobals,
} from "./index.ts";
import { AMPLE, evaluate, inPieces } from "./lua.testkit.ts";

function thrown(body: () => unknown): unknown {
  try {
    body();
  } catch (error) {
    return error;
  }
  return "nothing";
}

describe("a host", () => {
  test("runs a chunk many times with fresh keys", () => {
    const globals = createGlobals({
      host: LuaTable.of({ twice: (...args) => checkString(args, 0).repeat(2) }),
    });
    const chunk = compile("KEYS[#KEYS + 1] = 0 return host.twice(KEYS[1]), #KEYS", "user_script");
    for (const key of ["ab", "\0\xff"]) {
      globals.define("KEYS", new LuaTable([key]));
      expect(run({ ...AMPLE, globals }, () => call(chunk, []))).toEqual([key + key, 2]);
    }
  });

  test("calls a closure under other globals", () => {
    const chunk = compile("local before = x return function(y) return before, x, y end", "library");
    const results = run({ ...AMPLE, globals: protectGlobals(LuaTable.of({ x: 1 })) }, () => {
      const [closure] = call(chunk, []);
      useGlobals(createGlobals({ x: 2 }));
      return call(closure, [3]);
    });
    expect(results).toEqual([1, 2, 3]);
  });

  test("learns the line of an error", () => {
    const error = thrown(() => evaluate("local function f()\n error(true)\n end\n f()"));
    expect(error).toBeInstanceOf(LuaError);
    expect(error).toMatchObject({ value: true, chunk: "test", line: 2 });
  });

  test.each(["pcall(f)", "xpcall(f, type)", "xpcall(error, f)", "load(f)"])("aborts through %s", (source) => {
    const abort = new Error("a record is missing");
    const f = (): never => {
      throw abort;
    };
    expect(thrown(() => evaluate(source, { globals: createGlobals({ f }) }))).toBe(abort);
    expect(() => evaluate(source, { globals: createGlobals({ f: () => void charge(2e9) }) })).toThrow(
      LuaLimit,
    );
  });
});

describe("limits", () => {
  test.each([
    "while true do end",
    "repeat until false",
    "for i = 1, 0, 0 do end",
    "for _ in type, 1 do end",
    "local function f() return f() end f()",
    "s:sub(1, 50):find(('a*'):rep(30) .. 'b')",
    "s:find('.-b')",
    "s:find('%bab')",
    "s:find(s:sub(50000) .. 'b', 1, true)",
    "table.insert({}, -2e9, 1)",
    "local t = {} for i = 1, 15000 do t[i] = -i end table.sort(t)",
    "loadstring(s)",
    ...[
      "s == s",
      "s < s",
      "({})[s]",
      "tonumber(s)",
      "s:upper()",
      "s:find('b')",
      "pcall(error)",
      "math.sin(i)",
    ].map((costly) => `for i = 1, 2000 do local x = ${costly} end`),
  ])("steps: %s", (source) => {
    const script = `local s = ('a'):rep(1e5) pcall(function() ${source} end)`;
    expect(thrown(() => evaluate(script, { steps: 500_000 }))).toMatchObject({ limit: "steps" });
  });

  test.each([
    "s:rep(2e9)",
    "for i = 1, 99 do s = s .. s end",
    "s:gsub('', s)",
    "for i = 1, 1e6 do t[i] = i end",
    "for i = 1, 1e6 do t[-i] = i end",
    "for i = 1, 1e6 do local before = t t = function() return before end end",
    "for i = 1, 1e3 do t[i] = s end table.concat(t)",
    "for i = 1, 99 do t = {t, t} end cjson.encode(t)",
    "for i = 1, 9 do t[i] = t end cmsgpack.pack(t)",
    "cjson.decode('[' .. ('[],'):rep(5e4))",
    "struct.pack(('s'):rep(200), unpack((function() for i = 1, 200 do t[i] = s end return t end)()))",
  ])("memory: %s", (source) => {
    const script = `local s, t = ('a'):rep(1e4), {} pcall(function() ${source} end)`;
    expect(thrown(() => evaluate(script, { memoryBytes: 1e6 }))).toMatchObject({ limit: "memory" });
  });

  const names = Array.from({ length: 190 }, (_, i) => `a${i}`).join();
  test.each([
    ..."f() pcall(f) xpcall(f,f) return(o.x) o.x=1 return(o+1) return(o<=o) o() tostring(o) load(f)".split(
      " ",
    ),
    "return pcall(f)",
    "f(1, ...)",
    "('a'):gsub('.', f)",
    "('a'):gsub('.', o)",
    "table.sort({1, 2}, f)",
    "table.sort{o, o}",
    "pcall(o, unpack({}, 1, 7000))",
    "cjson.decode_max_depth(1e6) cjson.decode(('['):rep(1e5))",
    "cjson.encode_max_depth(1e6) local t = {} t.t = t cjson.encode(t)",
    "cmsgpack.unpack(('\\145'):rep(1e5))",
    `local ${names} f(${names})`,
  ])("depth, though the host has used 300 kB of the stack: %#", (source) => {
    const script = `local o = {} local function f(...) ${source} end
      setmetatable(o, {__index = f, __newindex = f, __add = f, __lt = f, __call = f, __tostring = f}) f()`;
    const ballast = Array.from({ length: 300_000 / 8 });
    for (const how of [() => evaluate(script), () => inPieces(script, {}, { steps: 1e4, maxSteps: 1e9 })])
      expect(thrown(() => Reflect.apply(how, undefined, ballast))).toMatchObject({ limit: "depth" });
  });

  test.each([
    ["too many syntax levels", `return ${"(".repeat(10_000)}`],
    ["too many syntax levels", "do ".repeat(10_000)],
    ["too many syntax levels", `return 1${" .. 1".repeat(10_000)}`],
    ["more than 200 local variables", "local a ".repeat(201)],
    ["more than 60 upvalues", `local ${names} return function() return ${names} end`],
    ["too complex", `f(1${",1".repeat(300)})`],
    ["more than 262144 bytes", " ".repeat(262_145)],
  ])("source: %s", (message, source) => {
    expect(thrown(() => compile(source, "test"))).toMatchObject({ value: expect.stringContaining(message) });
  });

  test.each([
    ["calls", "local function f(n) if n == 0 then return 0 end return 10 + f(n - 1) end return f(1000)"],
    [
      "tail calls",
      "local function f(n, ...) if n == 1e4 then return n end return f(n + 1, ...) end return f(0, 1)",
    ],
    ["sums", `local a = 1 return 0${"+a".repeat(10_000)}`],
    ["fields", `local t = {n = 1e4} t.t = t return t${".t".repeat(10_000)}.n`],
    ["branches", `if nil then ${"elseif nil then ".repeat(10_000)} else return 1e4 end`],
    ["lists", `return #{${"{},".repeat(10_000)}}`],
    ["patterns", "return #('a'):rep(1e4):match(('a?'):rep(1e4))"],
    ["JSON", "return 5 * #cjson.encode(cjson.decode(('['):rep(1000) .. (']'):rep(1000)))"],
  ])("long chains are within them: %s", (_, source) => {
    expect(evaluate(source)).toEqual([10_000]);
  });
});

describe("determinism", () => {
  const source = `local t = {10, z = 1, [type] = 2, a = 3} t[2] = 20
    local seen = {tostring(t), math.random(1e6), cjson.encode(1 / 3), (("a1"):gsub("[%d]", "%0%0"))}
    for key in pairs(t) do seen[#seen + 1] = tostring(key) end
    cjson.encode_number_precision(2)
    return table.concat(seen, " "), collectgarbage("count") * 1024`;

  test("a run gives and costs the same, cold or hot, and wherever the one before it was stopped", () => {
    const chunk = compile(source, "test");
    const within = (steps: number) =>
      run({ ...AMPLE, steps }, () => [...call(chunk, []), steps - stepsLeft()]);
    const cold = within(1e6);
    // Replicas must agree on these charges.
    expect(cold).toMatchInlineSnapshot(`
      [
        "table: 0x00000001 396465 0.33333333333333 a11 1 2 z function: 0x00000002 a",
        3421,
        531,
      ]
    `);
    const needed = Number(cold[2]);
    for (let steps = 0; steps < needed; steps++) {
      expect(() => within(steps)).toThrow(LuaLimit);
      expect(within(needed)).toEqual(cold);
    }
  });

  test("the host's seed is that of math.randomseed", () => {
    expect(evaluate("return math.random()", { seed: 7 })).toEqual(
      evaluate("math.randomseed(7) return math.random()"),
    );
  });

  test("elementary functions are correctly rounded where that is easy to tell", () => {
    const results = evaluate(
      "return 10^22, 10^-20, 10^308, 0.5^1074, math.log10(1e15), math.exp(1), math.log(2), math.acos(-1)",
    );
    expect(results).toEqual([1e22, 1e-20, 1e308, 5e-324, 15, Math.E, Math.LN2, Math.PI]);
  });
});

describe("isolation", () => {
  test("every table that a script can reach is read-only", () => {
    const [tables, writable] = evaluate(`local seen, tables, writable = {}, 0, 0
      local function visit(t)
        if type(t) ~= "table" or seen[t] then return end
        seen[t], tables = true, tables + 1
        if pcall(rawset, t, 1, 1) or pcall(setmetatable, t, nil) then writable = writable + 1 end
        visit(getmetatable(t)) table.foreach(t, function(_, v) visit(v) end)
      end
      visit(_G) visit(getmetatable("")) return tables, writable`);
    expect({ tables, writable }).toEqual({ tables: 11, writable: 0 });
  });

  test.each(["__proto__", "constructor", "array", "process", "this", "vm", "K", "r0"])(
    "%s is just a name",
    (name) => {
      const results = evaluate(`local found = pcall(function() return ${name} end)
      local ${name} = cjson.decode('{"${name}":1}') return found, ({}).${name}, ("").${name}, ${name}.${name}`);
      expect(results).toEqual([false, undefined, undefined, 1]);
    },
  );

  test("no text of the script is in its code", () => {
    const chunk = compile(
      "local mark = {mark = '\"`mark${'} --mark\n return mark:mark(mark.mark, marks)",
      "mark",
    );
    expect(String(chunk)).toContain("K[0]");
    expect(String(chunk)).not.toContain("mark");
  });
});
