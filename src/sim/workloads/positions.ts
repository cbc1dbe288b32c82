/**
 * Registers with the versions that compare-and-set would use, and watchers. Lost writes are not checked, so
 * this workload also runs with `--ack primary` and `--answer first`, where a new primary must not reuse
 * version numbers.
 */
import type { Reply } from "../../core/reply.ts";
import { checkVersions } from "../checkers/versions.ts";
import type { HistoryKey } from "../history/event.ts";
import {
  type MakeWorkload,
  numberedKeys,
  pick,
  type PlannedOperation,
  textOf,
  getCommand,
  setCommand,
  versionCommand,
} from "../operations/workload.ts";

const version = (replies: readonly Reply[]): number => replies[1] as number;

const read = (key: HistoryKey): PlannedOperation => ({
  f: "read",
  key,
  value: null,
  calls: [getCommand(key), versionCommand(key)],
  output: (replies) => textOf(replies?.[0]),
  version,
});

const write = (key: string, value: string): PlannedOperation => ({
  f: "write",
  key,
  value,
  calls: [setCommand(key, value), versionCommand(key)],
  output: () => null,
  version,
});

export const positions: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 4);
  return {
    name: "positions",
    model: null,
    keys,
    pause: 25,
    watched: ["", ""],
    toleratesLoss: true,
    plan(random, unique) {
      const key = pick(random, keys);
      return random.next() < 0.2 ? read(key) : write(key, `v${unique}`);
    },
    lastRead: read,
    verdicts: (operations) => [checkVersions(operations)],
  };
};
