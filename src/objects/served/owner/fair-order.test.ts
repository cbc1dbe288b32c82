/** The order of a busy object's queue (../capacity/SPEC.md, CP7 and CP8). Capital letters are pages. */
import { expect, test } from "vitest";
import { FairOrder, insertTimer } from "./fair-order.ts";
import type { CallTask, Task } from "./tasks.ts";

const callOf = (id: string): CallTask =>
  ({ kind: "call", id, origin: id, round: 0, request: { caller: id < "a" ? id : undefined } }) as CallTask;
const other = (): Task => ({ kind: "timer", id: "." }) as Task;
const textOf = (queue: readonly Task[]): string => queue.map(({ id }) => id).join("");

/** A dot is a task that is no call, and a minus lets the first task run. */
function queueAfter(events: string): Task[] {
  const [order, queue] = [new FairOrder(), [] as Task[]];
  for (const id of events) {
    if (id === "-") queue.shift();
    else if (id === ".") queue.push(other());
    else order.insert(queue, callOf(id));
  }
  return queue;
}

test.each([
  ["the program's calls take turns with all pages together", "ABCDEFwww", "AwBwCwDEF"],
  ["pages wait for two calls of a flood each", "wwwwwwwABC", "wwAwwBwwCw"],
  ["a flooding client delays itself", "wwwwwx", "wwxwww"],
  ["a flooding page delays itself", "AAAAAB", "AABAAA"],
  ["a caller that has paused is not behind those who are new", "wwww----xxxxw", "xxwxx"],
  ["other tasks are passed only with a call before them", "..ABC.Dw", "..AwBC.D"],
  ["a call that passes no call passes no other task", "..w", "..w"],
])("%s", (_, events, order) => {
  expect(textOf(queueAfter(events))).toBe(order);
});

test("a timer passes only what came after it fell due", () => {
  const queue = queueAfter("ABCD");
  insertTimer(queue, other(), ({ id }) => id > "B");
  expect(textOf(queue)).toBe("AB.CD");
});

test.each([
  ["A", 0],
  ["ABCD", 6],
])("a backlog of timers lets %s run after %i of them", (calls, count) => {
  const queue = queueAfter(calls);
  let rung = -1;
  do {
    insertTimer(queue, other(), () => true);
    rung++;
  } while (queue.shift()!.kind === "timer" && rung < 100);
  expect(rung).toBe(count);
});
