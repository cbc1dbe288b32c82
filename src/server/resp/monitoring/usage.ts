/** The node's figures in INFO that CONFIG RESETSTAT starts anew: the peak of its memory, and its keys' fates. */
import { processMemory } from "../../../io/world/process-memory.ts";
import type { KvorumNode } from "../../../node/api.ts";

/** INFO's names for the node's metrics. */
const COUNTERS = {
  expired_keys: "keys_expired_total",
  evicted_keys: "keys_evicted_total",
  keyspace_hits: "keyspace_hits_total",
  keyspace_misses: "keyspace_misses_total",
} as const;

export class UsageFigures {
  readonly #node: KvorumNode;
  #peak = 0;
  #atReset: Readonly<Record<string, number>> = {};

  constructor(node: KvorumNode) {
    this.#node = node;
  }

  /** The peak is the most that any call has seen. */
  sampleMemory(): { readonly used: number; readonly peak: number; readonly rss: number } {
    const { heapUsed, external, rss } = processMemory();
    this.#peak = Math.max(this.#peak, heapUsed + external);
    return { used: heapUsed + external, peak: this.#peak, rss };
  }

  keyCounts(): readonly (readonly [field: string, count: number])[] {
    const { counters } = this.#node.metrics();
    return Object.entries(COUNTERS).map(([field, name]) => [
      field,
      (counters[name] ?? 0) - (this.#atReset[name] ?? 0),
    ]);
  }

  reset(): void {
    this.#peak = 0;
    this.#atReset = this.#node.metrics().counters;
  }
}
