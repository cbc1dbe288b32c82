/** Each error that a server reports of an object says where it has occurred. */
import { expect, onTestFinished, test, vi } from "vitest";
import { ObjectError, type ObjectServerOptions, served, servedContext } from "../../entries/client.ts";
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
  const onError = vi.fn<(error: unknown) => void>();
  await play(call, { onError });
  expect(onError.mock.calls).toEqual([[expect.any(ObjectError)]]);
  const error = onError.mock.lastCall![0] as ObjectError;
  expect(error).toMatchObject({ keyspace: "orders", object: "4711", method });
  expect(error.message).toBe(`${method}() of "4711" in orders: ${(error.cause as Error).message}`);
  expect(error.cause === failure).toBe(call !== "erased");
  expect(error.stack).not.toContain("ServerHost.report");
});

test("the default log line names them", async () => {
  const log = vi.spyOn(console, "error").mockImplementation(() => undefined);
  onTestFinished(() => log.mockRestore());
  await play("work", {});
  expect(log.mock.calls).toEqual([
    [
      "kvorum: objects of %s:",
      "orders",
      expect.objectContaining({ object: "4711", method: "_throwing", cause: failure }),
    ],
  ]);
});

test("a listener that would get nothing is refused", () =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    const options = { name: "server", onErrorWithSource: () => undefined };
    await expect(db.orders.serve(options)).rejects.toThrow("Replace onErrorWithSource by onError");
  }));
