import { expect, test } from "vitest";
import { groupId, writeId } from "../../../core/ids.ts";
import { Scheduler } from "../../../sim/scheduler.ts";
import { SimulatedClock } from "../../../sim/simulated-clock.ts";
import { Persister } from "./persister.ts";
import { SILENT } from "../../../core/silent-logger.ts";

const MIB = 1024 * 1024;
const SYNC_MS = 1;

/**
 * Two writes of so many bytes, the second while the first is under way. `durableAt`: when the replica heard of each.
 */
function twoWrites(bytes: number, lag: number, lagsUntil = Infinity) {
  const scheduler = new Scheduler();
  const clock = new SimulatedClock(scheduler);
  const durableAt: number[] = [];
  const persister: Persister = new Persister(
    { append: (_records, done) => void clock.setTimer(SYNC_MS, () => done(null)) },
    {
      clock,
      logger: SILENT,
      turn: (work) => {
        work();
        persister.flush();
      },
      stateLag: () => (scheduler.now() < lagsUntil ? lag : 0),
      onFailed: (error) => expect.unreachable(error.message),
    },
  );
  const sink = { group: groupId(1), onPersisted: () => void durableAt.push(scheduler.now()) };
  for (const id of [1, 2]) {
    persister.add(sink, writeId(id), [new Uint8Array(bytes)]);
    persister.flush();
  }
  return { scheduler, persister, durableAt };
}

test.each([
  { bytes: MIB, lag: 1, pause: 0 },
  { bytes: MIB, lag: 1.5, pause: 50 },
  { bytes: MIB / 4, lag: 2, pause: 25 },
  { bytes: 1000, lag: 7, pause: 0 },
  { bytes: 8 * MIB, lag: 7, pause: 1000 },
])("after $bytes bytes at a lag of $lag the next append waits $pause ms", ({ bytes, lag, pause }) => {
  const { scheduler, durableAt } = twoWrites(bytes, lag);
  scheduler.run(2000);
  expect(durableAt).toEqual([SYNC_MS, 2 * SYNC_MS + pause]);
});

test("the pause ends soon after the state has caught up", () => {
  const { scheduler, durableAt } = twoWrites(8 * MIB, 7, 90);
  scheduler.run(2000);
  expect(durableAt).toEqual([SYNC_MS, 2 * SYNC_MS + 100]);
});

test.each([0, 2])("a log that is being closed gets no further append, at a lag of %d", (lag) => {
  const { scheduler, persister, durableAt } = twoWrites(MIB, lag);
  persister.close();
  scheduler.run(1000);
  expect(durableAt).toEqual([SYNC_MS]);
});
