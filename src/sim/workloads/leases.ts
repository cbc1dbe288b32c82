/**
 * Locks, read/write locks and semaphores, whose holders append to a list in another shard by fenced writes.
 * These clients neither wait nor renew, and use long-expired tokens. In a simulation, contenders with the
 * real lease keeper join them.
 */
import * as lockCalls from "../../api/types/lock/calls.ts";
import { checkLeases, MIN_TTL_MS } from "../checkers/leases.ts";
import type { HistoryKey } from "../history/event.ts";
import { Contender, fencedWrite, listOf, PERMITS } from "../typed/contender.ts";
import {
  commandCall,
  commandOf,
  type MakeWorkload,
  numberedKeys,
  pick,
  type PlannedOperation,
  textOf,
} from "./workload.ts";

export const readList = (key: HistoryKey): PlannedOperation => ({
  f: "read",
  key,
  value: null,
  calls: [commandCall("get", listOf(String(key)))],
  output: (replies) => (textOf(replies?.[0]) ?? "").split(" ").slice(0, -1),
});

export const leases: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  const granted = new Map<string, number[]>(keys.map((key) => [key, []]));

  const acquire = (key: string, owner: string, permits: number): PlannedOperation => ({
    f: "acquire",
    key,
    value: [owner, permits],
    calls: [commandOf(key, lockCalls.acquire(owner, MIN_TTL_MS, { permits }))],
    output(replies) {
      const token = replies![0] as number;
      granted.get(key)!.push(token);
      return token;
    },
  });

  return {
    name: "leases",
    model: null,
    keys,
    pause: 80,
    plan(dice, unique) {
      const key = pick(dice, keys);
      const recent = granted.get(key)!.slice(-3);
      const roll = dice.next();
      if (roll < 0.2) return readList(key);
      if (roll < 0.5 || recent.length === 0) return acquire(key, `o${unique}`, pick(dice, PERMITS));
      const token = pick(dice, recent);
      if (roll < 0.9) return fencedWrite(key, token, unique);
      const calls = [commandOf(key, lockCalls.release(token))];
      return { f: "release", key, value: token, calls, output: (replies) => replies![0] === 1 };
    },
    // Reserve one lock for the clients that do not wait, which would otherwise hardly ever get one.
    actor: (stage) => new Contender(stage, keys.slice(1)),
    lastRead: readList,
    verdicts: (operations, { clocksApart }) => [checkLeases(operations, clocksApart)],
  };
};
