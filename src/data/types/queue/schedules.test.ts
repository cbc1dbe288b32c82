import { expect, test } from "vitest";
import { bytes } from "../../data.testkit.ts";
import * as queueCalls from "../../../api/types/queue/calls.ts";
import { TestQueue } from "./queues.testkit.ts";

test.each([
  ["*/20 * * * * *", "UTC", "2027-01-01T00:00:40", "2027-01-01T00:01 2027-01-01T00:01:20"],
  ["0 9 * * MON-Friday", "UTC", "2027-01-01T09:00", "2027-01-04T09:00 2027-01-05T09:00"],
  ["0 0 ? * sat-sun", "UTC", "2027-01-01T09:00", "2027-01-02T00:00 2027-01-03T00:00 2027-01-09T00:00"],
  ["0 0 13 * 5", "UTC", "2027-01-07T00:00", "2027-01-08T00:00 2027-01-13T00:00 2027-01-15T00:00"],
  ["0 0 L feb *", "UTC", "2027-01-01T00:00", "2027-02-28T00:00 2028-02-29T00:00"],
  ["0 0 29 2 *", "Europe/Berlin", "2028-03-01T00:00", "2032-02-28T23:00"],
  ["@daily", "asia/kathmandu", "2027-01-01T00:00", "2027-01-01T18:15"],
  ["0 9 * * *", "America/New_York", "2027-03-13T00:00", "2027-03-13T14:00 2027-03-14T13:00"],
  // Half past two is skipped in spring, and comes twice in autumn.
  ["30 2 * * *", "Europe/Berlin", "2027-03-27T00:00", "2027-03-27T01:30 2027-03-28T01:00 2027-03-29T00:30"],
  ["30 2 * * *", "Europe/Berlin", "2027-10-30T12:00", "2027-10-31T00:30 2027-11-01T01:30"],
  ["30 * * * *", "Europe/Berlin", "2027-10-31T00:00", "2027-10-31T00:30 2027-10-31T01:30 2027-10-31T02:30"],
  ["30 * * * *", "Europe/Berlin", "2027-03-28T00:00", "2027-03-28T00:30 2027-03-28T01:30"],
])("%s in %s, from %s UTC", (cron, timeZone, from, times) => {
  const queue = new TestQueue();
  queue.time = Date.parse(`${from}Z`);
  queue.ask(queueCalls.schedule("s", bytes("tick"), { cron, timeZone, keep: 0 }, queue.time));
  for (const time of times.split(" ")) {
    queue.time = Date.parse(`${time}Z`) - 1;
    expect(queue.ask(queueCalls.take())).toEqual({ jobs: [], dueIn: 1 });
    queue.time++;
    expect(queue.work()).toEqual(["tick"]);
  }
});

test("a replica goes by the offsets in the log, whatever the zone is called", () => {
  const queue = new TestQueue();
  queue.time = Date.UTC(2027, 0, 1);
  expect(queue.say("schedule s x CRON @daily TZ Europe/Berlin OFFSETS -90")).toBe(
    Date.UTC(2027, 0, 1, 1, 30),
  );
});

test("declaring a schedule again keeps its time, and missed times make one job", () => {
  const queue = new TestQueue();
  const start = queue.time;
  queue.say("schedule s old EVERY 100");
  queue.time += 550;
  expect(queue.say("schedule s new EVERY 100")).toBe(start + 100);
  expect(queue.work()).toEqual(["new"]);
  expect(queue.ask(queueCalls.schedules())).toEqual([
    { name: "s", every: 100, cron: null, timeZone: null, nextAt: start + 600 },
  ]);
  queue.say("pause");
  for (let i = 0; i < 5; i++) {
    queue.time += 100;
    queue.take();
  }
  queue.say("resume");
  expect(queue.work()).toEqual(["new"]);
  expect([queue.say("unschedule s"), queue.say("unschedule s")]).toEqual([1, 0]);
  queue.expectNoLeak();
});

test.each([
  ["* * *", "minute hour day"],
  ["60 * * * *", "'60' is no minute"],
  ["*/0 * * * *", "'*/0' is no minute"],
  ["*/90 * * * *", "'*/90' is no minute"],
  ["0 5-1 * * *", "'5-1' is no hour"],
  ["0 0 * * mon#2", "'mon#2' is no weekday"],
  ["0 0 30 2 *", "matches no day"],
])("%s is refused", (cron, why) => {
  expect(new TestQueue().say("schedule s x CRON", cron)).toEqual({ error: expect.stringContaining(why) });
});
