/** Random commands for a collection of each type: they build it, and later meet its damage. */
import type { Word } from "./data.testkit.ts";
import { SeededRandom } from "./engine/state/random.ts";

export type Words = readonly [name: string, ...words: Word[]];

export class Dice {
  readonly #random = new SeededRandom();
  /** What replies have contained: receipts, tokens, leases and ids. */
  readonly #heard: Word[] = [1];

  constructor(seed: number) {
    this.#random.reseed(seed, 0);
  }

  below(bound: number): number {
    return Math.floor(this.#random.next() * bound);
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }

  /** Some are too long for a page. */
  name(): string {
    const number = this.below(150);
    return String(number).padStart(number % 25 === 0 ? 400 : 30, "m");
  }

  many(most: number, each: () => readonly Word[] = () => [this.name()]): Word[] {
    return Array.from({ length: 1 + this.below(most) }, each).flat();
  }

  hear(reply: unknown): void {
    if (Array.isArray(reply)) for (const part of reply.slice(0, 4)) this.hear(part);
    else if (
      typeof reply === "number" ? reply > 0 : typeof reply === "string" && /^#?\d[\w.:-]*$/.test(reply)
    )
      this.#heard.push(reply as Word);
  }

  heard(): Word {
    return this.pick(this.#heard.slice(-30));
  }
}

const STATES = ["waiting", "delayed", "active", "completed", "dead"];

/** `other` is a second key of the same type. */
export const COMMANDS: Readonly<
  Record<string, (key: string, other: string, dice: Dice) => readonly Words[]>
> = {
  list: (key, other, dice) => [
    ["rpush", key, ...dice.many(80)],
    ["lpush", key, ...dice.many(40)],
    [dice.pick(["lpop", "rpop"]), key, dice.below(30)],
    ["lmove", key, other, "left", "right"],
    ["rpoplpush", other, key],
    ["linsert", key, "before", dice.name(), dice.name()],
    ["lset", key, dice.below(100), dice.name()],
    ["lrem", key, 0, dice.name()],
    ["ltrim", key, dice.below(9), -1 - dice.below(9)],
    ["lrange", key, 0, -1],
    ["lmpop", 2, key, other, "right", "count", 3],
    ["blpop", key, 0],
    ["sort", key, "alpha", "store", other],
  ],
  zset: (key, other, dice) => [
    ["zadd", key, ...dice.many(80, () => [dice.below(50), dice.name()])],
    ["zincrby", key, 3, dice.name()],
    ["zrem", key, ...dice.many(20)],
    [dice.pick(["zpopmin", "zpopmax"]), key, dice.below(20)],
    ["zremrangebyscore", key, dice.below(50), dice.below(50)],
    ["zremrangebyrank", key, dice.below(40), dice.below(40)],
    ["zremrangebylex", key, `[${dice.name()}`, `[${dice.name()}`],
    ["zrangestore", other, key, 0, -1],
    [dice.pick(["zunionstore", "zinterstore", "zdiffstore"]), other, 2, key, other],
    ["zrank", key, dice.name()],
    ["zrandmember", key, 5],
    ["bzpopmin", key, 0],
  ],
  set: (key, other, dice) => [
    ["sadd", key, ...dice.many(30)],
    ["srem", key, ...dice.many(40)],
    ["spop", key, dice.below(20)],
    ["spop", key],
    ["srandmember", key, dice.below(20) - 10],
    ["smove", key, other, dice.name()],
    [dice.pick(["sunionstore", "sinterstore", "sdiffstore"]), other, key, other],
    ["smembers", key],
  ],
  hash: (key, _other, dice) => [
    ["hset", key, ...dice.many(60, () => [dice.name(), 1])],
    ["hdel", key, ...dice.many(20)],
    ["hincrby", key, dice.name(), 1],
    ...[1, 9, 30, 60].map((count): Words => {
      const fields = Array.from({ length: count }, () => dice.name());
      return ["hpexpire", key, 1 + dice.below(20_000), "fields", count, ...fields];
    }),
    [dice.pick(["hpersist", "hpttl", "hgetdel"]), key, "fields", 2, dice.name(), dice.name()],
    [dice.pick(["hgetall", "hlen", "hrandfield"]), key],
    ["hrandfield", key, dice.below(20) - 10, "withvalues"],
  ],
  stream: (key, _other, dice) => [
    ...[1, 2, 3, 4].map((): Words => ["xadd", key, "*", ...dice.many(4, () => [dice.name(), dice.name()])]),
    ["xadd", key, "maxlen", 10 + dice.below(30), "*", "a", 1],
    ["xdel", key, dice.heard()],
    ["xgroup", dice.pick(["create", "create", "setid"]), key, `g${dice.below(2)}`, 0],
    ["xgroup", "delconsumer", key, `g${dice.below(2)}`, `c${dice.below(3)}`],
    ["xgroup", "destroy", key, `g${dice.below(6)}`],
    ...[">", ">", 0].map((from): Words => [
      "xreadgroup",
      "group",
      `g${dice.below(2)}`,
      `c${dice.below(3)}`,
      "streams",
      key,
      from,
    ]),
    ["xack", key, `g${dice.below(2)}`, dice.heard(), dice.heard()],
    ["xclaim", key, `g${dice.below(2)}`, "c0", 0, dice.heard()],
    ["xautoclaim", key, `g${dice.below(2)}`, "c1", 0, 0],
    ["xpending", key, `g${dice.below(2)}`, ...dice.pick([[], ["-", "+", 50], ["-", "+", 50, "c1"]])],
    ["xinfo", "stream", key, ...dice.pick([[], ["full"]])],
    ["xinfo", "consumers", key, "g0"],
    [
      dice.pick(["xrange", "xrevrange"]),
      key,
      ...dice.pick([
        ["-", "+"],
        ["+", "-"],
      ]),
    ],
  ],
  queue: (key, _other, dice) => [
    ["queue.add", key, "a", ...dice.many(70, () => ["job", "b"])],
    ["queue.add", key, "a", "id", `j${dice.below(9)}`, "replace", "delay", dice.below(3000)],
    ["queue.add", key, "a", "group", `g${dice.below(2)}`],
    ["queue.add", key, "a", "id", `p${dice.below(3)}`, "children", 2],
    ["queue.add", key, "a", "parent", `p${dice.below(3)}`],
    ["queue.take", key, "count", 1 + dice.below(40), "lease", 1000 + dice.below(3000)],
    [dice.pick(["queue.ack", "queue.fail", "queue.release"]), key, dice.heard()],
    ["queue.remove", key, dice.pick([dice.heard(), `j${dice.below(9)}`, `p${dice.below(3)}`])],
    ["queue.retry", key],
    ["queue.drain", key, dice.pick(STATES)],
    ["queue.schedule", key, `s${dice.below(3)}`, "a", "every", 1000],
    ["queue.unschedule", key, `s${dice.below(3)}`],
    ["queue.limit", key, "rate", 100, 1000],
    ["queue.list", key, dice.pick(STATES)],
    [dice.pick(["queue.job", "queue.children"]), key, `p${dice.below(3)}`],
    [dice.pick(["queue.stats", "queue.schedules"]), key],
  ],
  lock: (key, _other, dice) => [
    ...[1, 2].map((): Words => [
      "lock.acquire",
      key,
      `o${dice.below(9)}`,
      100 + dice.below(9000),
      "permits",
      4,
    ]),
    [".lock-claim", key, `o${dice.below(9)}`, 100 + dice.below(9000), "permits", 4, "block", 1000],
    ["lock.renew", key, dice.heard(), 5000],
    [dice.pick(["lock.release", "lock.release", "lock.check"]), key, dice.heard()],
    ["lock.info", key],
  ],
  ledger: (key, _other, dice) => [
    ["ledger.append", key, "x".repeat(dice.below(2000))],
    ["ledger.range", key, 0, dice.below(40)],
    ["ledger.prove", key, dice.below(9)],
    ["ledger.head", key, "size", dice.below(9)],
    ["ledger.verify", key],
  ],
  directory: (key, _other, dice) => [
    ["directory.join", key, `http://s${dice.below(4)}`, "ttl", 2000 + dice.below(20_000)],
    ["directory.lookup", key, ...dice.many(30, () => [`k${dice.below(90)}`])],
    ["directory.renew", key, dice.heard(), ...dice.pick([[], ["drain"], ["seen", dice.heard()]])],
    ["directory.orders", key, dice.heard(), 0],
    ["directory.release", key, dice.heard(), dice.heard(), ...dice.pick([[], ["forget"]])],
    ["directory.leave", key, dice.heard()],
    ["directory.move", key, `k${dice.below(90)}`],
    ["directory.share", key, `k${dice.below(90)}`, 1 + dice.below(3)],
    [dice.pick(["directory.rebalance", "directory.info", "directory.keys"]), key],
    ["directory.owners", key, `k${dice.below(90)}`],
    ["directory.changes", key, 0],
  ],
};

/** Commands for keys of any type. */
export const commandsForAny = (key: string, other: string): readonly Words[] => [
  ["dump", key],
  ["copy", key, other, "replace"],
  ["object", "encoding", key],
];
