import { expect, test } from "vitest";
import { MapRecords, call } from "../../data/data.testkit.ts";
import { DEFAULT_HISTORY_LIMITS } from "../../data/engine/state/history.ts";
import { KeyCounts } from "../../data/engine/state/shard-state.ts";
import { BatchBuilder } from "../../data/shard/batch-codec.ts";
import type { ShardRecords } from "../../io/storage/state/records.ts";
import { Scheduler } from "../../sim/scheduler.ts";
import { SimulatedClock } from "../../sim/simulated-clock.ts";
import { ShardApplier } from "./shard-applier.ts";

/** A leader's applier. `answer` gives the reply to what it proposes, from the time. */
function leading(answer: (now: number) => number = () => -1) {
  const scheduler = new Scheduler();
  const clock = new SimulatedClock(scheduler);
  const records = Object.assign(new MapRecords(), { meta: new Uint8Array(0) }) as unknown as ShardRecords;
  const proposed: string[] = [];
  const applier = new ShardApplier(records, {
    clock,
    isLeader: () => true,
    quarantineGuard: {
      unfedReaders: () => [],
      admits: () => true,
      apply: (_index, batch, state) => state.start(batch),
      read: (_read, run) => run,
    },
    mayRewind: () => true,
    onRewound: () => undefined,
    doubtsClock: () => false,
    history: DEFAULT_HISTORY_LIMITS,
    counts: new KeyCounts(),
    wantedBound: () => null,
    askShard: (_group, _call, _timeout, done) => done(null),
    ask: (_call, done) => done(null),
    onPublished: () => undefined,
    onLeadAfter: () => undefined,
    onOpenTransactions: () => undefined,
    onChanges: () => undefined,
    propose: ({ spec }, done) => {
      proposed.push(spec.name);
      done(answer(clock.wall()));
    },
  });
  return { scheduler, clock, applier, proposed };
}

test("a replica that has closed sets no timer for an expiry that it learns of", () => {
  const { scheduler, clock, applier, proposed } = leading(() => -1);
  const batch = new BatchBuilder();
  batch.add({ kind: "command", ...call("set", "k", "v", "px", "5") });
  const run = applier.apply(1, batch.finish({ time: clock.wall(), seed: 1, maxValueBytes: 1000 }), null);
  applier.close();
  run.next();
  scheduler.run(100);
  expect(proposed).toEqual([]);
});

test("keys that expire one after another share their log entries", () => {
  const { scheduler, clock, applier, proposed } = leading((now) => now + 1);
  const batch = new BatchBuilder();
  batch.add({ kind: "command", ...call("set", "k", "v", "px", "5") });
  applier.apply(1, batch.finish({ time: clock.wall(), seed: 1, maxValueBytes: 1000 }), null).next();
  scheduler.run(6);
  expect(proposed).toEqual([".expire"]);
  scheduler.run(1000);
  expect(proposed.length).toBeGreaterThanOrEqual(50);
  expect(proposed.length).toBeLessThanOrEqual(51);
});

test("a replica that becomes the leader while a batch waits for the disk orders what expires later", () => {
  const { scheduler, clock, applier, proposed } = leading();
  const batch = new BatchBuilder();
  batch.add({ kind: "command", ...call("sadd", "s", "a") });
  batch.add({ kind: "command", ...call("smembers", "s") });
  const seal = { time: clock.wall(), seed: 1, maxValueBytes: 1000 };
  const filling = applier.apply(1, batch.finish(seal), null);
  expect(filling.next().type).toBe("load");

  applier.onLead();
  expect(proposed).toEqual([]);
  scheduler.run(1000);
  expect(proposed).toEqual([".expire"]);
});

test("lagging expiry frees keys faster than clients write them", () => {
  const { scheduler, clock, applier, proposed } = leading(() => 1);
  const write = (index: number, count: number): void => {
    const batch = new BatchBuilder();
    for (let at = 0; at < count; at++) batch.add({ kind: "command", ...call("set", at, "v", "px", "1") });
    const run = applier.apply(index, batch.finish({ time: clock.wall(), seed: 1, maxValueBytes: 9 }), null);
    while (run.next().type !== "done");
  };
  write(1, 1);
  scheduler.run(5);
  proposed.length = 0;
  write(2, 1000);
  scheduler.run(6);
  expect(proposed).toHaveLength(10);
});
