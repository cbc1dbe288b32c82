import { expect, test, vi } from "vitest";
import { bytes } from "../../data.testkit.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import * as queueCalls from "../../../api/types/queue/calls.ts";
import { Queue } from "./queue.ts";
import { TestQueue } from "./queues.testkit.ts";

function filled(count: number, options = {}): TestQueue {
  const queue = new TestQueue();
  for (let from = 0; from < count; from += 1000) {
    const length = Math.min(1000, count - from);
    queue.ask(queueCalls.add(Array.from({ length }, (_, i) => ({ data: bytes(from + i), ...options }))));
  }
  return queue;
}

test("backoff doubles up to its limit, and the last failure makes a dead letter", () => {
  const queue = filled(1, { attempts: 5, backoff: 100, maxBackoff: 500 });
  const keys = new Set<string>();
  for (const least of [100, 200, 400, 500]) {
    const [job] = queue.take();
    keys.add(job!.idempotencyKey);
    expect(queue.ask(queueCalls.fail(job!.receipt, "no"))).toBe("delayed");
    const { dueIn } = queue.ask(queueCalls.take());
    expect(dueIn).toBeGreaterThanOrEqual(least);
    expect(dueIn).toBeLessThan(least * 1.25);
    queue.time += dueIn!;
  }
  expect(keys.size).toBe(1);
  expect(queue.ask(queueCalls.fail(queue.take()[0]!.receipt, "€".repeat(1000)))).toBe("dead");
  expect(queue.ask(queueCalls.job("@1"))).toMatchObject({ attempt: 5, error: "€".repeat(682) });
  expect(queue.say("retry")).toEqual([1, 0]);
  expect(queue.work()).toEqual(["0"]);
  expect(queue.ask(queueCalls.stats()).totals).toEqual({
    added: 1,
    started: 6,
    completed: 1,
    failed: 5,
    expired: 0,
    dead: 1,
  });
});

test("QUEUE.ACKALL completes all jobs or none, and QUEUE.NEXT those whose leases hold", () => {
  const queue = filled(4);
  const [a, b, c] = queue.take(3).map(({ receipt }) => receipt) as [string, string, string];
  const completed = (): number => queue.ask(queueCalls.stats()).totals.completed;
  expect(() =>
    queue.ask({ ...queueCalls.ackMany([a, a].map((receipt) => ({ receipt }))), name: "queue.ackall" }),
  ).toThrow("FENCED");
  expect(completed()).toBe(0);
  expect([queue.say("ackall", a, b), completed()]).toEqual([{ status: "OK" }, 2]);
  const { jobs, held } = queue.ask(
    queueCalls.next({ count: 2, lease: 1000 }, [{ receipt: b }, { receipt: c }]),
  );
  expect([jobs.map(({ id }) => id), held, completed()]).toEqual([["@4"], [false, true], 3]);
});

test("a job that crashes its workers is dead-lettered without the rest of its batch", () => {
  const queue = filled(8, { keep: 0 });
  for (;;) {
    const { jobs, dueIn } = queue.ask(queueCalls.take({ count: 8, lease: 1000 }));
    if (dueIn === null) break;
    if (jobs.every(({ id }) => id !== "@3")) for (const job of jobs) queue.ask(queueCalls.ack(job));
    queue.time += dueIn;
  }
  expect(queue.ask(queueCalls.list("dead")).jobs).toMatchObject([
    { id: "@3", attempt: 10, error: expect.stringContaining("lease ended") },
  ]);
  expect(queue.ask(queueCalls.stats()).totals.completed).toBe(7);
});

test("a tree of jobs runs from its leaves, also within one group, and results outlive the children", () => {
  const queue = new TestQueue();
  const tree =
    "add root ID r GROUP g CHILDREN 2 JOB a GROUP g KEEP 0 CHILDREN 1 JOB leaf GROUP g JOB b GROUP h OPTIONAL";
  expect(queue.say(tree)).toEqual(["r", { status: "added" }]);
  expect(queue.say(tree)).toEqual(["r", { status: "duplicate" }]);
  const [leaf, optional] = queue.take();
  expect([leaf!.id, optional!.id]).toEqual(["@3", "@4"]);
  queue.say(`ack ${leaf!.receipt}`);
  queue.say(`ack ${queue.take()[0]!.receipt} RESULT 42`);
  queue.say(`fail ${optional!.receipt} DEAD ERROR broken`);
  expect(queue.ask(queueCalls.children("r")).jobs).toEqual([
    { id: "@2", state: "completed", result: bytes(42), error: null },
    { id: "@4", state: "dead", result: null, error: "broken" },
  ]);
  expect([queue.work(), queue.work()]).toEqual([["root"], []]);
  queue.expectNoLeak();
});

test("a lease is over at its end, however many others are still to be settled", () => {
  const queue = filled(100);
  const last = queue.take().at(-1)!;
  queue.time += 1000;
  expect(queue.say(`mack ${last.receipt}`)).toEqual([0]);
});

test("a take says when the rate limit lets the next job start", () => {
  const queue = filled(3);
  queue.say("limit RATE 2 500");
  queue.take(1);
  queue.time += 200;
  expect(queue.ask(queueCalls.take({ count: 5 }))).toMatchObject({ jobs: [{ id: "@2" }], dueIn: 300 });
});

test("an empty take changes nothing, and creates no key", () => {
  for (const queue of [filled(0), filled(1, { delay: 5 })]) {
    const before = queue.records.dump();
    queue.take();
    expect(queue.records.dump()).toEqual(before);
  }
});

test("a take fits into what a session remembers, unless one job alone is larger", () => {
  expect(filled(9, { data: new Uint8Array(20_000) }).take()).toHaveLength(3);
  expect(filled(2, { data: new Uint8Array(99_000) }).take()).toHaveLength(1);
});

test("a command reads few records, however many jobs wait or are due", () => {
  const queue = filled(20_000, { delay: 5 });
  const get = vi.spyOn(queue.records, "get");
  queue.say("add now");
  expect(queue.work()).toEqual(["now"]);
  expect(get.mock.calls.length).toBeLessThan(20);
  queue.time += 5;
  expect(queue.take(1)).toMatchObject([{ id: "@1" }]);
  expect(get.mock.calls.length).toBeLessThan(200);
});

test("a cursor outlives its job, and a drain goes in rounds", () => {
  const queue = filled(1500);
  const { cursor } = queue.ask(queueCalls.list("waiting", { count: 2 }));
  queue.take(2);
  expect(queue.ask(queueCalls.list("waiting", { cursor, count: 1 })).jobs).toMatchObject([{ id: "@3" }]);
  expect([queue.say("drain"), queue.say("drain WAITING")]).toEqual([
    [1000, 498],
    [498, 0],
  ]);
  queue.expectNoLeak();
});

test("generic key commands work on a queue, and old receipts fail on a recreated one", () => {
  const queue = filled(2);
  const [old] = queue.take(1);
  expect(queue.run("type", "q")).toEqual({ status: "queue" });
  expect(queue.run("copy", "q", "other")).toBe(1);
  queue.run("pexpire", "q", 1);
  queue.time++;
  queue.say("add new");
  expect(queue.take()[0]!.idempotencyKey).not.toBe(old!.idempotencyKey);
  expect(() => queue.ask(queueCalls.ack(old!))).toThrow(/^FENCED/);
  queue.run("rename", "other", "q");
  expect(queue.work()).toEqual(["1"]);
  queue.run("set", "q", "text");
  expect(queue.say("add x")).toEqual({ error: expect.stringMatching(/^WRONGTYPE/) });
  checkRecords(queue);
});

test.each([
  ["add x PRIORITY 101", "PRIORITY must be a whole number from -100 to 100"],
  ["add x DELAY 5s", "DELAY must be a whole number"],
  ["add x DELAY", "DELAY needs a value"],
  ["add x y\r\n", "syntax error at 'y??'"],
  ["add x REPLACE", "REPLACE needs an ID"],
  ["add x ID @7", "the queue's own"],
  ["add x CHILDREN 2 JOB y", "fewer jobs follow"],
  ["add x ID a CHILDREN 1 JOB y ID a", "belongs to another job"],
  ["add x JOB y PARENT nobody", "no job 'nobody'"],
  ["add x JOB far-too-long", "has 12 bytes, and the keyspace takes 8"],
  ["ack 17", "'17' is not a receipt"],
  ["list failed", "a state is one of waiting"],
  ["schedule s x CRON @daily TZ Mars", "'Mars' is no known time zone"],
])("%j is refused, and changes nothing", (line, why) => {
  const queue = filled(1);
  queue.maxValueBytes = 8;
  const before = queue.records.dump();
  expect(queue.say(line)).toEqual({ error: expect.stringContaining(why) });
  expect(queue.records.dump()).toEqual(before);
});

test("a parent waits for the job that replaces its dead child", () => {
  const queue = new TestQueue();
  queue.say("add parent CHILDREN 1 JOB wrong ID child");
  queue.say(`fail ${queue.take()[0]!.receipt} DEAD`);
  queue.say("add corrected ID child REPLACE");
  expect([queue.work(), queue.work()]).toEqual([["corrected"], ["parent"]]);
  queue.expectNoLeak();
});

test.each(["fail %", "fail % DEAD", "release %", "renew 1 %"])(
  "a job that was replaced while active never starts again after `%s`, and frees its group and parent",
  (ending) => {
    const queue = new TestQueue();
    queue.say("add parent CHILDREN 1 JOB old ID page GROUP g BACKOFF 0");
    const { receipt } = queue.take()[0]!;
    queue.say("add new ID page GROUP g REPLACE");
    queue.say(ending.replace("%", receipt));
    queue.time += 2000;
    queue.say("retry @2");
    expect([queue.work(), queue.work(), queue.work()]).toEqual([["new"], ["parent"], []]);
    queue.expectNoLeak();
  },
);

test("log entries of version 5 retry a replaced job, as they did when they were written", () => {
  const queue = new TestQueue();
  queue.clusterVersion = 5;
  queue.say("add old ID page");
  const { receipt } = queue.take()[0]!;
  queue.say("add new ID page REPLACE");
  queue.say(`release ${receipt}`);
  expect(queue.work()).toEqual(["old", "new"]);
});

test.each(["", " GROUP g"])(
  "the newest data waits for the attempt of the job that it replaced:%s",
  (group) => {
    const queue = new TestQueue();
    queue.say(`add old ID page${group}`);
    const { receipt } = queue.take()[0]!;
    queue.say(`add removed ID page${group} REPLACE`);
    queue.say("remove page");
    for (const data of ["newer", "newest"]) queue.say(`add ${data} ID page${group} REPLACE`);
    expect(queue.work()).toEqual([]);
    queue.say(`ack ${receipt}`);
    expect([queue.work(), queue.work()]).toEqual([["newest"], []]);
  },
);

/** "paid" is dead, and "refunded" is behind it. */
function held(clusterVersion?: number, ending = "fail % DEAD"): TestQueue {
  const queue = new TestQueue();
  const newest = queue.clusterVersion;
  queue.clusterVersion = clusterVersion ?? newest;
  queue.say("add paid ID paid GROUP g ATTEMPTS 1 JOB refunded GROUP g PRIORITY 100");
  queue.say(ending.replace("%", queue.take()[0]!.receipt));
  queue.clusterVersion = newest;
  queue.time += 86_400_000;
  return queue;
}

const heldGroups = (queue: TestQueue): number => queue.ask(queueCalls.stats()).heldGroups;

test.each(["fail %", "fail % DEAD", "renew 1 %"])(
  "a job that dies of `%s` holds its group alone",
  (ending) => {
    const queue = held(undefined, ending);
    for (const line of ["pause", "resume", "add again ID paid GROUP g", "add other GROUP h JOB free"])
      queue.say(line);
    expect([queue.work(), queue.work(), heldGroups(queue)]).toEqual([["other", "free"], [], 1]);
    expect(queue.ask(queueCalls.job("paid"))).toMatchObject({ state: "dead", holdsGroup: true });
    queue.say("drain");
    queue.say("add later GROUP g");
    expect(queue.work()).toEqual([]);
    queue.expectNoLeak();
  },
);

test.each([
  ["retry paid", ["paid", "refunded"]],
  ["retry", ["paid", "refunded"]],
  ["add mended ID paid REPLACE", ["mended", "refunded"]],
  ["remove paid", ["refunded"]],
  ["drain dead", ["refunded"]],
])("after `%s`, a held group runs %j", (line, order) => {
  const queue = held();
  queue.say(line);
  expect([heldGroups(queue), ...order.map(() => queue.work())]).toEqual([0, ...order.map((data) => [data])]);
  queue.expectNoLeak();
});

test("a job that died in a log entry of version 12 holds nothing, and is retried last", () => {
  const queue = held(12);
  expect(heldGroups(queue)).toBe(0);
  queue.say("retry");
  expect([queue.work(), queue.work()]).toEqual([["refunded"], ["paid"]]);
});

test("no job passes a parent in its group, whose child is dead", () => {
  const queue = new TestQueue();
  queue.say("add parent GROUP g CHILDREN 1 JOB child JOB later GROUP g");
  expect(queue.say("add x PARENT @2 GROUP h")).toEqual({
    error: expect.stringContaining("wait for each other"),
  });
  queue.say(`fail ${queue.take()[0]!.receipt} DEAD`);
  expect([queue.work(), heldGroups(queue)]).toEqual([[], 1]);
  queue.say("retry");
  expect(heldGroups(queue)).toBe(0);
  expect([queue.work(), queue.work(), queue.work()]).toEqual([["child"], ["parent"], ["later"]]);
});

test.each([
  "retry leaf",
  "remove leaf",
  "remove middle",
  "remove top",
  "add x ID leaf REPLACE",
  "add x PARENT middle",
])("a group is held while its first job waits only for dead descendants, until `%s`", (line) => {
  const queue = new TestQueue();
  queue.say("add first GROUP g JOB x ID top GROUP g CHILDREN 1 JOB x ID middle CHILDREN 1 JOB x ID leaf");
  const [first, leaf] = queue.take();
  queue.say(`fail ${leaf!.receipt} DEAD`);
  expect(heldGroups(queue)).toBe(0);
  queue.say(`ack ${first!.receipt}`);
  expect(heldGroups(queue)).toBe(1);
  queue.say(line);
  expect(heldGroups(queue)).toBe(0);
  queue.expectNoLeak();
});

test("a time in seconds is refused from version 13 on, unlike 0 and times in the past", () => {
  const queue = new TestQueue();
  expect(queue.say("add x AT 1800000000")).toEqual({ error: expect.stringContaining("not seconds") });
  queue.say(`add zero AT 0 JOB past AT ${Date.UTC(2001, 0)}`);
  queue.clusterVersion = 12;
  queue.say("add old AT 1800000000");
  expect(queue.work()).toEqual(["zero", "past", "old"]);
});

test("a parent of version 12 still gives way to its child", () => {
  const queue = new TestQueue();
  const newest = queue.clusterVersion;
  queue.clusterVersion = 12;
  queue.say("add parent GROUP g");
  const { receipt } = queue.take()[0]!;
  queue.say("add child GROUP g PARENT @1");
  queue.clusterVersion = newest;
  queue.say(`release ${receipt}`);
  expect([queue.work(), queue.work()]).toEqual([["child"], ["parent"]]);
});

test.each([
  ["is renewed", 1000],
  ["has a long lease", 3_600_000],
])("the oldest attempt shows among younger ones if it %s", (_, lease) => {
  const queue = filled(10);
  const { receipt } = queue.take(1, lease)[0]!;
  for (let i = 0; i < 5; i++) {
    queue.time += 500;
    queue.take(1, 600);
    queue.say(`renew 1000 ${receipt}`);
  }
  expect(queue.ask(queueCalls.stats())).toMatchObject({ oldestActiveId: "@1", oldestActiveAge: 2500 });
  queue.say(`ack ${receipt}`);
  expect(queue.ask(queueCalls.stats()).oldestActiveAge).toBeLessThan(600);
  queue.expectNoLeak();
});

test.each([2 ** 32, 2 ** 48])("jobs keep their order while their numbers and tokens pass %i", (edge) => {
  const saving = vi.spyOn(Queue.prototype, "save").mockImplementation(function (this: Queue, ...args) {
    saving.mockRestore();
    this.totals.added = this.lastToken = edge - 3;
    this.save(...args);
  });
  const queue = filled(1);
  const later = Array.from({ length: 50 }, (_, i) => `job-${i}`);
  for (const data of later) queue.say("add", data);
  expect(queue.ask(queueCalls.job(`@${edge + 1}`))).toMatchObject({ state: "waiting" });
  expect(queue.work()).toEqual(["0", ...later]);
  queue.expectNoLeak();
});
