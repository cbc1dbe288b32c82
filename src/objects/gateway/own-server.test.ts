import { expect, onTestFinished, test, vi } from "vitest";
import { Packets } from "../../api/objects/packets.ts";
import { served } from "../../entries/client.ts";
import { gateway } from "../../entries/gateway.ts";
import { simulate } from "../../entries/testing.ts";
import { anyArguments } from "../../sim/workloads/objects/any-arguments.ts";

class Counter {
  count = 0;

  async add(delay: number): Promise<void> {
    await new Promise((resolve) => setTimeout(resolve, delay));
    this.count++;
  }
  view(): number {
    return this.count;
  }
}

const keyspaces = { counters: served(Counter, { shards: 1, schemas: anyArguments("add") }) };

test("a gateway calls a server on the same client directly, and a call survives the closing of that server", () =>
  simulate({ keyspaces, seed: 1, faults: [], nodes: 1 }, async ({ db, spawn, visit, sleep }) => {
    const relayed = vi.spyOn(Packets.prototype, "send");
    onTestFinished(() => relayed.mockRestore());
    let closeServer = (): unknown => undefined;
    const both = spawn("both", async (own) => {
      const server = await own.counters.serve();
      closeServer = () => server.close();
      return gateway(own, {
        authenticate: () => ({ id: "ada" }),
        objects: { counters: { expose: ["add"], allow: () => true, view: "view" } },
      });
    });
    await both.ready();
    const counter = visit("ada", both).page.counters.get("one");
    counter.subscribe(() => undefined);
    await counter.call.add(1);
    expect([counter.view, relayed.mock.calls.length]).toEqual([1, 0]);
    const slow = counter.call.add(500);
    await sleep(200);
    await closeServer();
    await db.counters.serve();
    await slow;
    expect(counter.view).toBe(2);
    expect(relayed).toHaveBeenCalled();
  }));
