/**
 * Transactions that read and append to lists in several shards, beside plain reads and appends of one list.
 */
import { checkSerializability, type ListStep } from "../checkers/consistency/serializability.ts";
import type { HistoryKey, HistoryValue } from "../history/event.ts";
import { append, entriesOf } from "./appends.ts";
import {
  byEitherClient,
  deleteCommand,
  Generations,
  getCommand,
  type MakeWorkload,
  numberedKeys,
  pick,
  type PlannedOperation,
  setCommand,
  textOf,
} from "../operations/workload.ts";

const LISTS = 6;
const MAX_STEPS = 5;

const read = (key: string): ListStep => ["r", key, null];

/** `watched` are read before the others are sent, and must not change in between. */
function transaction(steps: readonly ListStep[], watched: readonly string[] = []): PlannedOperation {
  const value = [...watched.map(read), ...steps];
  const calls = steps.flatMap(([f, key, entry]) => (f === "r" ? getCommand(key) : append(key, entry).calls));
  let before: readonly (string | null)[] = [];
  const note = (texts: typeof before): typeof calls => {
    before = texts;
    return calls;
  };
  return {
    f: "txn",
    key: null,
    value,
    calls,
    ...(watched.length > 0 && { watch: { keys: watched, calls: note } }),
    output(replies) {
      if (replies === null) return null;
      const texts = [...before, ...replies.map(textOf)];
      return value.map((step, i) => (step[0] === "r" ? ["r", step[1], entriesOf(texts[i]!)] : step));
    },
  };
}

export const lists: MakeWorkload = (prefix) => {
  const generations = new Generations(prefix);
  return {
    name: "lists",
    model: null,
    keys: generations.prefixes,
    pause: 20,
    plan(random, unique) {
      const keys = numberedKeys(generations.prefixOf(unique), LISTS);
      const length = pick(random, [1, 1, 1, 2, 2, 3, MAX_STEPS]);
      const steps = Array.from({ length }, (_, i): ListStep => {
        const key = pick(random, keys);
        return random.next() < 0.5 ? read(key) : ["a", key, unique * MAX_STEPS + i];
      });
      const watched = random.next() < 0.2 ? [pick(random, keys)] : [];
      return byEitherClient(random, transaction(steps, watched), steps[0]![1]);
    },
    lastRead: (generation) => transaction(numberedKeys(String(generation), LISTS).map(read)),
    verdicts: (operations) => [checkSerializability(operations)],
  };
};

type ShardStep = readonly ["r", string, null] | readonly ["w", string, string] | readonly ["d", string];

function withinShard(steps: readonly ShardStep[]): PlannedOperation {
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

/** Transactions within a shard: several reads and writes of keys with one {tag} that take effect as one. */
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
      const steps = Array.from({ length: 1 + Math.floor(random.next() * 4) }, (_, i): ShardStep => {
        const key = pick(random, keys);
        const chance = random.next();
        if (chance < 0.5) return ["r", key, null];
        return chance < 0.92 ? ["w", key, `v${unique}.${i}`] : ["d", key];
      });
      return withinShard(steps);
    },
    /** Reads all keys of a tag atomically. */
    lastRead: (tag: HistoryKey) => withinShard(keysOf(String(tag)).map((key): ShardStep => ["r", key, null])),
  };
};
