/**
 * The Lua engine beside Debian's lua5.1 and fengari, which is installed into a temporary folder. Build first: npm run
 * build.
 *
 *   node bench/micro/lua.mjs [--alone]
 *
 * Microseconds of processor time for a run of a compiled chunk, and our nanoseconds for a step of the budget.
 * `redis.call` is a host function that does nothing. The other two have neither cjson nor cmsgpack.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { call, compile, createGlobals, LuaTable, run, stepsLeft } from "../../dist/data/lua/index.js";
import { measure } from "../lib/micro.mjs";
import { table, times } from "../lib/table.mjs";

const LUA = "/usr/bin/lua5.1";
const STEPS = 1e9;
const KEYS = ["queue:mail:wait", "queue:mail:meta", "queue:mail:events"];
const ARGV = ["queue:mail:", "1767225600000", "100"];
const JOB = `{name = "welcome", attempts = 3, delay = 0, at = 1767225600000, backoff = {type = "fixed", delay = 500}, tags = {"a", "b"}}`;

const SCRIPTS = {
  "empty script": "return 1",
  "rate limiter": `local count = redis.call("INCR", KEYS[1])
    if count == "INCR" then redis.call("PEXPIRE", KEYS[1], tonumber(ARGV[3])) end
    return {count, redis.call("PTTL", KEYS[1])}`,
  "add a job": `local rcall, job = redis.call, ${JOB}
    local function announce(event, id) rcall("XADD", KEYS[3], "MAXLEN", "~", 1000, "*", "event", event, "id", id) end
    local function store(key)
      local fields = {}
      for name, value in pairs(job) do
        if type(value) ~= "table" then table.insert(fields, name) table.insert(fields, value) end
      end
      rcall("HSET", key, unpack(fields))
    end
    local id = tonumber(ARGV[3]) + 1
    store(ARGV[1] .. id) announce("added", id)
    if rcall("HEXISTS", KEYS[2], "paused") ~= 1 then rcall("LPUSH", KEYS[1], id) end
    announce("waiting", id) return id .. ""`,
  calls: "local function fib(n) if n < 2 then return n end return fib(n - 1) + fib(n - 2) end return fib(15)",
  arithmetic: "local sum = 0 for i = 1, 5000 do sum = (sum + i * 3) % 1001 end return sum",
  arrays:
    "local t, sum = {}, 0 for i = 1, 1000 do t[#t + 1] = i end for _, v in ipairs(t) do sum = sum + v end",
  "string keys": `local t, sum = {}, 0 for i = 1, 300 do t["k" .. i] = i end for _, v in pairs(t) do sum = sum + v end`,
  patterns: `for i = 1, 50 do local a, b = KEYS[1]:match("^(%w+):(.-):") local c = ("%s-%d"):format(a, i):gsub("%d", b) end`,
  sort: "local t = {} for i = 1, 200 do t[i] = i * 7919 % 211 end table.sort(t, function(a, b) return a > b end)",
  "cjson, both ways": `return cjson.decode(cjson.encode(${JOB}))`,
  "cmsgpack, both ways": `return cmsgpack.unpack(cmsgpack.pack(${JOB}))`,
};

const globals = createGlobals({ redis: LuaTable.of({ call: (name) => name }) });

/**
 * The work returns the steps that it took.
 * @param {string} source
 */
function ours(source) {
  const chunk = compile(source, "bench");
  return () => {
    globals.define("KEYS", new LuaTable([...KEYS]));
    globals.define("ARGV", new LuaTable([...ARGV]));
    return run({ globals, steps: STEPS, memoryBytes: 1 << 28 }, () => {
      call(chunk, []);
      return STEPS - stepsLeft();
    });
  };
}

/** @param {string[]} words */
const list = (words) => `{"${words.join('","')}"}`;
/** @param {string} source */
const standalone = (source) => `redis, unpack = {call = assert}, unpack or table.unpack
  function script() KEYS, ARGV = ${list(KEYS)}, ${list(ARGV)} ${source} end`;

function loadFengari() {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-fengari-"));
  try {
    execFileSync("npm", ["install", "--prefix", folder, "--ignore-scripts", "--no-audit", "fengari@0.1.5"]);
    return createRequire(join(folder, "index.js"))("fengari");
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** @type {(fengari: ReturnType<typeof loadFengari>, source: string) => () => void} */
function onFengari({ lua, lauxlib, lualib, to_luastring: bytes }, source) {
  const state = lauxlib.luaL_newstate();
  lualib.luaL_openlibs(state);
  if (lauxlib.luaL_dostring(state, bytes(standalone(source)))) throw new Error(lua.lua_tojsstring(state, -1));
  lua.lua_getglobal(state, bytes("script"));
  return () => {
    lua.lua_pushvalue(state, -1);
    lua.lua_call(state, 0, 0);
  };
}

/** @param {string} source */
function microsecondsOnLua(source) {
  const input = `${standalone(source)} local runs = 0
    repeat for i = 1, 500 do script() end runs = runs + 500 until os.clock() > 0.3 print(os.clock() / runs * 1e6)`;
  return Number(execFileSync(LUA, ["-"], { input, encoding: "utf8" }));
}

const fengari = process.argv.includes("--alone") ? undefined : loadFengari();
const rows = Object.entries(SCRIPTS).map(([name, source]) => {
  const work = ours(source);
  const isCompared = fengari !== undefined && !/cjson|cmsgpack/.test(source);
  const [{ us }, other] = measure([{ work }, ...(isCompared ? [{ work: onFengari(fengari, source) }] : [])]);
  const native = isCompared && existsSync(LUA) ? microsecondsOnLua(source).toFixed(2) : "";
  const against = isCompared ? [other.us.toFixed(2), times(other.us / us)] : ["", ""];
  return [name, us.toFixed(2), ((1000 * us) / work()).toFixed(1), native, ...against];
});
console.log(table(["", "µs", "ns a step", "lua5.1", "fengari", "fengari / ours"], rows));

const long = `do ${SCRIPTS["add a job"]} end\n`.repeat(50);
let edition = 0;
// V8 would recognise code that it has compiled before.
const [compiling] = measure([{ work: () => ours(`local edition = ${edition++} ${long}`)() }]);
console.log(
  `\nCompiling ${Math.round(long.length / 1000)} kB, and the first run: ${(compiling.us / 1000).toFixed(1)} ms`,
);
