import { expect, test } from "vitest";
import { Scheduler } from "../../sim/scheduler.ts";
import { SimulatedClock } from "../../sim/simulated-clock.ts";
import { binaryBytes, binaryString } from "../bytes.ts";
import { groupId } from "../ids.ts";
import { KeyWaits, type KeyWaitsHost, MAX_SILENCE_MS, type NotYet } from "./key-waits.ts";

type Listener = Parameters<KeyWaitsHost["watch"]>[2];

/**
 * A shard with things to take. An attempt takes effect at once and is answered after 10 ms; a watch starts after 5
 * ms.
 */
class Shelf {
  readonly scheduler = new Scheduler();
  readonly stock = new Map<string, number>();
  readonly watches = new Map<Listener, string>();
  readonly ends: string[] = [];
  attempts = 0;
  readonly waits = new KeyWaits({
    clock: new SimulatedClock(this.scheduler),
    groupOf: () => groupId(1),
    watch: (_group, prefix, listener) => {
      const start = this.scheduler.after(5, () => {
        this.watches.set(listener, binaryString(prefix));
        listener.onStart();
      });
      return {
        close: () => {
          start.cancel();
          this.watches.delete(listener);
        },
      };
    },
  });

  take(who: string, from = "k", hint: Partial<NotYet> = {}, timeout = Infinity): () => void {
    const keys = from.split(" ");
    return this.waits.wait({
      keys: keys.map((key) => binaryBytes(key)),
      line: "take",
      timeout,
      attempt: (tried) => {
        this.attempts++;
        const key = keys.find((each) => this.stock.get(each)) ?? "";
        const left = this.stock.get(key) ?? 0;
        this.stock.set(key, Math.max(0, left - 1));
        this.scheduler.after(10, () => tried(left > 0 ? null : { retryAfter: null, ...hint }));
      },
      ended: (end) => this.ends.push(`${who} ${end}`),
    });
  }

  put(count: number, key = "k"): void {
    this.stock.set(key, count);
    for (const [listener, prefix] of this.watches)
      if (key.startsWith(prefix)) listener.onEvents([{ changes: [{ key: binaryBytes(key) }] }]);
  }

  pass(milliseconds: number): void {
    this.scheduler.run(this.scheduler.now() + milliseconds);
  }
}

test("a change is noticed whenever it comes, also while the watch is opened for another key", () => {
  for (const key of ["k", "k2", "other"])
    for (let begin = 0; begin < 30; begin++)
      for (let change = 0; change < 30; change++) {
        const shelf = new Shelf();
        shelf.take("a");
        shelf.pass(begin);
        shelf.take("b", key);
        shelf.pass(change);
        shelf.put(2, key);
        shelf.pass(100);
        expect(shelf.ends, `${key} ${begin} ${change}`).toContain("b done");
        expect(shelf.watches.size).toBe(1);
      }
});

test("one change retries two of 1,000 waiters; enough for all serves them together", () => {
  const shelf = new Shelf();
  for (let i = 0; i < 1000; i++) shelf.take(String(i));
  shelf.pass(100);
  shelf.attempts = 0;
  shelf.put(1);
  shelf.pass(5000);
  expect([shelf.ends, shelf.attempts]).toEqual([["0 done"], 2]);
  shelf.put(999);
  shelf.pass(200);
  expect(shelf.ends).toEqual(Array.from({ length: 1000 }, (_, i) => `${i} done`));
  shelf.pass(MAX_SILENCE_MS);
  expect([shelf.watches.size, shelf.scheduler.pending]).toEqual([0, 0]);
});

test("the lowest rank retries at its hinted time, and any waiter at its refresh time", () => {
  const shelf = new Shelf();
  shelf.take("a", "k", { rank: 9, refreshAfter: 2000 });
  shelf.take("b", "k", { rank: 8 });
  shelf.take("c", "k", { rank: 7, retryAfter: 1000 });
  shelf.pass(900);
  shelf.stock.set("k", 1);
  shelf.pass(200);
  expect(shelf.ends).toEqual(["c done"]);
  shelf.stock.set("k", 1);
  shelf.pass(1000);
  expect(shelf.ends).toEqual(["c done", "a done"]);
});

test.each(["ends", "falls silent"])("a watch that %s is replaced", (fate) => {
  const shelf = new Shelf();
  shelf.take("a");
  shelf.take("b");
  shelf.pass(100);
  if (fate === "ends") for (const listener of shelf.watches.keys()) listener.onEnd("closing", "");
  shelf.watches.clear();
  shelf.put(1);
  shelf.pass(fate === "ends" ? 200 : MAX_SILENCE_MS);
  expect(shelf.ends).toEqual(["a done"]);
  shelf.put(1);
  shelf.pass(20);
  expect(shelf.ends).toEqual(["a done", "b done"]);
});

test("deadline and cancellation wait for the attempt under way, and closing leaves no timer", () => {
  const shelf = new Shelf();
  shelf.put(1);
  shelf.take("a")();
  shelf.take("b")();
  shelf.take("c", "k", {}, 50);
  shelf.take("d");
  expect(shelf.ends).toEqual([]);
  shelf.pass(100);
  shelf.waits.close();
  expect(shelf.ends).toEqual(["a done", "b cancelled", "c timeout", "d cancelled"]);
  expect(shelf.scheduler.pending).toBe(0);
});

test("a waiter for several keys has its turn at each, and leaves every line when it is served", () => {
  for (const first of ["x", "y"]) {
    const shelf = new Shelf();
    shelf.take("both", "x y x");
    shelf.take("x", "x");
    shelf.take("y", "y");
    shelf.pass(100);
    shelf.put(1, first);
    shelf.pass(100);
    expect(shelf.ends).toEqual(["both done"]);
    shelf.put(1, "x");
    shelf.put(1, "y");
    shelf.pass(3 * MAX_SILENCE_MS);
    expect(shelf.ends).toEqual(["both done", "x done", "y done"]);
    expect(shelf.watches.size).toBe(0);
  }
});
