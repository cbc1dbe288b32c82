/**
 * Registers with values of up to a fifth of a mebibyte: they come in many frames, and logs and snapshots fill
 * quickly.
 */
import type { HistoryKey } from "../history/event.ts";
import {
  commandCall,
  numberedKeys,
  pick,
  textOf,
  type MakeWorkload,
  type PlannedOperation,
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

const read = (key: HistoryKey): PlannedOperation => ({
  f: "read",
  key,
  value: null,
  calls: [commandCall("get", String(key))],
  output: (replies) => nameOf(textOf(replies?.[0])),
});

export const largeValues: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  return {
    name: "large-values",
    model: "register",
    keys,
    pause: 150,
    valueBytes: MAX_VALUE_BYTES,
    plan(dice, unique) {
      const key = pick(dice, keys);
      if (dice.next() < 0.4) return read(key);
      // Cubing makes most values moderate while covering all sizes.
      const name = `v${unique}:${100 + Math.floor(dice.next() ** 3 * MAX_VALUE_BYTES)}`;
      return {
        f: "write",
        key,
        value: name,
        calls: [commandCall("set", key, valueOf(name))],
        output: () => null,
      };
    },
    lastRead: read,
  };
};
