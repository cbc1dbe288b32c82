/**
 * Appends: every request adds a unique entry to the end of a string, as to a list. A write that was
 * duplicated, lost, or applied despite being refused leaves permanent evidence.
 */
import { checkExactlyOnce, onceEventsOfList } from "../checkers/exactly-once.ts";
import { worst } from "../checkers/verdict.ts";
import type { HistoryKey, Operation } from "../history/event.ts";
import {
  commandCall,
  numberedKeys,
  pick,
  textOf,
  type MakeWorkload,
  type PlannedOperation,
  getCommand,
  operationOf,
} from "../operations/workload.ts";

/** All entries have one length, so that the string's length tells the list's. */
const DIGITS = 7;
const ENTRY_LENGTH = DIGITS + 1;

export const entriesOf = (text: string | null): number[] => (text ?? "").split(",").slice(0, -1).map(Number);

export const readList = (key: HistoryKey): PlannedOperation =>
  operationOf("read", key, null, getCommand(key), (reply) => entriesOf(textOf(reply)));

export function append(key: string, entry: number): PlannedOperation {
  const call = commandCall("append", key, `${String(entry).padStart(DIGITS, "0")},`);
  return operationOf("append", key, entry, call, (length) => (length as number) / ENTRY_LENGTH);
}

export const appends: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  return {
    name: "appends",
    model: "list",
    keys,
    pause: 25,
    plan(random, unique) {
      const key = pick(random, keys);
      return random.next() < 0.2 ? readList(key) : append(key, unique);
    },
    lastRead: readList,
    verdicts: (operations) => [
      worst(keys.map((key) => checkExactlyOnce(onceEventsOfList(ofKey(operations, key))))),
    ],
  };
};

function ofKey(operations: readonly Operation[], key: HistoryKey): readonly Operation[] {
  return operations.filter((operation) => operation.key === key);
}
