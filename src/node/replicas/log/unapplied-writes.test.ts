import { expect, test } from "vitest";
import type { LogEntry, OrderedMachine } from "../../../core/replication/ordered.ts";
import { call } from "../../../data/data.testkit.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { BatchBuilder } from "../../../data/shard/batch-codec.ts";
import { UnappliedWrites } from "./unapplied-writes.ts";

function operation(text: string): Operation {
  const [name, ...args] = text.split(" ");
  return { kind: "command", ...call(name!, ...args) };
}

/** A log of entries of one command each, and what a replica that has applied so many of them can read at once. */
class Log {
  readonly entries: LogEntry[] = [];
  startIndex = 0;
  term = 1;
  readonly unapplied = new UnappliedWrites({
    ...({} as OrderedMachine),
    log: this as never,
  });

  get lastTerm(): number {
    return this.entries.at(-1)?.term ?? 0;
  }

  get lastIndex(): number {
    return this.startIndex + this.entries.length;
  }

  add(text: string, time = 1000): this {
    const batch = new BatchBuilder();
    batch.add(operation(text));
    const command = batch.finish({ time, seed: 0, maxValueBytes: 1000 });
    this.entries.push({ kind: "command", term: this.term, command });
    return this;
  }

  isUnaffected(text: string, applied: number): boolean {
    this.unapplied.update(applied);
    return this.unapplied.isUnaffected(operation(text), applied);
  }
}

test("unapplied writes affect only reads of the keys that they change", () => {
  const log = new Log().add("set a 1").add("mset b 1 c 1");
  expect(log.isUnaffected("get a", 0)).toBe(false);
  expect(log.isUnaffected("get a", 1)).toBe(true);
  expect(log.isUnaffected("mget x c", 1)).toBe(false);
  expect(log.isUnaffected("mget x a", 1)).toBe(true);
  log.add("del a");
  expect(log.isUnaffected("get a", 2)).toBe(false);
  expect(log.isUnaffected("get a", 3)).toBe(true);
});

test("a pending flush affects every read, and any pending write affects a key count", () => {
  const log = new Log().add("set a 1");
  expect(log.isUnaffected(".dbsize", 0)).toBe(false);
  log.add(".flush");
  expect(log.isUnaffected("get x", 1)).toBe(false);
  expect(log.isUnaffected("get x", 2)).toBe(true);
});

test("every read counts as affected if the log starts after the applied index", () => {
  const log = new Log();
  log.startIndex = 10;
  log.add("set a 1");
  expect(log.isUnaffected("get x", 5)).toBe(false);
  expect(log.isUnaffected("get x", 10)).toBe(true);
});

test("entries replaced by a new head's are scanned again, even at the same log length", () => {
  const log = new Log().add("set a 1");
  expect(log.isUnaffected("get b", 0)).toBe(true);
  log.entries.pop();
  log.term = 2;
  log.add("set b 1");
  expect(log.isUnaffected("get b", 0)).toBe(false);
  expect(log.isUnaffected("get a", 0)).toBe(true);
});

test("the log's time is the latest of its writes, also once they are applied", () => {
  const log = new Log().add("set a 1", 5000).add("set b 1", 4000);
  log.unapplied.update(0);
  expect(log.unapplied.time).toBe(5000);
});
