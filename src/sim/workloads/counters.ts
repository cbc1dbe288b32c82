/**
 * Counters: reads, and increments of different sizes that return the new value. A duplicated increment shows
 * at once.
 */
import type { Reply } from "../../core/reply.ts";
import * as stringCalls from "../../api/types/string/calls.ts";
import type { HistoryKey } from "../history/event.ts";
import {
  commandOf,
  numberedKeys,
  pick,
  textOf,
  type MakeWorkload,
  type PlannedOperation,
  getCommand,
  operationOf,
} from "./workload.ts";

export const numberOf = (reply: Reply | undefined): number => Number(textOf(reply) ?? 0);

export const readCounter = (key: HistoryKey): PlannedOperation =>
  operationOf("read", key, null, getCommand(key), numberOf);

export const increment = (key: string, by: number): PlannedOperation =>
  operationOf("increment", key, by, commandOf(key, stringCalls.increment(by)), (sum) => sum as number);

export const counters: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  return {
    name: "counters",
    model: "counter",
    keys,
    pause: 20,
    plan(random) {
      const key = pick(random, keys);
      return random.next() < 0.3 ? readCounter(key) : increment(key, 1 + Math.floor(random.next() * 5));
    },
    lastRead: readCounter,
  };
};
