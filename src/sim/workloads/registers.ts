/** Registers: reads, writes of unique values, deletes and compare-and-set, over a few hot keys. */
import { checkNothingEndedEarly, checkNothingOutlived } from "../checkers/features/deadlines.ts";
import { ACCEPTED, refusedFor, undecided, type Verdict } from "../checkers/verdict.ts";
import type { HistoryKey, Operation } from "../history/event.ts";
import {
  commandCall,
  deleteCommand,
  getCommand,
  type MakeWorkload,
  numberedKeys,
  operationOf,
  pick,
  type PlannedOperation,
  setCommand,
  textOf,
  type Workload,
} from "../operations/workload.ts";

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

const OPERATIONS_PER_VISIT = 8;

/**
 * Registers that are busy for a moment, then deleted and left alone for long enough to be forgotten, and then
 * used again.
 */
export const vanishing: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 50);
  let planned = 0;
  return {
    name: "vanishing",
    model: "register",
    keys,
    pause: 100,
    comparesReplicas: true,
    plan(random, unique) {
      const step = planned % OPERATIONS_PER_VISIT;
      const at = Math.floor(planned++ / OPERATIONS_PER_VISIT) % keys.length;
      const key = keys[at]!;
      // Keep every third key: idle data must survive membership changes.
      if (step === OPERATIONS_PER_VISIT - 1 && at % 3 !== 0) return deleteRegister(key);
      return step < 2 || random.next() < 0.4 ? readRegister(key) : writeRegister(key, `v${unique}`);
    },
    lastRead: readRegister,
  };
};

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

/**
 * Registers with values of up to a fifth of a mebibyte: they come in many frames, and logs and snapshots fill
 * quickly.
 */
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

const EXPIRING = "x";
const MAX_TTL_MS = 1500;
/** Wall clocks jump by up to ten seconds, and the log's time waits until the clock has caught up with it. */
const SETTLE_MS = 25_000;

const expiring = (key: string, value: string, px: number): PlannedOperation => ({
  ...operationOf("write", key, value, setCommand(key, value, { px })),
  aftermath: { f: "cas", key, value: [value, null] },
});

/**
 * Registers with expiring and permanent values. A value expires on time, within clock skew; once seen expired
 * it never returns on any node; and in the end only the permanent values remain.
 */
export const expiry: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 4);
  return {
    name: "expiry",
    model: "register",
    keys,
    pause: 20,
    settle: SETTLE_MS,
    plan(random, unique) {
      const key = pick(random, keys);
      if (random.next() < 0.6) return readRegister(key);
      // A permanent value overwrites an expiring one and must not inherit its deadline.
      if (random.next() < 0.3) return writeRegister(key, `v${unique}`);
      const milliseconds = 1 + Math.floor(random.next() * MAX_TTL_MS);
      return expiring(key, `${EXPIRING}${unique}.${milliseconds}`, milliseconds);
    },
    lastRead: readRegister,
    verdicts: (operations, { clocksApart, lateness }) => [
      everythingExpired(operations, keys),
      checkNothingOutlived(operations, lifetimeOf, lateness),
      checkNothingEndedEarly(operations, lifetimeOf, clocksApart),
    ],
  };
};

/** The value encodes its own TTL. */
const lifetimeOf = (value: string): number =>
  value.startsWith(EXPIRING) ? Number(value.split(".")[1]) : Infinity;

function everythingExpired(operations: readonly Operation[], keys: readonly string[]): Verdict {
  const lastReads = keys.map((key) =>
    operations.findLast((operation) => operation.key === key && operation.f === "read"),
  );
  const left = lastReads.filter((read) => read?.outcome === "ok" && String(read.output).startsWith(EXPIRING));
  if (left.length > 0) {
    return refusedFor(
      `values that live ${MAX_TTL_MS} ms at most are still there ${SETTLE_MS} ms later`,
      left.map((read) => read!),
    );
  }
  return lastReads.every((read) => read?.outcome === "ok")
    ? ACCEPTED
    : undecided("a key was not read at the end");
}
