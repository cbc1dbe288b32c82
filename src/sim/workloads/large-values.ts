/**
 * Registers with values of up to a fifth of a mebibyte: they come in many frames, and logs and snapshots fill
 * quickly.
 */
import type { HistoryKey } from "../history/event.ts";
import {
  numberedKeys,
  pick,
  textOf,
  type MakeWorkload,
  type PlannedOperation,
  getCommand,
  operationOf,
  setCommand,
} from "./workload.ts";

const MAX_VALUE_BYTES = 200_000;

/** Builds a value from its name and size, such that a lost or reordered part is detected. */
function valueOf(name: string): string {
  const [, size] = name.split(":");
  return `${name}|`.repeat(Math.ceil(Number(size) / (name.length + 1))).slice(0, Number(size));
}

/** The history records names. A value that does not match its name is recorded as damaged. */
function nameOf(value: string | null): string | null {
  if (value === null) return null;
  const name = value.slice(0, value.indexOf("|"));
  return valueOf(name) === value ? name : `damaged value of ${value.length} bytes: ${value.slice(0, 40)}`;
}

const read = (key: HistoryKey): PlannedOperation =>
  operationOf("read", key, null, getCommand(key), (reply) => nameOf(textOf(reply)));

export const largeValues: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  return {
    name: "large-values",
    model: "register",
    keys,
    pause: 150,
    valueBytes: MAX_VALUE_BYTES,
    plan(random, unique) {
      const key = pick(random, keys);
      if (random.next() < 0.4) return read(key);
      // Cubing makes most values moderate while covering all sizes.
      const name = `v${unique}:${100 + Math.floor(random.next() ** 3 * MAX_VALUE_BYTES)}`;
      return operationOf("write", key, name, setCommand(key, valueOf(name)));
    },
    lastRead: read,
  };
};
