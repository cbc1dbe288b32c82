import { expect, test } from "vitest";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { bytes, call } from "../../data.testkit.ts";
import { refuseMalformed } from "../../engine/malformed.ts";
import * as queueCalls from "../../../api/types/queue/calls.ts";
import { TestQueue } from "./queues.testkit.ts";

test.each([
  ["*/20 * * * * *", "UTC", "2027-01-01T00:00:40", "2027-01-01T00:01 2027-01-01T00:01:20"],
  ["0 9 * * MON-Friday", "UTC", "2027-01-01T09:00", "2027-01-04T09:00 2027-01-05T09:00"],
  ["0 0 ? * sat-sun", "UTC", "2027-01-01T09:00", "2027-01-02T00:00 2027-01-03T00:00 2027-01-09T00:00"],
  ["0 0 1-31/15 * ?", "Japan", "2027-01-20T00:00", "2027-01-30T15:00 2027-01-31T15:00"],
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

test.each(["", " GROUP g"])("runs take turns without piling up, and a dead one stops nothing:%s", (group) => {
  const queue = new TestQueue();
  queue.say(`schedule s tick EVERY 100 ATTEMPTS 2${group}`);
  const takeLater = () => {
    queue.time += 100;
    return queue.take(10, 60_000);
  };
  const expectNoRun = (): void => expect([takeLater(), takeLater(), takeLater()].flat()).toEqual([]);
  const [first] = takeLater();
  expectNoRun();
  queue.say(`fail ${first!.receipt} DELAY 400`);
  expectNoRun();
  queue.say(`fail ${takeLater()[0]!.receipt}`);
  expect(queue.ask(queueCalls.stats())).toMatchObject({ dead: 1, heldGroups: 0, totals: { added: 2 } });
  const [second] = queue.take(10, 60_000);
  queue.say("retry");
  expectNoRun();
  queue.say("drain");
  queue.say("schedule s tick EVERY 100 GROUP another");
  queue.say(`ack ${second!.receipt}`);
  expect(takeLater()).toHaveLength(1);
  queue.say("schedule s tick EVERY 100");
  expectNoRun();
  queue.say("unschedule s");
  queue.expectNoLeak();
});

test.each(["", " GROUP g"])("a run that waits only for dead descendants stops nothing:%s", (group) => {
  const queue = new TestQueue();
  queue.say(`schedule s tick EVERY 100${group}`);
  const takeLater = () => {
    queue.time += 100;
    return queue.take(10, 60_000);
  };
  const [first] = takeLater();
  queue.say("add slow PARENT @1 JOB middle PARENT @1 CHILDREN 1 JOB bad");
  queue.say(`release ${first!.receipt}`);
  const [slow, bad] = takeLater();
  queue.say(`fail ${bad!.receipt} DEAD`);
  expect(takeLater()).toEqual([]);
  queue.say(`ack ${slow!.receipt}`);
  expect([queue.work(), queue.ask(queueCalls.stats()).heldGroups]).toEqual([["tick"], 0]);
  const [third] = takeLater();
  queue.say("retry");
  expect([queue.work(), queue.work(), queue.work()]).toEqual([["bad"], ["middle"], []]);
  queue.say(`ack ${third!.receipt}`);
  expect(queue.take()).toMatchObject([{ id: "@1" }]);
  queue.say("unschedule s");
  queue.expectNoLeak();
});

test("runs overlap in log entries of version 12, and one that dies later does not stop its schedule", () => {
  const queue = new TestQueue();
  const newest = queue.clusterVersion;
  queue.clusterVersion = 12;
  queue.say("schedule grouped a EVERY 100 GROUP g");
  queue.say("schedule plain b EVERY 50");
  queue.time += 50;
  expect(queue.take()).toHaveLength(1);
  queue.time += 50;
  const [grouped, plain] = queue.take();
  expect([grouped!.group, plain!.group]).toEqual(["g", null]);
  queue.clusterVersion = newest;
  queue.say(`fail ${grouped!.receipt} DEAD`);
  queue.time += 100;
  expect(queue.work()).toEqual(["a"]);
});

test.each([
  ["* * *", "minute hour day"],
  ["60 * * * *", "'60' is no minute"],
  ["*/0 * * * *", "'*/0' is no minute"],
  ["*/90 * * * *", "'*/90' is no minute"],
  ["0 5-1 * * *", "'5-1' is no hour"],
  ["0 0 * * mon#2", "'mon#2' is no weekday"],
  ["0 0 30 2 *", "matches no day"],
  ["0 0 L * 5L", "'5l' is no weekday"],
  ["0 0 15W * *", "'15w' is no day"],
  ["H H * * *", "'h' is no minute"],
  ["@reboot", "minute hour day"],
  ["@every 5m", "give it as an option"],
  ["CRON_TZ=Asia/Tokyo 0 9 * * *", "give it as an option"],
  ["0 8 1 * ? *", "has a year"],
  ["0 8 ? * MON *", "has a year"],
  ["0 0 8 * * ? 2030", "has a year"],
  ["? 8 * * *", "a ? that is no day"],
  ["0 0 8 ? * 2-6", "name the weekdays"],
  ["*/45 * * * *", "write 0-59/45"],
  ["0 2/5 * * *", "write 2-23/5"],
  ["0 0 */2 * *", "write 1-31/2"],
  ["0 0 13 * 5", "a day and a weekday"],
])("%s is refused", (cron, why) => {
  expect(new TestQueue().say("schedule s x CRON", cron)).toEqual({ error: expect.stringContaining(why) });
});

test.each(["EST", "bst", "CET", "Etc/GMT+5", "UTC+5", "+05:00"])("the zone %s is refused", (zone) => {
  expect(new TestQueue().say("schedule s x CRON @daily OFFSETS 0 TZ", zone)).toEqual({
    error: expect.stringContaining("name a place"),
  });
});

test("an ambiguous schedule of an older log entry applies and runs as it did, though no node takes it any more", () => {
  const queue = new TestQueue();
  const old = call("queue.schedule", "q", "s", "tick", "CRON", "0 0 13 * 5", "TZ", "EST", "OFFSETS", -300);
  expect(refuseMalformed(old)).toBeInstanceOf(Failure);
  queue.time = Date.parse("2027-01-07T00:00Z");
  queue.clusterVersion = SINCE.unambiguousSchedules - 1;
  queue.write(old);
  queue.clusterVersion = SINCE.unambiguousSchedules;
  for (const day of ["08", "13", "15"]) {
    queue.time = Date.parse(`2027-01-${day}T05:00Z`);
    expect(queue.work()).toEqual(["tick"]);
  }
});
