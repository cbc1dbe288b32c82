/** What `bench/commands.mjs` measures. */
import { unlessSmoke } from "./smoke.mjs";

/**
 * @typedef {(string | number)[]} Words
 * @typedef {object} Row
 * @property {string} title
 * @property {(nth: number) => Words} command
 * @property {() => Iterable<Words>} [prepare] Commands that run first, once for all rows that share it.
 * @property {boolean} [writes]
 * @property {string | false} [small] The title of the same row on a small collection.
 */

const VALUE = "x".repeat(16);
/** @param {number} bound */
const below = (bound) => Math.floor(Math.random() * bound);
/** @type {(length: number, make: (i: number) => string | Words) => Words} */
const many = (length, make) => Array.from({ length }, (_, i) => make(i)).flat();

const basics = () => [
  ["MSET", ...many(1000, (i) => [`key${i}`, VALUE])],
  ["SADD", "set", ...many(100, (i) => `member${i}`)],
  ["HSET", "hash", ...many(100, (i) => [`field${i}`, VALUE])],
];

const backlog = () => [["RPUSH", "list", ...many(10_000, () => VALUE)]];

/** @param {number} power */
function sortedSetRows(power) {
  const size = 10 ** power;
  const key = `sorted${power}`;
  function* prepare() {
    for (let from = 0; from < size; from += 1000)
      yield ["ZADD", key, ...many(1000, (i) => [(from + i) * 1000, `member${((from + i) * 7919) % size}`])];
  }
  const member = () => `member${below(size)}`;
  /** @param {number} rank */
  const tenFrom = (rank) => ["ZRANGE", key, rank, rank + 9];
  let last = size * 1000;
  return [
    { title: "ZRANGE of 10", command: () => tenFrom(below(size - 10)) },
    { title: "ZRANK", command: () => ["ZRANK", key, member()] },
    {
      title: "ZADD of a random score",
      writes: true,
      command: () => ["ZADD", key, below(size * 1000), member()],
    },
    {
      title: "ZADD at the end, ZPOPMIN",
      writes: true,
      command: (/** @type {number} */ nth) =>
        nth % 2 === 0 ? ["ZADD", key, ++last, `member${last}`] : ["ZPOPMIN", key],
    },
  ].map((row) => ({
    ...row,
    prepare,
    title: `${row.title}, 10^${power}`,
    small: power > 3 && `${row.title}, 10^3`,
  }));
}

const LIMITER =
  "local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('pexpire', KEYS[1], ARGV[1]) end return n";

/** @type {Row[]} */
export const ROWS = [
  { title: "GET", prepare: basics, command: () => ["GET", `key${below(1000)}`] },
  { title: "SET", writes: true, command: () => ["SET", `key${below(1000)}`, VALUE] },
  {
    title: "MSET of 10",
    writes: true,
    command: () => ["MSET", ...many(10, () => [`key${below(1000)}`, VALUE])],
  },
  { title: "SMEMBERS of 100", prepare: basics, command: () => ["SMEMBERS", "set"] },
  { title: "HGETALL of 100", prepare: basics, command: () => ["HGETALL", "hash"] },
  {
    title: "EVAL of a rate limiter",
    writes: true,
    command: () => ["EVAL", LIMITER, 1, `limit${below(1000)}`, 600_000],
  },
  { title: "LRANGE of 10", prepare: backlog, command: () => ["LRANGE", "list", 500, 509] },
  ...[
    ["LPOP", "list"],
    ["BLPOP", "list", 1],
  ].map((pop) => ({
    title: `RPUSH, ${pop[0]}`,
    writes: true,
    prepare: backlog,
    command: (/** @type {number} */ nth) => (nth % 2 === 0 ? ["RPUSH", "list", VALUE] : pop),
  })),
  {
    title: "XADD with MAXLEN ~",
    writes: true,
    command: () => ["XADD", "stream", "MAXLEN", "~", 10_000, "*", "field", VALUE],
  },
  ...sortedSetRows(3),
  ...sortedSetRows(unlessSmoke(6, 4)),
];
