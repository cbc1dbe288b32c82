/** Every workload, by name. */
import { promisesOf, type Replication } from "../../core/replication/replications.ts";
import { appends } from "./appends.ts";
import { bank } from "./bank.ts";
import { connections } from "./connections.ts";
import { counters, scripts } from "./counters.ts";
import { directory } from "./directory.ts";
import { leases, locks } from "./leases.ts";
import { ledgers } from "./ledgers.ts";
import { lists, transactions } from "./lists.ts";
import {
  mergingCounters,
  mergingMaxima,
  mergingRegisters,
  mergingSessions,
  mergingSets,
  mergingSortedSets,
} from "./merging.ts";
import { moves } from "./moves.ts";
import { pops } from "./pops.ts";
import { positions } from "./positions.ts";
import { prefixes } from "./prefixes.ts";
import { queues, replacedJobs } from "./queues.ts";
import { expiry, largeValues, registers, vanishing } from "./registers.ts";
import { retries } from "./retries.ts";
import { scans } from "./scans.ts";
import { sessions } from "./sessions.ts";
import { sets } from "./sets.ts";
import { staleReads } from "./stale-reads.ts";
import { streams } from "./streams.ts";
import type { MakeWorkload } from "../operations/workload.ts";

interface WorkloadRow {
  readonly meaning: string;
  readonly make: MakeWorkload;
}

export const WORKLOADS = {
  registers: { meaning: "reads, writes, deletes and compare-and-set of a few hot keys", make: registers },
  counters: { meaning: "increments that answer what they made, and reads", make: counters },
  sets: { meaning: "elements added, removed, looked for, and whole sets read", make: sets },
  appends: { meaning: "entries appended to lists, each exactly once", make: appends },
  retries: {
    meaning: "the typed client over a bad network: exactly once, at most once, at least once, as asked for",
    make: retries,
  },
  transactions: { meaning: "several reads and writes of one shard as one", make: transactions },
  bank: {
    meaning: "transfers between accounts in several shards: the sum stays, each counts once",
    make: bank,
  },
  lists: {
    meaning: "transactions that read and append to lists in several shards: strictly serializable",
    make: lists,
  },
  moves: {
    meaning: "RENAME, SMOVE, MSETNX and SUNIONSTORE over several shards: nothing lost or doubled",
    make: moves,
  },
  expiry: { meaning: "values that expire, and never come back", make: expiry },
  "large-values": { meaning: "values of up to 200 kB", make: largeValues },
  "many-keys": {
    meaning: "registers over sixty keys: much state, little contention, large snapshots",
    make: (prefix) => registers(prefix, { keys: 60, pause: 10 }),
  },
  sessions: {
    meaning: "registers with their versions: what a session has seen and done, it sees",
    make: sessions,
  },
  "stale-reads": {
    meaning: "the typed client reads any replica, and sees what it has written and read before",
    make: staleReads,
  },
  watching: {
    meaning: "registers, and watchers that go from node to node and miss nothing",
    make: (prefix) => ({
      ...registers(prefix, { keys: 6, pause: 25 }),
      name: "watching",
      watched: ["", "", "", `${prefix}k1`],
    }),
  },
  locks: { meaning: "locks that expire, with fencing tokens", make: locks },
  leases: {
    meaning: "locks and semaphores with waiters, paused owners, and fenced writes to another shard",
    make: leases,
  },
  directory: {
    meaning: "servers that own keys, and are paused, cut off, drained and killed: never two owners that act",
    make: directory,
  },
  scripts: {
    meaning: "Lua scripts that count, wait for the disk and run into limits: replicas stay equal",
    make: scripts,
  },
  queues: {
    meaning:
      "jobs whose workers die and stall: none is lost, each has its effect once, groups keep their order",
    make: queues,
  },
  "replaced-jobs": {
    meaning: "a job that is replaced while it runs: old data never starts again",
    make: replacedJobs,
  },
  ledgers: { meaning: "appends and proofs: all that anybody saw is a prefix of one history", make: ledgers },
  "list-pops": {
    meaning: "lists with pops that wait: each element is taken once, in order",
    make: pops("list-pops"),
  },
  "sorted-set-pops": { meaning: "the same with sorted sets, by score", make: pops("sorted-set-pops") },
  streams: {
    meaning: "streams with readers that wait: no entry is missed, and a group gets each once",
    make: streams,
  },
  scans: {
    meaning: "ordered scans and counts while ranges split, merge and move: they miss nothing",
    make: scans,
  },
  connections: {
    meaning: "Redis connections: writes count once and in order through failovers, and READONLY sees them",
    make: connections,
  },
  prefixes: {
    meaning: "keyspaces are created over keys in use, and dropped: no write is lost, no key hidden",
    make: prefixes,
  },
  "merging-counters": { meaning: "counters that grow at every node", make: mergingCounters },
  "merging-sets": {
    meaning: "elements added once, and removed where they are seen: none is lost, none returns",
    make: mergingSets,
  },
  "merging-registers": {
    meaning: "registers written and deleted at every node, and agreed on in the end",
    make: mergingRegisters,
  },
  "merging-maxima": { meaning: "numbers written at every node: the highest stays", make: mergingMaxima },
  "merging-stamped-sets": {
    meaning: "merging-sets where timestamps decide between adding and removing",
    make: (prefix) => ({ ...mergingSets(prefix), name: "merging-stamped-sets", conflicts: "timestamps" }),
  },
  "merging-sorted-sets": {
    meaning: "members come and go as in merging-sets, and scores grow as counters do",
    make: mergingSortedSets,
  },
  "merging-sessions": {
    meaning: "the typed client counts through any node, and sees what it has added and read before",
    make: mergingSessions,
  },
  vanishing: { meaning: "registers that are deleted, forgotten, and used again", make: vanishing },
  positions: {
    meaning: "versions and watch positions name one state for good, also where acknowledged writes are lost",
    make: positions,
  },
  idle: {
    meaning: "a few operations a minute: what goes wrong when nothing happens",
    make: (prefix) => registers(prefix, { keys: 2, pause: 4000 }),
  },
} as const satisfies Record<string, WorkloadRow>;

/** The workloads for merging keyspaces; all others need an ordered keyspace. */
export const MERGING_WORKLOAD_NAMES = [
  "merging-counters",
  "merging-sets",
  "merging-registers",
  "merging-sessions",
  "merging-maxima",
  "merging-stamped-sets",
  "merging-sorted-sets",
] as const satisfies readonly (keyof typeof WORKLOADS)[];

export type WorkloadName = keyof typeof WORKLOADS;

export const WORKLOAD_NAMES = Object.keys(WORKLOADS) as readonly WorkloadName[];

/** The workloads whose operations each touch one string key. */
const PER_KEY_WORKLOAD_NAMES: readonly WorkloadName[] = [
  "registers",
  "counters",
  "appends",
  "retries",
  "expiry",
  "large-values",
  "many-keys",
  "vanishing",
  "idle",
];

/** The workloads that a campaign draws from for this protocol. */
export function workloadsFor(replication: Replication): readonly WorkloadName[] {
  const { merges, perKey } = promisesOf(replication);
  if (merges === true) return MERGING_WORKLOAD_NAMES;
  if (perKey === true) return PER_KEY_WORKLOAD_NAMES;
  const forOthers: readonly WorkloadName[] = [...MERGING_WORKLOAD_NAMES, "vanishing"];
  return WORKLOAD_NAMES.filter((name) => !forOthers.includes(name));
}

export const isWorkloadName = (name: string): name is WorkloadName => Object.hasOwn(WORKLOADS, name);
