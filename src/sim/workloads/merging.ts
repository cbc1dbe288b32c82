/** Workloads for merging keyspaces: grow-only counters, sets and registers, used at any node at any time. */
import type { Call } from "../../api/types/call.ts";
import { Double, type Reply } from "../../core/reply.ts";
import * as sortedSetCalls from "../../api/types/sorted-set/calls.ts";
import {
  checkConvergence,
  checkElements,
  checkGrowth,
  checkMaxima,
  checkReplaced,
} from "../checkers/merging.ts";
import type { HistoryKey } from "../history/event.ts";
import { increment, readCounter } from "./counters.ts";
import { onElement, readSet } from "./sets.ts";
import {
  commandCall,
  commandOf,
  type MakeWorkload,
  numberedKeys,
  pick,
  type PlannedOperation,
  textOf,
} from "./workload.ts";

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
    plan(dice) {
      const key = pick(dice, keys);
      return dice.next() < 0.3 ? readCounter(key) : increment(key, 1 + Math.floor(dice.next() * 5));
    },
    lastRead: readCounter,
    verdicts: (operations, { damage, fresh }) => [
      checkConvergence(operations, keys),
      checkGrowth(operations, keys, damage, fresh),
    ],
  };
};

/** Removals pick among this many recent elements, some of which have not reached all nodes yet. */
const LATELY = 12;

export const mergingSets: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  const lately: { readonly key: string; readonly element: string }[] = [];
  return {
    name: "merging-sets",
    model: null,
    keys,
    pause: 20,
    settle: MERGING_SETTLE_MS,
    plan(dice, unique) {
      const chance = dice.next();
      if (chance < 0.45) {
        const added = { key: pick(dice, keys), element: `e${unique}` };
        lately.push(added);
        if (lately.length > LATELY) lately.shift();
        return onElement("add", added.key, added.element);
      }
      if (chance < 0.85 && lately.length > 0) {
        const { key, element } = pick(dice, lately);
        return onElement("remove", key, element);
      }
      return readSet(pick(dice, keys));
    },
    lastRead: readSet,
    verdicts: (operations, { damage }) => [
      checkConvergence(operations, keys),
      checkElements(operations, keys, damage),
    ],
  };
};

const readRegister = (key: HistoryKey): PlannedOperation => ({
  f: "read",
  key,
  value: null,
  calls: [commandCall("get", String(key))],
  output: (replies) => textOf(replies?.[0]),
});

export const mergingRegisters: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 4);
  return {
    name: "merging-registers",
    model: null,
    keys,
    pause: 20,
    settle: MERGING_SETTLE_MS,
    plan(dice, unique) {
      const key = pick(dice, keys);
      const chance = dice.next();
      if (chance < 0.3) return readRegister(key);
      if (chance < 0.4)
        return { f: "delete", key, value: null, calls: [commandCall("del", key)], output: () => null };
      const value = `v${unique}`;
      return { f: "write", key, value, calls: [commandCall("set", key, value)], output: () => value };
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
    plan(dice, unique) {
      const key = String(pick(dice, keys));
      if (dice.next() < 0.4) return readRegister(key);
      // Values drift upwards, so that some writes win and some lose throughout the run.
      const value = String(unique + Math.floor(dice.next() * 100));
      return { f: "write", key, value, calls: [commandCall("set", key, value)], output: () => value };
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
    plan: (dice, unique) => translated(pick(dice, [sets, counters]).plan(dice, unique)),
    lastRead: (key) => translated(readSet(key)),
    verdicts: (...history) => [sets, counters].flatMap((part) => part.verdicts!(...history)),
  };
};
