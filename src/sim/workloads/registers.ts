/** Registers: reads, writes of unique values, deletes and compare-and-set, over a few hot keys. */
import type { HistoryKey } from "../history/event.ts";
import {
  commandCall,
  numberedKeys,
  pick,
  textOf,
  type PlannedOperation,
  type Workload,
  deleteCommand,
  getCommand,
  operationOf,
  setCommand,
} from "./workload.ts";

export const readRegister = (key: HistoryKey): PlannedOperation =>
  operationOf("read", key, null, getCommand(key), textOf);

export const writeRegister = (key: string, value: string): PlannedOperation =>
  operationOf("write", key, value, setCommand(key, value));

export const deleteRegister = (key: string): PlannedOperation =>
  operationOf("delete", key, null, deleteCommand(key), (reply) => reply === 1);

/** By SETNX when it expects nothing there, else by WATCH, GET, MULTI, SET, EXEC. */
export function compareAndSet(key: string, expected: string | null, value: string): PlannedOperation {
  if (expected === null)
    return operationOf(
      "cas",
      key,
      [expected, value],
      commandCall("setnx", key, value),
      (reply) => reply === 1,
    );
  return {
    f: "cas",
    key,
    value: [expected, value],
    calls: [setCommand(key, value)],
    guard: { key, expected },
    output: (replies) => replies !== null,
  };
}

export function registers(prefix: string, { keys: count = 4, pause = 20 } = {}): Workload {
  const keys = numberedKeys(prefix, count);
  /** The last value read or written per key: a likely match for a compare-and-set. */
  const last = new Map<HistoryKey, string | null>();
  return {
    name: "registers",
    model: "register",
    keys,
    pause,
    plan(random, unique) {
      const key = pick(random, keys);
      const chance = random.next();
      if (chance < 0.42)
        return operationOf("read", key, null, getCommand(key), (reply) => {
          last.set(key, textOf(reply));
          return textOf(reply);
        });
      if (chance > 0.94) return deleteRegister(key);
      const value = `v${unique}`;
      const expected = last.get(key) ?? null;
      last.set(key, value);
      return chance < 0.75 ? writeRegister(key, value) : compareAndSet(key, expected, value);
    },
    lastRead: readRegister,
  };
}
