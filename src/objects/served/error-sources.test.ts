/** Each error that a server reports of an object says where it has occurred. */
import { expect, onTestFinished, test, vi } from "vitest";
import { type ObjectServerOptions, served, servedContext } from "../../entries/client.ts";
import { simulate } from "../../entries/testing.ts";

const failure = new Error("The provider answered 503");

class Order {
  count = 0;

  work(): void {
    servedContext().start("_throwing");
  }
  timer(): void {
    servedContext().timers.set("_throw", { after: 10 });
  }
  ending(): void {
    servedContext().start("_returning");
  }
  erased(): void {
    servedContext().erase();
    this.count++;
  }
  async *_throwing(): AsyncGenerator<void> {
    yield this._throw();
  }
  async *_returning(): AsyncGenerator<void> {
    yield;
  }
  _throw(): void {
    throw failure;
  }
}

const keyspaces = { orders: served(Order, { shards: 1, endings: { _returning: "_throw" } }) };

const play = (method: "work" | "timer" | "ending" | "erased", options: ObjectServerOptions<[]>) =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db, spawn, sleep }) => {
    await spawn("server", (own) => own.orders.serve(options)).ready();
    await db.orders.get("4711").call[method]();
    await sleep(500);
  });

test.each([
  ["work", "_throwing"],
  ["timer", "_throw"],
  ["ending", "_throw"],
  ["erased", "erased"],
] as const)("an error of %s comes with its object and method", async (call, method) => {
  const onError = vi.fn<(error: unknown, source: unknown) => void>();
  await play(call, { onErrorWithSource: onError });
  expect(onError.mock.calls.map(([, source]) => source)).toEqual([
    { keyspace: "orders", object: "4711", method },
  ]);
  expect(onError.mock.lastCall![0] === failure).toBe(call !== "erased");
});

test("the default log line names them", async () => {
  const log = vi.spyOn(console, "error").mockImplementation(() => undefined);
  onTestFinished(() => log.mockRestore());
  await play("work", {});
  expect(log.mock.calls).toEqual([["kvorum: objects of %s:", "orders", '_throwing() of "4711":', failure]]);
});

test("onError gets only the error, as it was thrown", async () => {
  const calls: unknown[][] = [];
  await play("work", { onError: (...all) => void calls.push(all) });
  expect(calls).toStrictEqual([[new Error(failure.message)]]);
  expect(calls[0]![0]).toBe(failure);
});

test("a server takes only one of the two listeners", () =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    const both = { onError: () => undefined, onErrorWithSource: () => undefined };
    await expect(db.orders.serve(both)).rejects.toThrow("either onError or onErrorWithSource");
  }));
