/** Workloads for merging keyspaces: grow-only counters, sets and registers, used at any node at any time. */
import type { Call } from "../../api/types/call.ts";
import { Double, type Reply } from "../../core/reply.ts";
import {
  checkConvergence,
  checkElements,
  checkGrowth,
  checkMaxima,
  checkReplaced,
} from "../checkers/consistency/merging.ts";
import { checkSessionGrowth } from "../checkers/consistency/sessions.ts";
import { increment, readCounter } from "./counters.ts";
import { readRegister } from "./registers.ts";
import { onElement, readSet } from "./sets.ts";
import {
  commandCall,
  commandOf,
  type MakeWorkload,
  numberedKeys,
  pick,
  type PlannedOperation,
  textOf,
  deleteCommand,
  operationOf,
  setCommand,
} from "../operations/workload.ts";
import * as sortedSetCalls from "../../api/types/sorted-set/calls.ts";

/**
 * Time to converge: rumors, hints, then anti-entropy at its longest interval, some of them more than once.
 */
const MERGING_SETTLE_MS = 40_000;

export const mergingCounters: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  return {
    name: "merging-counters",
    model: null,
    keys,
    pause: 20,
    settle: MERGING_SETTLE_MS,
    plan(random) {
      const key = pick(random, keys);
      return random.next() < 0.3 ? readCounter(key) : increment(key, 1 + Math.floor(random.next() * 5));
    },
    lastRead: readCounter,
    verdicts: (operations, { damage, fresh }) => [
      checkConvergence(operations, keys),
      checkGrowth(operations, keys, damage, fresh),
    ],
  };
};

/** Removals pick among this many recent elements, some of which have not reached all nodes yet. */
const RECENT = 12;

export const mergingSets: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  const recent: { readonly key: string; readonly element: string }[] = [];
  return {
    name: "merging-sets",
    model: null,
    keys,
    pause: 20,
    settle: MERGING_SETTLE_MS,
    plan(random, unique) {
      const chance = random.next();
      if (chance < 0.45) {
        const added = { key: pick(random, keys), element: `e${unique}` };
        recent.push(added);
        if (recent.length > RECENT) recent.shift();
        return onElement("add", added.key, added.element);
      }
      if (chance < 0.85 && recent.length > 0) {
        const { key, element } = pick(random, recent);
        return onElement("remove", key, element);
      }
      return readSet(pick(random, keys));
    },
    lastRead: readSet,
    verdicts: (operations, { damage }) => [
      checkConvergence(operations, keys),
      checkElements(operations, keys, damage),
    ],
  };
};

const write = (key: string, value: string): PlannedOperation =>
  operationOf("write", key, value, setCommand(key, value), () => value);

export const mergingRegisters: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 4);
  return {
    name: "merging-registers",
    model: null,
    keys,
    pause: 20,
    settle: MERGING_SETTLE_MS,
    plan(random, unique) {
      const key = pick(random, keys);
      const chance = random.next();
      if (chance < 0.3) return readRegister(key);
      return chance < 0.4 ? operationOf("delete", key, null, deleteCommand(key)) : write(key, `v${unique}`);
    },
    lastRead: readRegister,
    verdicts: (operations, { damage }) => [
      checkConvergence(operations, keys),
      checkReplaced(operations, keys, damage),
    ],
  };
};

export const mergingMaxima: MakeWorkload = (prefix) => {
  const registers = mergingRegisters(prefix);
  const { keys } = registers;
  return {
    ...registers,
    name: "merging-maxima",
    conflicts: "max",
    plan(random, unique) {
      const key = String(pick(random, keys));
      if (random.next() < 0.4) return readRegister(key);
      // Values drift upwards, so that some writes win and some lose throughout the run.
      return write(key, String(unique + Math.floor(random.next() * 100)));
    },
    verdicts: (operations, { damage, fresh }) => [
      checkConvergence(operations, keys),
      ...keys.map((key) => checkMaxima(operations, key, damage, fresh)),
    ],
  };
};

const scoreIn = (replies: readonly Reply[] | null): number =>
  replies?.[0] instanceof Double ? replies[0].value : 0;

/** The operations and checks of sets and of counters, carried out on sorted sets. */
export const mergingSortedSets: MakeWorkload = (prefix) => {
  const [sets, counters] = [mergingSets(`${prefix}members.`), mergingCounters(`${prefix}scores.`)];
  const translated = (operation: PlannedOperation): PlannedOperation => {
    const [key, value] = [String(operation.key), String(operation.value)];
    const by = (call: Call<unknown>): PlannedOperation => ({ ...operation, calls: [commandOf(key, call)] });
    if (operation.f === "add") return by(sortedSetCalls.add([{ member: value, score: value.at(-1)! }]));
    if (operation.f === "remove") return by(sortedSetCalls.remove([value]));
    if (operation.f === "increment") return { ...by(sortedSetCalls.increment("m", value)), output: scoreIn };
    if (counters.keys.includes(key)) return { ...by(sortedSetCalls.score("m")), output: scoreIn };
    return {
      ...operation,
      calls: [commandCall("zrange", key, "0", "-1")],
      output: (replies) => (replies![0] as readonly Reply[]).map(textOf),
    };
  };
  return {
    ...sets,
    name: "merging-sorted-sets",
    keys: [...sets.keys, ...counters.keys],
    plan: (random, unique) => translated(pick(random, [sets, counters]).plan(random, unique)),
    lastRead: (key) => translated(readSet(key)),
    verdicts: (...history) => [sets, counters].flatMap((part) => part.verdicts!(...history)),
  };
};

/**
 * Grow-only counters through the typed client, which carries its session's causal context from node to node,
 * so that its users get read-your-writes and monotonic reads through any node.
 */
export const mergingSessions: MakeWorkload = (prefix) => {
  const counters = mergingCounters(prefix);
  const keys = counters.keys.map(String);
  return {
    ...counters,
    name: "merging-sessions",
    plan(random) {
      const key = pick(random, keys);
      return random.next() < 0.6
        ? { ...readCounter(key), repetition: "read", consistency: "sequential" }
        : { ...increment(key, 1 + Math.floor(random.next() * 5)), repetition: "at-most-once" };
    },
    lastOfSession: (key) => ({ ...readCounter(key), repetition: "read", consistency: "sequential" }),
    verdicts: (operations, circumstances) => [
      checkSessionGrowth(operations, keys),
      ...(counters.verdicts?.(operations, circumstances) ?? []),
    ],
  };
};
