/**
 * What scripts cost a replica, with the state in memory. Build first: npm run build.
 *
 *   node bench/micro/scripts.mjs [--limits]
 *
 * Processor time and log bytes of a call, beside those of only the records that it writes: what a follower would get
 * if the leader alone ran scripts. With `--limits`: scripts that never end. How long each holds the event loop at a
 * time, and its shard in all.
 *
 * `--smoke` only shows that the program works: see ../lib/smoke.mjs.
 */
import { createHash } from "node:crypto";
import process from "node:process";
import { Failure } from "../../dist/core/reply.js";
import { ShardMachine } from "../../dist/data/shard/apply.js";
import { BatchBuilder, decodeBatch } from "../../dist/data/shard/batch-codec.js";
import { findCommand } from "../../dist/data/shard/command-table.js";
import { encodeScope } from "../../dist/data/engine/state/scope.js";
import { measure, pool } from "../lib/micro.mjs";
import { present } from "../lib/present.mjs";
import { Records } from "../lib/records.mjs";
import { unlessSmoke } from "../lib/smoke.mjs";
import { table } from "../lib/table.mjs";

const BATCH = 30;
const WARM_UP = unlessSmoke(2000, 1);
const SCOPE = encodeScope({
  keyspace: "",
  others: [],
  shard: 0,
  shards: 1,
  maxKeyBytes: 1000,
  mayPublish: true,
});

const USUAL = {
  "rate limiter": `local n = redis.call('INCR', KEYS[1])
    if n == 1 then redis.call('PEXPIRE', KEYS[1], 60000) end
    return {n, redis.call('PTTL', KEYS[1])}`,
  "add a job, drop one": `local id = redis.call('INCR', 'q:id')
    redis.call('HSET', 'q:' .. id, 'name', 'mail', 'data', ARGV[1], 'opts', cjson.encode({attempts = 3}), 'delay', 0)
    redis.call('ZADD', 'q:due', id, id)
    redis.call('LPUSH', 'q:wait', id)
    redis.call('XADD', 'q:events', 'MAXLEN', '~', 1000, '*', 'event', 'added', 'jobId', id)
    if id > 1000 then
      redis.call('RPOP', 'q:wait') redis.call('ZREM', 'q:due', id - 1000) redis.call('DEL', 'q:' .. id - 1000)
    end
    return id`,
};

/** @param {string} body */
const forEver = (body) => `local s, t = string.rep('x', 100000), {} for i = 1, math.huge do ${body} end`;
const ENDLESS = {
  "empty loop": forEver(""),
  strings: forEver("t['k' .. i] = i"),
  sha1hex: forEver("redis.sha1hex(s)"),
  errors: forEver("pcall(redis.call, 'none')"),
  fractions: forEver("redis.call('ECHO', i / 7)"),
  "long arguments": forEver("redis.call('EXISTS', 'k', 'k') redis.call('HEXISTS', 'k', s)"),
  GET: forEver("redis.call('GET', 'k')"),
  SET: forEver("redis.call('SET', i, i)"),
  HSET: forEver("redis.call('HSET', 'h' .. i % 1000, i, i)"),
  ZADD: forEver("redis.call('ZADD', 'z', i, i)"),
  LPUSH: forEver("redis.call('LPUSH', 'l', i)"),
  ZRANGE: forEver("redis.call('ZADD', 'z', i / 7, i) redis.call('ZRANGE', 'z', 0, 500, 'WITHSCORES')"),
  INCRBYFLOAT: forEver("redis.call('INCRBYFLOAT', 'k', '0.1')"),
  BITCOUNT: forEver("if i == 1 then redis.call('SET', 'k', s) end redis.call('BITCOUNT', 'k')"),
  "cyclic reply": "local t = {} t[1], t[2] = t, t return t",
  "long source": `${"if ARGV[1] then local a = {ARGV[2] .. 'x', #KEYS + 1} end\n".repeat(2200)}${forEver("")}`,
};

/** @param {string[][]} calls */
function entry(calls) {
  const builder = new BatchBuilder();
  for (const words of calls) {
    const args = [words[3] ?? "", SCOPE, "", ...words].map((word) => Buffer.from(word));
    builder.add({ kind: "command", spec: present(findCommand(".script")), args });
  }
  return builder.finish({ time: 1e12, seed: 5, maxValueBytes: 1 << 20, clusterVersion: 5 });
}

/**
 * @param {ShardMachine} machine
 * @param {Uint8Array} bytes
 * @param {() => void} [afterPiece]
 */
function apply(machine, bytes, afterPiece) {
  const run = machine.start(decodeBatch(bytes));
  for (;;) {
    const step = run.next();
    afterPiece?.();
    if (step.type === "done") return /** @type {readonly unknown[]} */ (step.replies[0])[0];
  }
}

/** @param {[string, string]} row */
function usual([name, script]) {
  const records = new Records();
  const machine = new ShardMachine(records);
  /** @param {number} i */
  const args = (i) => ["1", `key:${i}`, script.includes("ARGV") ? "x".repeat(100) : ""];
  const reply = apply(machine, entry([["eval", script, ...args(0)]]));
  if (reply instanceof Failure) throw new Error(reply.message);
  const sha = createHash("sha1").update(script).digest("hex");
  const next = pool(30, (batch) =>
    entry(Array.from({ length: BATCH }, (_, i) => ["evalsha", sha, ...args(batch * BATCH + i)])),
  );
  for (let i = 0; i < WARM_UP; i++) apply(machine, next());
  const [running] = measure([{ each: BATCH, work: () => apply(machine, next()) }]);
  /** @type {Parameters<Records["put"]>[]} */
  const written = [];
  records.put = (...record) => {
    written.push(record);
    Records.prototype.put.apply(records, record);
  };
  for (let i = 0; i < 10; i++) apply(machine, next());
  const follower = new Records();
  const [copying] = measure([
    { each: 10 * BATCH, work: () => written.forEach((record) => follower.put(...record)) },
  ]);
  const bytes = written.flat().reduce((sum, { length }) => sum + length, 0);
  return [
    name,
    running.us.toFixed(1),
    Math.round(next().length / BATCH),
    copying.us.toFixed(1),
    Math.round(bytes / 10 / BATCH),
  ];
}

/** The lesser of wall and processor time: the first includes other processes, the second other threads. */
function stopwatch() {
  const [wall, cpu] = [performance.now(), process.cpuUsage()];
  return () => {
    const { user, system } = process.cpuUsage(cpu);
    return Math.min(performance.now() - wall, (user + system) / 1000);
  };
}

/** @param {[string, string]} row */
function endless([name, script]) {
  /** @type {number[]} */
  const pieces = [];
  let elapsed = stopwatch();
  const reply = apply(new ShardMachine(new Records()), entry([["eval", script, "0"]]), () => {
    pieces.push(elapsed());
    elapsed = stopwatch();
  });
  return [
    name,
    Math.max(...pieces).toFixed(0),
    pieces.reduce((a, b) => a + b).toFixed(0),
    reply instanceof Failure ? reply.message.split(".")[0] : "not stopped",
  ];
}

console.log(
  process.argv.includes("--limits")
    ? table(
        ["", "ms at a time", "ms in all", ""],
        Object.entries(ENDLESS).slice(unlessSmoke(0, -2)).map(endless),
      )
    : table(["", "call: µs", "bytes", "its writes: µs", "bytes"], Object.entries(USUAL).map(usual)),
);
