/**
 * Locks, read/write locks and semaphores, whose holders append to a list in another shard by fenced writes.
 * These clients neither wait nor renew, and use long-expired tokens. In a simulation, contenders with the
 * real lease keeper join them.
 */
import { checkLeases, MIN_TTL_MS } from "../checkers/features/leases.ts";
import { checkMutualExclusion } from "../checkers/features/mutual-exclusion.ts";
import type { HistoryKey } from "../history/event.ts";
import { Contender, fencedWrite, listOf, PERMITS } from "../typed/contender.ts";
import {
  commandCall,
  commandOf,
  getCommand,
  type MakeWorkload,
  numberedKeys,
  operationOf,
  pick,
  type PlannedOperation,
  type RandomSource,
  setCommand,
  textOf,
} from "../operations/workload.ts";
import * as lockCalls from "../../api/types/lock/calls.ts";

export const readList = (key: HistoryKey): PlannedOperation =>
  operationOf("read", key, null, getCommand(listOf(String(key))), (reply) =>
    (textOf(reply) ?? "").split(" ").slice(0, -1),
  );

export const leases: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  const granted = new Map<string, number[]>(keys.map((key) => [key, []]));

  function acquire(key: string, owner: string, permits: number): PlannedOperation {
    const call = commandOf(key, lockCalls.acquire(owner, MIN_TTL_MS, { permits }));
    return operationOf("acquire", key, [owner, permits], call, (token) => {
      granted.get(key)!.push(token as number);
      return token as number;
    });
  }

  return {
    name: "leases",
    model: null,
    keys,
    pause: 80,
    plan(random, unique) {
      const key = pick(random, keys);
      const recent = granted.get(key)!.slice(-3);
      const roll = random.next();
      if (roll < 0.2) return readList(key);
      if (roll < 0.5 || recent.length === 0) return acquire(key, `o${unique}`, pick(random, PERMITS));
      const token = pick(random, recent);
      if (roll < 0.9) return fencedWrite(key, token, unique);
      return operationOf(
        "release",
        key,
        token,
        commandOf(key, lockCalls.release(token)),
        (reply) => reply === 1,
      );
    },
    // Reserve one lock for the clients that do not wait, which would otherwise hardly ever get one.
    actor: (context) => new Contender(context, keys.slice(1)),
    lastRead: readList,
    verdicts: (operations, { clocksApart }) => [checkLeases(operations, clocksApart)],
  };
};

const LOCK_TTL_MS = 400;

const lockKey = (key: string): string => `${key}.holder`;
const tokenKey = (key: string): string => `${key}.token`;
const resourceKey = (key: string): string => `${key}.resource`;

/**
 * Locks with fencing tokens, built from transactions. Taking a free lock increments the token atomically, and
 * the guarded resource remembers the greatest token it has seen. Locks expire while their holders still use
 * them.
 */
export const locks: MakeWorkload = (prefix) => {
  const keys = [`${prefix}{l0}`, `${prefix}{l1}`];
  /** The tokens that clients hold, or believe to. */
  const held = new Map<string, number[]>(keys.map((key) => [key, []]));

  const acquire = (key: string, holder: string): PlannedOperation => ({
    f: "acquire",
    key,
    value: null,
    calls: [setCommand(lockKey(key), holder, { px: LOCK_TTL_MS }), commandCall("incr", tokenKey(key))],
    guard: { key: lockKey(key), expected: null },
    output: (replies) => {
      if (replies === null) return null;
      const token = replies[1] as number;
      held.get(key)!.push(token);
      return token;
    },
  });

  /**
   * Guarded work: carried out if the resource has seen no greater token. What it has seen is known from the
   * last use.
   */
  const seen = new Map<string, string | null>(keys.map((key) => [key, null]));
  const use = (key: string, token: number): PlannedOperation => {
    const expected = seen.get(key)!;
    return {
      f: "use",
      key,
      value: token,
      calls: [setCommand(resourceKey(key), String(token)), getCommand(resourceKey(key))],
      guard: { key: resourceKey(key), expected },
      output: (replies) => {
        if (replies === null) return false;
        seen.set(key, textOf(replies[1]));
        return true;
      },
    };
  };

  const look = (key: HistoryKey): PlannedOperation =>
    operationOf("look", key, null, getCommand(resourceKey(String(key))), (reply) => {
      seen.set(String(key), textOf(reply));
      return textOf(reply);
    });

  const workOf = (random: RandomSource, key: string): PlannedOperation => {
    const tokens = held.get(key)!;
    const token = random.next() < 0.7 ? tokens.at(-1)! : pick(random, tokens);
    const greatest = Number(seen.get(key) ?? 0);
    // A resource that has seen a greater token refuses by itself.
    return token < greatest || random.next() < 0.3 ? look(key) : use(key, token);
  };

  return {
    name: "locks",
    model: null,
    keys,
    pause: 40,
    plan(random, unique) {
      const key = pick(random, keys);
      return random.next() < 0.4 || held.get(key)!.length === 0
        ? acquire(key, `h${unique}`)
        : workOf(random, key);
    },
    lastRead: look,
    verdicts: (operations) => [checkMutualExclusion(operations.filter(({ f }) => f !== "look"))],
  };
};
