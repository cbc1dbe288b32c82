import { expect, test } from "vitest";
import { PEER_VERSION } from "../../core/world.ts";
import { allCommands, commandById, findCommand } from "../shard/command-table.ts";

/**
 * Logs on disk hold these numbers, so this list only grows. Each row counts up from its number.
 *
 * 0–15 belong to the framing of a batch, and 27 and 28 stay unused. Ranges: 16 internal, 32 strings, 72
 * counters, 80 keys, 128 hashes, 176 sets, 192 various, 224 lists, 288 sorted sets, 368 streams, 400
 * transactions, 416 locks, 448 queues, 512 lattices.
 */
const GIVEN: Readonly<Record<number, string>> = {
  16: ".version .scan .dbsize .randomkey .next-expiry .expire .flush .hscan .sscan .session-open",
  26: ".session-close",
  29: ".entry .changes",
  32: "get set setnx setex psetex getset getdel getex mget mset msetnx append strlen getrange",
  46: "substr setrange lcs",
  56: "setbit getbit bitcount bitpos",
  72: "incr decr incrby decrby incrbyfloat",
  80: "del unlink exists touch type expire pexpire expireat pexpireat ttl pttl expiretime",
  92: "pexpiretime persist rename renamenx copy object",
  128: "hset hsetnx hmset hget hmget hgetall hdel hexists hlen hstrlen hkeys hvals hincrby",
  141: "hincrbyfloat hrandfield",
  820: "hexpire hpexpire hexpireat hpexpireat httl hpttl hexpiretime hpexpiretime hpersist hgetex",
  830: "hsetex hgetdel",
  835: ".hcommit .hrange .hload",
  176: "sadd srem sismember smismember smembers scard spop srandmember smove sinter sinterstore",
  187: "sintercard sunion sunionstore sdiff sdiffstore",
  192: "bitfield bitfield_ro bitop pfadd pfcount pfmerge sort sort_ro dump restore",

  // Sorted sets
  288: "zadd zincrby zrem zcard zscore zmscore zrank zrevrank zcount zlexcount zrandmember .zscan",
  300: "zpopmin zpopmax zmpop zrange zrevrange zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex",
  309: "zremrangebyrank zremrangebyscore zremrangebylex zrangestore .zrange zunion zinter zdiff zintercard",
  318: "zunionstore zinterstore zdiffstore .zoperand",
  336: "geoadd geopos geohash geodist geosearch geosearchstore georadius georadius_ro georadiusbymember",
  345: "georadiusbymember_ro .geosearch",

  // Lists, and pops that wait
  224: "lpush rpush lpushx rpushx lpop rpop lmove rpoplpush llen lrange lindex lpos lset linsert lrem ltrim",
  240: "lmpop .in-turn .turn .line-join .line-leave",
  360: "blpop brpop blmove brpoplpush blmpop bzpopmin bzpopmax bzmpop",

  // Streams
  368: "xadd .xadd-trim xtrim xdel xsetid xlen xrange xrevrange xread xreadgroup .xread .xreadgroup",
  380: "xack xpending xclaim xautoclaim xinfo xgroup .xgroup-create .xgroup-setid .xgroup-destroy",
  389: ".xgroup-createconsumer .xgroup-delconsumer .xgroup-ensure .xadd-after .making-room .xadd-linked",
  850: "xdelex xackdel xnack",
  856: "delex delifeq digest msetex increx .increx-float",

  // Transactions
  400: ".versioned .export .import .part .turn-take .turn-end",

  // Locks
  416: ".weight lock.acquire lock.renew lock.release lock.check lock.info .lock-claim .lock-leave",

  // Queues
  448: "queue.add queue.take queue.ack queue.mack queue.fail queue.release queue.renew queue.progress",
  456: "queue.retry queue.remove queue.drain queue.pause queue.resume queue.limit queue.stats queue.list",
  464: "queue.job queue.states queue.children queue.schedule queue.unschedule queue.schedules",
  495: ".queues",

  // Lattices
  512: ".siblings .resolve .trim",

  // Scripts
  520: "eval evalsha fcall eval_ro evalsha_ro fcall_ro .script .script-load .script-copy .script-source",
  530: ".script-exists .script-flush .function-load .function-delete .function-find .function-list",
  536: ".function-stats .function-dump",

  // Ledgers
  544: "ledger.append ledger.get ledger.range ledger.head ledger.prove ledger.verify ledger.drop .ledgers",

  // Directories
  560: "directory.join directory.renew directory.orders directory.release directory.leave directory.lookup",
  566: "directory.owners directory.changes directory.report directory.move directory.share directory.drain",
  572: "directory.resume directory.rebalance directory.configure directory.info directory.keys .directories",
  578: ".acquire .restore-tokens .bucket .implicit",

  // Ranges
  600: ".range-expect .range-freeze .range-release .range-adopt .range-flush .range-keys .range-elements",
  607: ".range-import .range-purge .range-scan .range-sizes .range-sample .range-revisions",
  613: ".slot-order .slot-index .slot-unindex .slot-scan .range-count .slot-advance .range-grown",
  620: ".slot-begin .slot-list .slot-pack .slot-packed .slot-replies .slot-reply-sizes",
  626: ".slot-track .slot-ahead .slot-stage",

  // Log time
  780: ".rewind .advance .postpone",

  // Listings for operators
  700: ".locks .prepared",

  // Backups
  720: ".position .restore .restore-tidy .header .restore-clear .restore-pending .restore-vacate .restore-forget",

  // Prefixes
  740: ".prefix-assign .prefix-states .prefix-recall .prefix-headers .prefix-elements .prefix-peek",
  746: ".prefix-import .prefix-adopt .prefix-purge .prefix-remove .restore-hidden",

  // Histories
  770: ".new-history",

  // Databases
  800: "move .move .list-shard .flush-shards .swap-shards",

  // Size limits
  810: ".bound .measure .evict .evict-none .used .candidates .size .put-back .expiring",
  940: ".share .lend .borrowed .loans",

  // Offers to waiting pops
  870: ".wish-turn .last-turn .line-wish .line-collect",

  // Queues, continued
  874: "queue.next queue.ackall",

  // Pipelined pops
  876: ".pop-pipeline",

  // Deliveries to waiting pops
  877: ".line-deliver .woken-turn .late-turn .undeliver",

  // Reads of served objects
  990: ".versions",

  // Messages of transactions
  994: ".publish .published",
};

test("every command keeps the number that it was given", () => {
  const given = Object.entries(GIVEN).flatMap(([first, names]) =>
    names.split(" ").map((name, i) => `${Number(first) + i} ${name}`),
  );
  expect(allCommands.map(({ id, name }) => `${id} ${name}`)).toEqual(given);
});

test("a new command waits for all nodes to know it", () => {
  // Those of releases up to 0.2 need no version. A command that forgets to name its own would count among them.
  expect(allCommands.filter(({ peerVersion }) => peerVersion === 1)).toHaveLength(296);
  expect(allCommands.filter(({ peerVersion }) => peerVersion > PEER_VERSION)).toEqual([]);
});

test("no two commands share a number or a name", () => {
  for (const spec of allCommands) {
    expect(commandById(spec.id)).toBe(spec);
    expect(findCommand(spec.name)).toBe(spec);
  }
  expect(allCommands[0]!.id).toBeGreaterThanOrEqual(16);
  expect(commandById(0)).toBeUndefined();
  expect(findCommand("__proto__")).toBeUndefined();
});
