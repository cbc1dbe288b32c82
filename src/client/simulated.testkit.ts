/** Typed clients of whole nodes in virtual time. */
import { Story } from "../sim/stories.testkit.ts";
import { ClientClock } from "../sim/typed/client-clock.ts";
import { NO_CLIENT_FAULTS } from "../sim/typed/client-network.ts";
import { SimulatedClientTransport } from "../sim/typed/simulated-client-transport.ts";
import { type ClientOptions, type Keyspaces, openClient } from "./connect.ts";
import type { Heap } from "./process/heap.ts";

export class ClientStory extends Story {
  #clients = 0;

  /** `process` is the client's clock, by which a test pauses it. */
  async open<const K extends Keyspaces>(options: ClientOptions<K>, faults = NO_CLIENT_FAULTS, heap?: Heap) {
    const process = new ClientClock(this.cluster.scheduler);
    const random = this.cluster.random.fork(`client ${++this.#clients}`);
    const transport = new SimulatedClientTransport(this.cluster, random, faults, process);
    return {
      db: await openClient(transport, { clock: process, random, heap: () => heap }, options),
      process,
      transport,
    };
  }

  sleep(milliseconds: number): Promise<void> {
    return new Promise((resolve) => this.cluster.scheduler.after(milliseconds, resolve));
  }

  /** Resolves to the milliseconds that the promise takes. */
  async timed(promise: Promise<unknown>): Promise<number> {
    const began = this.cluster.scheduler.now();
    await promise;
    return this.cluster.scheduler.now() - began;
  }
}
