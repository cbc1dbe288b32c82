import { expect, test } from "vitest";
import { TurnLoop } from "./loop.ts";

/** The writes of each turn, if the iterations of the event loop bring so many and take so long. */
function turnsOf(iterations: readonly number[], iterationMs: number): number[] {
  const deferred: (() => void)[] = [];
  const turns: number[] = [];
  let now = 0;
  let open = 0;
  const clock = { now: () => now, defer: (task: () => void) => void deferred.push(task) };
  const loop = new TurnLoop(clock, { send: () => true }, () => {
    turns.push(open);
    open = 0;
  });
  for (const writes of iterations) {
    loop.schedule();
    for (let i = 0; i < writes; i++) loop.noteWrite();
    open += writes;
    now += iterationMs;
    for (const task of deferred.splice(0)) task();
  }
  return turns;
}

test("a turn without writes ends with its iteration", () => {
  expect(turnsOf([0, 0], 0)).toEqual([0, 0]);
});

test("a turn ends with the first iteration that brings no write", () => {
  expect(turnsOf([3, 2, 1, 0, 1, 0], 0.1)).toEqual([6, 1]);
});

test("a turn ends after 2 ms, although writes keep arriving", () => {
  expect(turnsOf([1, 1, 1, 1, 1, 1, 1, 1], 0.5)).toEqual([4, 4]);
});

test("a turn ends once it has many writes, also if the clock stands still", () => {
  expect(turnsOf([200, 200, 300], 0)).toEqual([400, 300]);
});

test("the last turn of a stopping node ends before its transport is closed", () => {
  const deferred: (() => void)[] = [];
  const events: string[] = [];
  const clock = { now: () => 0, defer: (task: () => void) => void deferred.push(task) };
  const loop = new TurnLoop(clock, { send: () => true }, () => events.push("flushed"));
  loop.schedule();
  loop.noteWrite();
  loop.stop();
  clock.defer(() => events.push("closed"));
  for (const task of deferred) task();
  expect(events).toEqual(["flushed", "closed"]);
});
