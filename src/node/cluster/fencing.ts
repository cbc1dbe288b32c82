/**
 * Fences the nodes of a cluster that `kvorum recover` has replaced. They cannot harm the new cluster, whose
 * id they lack, but a majority of them would serve clients again. So new nodes notify every old node that
 * connects, and probe the others at their old addresses.
 */
import type { Address } from "../../core/world.ts";
import { FencedError, writeFence } from "../../io/storage/fence.ts";
import { isSameAddress } from "../../core/world.ts";
import type { StartupContext } from "./startup-context.ts";

export interface FenceCall {
  readonly type: "fence";
  readonly cluster: string;
  readonly successor: string;
}

/** After this long, the old addresses probably belong to something else. */
const SEARCH_MS = 7 * 24 * 3_600_000;
const CALL_TIMEOUT_MS = 2000;

export class Fencing {
  readonly #context: StartupContext;
  #isFenced = false;

  constructor(context: StartupContext) {
    this.#context = context;
  }

  sweep(): void {
    const { predecessors = [], nodes } = this.#context.catalog();
    for (const { cluster, at, peers } of predecessors) {
      if (this.#context.clock.wall() > at + SEARCH_MS) continue;
      for (const address of peers)
        if (!nodes.some(({ peer }) => isSameAddress(peer, address))) this.#tell(cluster, address);
    }
  }

  /** A node of another cluster has tried to connect. */
  onSought(cluster: string, by: Address): void {
    if (this.#context.catalog().predecessors?.some((old) => old.cluster === cluster) === true)
      this.#tell(cluster, by);
  }

  onCall({ cluster, successor }: FenceCall): void {
    if (cluster !== this.#context.identity().cluster || this.#isFenced) return;
    this.#isFenced = true;
    const { disk, logger } = this.#context;
    const fence = { why: "replaced", successor } as const;
    writeFence(disk, fence, (error) => {
      if (error !== null)
        logger.error({ problem: error.message }, "could not mark the data directory as fenced");
      this.#context.onFatal(new FencedError(fence));
    });
  }

  #tell(cluster: string, address: Address): void {
    const call: FenceCall = { type: "fence", cluster, successor: this.#context.identity().cluster! };
    // Usually nothing listens there; a node that does gets the next call.
    this.#context.transport.call(
      address,
      new TextEncoder().encode(JSON.stringify(call)),
      CALL_TIMEOUT_MS,
      () => undefined,
    );
  }
}
