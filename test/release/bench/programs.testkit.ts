/** Every program in bench/, with the arguments that make its run as short as possible. */
import type { Requirement } from "../../requirements.ts";

export interface Run {
  /** The file in bench/ and its arguments. `PORT` is the first of `PORT_COUNT` free ports, and `FOLDER` is temporary. */
  readonly command: string;
  /** A line with figures from the end of its output. */
  readonly prints: RegExp;
  readonly needs?: readonly Requirement[];
  /** Whether the gate runs it too. The soak runs all. */
  readonly inGate?: true;
}

/** The most ports that a run spreads its servers over. */
export const PORT_COUNT = 92;

/** By test file: the parts of the soak consist of whole files. */
export const RUNS = {
  micro: [
    { command: "micro/log.mjs --smoke", prints: /64 at once .* turns of 0.3 ms +\d+ appends\/s/ },
    // Without --alone it downloads fengari.
    { command: "micro/lua.mjs --smoke --alone", prints: /and the first run: \d/ },
    { command: "micro/planner.mjs --smoke", prints: /one node is lost( +\d+){3}/, inGate: true },
    { command: "micro/scripts.mjs --smoke", prints: /add a job, drop one( +[\d.]+){4}/ },
    { command: "micro/scripts.mjs --smoke --limits", prints: /long source +\d+ +\d+/ },
    {
      command: "micro/values.mjs --smoke --sizes 4 --mib 1 --rounds 1",
      prints: /4 KiB( +[\d.]+ → [\d.]+){5}/,
    },
  ],
  features: [
    {
      command: "bulk.mjs --smoke --keys 1000 --port PORT",
      prints: /restore into one node \| \d/,
    },
    {
      command: "page.mjs bulk --smoke --out FOLDER --port PORT",
      prints: /restore into one node \| \d[^]*bulk: written/,
    },
    {
      command: "eviction.mjs --held 200 --requests 2000 --only allkeys-lru --seconds 0 --port PORT",
      prints: /allkeys-lru( +[\d.]+% +\d+){2}/,
      needs: ["redis-server"],
    },
    // Without --peers: CI installs neither PySyncObj nor workerd.
    {
      command: "objects.mjs --smoke --seconds 0.05 --history 2000 --objects 20 --port PORT",
      prints: /replicated calls +\d[^]*served objects \| \d.*\neach of [\d,]+ served calls/,
    },
    { command: "objects.mjs --smoke --only heap --objects 50 --port PORT", prints: /\d bytes stay for each/ },
    // It skips PostgreSQL where that is not installed.
    {
      command: "cold-objects.mjs --smoke --rounds 1 --seconds 0.05 --callers 4 --port PORT",
      prints: /read and write a key \| \d[^]*an unloaded object \| \d/,
    },
    {
      command:
        "cold-objects.mjs --smoke --only cold --rate 100 --rounds 1 --seconds 0.05 --callers 4 --port PORT",
      prints: /an unloaded object \| \d/,
    },
    {
      command: "busy-day.mjs --smoke --users 20 --servers 1 --loaded --only loop,messages,flood --port PORT",
      prints: /loop +\d[^]*messages +\d[^]*flood +\d/,
    },
    {
      command: "on-sale.mjs --smoke --callers 4 --rounds 1 --seconds 0.05 --port PORT",
      prints: /`batchWrites` \| \d/,
    },
    {
      command: "lists.mjs --smoke --objects 40 --lists 2 --callers 4 --rounds 1 --seconds 0.05 --port PORT",
      prints: /A page of 50 rows[^]*leaves its row alone \| \d[^]*Relisting all objects takes/,
    },
    {
      command: "tables.mjs --smoke --rows 300 --calls 5 --rounds 1 --port PORT",
      prints:
        /get and change +\d[^]*add a row +\d[^]*wake, [^]*CPU of the nodes[^]*Resharding takes[^]*Erasing takes/,
    },
    {
      command:
        "gateway.mjs --smoke --only idle,rooms,field,rights --rounds 1 --viewers 3 --visitors 20 --rooms 2x3@20 --seconds 0.1 --port PORT",
      prints:
        /20 idle visitors: \d+ MiB[^]*2x3@20 kvorum: median .*% busy[^]*at most \d+ bytes[^]*this build \| \d/,
    },
    {
      command: "gateway.mjs --smoke --only deploys --rounds 1 --port PORT",
      prints: /still chooses it \| \d[^]*`kill -9` \| \d/,
    },
    // The rows of BullMQ would install it from the registry.
    {
      command: "queues.mjs --smoke --only 1 --commit --rounds 1 --seconds 0.05 --depth 2000 --port PORT",
      prints: /1 node \| \d/,
    },
    {
      command: "transactions.mjs --smoke --callers 2 --rounds 1 --seconds 0.05 --port PORT",
      prints: /hot key in a participant( +[\d,.]+){7}/,
    },
    { command: "turns.mjs --smoke --elements 100 --port PORT", prints: /'FLUSHALL' +│ \d+ +│ \d+ +│ 'OK' / },
  ],
  replication: [
    { command: "failover.mjs 1 1 --replication raft --shards 1 --port PORT", prints: /`raft` \| \d/ },
    {
      command: "protocols.mjs --smoke --rounds 1 --seconds 0.05 --port PORT",
      prints: /`gossip` \| \d/,
    },
    {
      command:
        "wide-area.mjs --smoke --delay 15 --replication primary --seconds 0.3 --rounds 1 --signals SIGKILL --port PORT",
      prints: /`primary` \| \d[^]*0 acknowledged writes lost/,
    },
  ],
  load: [
    {
      command:
        "builds.mjs dist dist --smoke --rounds 1 --seconds 0.05 --warm 0 --shards 1 --only beside --port PORT",
      prints: /reads beside writes.*\ndist +\d/,
    },
    {
      command: "features.mjs dist dist --smoke --rounds 1 --seconds 0.02 --callers 2 --port PORT",
      prints: /set a key \| \d[^]*HTTP: GET of 10 KB \| \d/,
    },
    {
      command: "cold-data.mjs dist --smoke --keys 500 --rounds 1 --seconds 0.05 --only list --port PORT",
      prints: /backup of a list.*\ndist +\d/,
    },
    {
      command: "start.mjs --smoke --mib 2 --rounds 1 --port PORT",
      prints: /ms until it serves.*\n1,000 keys +\d/,
    },
    {
      command: "release.mjs HEAD --smoke --rounds 1 --seconds 0.05 --warm 0 --only beside --port PORT",
      prints: /kvorum-release-.*dist +\d/,
    },
    {
      command: "churn.mjs --minutes 0.01 --samples 1 --nodes 1 --port PORT",
      prints: /resident, MB\n( +[\d.]+){5}/,
    },
    {
      command: "channels.mjs --smoke --only B,.one --seconds 0.1 --rounds 1 --port PORT",
      prints: /lost +refused\nRedis +\d[^]*\nKvorum +\d/,
      needs: ["redis-server"],
    },
    {
      command: "idle.mjs --smoke --shards 2 --seconds 0.1 --load --port PORT",
      prints: /2 shards: \d+ writes/,
      needs: ["redis-server"],
    },
    {
      command: "large-values.mjs --smoke --sizes 100 --mib 1 --nodes 1 --seconds 0.2 --port PORT",
      prints: /refused or late\n1 +\d/,
    },
    {
      command:
        "large-values.mjs dist --smoke --only documents,restarts --sizes 1 --nodes 1 --writes 200 --rounds 1 --port PORT",
      prints: /peak memory, MiB\ndist +1 +1 KiB +\d[^]*CPU µs\ndist +1 KiB +\d/,
    },
    {
      command: "scale.mjs --smoke --keys 2000 --nodes 1 --rounds 1 --seconds 0.1 --port PORT",
      prints: /of all nodes, s \| \d/,
    },
    { command: "tenants.mjs --smoke --rounds 1 --seconds 0.1 --port PORT", prints: /typed +\d/ },
    { command: "system.mjs --smoke --rounds 1 --seconds 0.1 --port PORT", prints: /reads 50% +\d/ },
  ],
  comparisons: [
    {
      command: "commands.mjs --smoke --seconds 0.01 --port PORT",
      prints: /ZPOPMIN, 10\^4 +[\d.]+ +\d/,
      needs: ["redis-server"],
    },
    {
      command: "failover.mjs --smoke --slow --only disk,SIGTERM --replication raft --port PORT",
      prints: /100 ms \| \d+%[^]*stall( \| [\d,]+ ms){2}/,
      needs: ["etcd"],
    },
    // CI installs neither NATS nor ZooKeeper.
    {
      command: "peers.mjs --smoke --only etcd,redis --rounds 1 --seconds 0.05 --port PORT",
      prints: /writes\/s of 1 KiB( \| [\d,.]+){3}/,
      needs: ["etcd", "redis-server"],
    },
    // The loads of BullMQ would install it from the registry.
    {
      command:
        "workloads.mjs --smoke --only lrem,brpop,limiter,stream,set,z --rounds 1 --scale 0.002 --large 2000 --port PORT",
      prints: /zrevrange +[\d.]+ +\d[^]*ZRANK in the large set/,
      needs: ["redis-server"],
    },
  ],
} as const satisfies Readonly<Record<string, readonly Run[]>>;

/** The file of a run, relative to bench/. */
export function programOf({ command }: Run): string {
  return command.split(" ")[0]!;
}
