import { performance } from "node:perf_hooks";
import { expect, onTestFinished, test, vi } from "vitest";
import type { DirectoryCall } from "../../../api/types/directory/calls.ts";
import { Poller } from "../../../client/directory/poller.ts";
import { KvorumError } from "../../../core/errors.ts";
import { TestDirectory } from "../../../data/types/directory/directory.testkit.ts";
import { BackendLease } from "./backend-lease.ts";

test.each([undefined, true])(
  "a backend keeps its keys through an outage, and is used without a lease only on request (keepRoutes: %s)",
  async (keepRoutes) => {
    vi.useFakeTimers();
    vi.spyOn(performance, "now").mockImplementation(() => Date.now());
    vi.spyOn(Poller.prototype, "start").mockReturnValue();
    onTestFinished(() => void vi.useRealTimers().restoreAllMocks());
    const directory = new TestDirectory();
    const world = { isDown: false, health: 200 };
    const ask = async (call: DirectoryCall<unknown>): Promise<unknown> => {
      if (world.isDown) throw new KvorumError("unreachable");
      directory.time = Date.now();
      return directory.ask(call);
    };
    const lease = new BackendLease(
      { name: "a", url: "a" } as never,
      { probe: async () => world.health } as never,
      { ask } as never,
      { ttl: 5000, health: "/", keepRoutes } as never,
      { info: vi.fn(), warn: vi.fn() } as never,
    );
    const isUsableAfter = async (change: Partial<typeof world>): Promise<boolean> => {
      Object.assign(world, change);
      await vi.advanceTimersByTimeAsync(20_000);
      return lease.isUsable;
    };
    await lease.start();
    const owner = directory.owner("k");
    expect(await isUsableAfter({ isDown: true })).toBe(keepRoutes === true);
    expect(await isUsableAfter({ isDown: false })).toBe(true);
    expect(directory.owner("k")).toEqual(owner);
    expect(await isUsableAfter({ isDown: true, health: 503 })).toBe(false);
    lease.stop();
  },
);
