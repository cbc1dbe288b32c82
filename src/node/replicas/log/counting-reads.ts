/**
 * Reads that wait while the elements of a collection are counted for random draws (`rank-index.ts`). The scan
 * reads a snapshot, so the shard goes on meanwhile, and the reads start again after it.
 */
import type { RangeRequest } from "../../../core/records.ts";
import { prepareNext } from "../hosting/one-turn.ts";
import type { Request } from "../request.ts";
import type { OrderedBase } from "./ordered-base.ts";

/** Scans of one replica at a time. */
const MAX_SCANS = 2;

interface Count {
  readonly range: RangeRequest;
  readonly reads: { readonly request: Request; readonly resume: () => void }[];
}

export class CountingReads {
  readonly #replica: OrderedBase;
  /** By space, in order. The first `MAX_SCANS` are running. */
  readonly #counts = new Map<string, Count>();
  /** A read waits only once, since its index may be evicted before it runs again. */
  readonly #waited = new WeakSet<Request>();

  constructor(replica: OrderedBase) {
    this.#replica = replica;
  }

  /** Returns false if the read should load its ranges now. */
  holds(request: Request, ranges: readonly RangeRequest[], resume: () => void): boolean {
    const range = ranges.find((each) => this.#replica.records.needsCounting(each));
    if (range === undefined || this.#waited.has(request)) return false;
    this.#waited.add(request);
    let count = this.#counts.get(range.space);
    if (count === undefined) {
      this.#counts.set(range.space, (count = { range, reads: [] }));
      if (this.#counts.size <= MAX_SCANS) this.#scan(count);
    }
    count.reads.push({ request, resume });
    return true;
  }

  /** Puts off the deadlines of the waiting reads, unless the disk has stopped. */
  sweep(): void {
    if (this.#counts.size === 0 || this.#replica.isWithdrawn) return;
    const now = this.#replica.host.clock.now();
    for (const { reads } of this.#counts.values()) for (const { request } of reads) request.advance(now);
  }

  takeAll(): Request[] {
    return [...this.#counts.values()].flatMap(({ reads }) => reads.splice(0).map(({ request }) => request));
  }

  #scan({ range, reads }: Count): void {
    const replica = this.#replica;
    prepareNext(replica, { type: "load", requests: [{ ...range, limit: 1, ranks: [0] }] }, () => {
      this.#counts.delete(range.space);
      const next = [...this.#counts.values()][MAX_SCANS - 1];
      if (next !== undefined) this.#scan(next);
      for (const { resume } of reads) resume();
      replica.guard(() => replica.onProgress());
    });
  }
}
