/**
 * The loads of `bench/workloads.mjs`. `run(session, count)` does `count` units of work on a store that is
 * empty but for what `prepare` has put there.
 */
import { sleep } from "./cluster.mjs";
import { unlessSmoke } from "./smoke.mjs";

/** @import { Redis } from "ioredis" */

/**
 * @typedef {object} Session
 * @property {Redis[]} clients
 * @property {() => Redis} connect Opens one more.
 * @property {(below: number) => number} random
 * @property {() => number} tick Counts up.
 * @property {() => import("./job-queues.mjs").Bullmq} bullmq
 * @property {object} connection For BullMQ.
 * @typedef {object} Workload
 * @property {number} count
 * @property {boolean} [keeps]
 * @property {(session: Session) => Promise<unknown>} [prepare]
 * @property {(session: Session, count: number) => Promise<unknown>} run
 * @typedef {(client: Redis, i: number) => Promise<unknown>} Step
 * @typedef {(client: Redis, i: number) => Promise<number>} Take
 * @typedef {(client: Redis, member: string, score: number) => Promise<unknown>} BoardStep
 */

const TEXT = "x".repeat(100);
const LIST_LENGTH = unlessSmoke(10_000, 100);
const SCORES = 1e6;
/** Longer than a flush takes to begin, so that the keys that expire are in the store. */
const SHORT_LIFE_MS = unlessSmoke(3000, 50);
const HOUR_MS = 3_600_000;

const LIMITER = `local now = tonumber(ARGV[1])
  redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - 10000)
  if redis.call('ZCARD', KEYS[1]) >= 20 then return 0 end
  redis.call('ZADD', KEYS[1], now, now)
  redis.call('PEXPIRE', KEYS[1], 60000)
  return 1`;

/** @type {<T>(length: number, make: (i: number) => T) => T[]} */
const listOf = (length, make) => Array.from({ length }, (_, i) => make(i));

/**
 * Calls `step(client, i)` for each `i` below `count`, with `width` requests under way.
 * @type {(session: Session, count: number, step: Step, width?: number) => Promise<void>}
 */
async function spread({ clients }, count, step, width = 50) {
  let next = 0;
  /** @param {number} lane */
  const loop = async (lane) => {
    while (next < count) await step(clients[lane % clients.length], next++);
  };
  await Promise.all(listOf(width, loop));
}

/**
 * Until `count` are taken. `take(client, i)` may block, and answers how many it took.
 * @type {(session: Session, readers: number, count: number, take: Take) => Promise<void>}
 */
async function consume(session, readers, count, take) {
  let taken = 0;
  /** @param {number} i */
  const loop = async (i) => {
    const client = session.connect();
    while (taken < count) {
      const more = await take(client, i);
      taken += more;
    }
    client.disconnect();
  };
  await Promise.all(listOf(readers, loop));
}

/** @type {(session: Session, members: number) => Promise<void>} */
async function fillBoard(session, members) {
  /** @param {number} i */
  const entry = (i) => [session.random(SCORES), `player:${i}`];
  /** @type {Step} */
  const add = (client, part) => {
    const entries = listOf(Math.min(1000, members - 1000 * part), (i) => entry(1000 * part + i));
    return client.zadd("board", ...entries.flat());
  };
  await spread(session, Math.ceil(members / 1000), add, 2);
}

/**
 * `send(client, member, score)` for random members of a sorted set, which keeps its size.
 * @type {(members: number, count: number, send: BoardStep) => Workload}
 */
const onBoard = (members, count, send) => ({
  count,
  keeps: true,
  prepare: (session) => fillBoard(session, members),
  run: (session, calls) =>
    spread(session, calls, (client) =>
      send(client, `player:${session.random(members)}`, session.random(SCORES)),
    ),
});

/** @type {BoardStep} */
const rescore = (client, member, score) => client.zadd("board", score, member);
/** @type {BoardStep} */
const rank = (client, member) => client.zrank("board", member);
/** @type {(session: Session, count: number, life: number) => Promise<void>} */
const setWithLife = (session, count, life) =>
  spread(session, count, (client, i) => client.set(`k${i}`, TEXT, "PX", life));

/**
 * `large`: the members of the largest sorted set. `keeps`: one `prepare` serves all rounds, because `run`
 * leaves the store as it was, or nearly.
 * @type {(large: number) => Record<string, Workload>}
 */
export const workloads = (large) => ({
  bullmq: {
    count: 5000,
    async run(session, count) {
      const { connection } = session;
      const { Queue, Worker } = session.bullmq();
      const queue = new Queue("load", { connection });
      const worker = new Worker("load", async ({ data }) => data.i, { connection, concurrency: 20 });
      let completed = 0;
      const all = new Promise((resolve, reject) => {
        worker.on("completed", () => ++completed === count && resolve(null));
        worker.on("error", reject).on("failed", (_job, error) => reject(error));
      });
      /** @type {Step} */
      const add = (_client, i) => queue.add("mail", { i, to: "someone@example.org", text: TEXT });
      await Promise.all([spread(session, count, add, 20), all]);
      await Promise.all([worker.close(), queue.close()]);
    },
  },
  "remove-job": {
    count: 4000,
    async run({ connection, bullmq }, count) {
      const queue = new (bullmq().Queue)("removal", { connection });
      const jobs = await queue.addBulk(listOf(count, (i) => ({ name: "mail", data: { i } })));
      await Promise.all(jobs.map((job) => job.remove()));
      await queue.close();
    },
  },
  lrem: {
    count: 2000,
    keeps: true,
    prepare: ({ clients }) => clients[0].rpush("long", ...listOf(LIST_LENGTH, String)),
    run: (session, count) => spread(session, count, (client) => client.lrem("long", 0, "absent"), 10),
  },
  brpop: {
    count: 20_000,
    run: (session, count) =>
      Promise.all([
        consume(session, 10, count, async (client) => ((await client.brpop("l", 0.3)) === null ? 0 : 1)),
        spread(session, count, (client, i) => client.lpush("l", `${i}${TEXT}`), 10),
      ]),
  },
  limiter: {
    count: 30_000,
    async run(session, count) {
      const sha = String(await session.clients[0].script("LOAD", LIMITER));
      await spread(session, count, (client) =>
        client.evalsha(sha, 1, `limit:${session.random(1000)}`, session.tick()),
      );
    },
  },
  stream: {
    count: 30_000,
    prepare: ({ clients }) => clients[0].xgroup("CREATE", "s", "g", "$", "MKSTREAM"),
    run(session, count) {
      /** @type {Take} */
      const take = async (client, i) => {
        const read = /** @type {[stream: string, entries: [id: string, fields: string[]][]][] | null} */ (
          await client.xreadgroup("GROUP", "g", `${i}`, "COUNT", 10, "BLOCK", 300, "STREAMS", "s", ">")
        );
        return read === null ? 0 : client.xack("s", "g", ...read[0][1].map(([id]) => id));
      };
      return Promise.all([
        consume(session, 4, count, take),
        spread(session, count, (client, i) => client.xadd("s", "*", "i", i, "text", TEXT)),
      ]);
    },
  },
  set: {
    count: 50_000,
    run: (session, count) => spread(session, count, (client, i) => client.set(`k${i}`, TEXT)),
  },
  "set-lasting": { count: 50_000, run: (session, count) => setWithLife(session, count, HOUR_MS) },
  "set-expiring": {
    count: 50_000,
    async run(session, count) {
      await setWithLife(session, count, SHORT_LIFE_MS);
      await sleep(SHORT_LIFE_MS);
      while ((await session.clients[0].dbsize()) > 0) await sleep(100);
    },
  },
  "zadd-new": {
    count: 200_000,
    run: (session, count) =>
      spread(session, count, (client, i) => rescore(client, `player:${i}`, session.random(SCORES))),
  },
  "zadd-small": onBoard(1000, 30_000, rescore),
  "zadd-large": onBoard(large, 30_000, rescore),
  "zrank-small": onBoard(1000, 30_000, rank),
  "zrank-large": onBoard(large, 30_000, rank),
  zrevrange: onBoard(1000, 30_000, (client) => client.zrevrange("board", 0, 9, "WITHSCORES")),
});

/** Ratios between the loads of one store: `[title, load, reference, part of the load that does not count]`. */
export const RELATIONS = [
  ["the expiry of a key against a SET", "set-expiring", "set", "set-lasting"],
  ["ZADD in the large set against the small one", "zadd-large", "zadd-small"],
  ["ZRANK in the large set against the small one", "zrank-large", "zrank-small"],
];
