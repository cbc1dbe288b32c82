/**
 * Generated scripts on our engine and on Debian's lua5.1 or redis-server: results and error messages must be the
 * same.
 */
import { execFileSync } from "node:child_process";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { evaluate, inPieces } from "../../../src/data/lua/lua.testkit.ts";
import { extent, seeds } from "../../extent.ts";
import { lacks, pathOf } from "../../requirements.ts";
import { type RunningRedis, startRedis } from "../differential/redis.testkit.ts";
import { elementary, type Generator, OF_REDIS, STANDARD } from "./calls.testkit.ts";
import { Dice, quote } from "./dice.testkit.ts";
import { literal, program, syntaxError } from "./programs.testkit.ts";

const SEEDS = seeds(extent({ gate: 3, soak: 50 }));
const CASES = 100;

/** Prints a line of ASCII for each case. Neither the order of keys nor the sign of NaN shows. */
const DRIVER = String.raw`
local function show(v, depth)
  if type(v) == "number" then return v ~= v and "nan" or ("%.17g"):format(v) end
  if type(v) == "string" then
    return '"' .. v:gsub("%-nan", "nan"):gsub("[^ -~]", function(c) return "\\" .. c:byte() end) .. '"'
  end
  if type(v) == "boolean" then return tostring(v) end
  if type(v) ~= "table" or depth == 0 then return type(v) end
  local fields = {}
  for key, value in pairs(v) do fields[#fields + 1] = show(key, 0) .. "=" .. show(value, depth - 1) end
  table.sort(fields)
  return "{" .. table.concat(fields, ",") .. "}"
end
local lines = {}
for i, source in ipairs(cases) do
  local line = {}
  local function log(...)
    for j = 1, select("#", ...) do line[#line + 1] = show(select(j, ...), 4) end
    line[#line + 1] = ";"
  end
  local chunk, problem = loadstring(source, "=case")
  if chunk then log(pcall(chunk, log)) else log(problem) end
  lines[i] = table.concat(line, " ")
end
return table.concat(lines, "\n")`;

const COROUTINES = [
  "local f = coroutine.wrap(function(...) log(...) log(coroutine.yield(1, nil)) return 3, 4 end) log(f(7, 8)) log(f(nil, 9)) f()",
  "local c = coroutine.create(function() error({1}) end) log(coroutine.resume(c)) log(coroutine.status(c), coroutine.resume(c))",
  "local f = coroutine.wrap(function() local x x.y = 1 end) f()",
  "local a, b a = coroutine.create(function() log(coroutine.resume(b)) end) b = coroutine.create(function() log(coroutine.status(a), coroutine.status(b), coroutine.running() == b, coroutine.resume(a)) log(coroutine.resume(b)) end) log(coroutine.resume(a))",
  "local function walk(n) if n > 0 then walk(n - 1) coroutine.yield(n) return walk(n - 1) end end for n in coroutine.wrap(function() walk(4) end) do log(n) end",
  "local function loop(n) if n % 500 == 0 then coroutine.yield(n) end return loop(n + 1) end local f = coroutine.wrap(loop) log(f(1), f(), f(), f())",
  "local t = setmetatable({}, {__index = function() coroutine.yield() end}) log(coroutine.resume(coroutine.create(function() return t.x end)))",
  "local f = coroutine.wrap(function() for i = 1, 2 do coroutine.yield(i) end end) local t = setmetatable({}, {__index = function() return f() end}) log(t.x, t.y, t.z)",
  "log(coroutine.running()) coroutine.yield()",
  "local c = coroutine.create(function() end) log(type(c), tostring(c):sub(1, 7), ({[c] = 1})[c]) c()",
  "local c = coroutine.create(function() end) log(pcall(function() return c.x end)) table.sort({}, c)",
  "coroutine.create(1)",
  "coroutine.resume(log)",
];

type Engine = (script: string) => string | Promise<string>;

async function differences(
  generate: Generator,
  other: Engine,
  agree: (ours: string, theirs: string) => boolean = Object.is,
): Promise<unknown[]> {
  const found: unknown[] = [];
  for (const seed of SEEDS) {
    const dice = new Dice(seed);
    const cases = Array.from({ length: CASES }, () => generate(dice));
    const script = `local cases = {${cases.map(quote).join(",")}}${DRIVER}`;
    // A script may start over in the other form, so not even the memory that it has used may differ.
    const measured = `${script}, collectgarbage("count")`;
    const direct = evaluate(measured);
    expect(inPieces(measured, {}, { steps: 1000, maxSteps: 1e9 }).results).toEqual(direct);
    const ours = String(direct[0]).split("\n");
    const theirs = (await other(script)).split("\n");
    expect(theirs).toHaveLength(CASES);
    cases.forEach((source, i) => {
      if (!agree(ours[i]!, theirs[i]!)) found.push({ seed, source, ours: ours[i], theirs: theirs[i] });
    });
  }
  return found.slice(0, 5);
}

describe.skipIf(lacks("lua5.1"))("as lua5.1", () => {
  const lua: Engine = (script) =>
    execFileSync(pathOf("lua5.1"), ["-"], {
      input: `io.write((function() ${script} end)())`,
      encoding: "latin1",
      maxBuffer: 1 << 26,
    });

  test.each(
    Object.entries({ programs: program, "syntax errors": syntaxError, literals: literal, ...STANDARD }),
  )("%s", async (_, generate) => {
    expect(await differences(generate, lua)).toEqual([]);
  });

  test("coroutines", () => {
    const script = `local cases = {${COROUTINES.map((source) => quote(`local log = ... ${source}`)).join(",")}}${DRIVER}`;
    expect(String(inPieces(script).results[0]).split("\n")).toEqual(String(lua(script)).split("\n"));
  });

  test("elementary functions, up to the rounding errors of the C library", async () => {
    const result = (line: string): number => Number(line.split(" ")[1]);
    const close = (ours: string, theirs: string): boolean =>
      ours === theirs || Math.abs(result(ours) / result(theirs) - 1) <= 2 * Number.EPSILON;
    expect(await differences(elementary, lua, close)).toEqual([]);
  });
});

describe.skipIf(lacks("redis-server"))("as Redis", () => {
  let redis: RunningRedis;
  beforeAll(async () => void (redis = await startRedis()));
  afterAll(() => redis.close());

  test.each(Object.entries(OF_REDIS))("%s", async (_, generate) => {
    const client = await redis.connect();
    const found = await differences(generate, async (script) =>
      String(await client.call("EVAL", script, "0")),
    );
    await client.close();
    expect(found).toEqual([]);
  });
});
