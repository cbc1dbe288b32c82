/** What monitoring asks of a shard. */
import { expect, test } from "vitest";
import { checkRecords } from "../../engine/records.testkit.ts";
import * as queueCalls from "../../../api/types/queue/calls.ts";
import { TestQueue } from "./queues.testkit.ts";

test.each([
  ["set a 1", ["q"]],
  ["copy q r", ["q", "r"]],
  ["rename q r", ["r"]],
  ["rename other q", []],
  ["sunionstore q other", []],
  ["set q 1", []],
  ["del q", []],
  ["pexpire q 5", []],
  [".flush", []],
])("after %s, the queues are %j", (line, queues) => {
  const shard = new TestQueue();
  shard.say("add a");
  shard.run("sadd", "other", "x");
  const [name, ...args] = line.split(" ");
  shard.run(name!, ...args);
  shard.time += 10;
  shard.run("set", "b", "1");
  expect(shard.run(".queues", "", "3")).toEqual([null, queues]);
  checkRecords(shard);
});

test.each([
  [1500, 0],
  [1500, 7],
  [7, 1500],
])("of %i forgotten and %i kept jobs, an idle queue shows the kept ones", (forgotten, kept) => {
  const queue = new TestQueue();
  const jobs = Array.from({ length: forgotten + kept }, (_, i) => ({
    data: Uint8Array.of(1),
    keep: i < forgotten ? 50 : 51,
  }));
  queue.ask(queueCalls.add(jobs));
  while (queue.work().length > 0);
  queue.time += 50;
  expect(queue.ask(queueCalls.stats()).completed).toBe(kept);
  expect(queue.ask(queueCalls.list("completed")).jobs).toHaveLength(Math.min(kept, 100));
});
