/** Transactions within a shard: several reads and writes of keys with one {tag} that take effect as one. */
import type { HistoryKey, HistoryValue } from "../history/event.ts";
import {
  pick,
  textOf,
  type MakeWorkload,
  type PlannedOperation,
  deleteCommand,
  getCommand,
  setCommand,
} from "./workload.ts";

type Step = readonly ["r", string, null] | readonly ["w", string, string] | readonly ["d", string];

function transaction(steps: readonly Step[]): PlannedOperation {
  return {
    f: "txn",
    key: null,
    value: steps as readonly HistoryValue[],
    calls: steps.map((step) => {
      if (step[0] === "r") return getCommand(step[1]);
      return step[0] === "w" ? setCommand(step[1], step[2]) : deleteCommand(step[1]);
    }),
    output: (replies) =>
      steps.map((step, i) => (step[0] === "r" ? [step[0], step[1], textOf(replies?.[i])] : step)),
  };
}

const KEYS_PER_TAG = 3;
const TAGS = ["{a}", "{b}"];

export const transactions: MakeWorkload = (prefix) => {
  const keysOf = (tag: string): string[] =>
    Array.from({ length: KEYS_PER_TAG }, (_, i) => `${prefix}${tag}${i}`);
  return {
    name: "transactions",
    model: "kv",
    keys: TAGS,
    pause: 25,
    plan(random, unique) {
      const keys = keysOf(pick(random, TAGS));
      const steps = Array.from({ length: 1 + Math.floor(random.next() * 4) }, (_, i): Step => {
        const key = pick(random, keys);
        const chance = random.next();
        if (chance < 0.5) return ["r", key, null];
        return chance < 0.92 ? ["w", key, `v${unique}.${i}`] : ["d", key];
      });
      return transaction(steps);
    },
    /** Reads all keys of a tag atomically. */
    lastRead: (tag: HistoryKey) => transaction(keysOf(String(tag)).map((key): Step => ["r", key, null])),
  };
};
