/** Registers whose prefix changes its owner: keyspaces are created over keys that are in use, and dropped. */
import type { AdminRequest, AdminResult } from "../../api/admin.ts";
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import { firstCallOf } from "../../core/algorithms/first-call.ts";
import { ERRORS, type ErrorCode } from "../../core/errors.ts";
import type { Actor, ActorContext } from "../operations/actor.ts";
import { checkLinearizability } from "../checkers/consistency/linearizability.ts";
import { MODELS } from "../checkers/consistency/object-kinds.ts";
import { checkNoLostWrites } from "../checkers/no-lost-writes.ts";
import type { HistoryKey } from "../history/event.ts";
import { deleteRegister, readRegister, writeRegister } from "./registers.ts";
import {
  commandCall,
  commandOf,
  type MakeWorkload,
  pick,
  type PlannedOperation,
} from "../operations/workload.ts";
import * as hashCalls from "../../api/types/hash/calls.ts";

const CHOICES: readonly Omit<KeyspaceDeclaration, "name">[] = [
  { shards: 1 },
  { shards: 2 },
  { shards: 2, placement: "range" },
  { shards: 1, replication: "primary" },
];
const PAXOS = { shards: 1, replication: "paxos" } as const;

const MAX_REST_MS = 2500;
/** The node may have died with the request. */
const GIVE_UP_MS = 15_000;
const SET_UNDECLARED = "return redis.call('set', ARGV[1], ARGV[2])";

/** The keys of every third prefix are all strings, so that paxos can hold them. */
const hasOnlyStrings = (name: string): boolean => Number(name.slice(1)) % 3 === 2;
const keysOf = (name: string): readonly string[] =>
  ["a", "b", hasOnlyStrings(name) ? "c" : "hash"].map((key) => `${name}:${key}`);
const isHash = (key: HistoryKey): boolean => String(key).endsWith("hash");

const read = (key: HistoryKey): PlannedOperation =>
  isHash(key)
    ? { ...readRegister(key), calls: [commandOf(String(key), hashCalls.get("f"))] }
    : readRegister(key);

/** The prefixes of a history: clients use the newest. */
class UsedPrefixes {
  readonly keys: string[] = [];
  /** Keyspaces dropped while a shard may not have been told, and so may keep serving. */
  readonly unsealed = new Set<string>();
  current = "";
  #count = 0;

  constructor() {
    this.next();
  }

  next(): void {
    this.current = `p${this.#count++}`;
    this.keys.push(...keysOf(this.current));
  }
}

const isDefinite = (result: AdminResult | null): boolean =>
  result !== null && (result.ok || ERRORS[result.code as ErrorCode].definite);

function operator(context: ActorContext, prefixes: UsedPrefixes): Actor {
  const { cluster, random } = context;
  /** Null: no answer. */
  const ask = (request: AdminRequest, done: (result: AdminResult | null) => void): void => {
    const { node, clock } = random.pick(cluster.hosts);
    if (node?.backup?.catalog === undefined) return done({ ok: false, code: "no-leader", message: "" });
    const end = firstCallOf((result: AdminResult | null): void => {
      timer.cancel();
      done(result);
    });
    const timer = cluster.scheduler.after(GIVE_UP_MS, () => end(null));
    clock?.deliver(() => node?.admin(request, (result) => void (clock.killed || end(result))));
  };
  const drop = (name: string, done: () => void): void => {
    const deletions = keysOf(name).map((key) => context.invoke("delete", key, null));
    ask({ type: "keyspace-drop", name }, (result) => {
      if (!isDefinite(result) || (result!.ok && result!.detail.includes("could not be told")))
        prefixes.unsealed.add(name);
      for (const end of deletions) end(result?.ok === true ? "ok" : isDefinite(result) ? "fail" : "info");
      done();
    });
  };
  return {
    act(done) {
      cluster.scheduler.after(random.between(0, MAX_REST_MS), () => {
        const name = prefixes.current;
        const choice = hasOnlyStrings(name) ? PAXOS : random.pick(CHOICES);
        ask({ type: "keyspace-create", spec: { name, ...choice } }, (result) => {
          if (result?.ok !== false || result.code !== "exists") done();
          else if (random.chance(0.4)) drop(name, done);
          else {
            prefixes.next();
            done();
          }
        });
      });
    },
  };
}

export const prefixes: MakeWorkload = (prefix) => {
  const used = new UsedPrefixes();
  return {
    name: "prefixes",
    model: null,
    keys: used.keys,
    pause: 20,
    actor: (context) => operator(context, used),
    plan(random, unique) {
      const key = pick(random, keysOf(used.current));
      const chance = random.next();
      if (chance < 0.45) return read(key);
      if (chance > 0.9) return deleteRegister(key);
      const value = `v${unique}`;
      const write = writeRegister(key, value);
      if (isHash(key)) return { ...write, calls: [commandOf(key, hashCalls.set([["f", value]]))] };
      if (chance < 0.55) return { ...write, calls: [commandCall("eval", SET_UNDECLARED, "0", key, value)] };
      // Add a key of another shard, so that the write goes through a prepare phase.
      if (chance < 0.7) return { ...write, calls: [...write.calls, commandCall("incr", `${prefix}count`)] };
      return write;
    },
    lastRead: read,
    verdicts(operations) {
      const judged = operations.filter(({ key }) => !used.unsealed.has(String(key).split(":")[0]!));
      if (judged.length === 0) return [];
      return [checkLinearizability(judged, MODELS.register), checkNoLostWrites(judged, "register")];
    },
  };
};
