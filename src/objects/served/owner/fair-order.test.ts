/** The order of a busy object's queue (../capacity/SPEC.md, CP7). Capital letters are pages, b has a long timeout, and m a medium one. */
import { expect, test } from "vitest";
import { FairOrder } from "./fair-order.ts";
import type { CallTask, Task } from "./tasks.ts";

const callOf = (id: string, receivedAt = 0): CallTask =>
  ({
    kind: "call",
    id,
    origin: id,
    round: 0,
    receivedAt,
    deadline: { b: 600_000, m: 60_000 }[id] ?? 100,
    request: { caller: id < "a" ? id : undefined },
  }) as CallTask;
const other = (): Task => ({ kind: "timer", id: "." }) as Task;
const textOf = (queue: readonly Task[]): string => queue.map(({ id }) => id).join("");

/** A dot is a task that is no call. A minus starts the next task, and an exclamation mark lets it expire. */
function play(events: string, now = 30): { queue: Task[]; started: string } {
  const [order, queue] = [new FairOrder(), [] as Task[]];
  let started = "";
  for (const [at, id] of [...events].entries()) {
    if (id === ".") queue.push(other());
    else if (id !== "-" && id !== "!") order.insert(queue, callOf(id, at));
    else {
      order.giveTurn(queue, now);
      const task = queue.shift()!;
      if (id === "!") continue;
      order.onStart(task, now);
      started += task.id;
    }
  }
  return { queue, started };
}

const queueAfter = (events: string): Task[] => play(events).queue;

test.each([
  ["the program's calls pass only the pages' calls that came later", "ABCwwwwwDEF", "ABCwwDwwEwF"],
  ["the program's calls pass a flooding page", "AAAAAw", "AAwAAA"],
  ["pages wait for two calls of a flood each", "wwwwwwwABC", "wwAwwBwwCw"],
  ["a long timeout costs the program no turn while no call expires", "bbbbbbbABC", "bbAbbBbbCb"],
  ["a call that expires uses no turn", "wwwwwwABCDE--!!!", "wwDwwEww"],
  ["a flooding client delays itself", "wwwwwx", "wwxwww"],
  ["a flooding page delays itself", "AAAAAB", "AABAAA"],
  ["a caller that has paused is not behind those who are new", "wwww----xxxxw", "wwwwxxwxx"],
  ["other tasks are passed only with a call before them", "..AAA.Aw", "..AAwA.A"],
  ["a call that passes no call passes no other task", "..w", "..w"],
])("%s", (_, events, order) => {
  expect(play(events + "-".repeat(queueAfter(events).length)).started).toBe(order);
});

test("few calls pass pages that have waited for a third of their timeout", () => {
  expect(play("bbbbbbABCDEF" + "-".repeat(12), 60).started).toContain("ABCD");
});

test.each([
  ["bulk work waits for pages that are short of time", "b", "ABb"],
  ["other work passes such pages", "m", "mAB"],
  ["bulk work does not hold up other work behind it", "bm", "bABm"],
])("once a call has expired, %s", (_, work, expected) => {
  const order = new FairOrder();
  order.giveTurn([{ ...callOf("x"), deadline: 10 }], 85);
  const queue: Task[] = [callOf("A", 1), callOf("B", 2), ...Array.from(work, (id) => callOf(id))];
  order.giveTurn(queue, 85);
  expect(textOf(queue)).toBe(expected);
});

test("one late page does not hold back the program's calls", () => {
  const queue: Task[] = [callOf("A", 1), callOf("B", 80), callOf("w")];
  new FairOrder().giveTurn(queue, 85);
  expect(textOf(queue)).toBe("wAB");
});

test.each([
  ["w", true],
  ["B", true],
  ["A", false],
])("whether %s passes a flooding page: %s", (id, passes) => {
  const [order, queue] = [new FairOrder(), [] as Task[]];
  for (const each of "AAAAAAw") order.insert(queue, callOf(each));
  expect(order.passes(queue, callOf(id))).toBe(passes);
});

test("a call on behalf of a visitor counts as a page's", () => {
  const visitors = { ...callOf("c", 1), request: { onBehalfOf: "ada" } } as CallTask;
  const queue: Task[] = [visitors, callOf("w")];
  new FairOrder().giveTurn(queue, 0);
  expect(textOf(queue)).toBe("wc");
});

test("once a call has expired, those that are about to are passed over", () => {
  const order = new FairOrder();
  const queue = [100, 105, 150].map((deadline, at): Task => ({ ...callOf("ABC"[at]!), deadline }));
  order.giveTurn(queue, 99);
  expect(textOf(queue)).toBe("ABC");
  order.giveTurn(queue, 100);
  expect(queue.shift()!.id).toBe("A");
  order.giveTurn(queue, 100);
  expect(textOf(queue)).toBe("CB");
});

test.each([
  [1000, 1000, "Bbb"],
  [150_000, 1000, "bBb"],
  [1000, 150_000, "bBb"],
])(
  "with calls of %i ms from pages and %i ms of its own, bulk work passes a late page only if it has to",
  (pageMs, workMs, expected) => {
    const [order, now] = [new FairOrder(), pageMs + workMs];
    order.giveTurn([{ ...callOf("x"), deadline: 0 }], 0);
    order.onStart(callOf("b"), 0);
    order.onStart(callOf("A"), workMs);
    order.onStart(callOf("b"), now);
    const page = { ...callOf("B", now - 1000), deadline: now + 1000 };
    const bulk = { ...callOf("b", now - 1001), deadline: now + 900_000 };
    const queue: Task[] = [page, ...Array.from({ length: 5 }, () => ({ ...bulk }))];
    order.giveTurn(queue, now);
    expect(textOf(queue).slice(0, 3)).toBe(expected);
  },
);
