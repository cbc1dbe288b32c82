/** SWIM's dissemination queue. */

import type { NodeId } from "../../core/ids.ts";
import type { MemberRecord } from "./messages.ts";

/**
 * Updates waiting to be piggybacked (SWIM, section 4.1): at most one per member, each sent a bounded number
 * of times, the least-sent first.
 */
export class News {
  /** Updates, grouped by how often they have been sent. */
  readonly #byAge: Map<NodeId, MemberRecord>[] = [];
  readonly #ages = new Map<NodeId, number>();

  get size(): number {
    return this.#ages.size;
  }

  /** Replaces the queued update about that member and resets its send count. */
  add(record: MemberRecord): void {
    this.drop(record.id);
    this.#put(record, 0);
  }

  drop(id: NodeId): void {
    const age = this.#ages.get(id);
    if (age === undefined) return;
    this.#byAge[age]!.delete(id);
    this.#ages.delete(id);
  }

  /**
   * Takes as many updates as fit into `bytes`, except the one about `except`. An update is dropped after it
   * has been sent `limit` times.
   */
  take(
    bytes: number,
    limit: number,
    except: NodeId | null,
    sizeOf: (record: MemberRecord) => number,
  ): MemberRecord[] {
    const taken: MemberRecord[] = [];
    if (this.#ages.size === 0) return taken;
    let left = bytes;
    for (const records of this.#byAge) {
      for (const record of records.values()) {
        if (record.id === except) continue;
        const size = sizeOf(record);
        if (size > left) continue;
        left -= size;
        taken.push(record);
      }
      if (left < SMALLEST_RECORD) break;
    }
    for (const record of taken) {
      const age = this.#ages.get(record.id)! + 1;
      this.drop(record.id);
      if (age < limit) this.#put(record, age);
    }
    return taken;
  }

  #put(record: MemberRecord, age: number): void {
    while (this.#byAge.length <= age) this.#byAge.push(new Map());
    this.#byAge[age]!.set(record.id, record);
    this.#ages.set(record.id, age);
  }
}

/** No record fits in less room than this, so the search can stop. */
const SMALLEST_RECORD = 8;
