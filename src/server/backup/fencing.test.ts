import { expect, test } from "vitest";
import { RECOVERY_LEAP } from "../../core/replication/recovery-leap.ts";
import { firstSerialOf, MAX_COMMAND_NUMBER } from "../../data/types/directory/serials.ts";
import { type Fencing, floorOf } from "./fencing.ts";
import type { Count } from "./repository/manifest.ts";

const DAY = 86_400_000;
const COMMANDS_PER_DAY = 100 * DAY;

const floorAt = (now: number, counts: readonly Count[], more: Partial<Fencing> = {}): number =>
  floorOf({ counts, now, tokens: [], isSource: false, ...more });

test.each([0, 2 ** 39, 2 ** 40])(
  "from command %i on, a century of nightly drills leaves every backup able to outrun the cluster",
  (first) => {
    const counts = [{ time: 0, commandNumber: first }];
    let reached = first;
    let leastLead = Infinity;
    for (let now = DAY; now <= 36_525 * DAY; now += DAY) {
      reached = Math.max(reached + COMMANDS_PER_DAY, floorAt(now, counts.slice(-7), { isSource: true }));
      // The cluster is lost, and a single backup is left: the oldest or the newest.
      for (const left of [counts[0]!, counts.at(-1)!])
        leastLead = Math.min(leastLead, floorAt(now, [left]) - reached);
      counts.push({ time: now, commandNumber: reached });
    }
    expect(leastLead).toBeGreaterThan(0);
    expect(reached).toBeLessThan(MAX_COMMAND_NUMBER / 3);
  },
);

test("a restore begins above what a later backup has seen, and above a drill of an earlier one", () => {
  const [old, recent] = [
    { time: 0, commandNumber: 5 },
    { time: 90 * DAY, commandNumber: 9 },
  ];
  expect(floorAt(90 * DAY, [old, { ...recent, commandNumber: 1e14 }])).toBeGreaterThan(1e14);
  expect(floorAt(90 * DAY, [old, recent])).toBeGreaterThan(floorAt(90 * DAY, [old], { isSource: true }));
});

test("each restore of one backup outruns ten recoveries since the last, also if the clock goes back", () => {
  const counts = [{ time: 0, commandNumber: 5 }];
  const skips: Count[] = [];
  let reached = 5;
  for (const time of [1000, 2000, 30 * DAY, DAY]) {
    const commandNumber = floorAt(time, counts, { skips });
    expect(commandNumber).toBeGreaterThan(reached + 10 * RECOVERY_LEAP);
    skips.push({ time, commandNumber });
    reached = commandNumber;
  }
});

test("the newest backup alone outruns a drill", () => {
  const old = { time: 0, commandNumber: 5 };
  for (const commandNumber of [5, 9]) {
    const newest = { time: 90 * DAY, commandNumber };
    const drill = floorAt(90 * DAY, [old, newest], { isSource: true });
    expect(floorAt(90 * DAY + 1000, [newest])).toBeGreaterThan(drill);
  }
});

test("a backup outruns drills of its later moments", () => {
  const backup = { time: 0, commandNumber: 5 };
  let moment: Count = backup;
  for (let time = 1000; time <= 100_000; time += 1000)
    moment = {
      time,
      commandNumber: floorAt(time, [backup], { moment, isSource: true }) + 10,
    };
  expect(floorAt(101_000, [backup])).toBeGreaterThan(moment.commandNumber);
});

test("a restore begins no lower than its moment, and in another cluster skips from there", () => {
  const counts = [{ time: 0, commandNumber: 5 }];
  const moment = { time: 1000, commandNumber: 1e12 };
  expect(floorAt(2000, counts, { moment, isSource: true })).toBe(1e12);
  expect(floorAt(2000, counts, { moment })).toBeGreaterThan(1e12 + 1e10);
});

test.each([3e10, 2 ** 40 + 1, 1e15])(
  "tokens go on above a lock's or a directory's of command %i",
  (command) => {
    expect(floorAt(0, [], { tokens: [command] })).toBe(command);
    expect(floorAt(0, [], { tokens: [firstSerialOf(command) + 1] })).toBeGreaterThan(command);
  },
);

test("a restore without room for its skip is refused, unless the highest tokens are named", () => {
  const counts = [{ time: 0, commandNumber: 2 ** 40 - 2e10 }];
  expect(() => floorAt(100_000 * DAY, counts)).toThrow("no room");
  expect(floorAt(100_000 * DAY, counts, { tokens: [2 ** 41] })).toBe(2 ** 41);
  expect(() => floorAt(0, [], { tokens: [Number.MAX_SAFE_INTEGER] })).toThrow("no room");
});

test("the last backup outruns drills of an old stream", () => {
  const stream = { time: 0, commandNumber: 5 };
  for (const commandNumber of [5, 1e11]) {
    const last = { time: 90 * DAY, commandNumber };
    const source = { isSource: true, lastBackup: last.time, original: commandNumber + 1 };
    const drill = floorAt(last.time, [stream], source);
    expect(drill).toBeGreaterThan(commandNumber);
    expect(floorAt(last.time + 1000, [last])).toBeGreaterThan(drill);
  }
});
