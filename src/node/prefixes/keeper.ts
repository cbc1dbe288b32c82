/** Drives the open hand-overs, at the leader of the system group. It keeps nothing durable. */
import { openHandovers } from "../catalog/handovers.ts";
import { type ErrandHost, runErrand } from "../ranges/errand.ts";
import type { HandoverHost } from "./asking.ts";
import { advance } from "./phases.ts";

export interface HandoverKeeperHost extends HandoverHost, Omit<ErrandHost, "change"> {
  /** This node leads the system group, and is not stopping. */
  decides(): boolean;
}

export class HandoverKeeper {
  readonly #host: HandoverKeeperHost;
  /** By their ids. */
  readonly #busy = new Set<number>();

  constructor(host: HandoverKeeperHost) {
    this.#host = host;
  }

  /** The catalog, or the leader of the system group, may have changed. */
  tend(): void {
    const host = this.#host;
    for (const { id, name } of openHandovers(host.table().catalog)) {
      if (this.#busy.has(id) || !host.decides()) continue;
      const isWanted = (): boolean =>
        host.decides() && openHandovers(host.table().catalog).some((open) => open.id === id);
      this.#busy.add(id);
      runErrand(host, advance(host, name), isWanted, () => {
        this.#busy.delete(id);
        this.tend();
      });
    }
  }
}
